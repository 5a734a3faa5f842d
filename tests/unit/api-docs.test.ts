import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { apiPages } from '../../scripts/generate-api-docs.ts'

const pages = apiPages()

test('docs/api is up to date with the doc comments', () => {
  expect([...pages.keys()]).toEqual(['client.md', 'recipes.md'])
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
