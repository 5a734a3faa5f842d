// A real server on the real disk, judged by its calls of the operating system.

import { expect, test } from 'vitest'
import { createServerDirectory } from '../../support/server-process.ts'
import { isPosix } from '../../support/system.ts'
import { dumpTree } from '../../support/tree.ts'
import { WatchedFiles } from '../../support/watched-files.ts'
import { ServerFixture } from '../server-fixture.ts'

const posixTest = test.runIf(isPosix)

function startAfterPowerCut(files: WatchedFiles): Promise<ServerFixture> {
  const directory = createServerDirectory('power-cut')
  files.copyDurable(directory)
  return ServerFixture.start({}, { directory })
}

posixTest('a write is acknowledged only after the sync of its log has returned, and never if that fails', async () => {
  const directory = createServerDirectory('syncs')
  await using server = await ServerFixture.start({}, { directory })
  const writer = await server.connect({ timeoutMs: 20_000 })
  const reader = await server.connect({ timeoutMs: 20_000 })
  const { closed } = server
  using files = new WatchedFiles(directory)
  files.isHolding = true
  for (const code of [undefined, 'EIO']) {
    let outcome = 'waiting'
    const path = `/${code ?? 'good'}`
    const written = writer.create(path).then(
      () => (outcome = 'acknowledged'),
      () => (outcome = 'refused'),
    )
    let sync = await Promise.race([files.nextSync(), written])
    // The disk's record has syncs of its own.
    for (; typeof sync !== 'string' && !/\/log\.\w+$/.test(sync.name); sync = await Promise.race([files.nextSync(), written]))
      sync.end()
    if (typeof sync === 'string') expect.fail(`the write was ${sync} without a sync`)
    try {
      // An early acknowledgement would arrive before these replies.
      for (let round = 0; round < 3; round++) expect(await reader.exists(path)).toBeNull()
      expect(outcome).toBe('waiting')
    } finally {
      sync.end(code)
    }
    expect(await written).toBe(code === undefined ? 'acknowledged' : 'refused')
  }
  files.release()
  expect(await closed).not.toBeNull()
})

posixTest.each([
  ['one log', {}],
  ['many logs and snapshots', { snapCount: 4, txnLogSizeLimitInKb: 1, preAllocSize: 1 }],
])('with %s and short writes, the synced bytes and names alone hold each acknowledged write', async (_what, properties) => {
  const directory = createServerDirectory('syncs')
  await using server = await ServerFixture.start(properties, { directory })
  await server.stop()
  using files = new WatchedFiles(directory)
  files.bytesMax = 3000
  await server.start()
  const client = await server.connect({ timeoutMs: 20_000 })
  for (const round of ['a', 'b']) {
    for (let index = 0; index < 4; index++) await client.create(`/${round}${index}`, round.repeat(4000))
    await using copy = await startAfterPowerCut(files)
    expect(await dumpTree(await copy.connect())).toEqual(await dumpTree(client))
  }
  expect(files.renamedEarly.filter((name) => name.includes('snapshot'))).toEqual([])
})
