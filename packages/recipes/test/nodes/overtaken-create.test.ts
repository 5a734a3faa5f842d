// Reads can overtake the writes of a lost connection. A client that looks for its node too early would create a second one, and
// then wait forever behind the first.

import { ZooKeeper } from '@tskeeper/client'
import { expect, test } from 'vitest'
import { ManualCommitServer } from '../../../client/test/manual-commit-server.ts'
import { outcomeOf, VirtualWorld } from '../../../client/test/virtual-world.ts'
import { Lock } from '../../src/index.ts'

test('a lock creates only one node and is granted, even if reads overtake its create request', async () => {
  const world = new VirtualWorld()
  const server = world.server('a:2181')
  const leader = new ManualCommitServer(server, '/lock')
  const pass = async (durationMs: number): Promise<void> => {
    for (let passedMs = 0; passedMs < durationMs; passedMs += 10) {
      await world.run(10)
      leader.serve()
    }
  }
  const zk = new ZooKeeper('a:2181', { runtime: world.runtime, sessionTimeoutMs: 9_000, retryWrites: false })
  await Promise.all([zk.connect(), pass(10)])
  const acquired = outcomeOf(new Lock(zk, '/lock').acquire())
  await pass(10)
  server.last.breakOff()
  // Time for the client to reconnect and look for its node.
  await pass(2_000)
  expect([leader.names, acquired.isSettled]).toEqual([[], false])
  leader.commit()
  await pass(1_000)
  leader.commit()
  await pass(1_000)
  expect(leader.names).toEqual([expect.stringMatching(/^_c_[0-9a-f-]{36}-lock-0000000000$/)])
  expect(acquired.value?.path).toBe(`/lock/${leader.names[0]}`)
})
