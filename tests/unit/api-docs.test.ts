import { readdirSync, readFileSync } from 'node:fs'
import { parseSync } from 'rolldown/utils'
import { expect, test } from 'vitest'
import { apiPages } from '../../scripts/generate-api-docs.ts'
import { repositoryTexts } from '../support/repository-files.ts'

const pages = apiPages()

test('docs/api is up to date with the doc comments', () => {
  const tasks = readdirSync(new URL('../../docs/api/recipes', import.meta.url)).map((name) => `recipes/${name}`)
  expect([...pages.keys()].toSorted()).toEqual(['client.md', 'recipes.md', ...tasks].toSorted())
  for (const [name, text] of pages) {
    const onDisk = readFileSync(new URL(`../../docs/api/${name}`, import.meta.url), 'utf8')
    expect(onDisk === text, `docs/api/${name} is not what npm run generate writes`).toBe(true)
  }
})

test('every exported class and function has a doc comment, and its private parts are left out', () => {
  for (const text of pages.values()) {
    // After a heading there must be text before the code.
    const bare = [...text.matchAll(/^### (\w+)\n\n```ts\n(?:abstract )?(?:class|function)/gm)].map(([, name]) => name)
    expect(bare).toEqual([])
    expect(text).not.toMatch(/#private|^\s+private /m)
  }
})

const entries = [...pages.values()]
  .flatMap((text) => text.split('\n### ').slice(1))
  .map((entry) => ({ name: entry.split('\n')[0], code: [...entry.matchAll(/^```ts\n([\s\S]*?)^```$/gm)].at(-1)?.[1] ?? '' }))

test('every entry has a complete declaration of its name', () => {
  expect(entries.length).toBeGreaterThan(150)
  for (const { name, code } of entries) {
    expect(code, name).toMatch(new RegExp(`^(?:abstract )?(?:class|function|const|interface|type) ${name}\\b`))
    expect(parseSync('page.d.ts', code).errors, name).toEqual([])
  }
})

// A union that is cut after one of its members still compiles.
test('every type and interface has the same words as in the sources', () => {
  const wordsOf = (code: string): string => (code.replaceAll(/\/\*[\s\S]*?\*\/|\/\/.*/g, '').match(/\w+/g) ?? []).join(' ')
  const written = [...repositoryTexts()]
    .filter(([path]) => /^packages\/(?:protocol|client|recipes)\/src\//.test(path))
    .flatMap(([, text]) => text.match(/(?<=^export )(?:type|interface) \w.*(?:\n(?:[ })\]>].*)?$)*/gm) ?? [])
    .map(wordsOf)
  const types = entries.filter(({ code }) => /^(?:type|interface) /.test(code))
  expect(types.map(({ name }) => name)).toEqual(expect.arrayContaining(['LatchState', 'MaintainedState']))
  for (const { name, code } of types)
    expect(written.filter((each) => each.split(' ')[1] === name)).toContain(
      wordsOf(code.split(/^(?=const |function )/m)[0] ?? ''),
    )
})

test('the members that the queues share are printed once', () => {
  const having = (text: string): unknown[] => entries.filter(({ code }) => code.includes(text)).map(({ name }) => name)
  expect(having('\n  setLimits(')).toEqual(['FifoQueue'])
  expect(having('those of FifoQueue')).toEqual(['DelayQueue', 'PriorityQueue'])
})
