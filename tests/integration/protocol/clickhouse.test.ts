// Tests the connect requests with which ClickHouse asks for extensions of its own server, Keeper.

import { expect, test } from 'vitest'
import { ask } from '../ask.ts'
import { ServerFixture } from '../server-fixture.ts'

/** A request for a new session. ClickHouse announces 45 bytes, however many flags follow the version. */
function connectRequest(version: number, ...flags: number[]): Buffer {
  const bytes = Buffer.alloc(49 + flags.length)
  bytes.writeInt32BE(45, 0)
  bytes.writeInt32BE(version, 4)
  bytes.set(flags, 8)
  bytes.writeInt32BE(30_000, 16 + flags.length)
  bytes.writeInt32BE(16, 28 + flags.length)
  return bytes
}

test.each([
  [11, [0]],
  [11, [1]],
  [12, [1, 0]],
])('protocol version %i with the flags %j is refused, with one warning that names use_xid_64', async (version, flags) => {
  await using server = await ServerFixture.start()
  for (let attempt = 0; attempt < 3; attempt++) expect(await ask(server.port, [connectRequest(version, ...flags)])).toBe('')
  expect(server.logger.linesWith('use_xid_64')).toEqual([expect.stringMatching(/^warn .*ClickHouse/)])
})

test('an ordinary connect request with the version 11 gets a session', async () => {
  await using server = await ServerFixture.start()
  const closeSession = Buffer.from('0000000800000001fffffff5', 'hex')
  expect(await ask(server.port, [connectRequest(11), closeSession])).not.toBe('')
  expect(server.logger.linesWith('use_xid_64')).toEqual([])
})
