// A server opens the data of every release. `data-formats.test.ts` checks ensembles, recipes and the other files.

import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { expectWhole, FORMATS, startOn } from './released-directories.ts'

test('each release before this one has a directory', () => {
  const changelog = readFileSync(new URL('../../../CHANGELOG.md', import.meta.url), 'utf8')
  const [, ...released] = [...changelog.matchAll(/^## (\d\S+)/gm)].map(([, version]) => version)
  expect(FORMATS.filter((format) => format !== 'format-1')).toEqual(released.reverse())
})

test.each(FORMATS)('a standalone server opens a directory of %s and accepts writes', async (format) => {
  await using server = await startOn(format)
  const client = await server.connect()
  await expectWhole(client)
  await client.create('/next', 'x')
  await server.restart()
  expect(await (await server.connect()).exists('/next')).not.toBeNull()
})
