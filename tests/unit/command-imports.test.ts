// What the bundle of a command loads before it runs. Scripts start these commands often.

import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'

const BUNDLE = new URL('../../packages/cli/dist/bundle/', import.meta.url)

/** Maps each file that `name` imports statically to its text, and each module of Node to an empty text. */
function loadedBy(name: string, loaded = new Map<string, string>()): Map<string, string> {
  if (loaded.has(name)) return loaded
  const text = name.startsWith('node:') ? '' : readFileSync(new URL(name, BUNDLE), 'utf8').replaceAll('\\\n', '')
  loaded.set(name, text)
  for (const [, imported = ''] of text.matchAll(/(?:from|import)\s*"((?:\.\/|node:)[^"]+)"/g)) loadedBy(imported, loaded)
  return loaded
}

const SERVER_CODE = /\b(?:DataTree|PastTree)=class\b|function loadConfig\(/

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
