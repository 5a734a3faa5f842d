import { ErrorCode } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { serverAddress } from '../../../packages/simulator/src/world/server-node.ts'
import { create, exists } from '../raw-client.ts'
import { ThreeVoterEnsemble } from '../three-voter-ensemble.ts'

test.each([
  ['beside a quorum', false],
  ['and still counts for a quorum that needs it', true],
])("a member that cannot truncate, because its snapshots are compressed, gets the leader's %s", async (_, isNeeded) => {
  const ensemble = await ThreeVoterEnsemble.start({ tickTime: '2000', 'snapshot.compression.method': 'snappy' })
  const { old } = await ensemble.openSession(3, 40_000)
  old.send(create(1, '/kept'))
  await ensemble.until(() => old.replies.length === 1)
  for (const id of [1, 2]) ensemble.network.cut(serverAddress(3), serverAddress(id))
  old.send(create(2, '/truncated'))
  await ensemble.pass(100)
  ensemble.node(3).crash()
  await ensemble.until(() => ensemble.leaderId === 2)
  ensemble.network.mendAll()
  if (isNeeded) ensemble.node(1).crash()
  await ensemble.pass(500)

  ensemble.node(3).start()
  await ensemble.pass(5000)

  expect(ensemble.node(3).server?.mode).toBe('follower')
  expect(ensemble.log.filter((line) => line.startsWith("Took the leader's snapshot"))).toHaveLength(1)
  const reader = ensemble.connect(3, 0n, exists(1, '/kept'), exists(2, '/truncated'))
  await ensemble.until(() => reader.replies.length === 2)
  expect(reader.replies.map(({ err }) => err)).toEqual([ErrorCode.OK, ErrorCode.NO_NODE])
})
