// A follower with a client misses 600 kB of writes. A member's window has a tenth of its memory limit.

import { ErrorCode } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { serverAddress } from '../../../packages/simulator/src/world/server-node.ts'
import { create, exists } from '../raw-client.ts'
import { ThreeVoterEnsemble } from '../three-voter-ensemble.ts'

const WRITE_COUNT = 30

test.each([
  ['both have room', 10e6, 10e6, 'the missing transactions', '1 kept, 0 closed'],
  ['neither has room', 4e6, 4e6, 'a snapshot', '1 because the data of this server are replaced'],
  ['only the leader has room', 10e6, 2e6, 'the missing transactions', '1 because the transactions that this server has missed'],
])('a follower catches up with its leader if %s', async (_, leaderBytes, followerBytes, sent, connections) => {
  const trio = await ThreeVoterEnsemble.start({ tickTime: '1000' })
  for (const node of trio.nodes) {
    const limitBytes = node.id === 1 ? followerBytes : leaderBytes
    node.runtimeExtras = { memory: { read: () => ({ usedBytes: 0, limitBytes, limitedBy: 'a test' }) } }
    node.killProcess()
    trio.world.after(0, () => node.start())
  }
  await trio.until(() => trio.nodes.every(({ server }) => typeof server?.mode === 'string'))
  const { old: writer } = await trio.openSession(trio.leaderId, 20_000)
  await trio.openSession(1, 20_000)
  trio.network.cut(serverAddress(trio.leaderId), serverAddress(1))
  for (let xid = 1; xid <= WRITE_COUNT; xid++) {
    writer.send({ ...create(xid, `/${xid}`), data: new Uint8Array(20_000) })
    await trio.until(() => writer.replies.length === xid)
  }
  trio.log.length = 0
  trio.world.after(0, () => trio.network.mendAll())
  await trio.followAgain(1)

  expect(trio.log.filter((line) => line.startsWith('Sending server 1'))).toEqual([expect.stringContaining(sent)])
  expect(trio.log).toContainEqual(expect.stringContaining(connections))
  const reader = trio.connect(1, 0n, exists(1, '/1'), exists(2, `/${WRITE_COUNT}`))
  await trio.until(() => reader.replies.length === 2)
  expect(reader.replies.map(({ err }) => err)).toEqual([ErrorCode.OK, ErrorCode.OK])
})
