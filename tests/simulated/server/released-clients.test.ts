import { type ByteWriter, encodeResumePoint, Op } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { serverAddress } from '../../../packages/simulator/src/world/server-node.ts'
import { create } from '../raw-client.ts'
import { ThreeVoterEnsemble } from '../three-voter-ensemble.ts'

test.each([true, false])('a partitioned follower releases a client only if it accepts early moves: %s', async (accepts) => {
  const trio = await ThreeVoterEnsemble.start({ tickTime: '2000' })
  const [id, otherId] = trio.followerIds
  const { old: client } = await trio.openSession(id, 30_000)
  const queryOutcomes = (out: ByteWriter) => {
    out.writeLong(encodeResumePoint(1n))
    for (let list = 0; list < 3; list++) out.writeInt(0)
    if (accepts) out.writeBoolean(true)
  }
  void client['connection'].sendRequest(Op.setWatches, queryOutcomes, () => {})
  await trio.pass(1000)
  for (const peer of [trio.leaderId, otherId]) trio.network.cut(serverAddress(peer), serverAddress(id))
  client.send(create(2, '/waiting'))
  await trio.pass(3000)
  expect(client.isClosed).toBe(accepts)
})
