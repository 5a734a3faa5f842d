// What the bundle of a command or a library loads before it runs. Scripts start these commands often.

import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'

const BUNDLE = new URL('../../../dist/bundle/', import.meta.url)

/** Maps each file that `name` imports statically to its text, and each module of Node to an empty text. */
function loadedBy(name: string, loaded = new Map<string, string>()): Map<string, string> {
  if (loaded.has(name)) return loaded
  const text = name.startsWith('node:') ? '' : readFileSync(new URL(name, BUNDLE), 'utf8')
  loaded.set(name, text)
  for (const [, imported = ''] of text.matchAll(/(?:from|import)\s*"((?:\.\/|node:)[^"]+)"/g))
    loadedBy(imported.replace('./', name.replace(/[^/]+$/, '')), loaded)
  return loaded
}

const SERVER_CODE = /\b(?:DataTree|PastTree) = class\b|function loadConfig\(/

test.each(['past-tree', 'one-shot', 'shell', 'lock', 'locks', 'queue', 'status', 'top'])(
  "the %s command starts without the server's tree and settings, the history, and Node's HTTP",
  (name) => {
    const loaded = [...loadedBy(`./cli-${name}-command.js`)]
    expect(loaded.filter(([file, text]) => file === 'node:http' || SERVER_CODE.test(text)).map(([file]) => file)).toEqual([])
  },
)

test("the search finds the server's code in a command that needs it", () => {
  expect([...loadedBy('./cli-revert-command.js').values()].join()).toMatch(SERVER_CODE)
})

test.each(['client', 'recipes'])("tskeeper/%s loads neither the server's code nor its table of opcodes", (name) => {
  const text = [...loadedBy(`../lib/${name}.js`).values()].join()
  expect(text).toContain('class ZooKeeper')
  expect(text).not.toMatch(SERVER_CODE)
  expect(text).not.toContain('GETACN')
})

test('tskeeper/server has both', () => {
  const text = [...loadedBy('../lib/server.js').values()].join()
  expect(text).toMatch(SERVER_CODE)
  expect(text).toContain('GETACN')
})
