import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { commandPages } from '../../scripts/generate-command-docs.ts'
import { anchorOf } from '../../scripts/manual.ts'

const pages = await commandPages()

test.each([...pages.keys()])('docs/api/%s is up to date with the declarations of the commands', (name) => {
  const onDisk = readFileSync(new URL(`../../docs/api/${name}`, import.meta.url), 'utf8')
  expect(onDisk === pages.get(name), `docs/api/${name} is not what npm run generate writes`).toBe(true)
})

test('each command has a usage and a description, and each option a meaning', () => {
  for (const [name, level] of [
    ['commands.md', '###'],
    ['shell.md', '##'],
  ] as const) {
    const [, ...sections] = (pages.get(name) ?? '').replace(/^## Shared options.*/ms, '').split(`\n${level} `)
    expect(sections.length).toBeGreaterThan(30)
    for (const section of sections) {
      const [command] = section.split('\n')
      expect(section).toMatch(new RegExp(`^\`\`\`text\\n(?:Usage: )?(?:tskeeper )?${command}\\b`, 'm'))
      expect(section).toMatch(/\n\n[A-Z].*\.\n/)
      for (const row of section.match(/^\| `-.*/gm) ?? []) expect(row.replaceAll('\\|', '')).toMatch(/^\| `[^`|]+` \| [^|]+ \|$/)
    }
  }
})

test('the reference has every flag of the public surface that the help shows', () => {
  const sections = (pages.get('commands.md') ?? '').split('\n### ')
  const sectionOf = (title: string): string => sections.find((each) => each.startsWith(`${title}\n`)) ?? ''
  const surface = readFileSync(new URL('public-surface.txt', import.meta.url), 'utf8')
  const flags = [...surface.matchAll(/^command (\S+) (-\S+)$/gm)].filter(([, , flag]) => flag !== '-h')
  const missing = flags.filter(([, name, flag]) => {
    const own = sectionOf(name ?? '')
    const shared = ['Authentication and TLS', 'Source of the history'].filter((title) => own.includes(`(#${anchorOf(title)})`))
    return !new RegExp(`(?<![\\w-])${flag}(?![\\w-])`).test(own + shared.map(sectionOf).join(''))
  })
  expect(flags.length).toBeGreaterThan(200)
  expect(missing.map(([line]) => line)).toEqual([])
})
