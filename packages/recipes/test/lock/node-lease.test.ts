// When a lease begins to watch its node, and what its release sends in each state of the node.

import { nodeRuntime, OPEN_ACL, Perm, type ZooKeeper } from '@tskeeper/client'
import { expect, test, vi } from 'vitest'
import { NodeLease } from '../../src/lock/node-lease.ts'
import type { ContenderNode } from '../../src/wait-queue/contender-node.ts'
import { until, World } from '../support/test-world.ts'
import { traced } from '../support/trips.ts'

async function createNode(zk: ZooKeeper): Promise<ContenderNode> {
  await zk.create('/a', '', { mode: 'ephemeral' })
  const { czxid } = (await zk.exists('/a')) ?? expect.unreachable()
  const options = { directory: '/', kind: '', kinds: [], data: '', acl: OPEN_ACL }
  return { zk, path: '/a', name: 'a', options, sessionId: zk.sessionId, czxid }
}

test.each([
  [undefined, 100],
  [30, 70],
  [500, 0],
])('a lease that was granted %s ms ago watches its node in %i ms', async (ageMs, delayMs) => {
  await using world = await World.start()
  const runtime = nodeRuntime()
  const clock = { nowMs: () => runtime.clock.nowMs(), monotonicMs: () => 1_000 }
  const after = vi.fn((ms: number, callback: () => void) => runtime.timers.after(ms, callback))
  const timers = { after, soon: (callback: () => void) => runtime.timers.soon(callback) }
  const node = await createNode(await world.client({ runtime: { ...runtime, clock, timers } }))
  after.mockClear()
  await using _ = new NodeLease(ageMs === undefined ? node : { ...node, grantedAtMs: 1_000 - ageMs })
  expect(after.mock.calls.map(([ms]) => ms)).toEqual([delayMs])
})

test('a lease that may not read its node ends and names the refusal, because it would miss a deletion', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const node = await createNode(zk)
  await zk.setAcl('/a', [{ scheme: 'world', id: 'anyone', perms: Perm.all & ~Perm.read }])
  await using lease = new NodeLease(node)
  await until(() => lease.isOver)
  expect(lease.signal.reason).toMatchObject({
    code: 'NO_NODE',
    message: expect.stringMatching(/^\/a counts as deleted, because it cannot be watched: .*NO_AUTH/),
    cause: { code: 'NO_AUTH' },
  })
})

test.each<[string, (lease: NodeLease, zk: ZooKeeper) => unknown, string[]]>([
  ['held', () => undefined, ['delete']],
  ['deleting', (lease, zk) => lease.deletedBy(zk.delete('/a', { version: 7 })).catch(() => undefined), ['delete']],
  ['exchanging', (lease) => void lease.exchange('b'), ['exists']],
  ['left by a release', (lease) => lease.release(), []],
  ['left by a deletion', (lease) => lease.noteDeleted(), []],
])('the release of a node that is %s ends the lease, and sends only what is missing', async (_, enter, requests) => {
  await using world = await World.start({})
  const [zk, trips] = await traced(world)
  const lease = new NodeLease(await createNode(zk))
  await enter(lease, zk)
  expect(await trips.of(() => lease.release())).toEqual(requests)
  expect(lease.isOver).toBe(true)
})
