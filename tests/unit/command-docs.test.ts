import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { COMMAND_GROUPS, runCommand } from '../../packages/cli/src/run-command.ts'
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

/** The flags in the option tables that `--help` prints. */
async function flagsInHelp(name: string): Promise<string[]> {
  let text = ''
  const print = (more: string): void => void (text += more)
  const environment = { variables: {}, workingDirectory: '/', hasOneOutput: true, sleep: async () => undefined }
  await runCommand([...name.split(' '), '--help'], { ...environment, out: print, error: print })
  return [...text.matchAll(/^ +(?:(-\w), )?(--?[a-zA-Z][\w-]*)/gm)].flatMap(([, ...flags]) => flags.filter(Boolean))
}

test('the reference has every flag that the help shows', async () => {
  const sections = (pages.get('commands.md') ?? '').split('\n### ')
  const sectionOf = (title: string): string => sections.find((each) => each.startsWith(`${title}\n`)) ?? ''
  const names = Object.values(COMMAND_GROUPS).flatMap((group) => group.flatMap(([usage]) => usage.replace(/ .*/, '').split('|')))
  const flags: [name: string, flag: string][] = []
  // `serve` writes directly to the file descriptor, and the reference quotes its help whole.
  for (const name of [...names, 'server init'].filter((each) => each !== 'serve'))
    for (const flag of await flagsInHelp(name)) flags.push([name, flag])
  const missing = flags.filter(([name, flag]) => {
    const own = sectionOf(name)
    const shared = ['Authentication and TLS', 'Source of the history'].filter((title) => own.includes(`(#${anchorOf(title)})`))
    return !new RegExp(`(?<![\\w-])${flag}(?![\\w-])`).test(own + shared.map(sectionOf).join(''))
  })
  expect(flags.length).toBeGreaterThan(200)
  expect(missing).toEqual([])
})
