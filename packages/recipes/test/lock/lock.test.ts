import type { TracedRequest, ZooKeeper } from '@tskeeper/client'
import { Perm } from '@tskeeper/client'
import { expect, test } from 'vitest'
import { type Lease, Lock } from '../../src/index.ts'
import { Opcode, until, World } from '../support/test-world.ts'

const PATH = '/locks/one'

async function nodesOf(zk: ZooKeeper): Promise<string[]> {
  return (await zk.exists(PATH)) === null ? [] : zk.children(PATH)
}

/** Starts an acquisition, and waits until the wait queue is `length` long. */
async function lineUp(zk: ZooKeeper, length: number, signal?: AbortSignal): Promise<{ readonly lease: Promise<Lease> }> {
  const lease = new Lock(zk, PATH).acquire(signal === undefined ? {} : { signal })
  // The test checks the outcome later. This handler prevents an unhandled rejection until then.
  lease.catch(() => undefined)
  await until(async () => (await nodesOf(zk)).length === length)
  return { lease }
}

test("a lease is one node in Curator's layout, and releasing it deletes the node", async () => {
  await using world = await World.start()
  const zk = await world.client()
  const lock = new Lock(zk, PATH, { data: 'host-7' })
  const lease = await lock.acquire()
  expect(await nodesOf(zk)).toEqual([expect.stringMatching(/^_c_[0-9a-f-]{36}-lock-0000000000$/)])
  const stat = await zk.exists(lease.path)
  expect(stat?.ephemeralOwner).toBe(zk.sessionId)
  expect(lease.fencingToken).toBe(stat?.czxid)
  expect(lease.signal.aborted).toBe(false)
  const contenders = await lock.contenders()
  expect(contenders.map(({ path, data }) => [path, new TextDecoder().decode(data)])).toEqual([[lease.path, 'host-7']])
  await lease.release()
  await lease.release()
  expect(lease.signal.reason).toMatchObject({ code: 'ABORTED' })
  expect(await nodesOf(zk)).toEqual([])
})

test('the lock is granted in the order of asking, and a release wakes one waiter', async () => {
  await using world = await World.start()
  const first = await world.client()
  const requests: { readonly client: number; readonly operation: string }[] = []
  const clients = await Promise.all(
    [0, 1, 2, 3].map((client) => {
      const start = ({ operation }: TracedRequest): void => void requests.push({ client, operation })
      const tracing = { isEnabled: true, start, end: () => undefined }
      return world.client({ runtime: { ...first.runtime, tracing } })
    }),
  )
  const held = await new Lock(first, PATH).acquire()
  const waiting: { readonly lease: Promise<Lease> }[] = []
  for (const [index, zk] of clients.entries()) waiting.push(await lineUp(zk, index + 2))
  // Once each waiter has read its predecessor, it only watches and sends no more requests.
  await until(() => requests.filter(({ operation }) => operation === 'getData').length === clients.length)
  await Promise.all(clients.map((zk) => zk.sync()))
  const order: number[] = []
  waiting.forEach(({ lease }, index) => void lease.then(() => order.push(index)))
  requests.length = 0
  await held.release()
  await waiting[0]?.lease
  expect([...new Set(requests.map(({ client }) => client))]).toEqual([0])
  for (const { lease } of waiting) await (await lease).release()
  expect(order).toEqual([0, 1, 2, 3])
})

test('with twenty clients and cut connections, the lock is exclusive, tokens grow, and no node is left', async () => {
  await using world = await World.start()
  const clients = await Promise.all(Array.from({ length: 20 }, () => world.proxied()))
  const tokens: bigint[] = []
  let holders = 0
  let rounds = 0
  const contend = async (zk: ZooKeeper): Promise<void> => {
    for (let turn = 0; turn < 5; turn += 1) {
      await using lease = await new Lock(zk, PATH).acquire()
      holders += 1
      expect(holders).toBe(1)
      tokens.push(lease.fencingToken)
      rounds += 1
      if (rounds % 20 === 0) world.proxy.cut()
      await zk.sync().catch(() => undefined)
      holders -= 1
    }
  }
  await Promise.all(clients.map(contend))
  expect(tokens).toHaveLength(100)
  expect(tokens.every((token, index) => index === 0 || token > (tokens[index - 1] ?? 0n))).toBe(true)
  expect(await nodesOf(await world.client())).toEqual([])
})

test.each([
  ['answer', (world: World) => world.proxy.loseReplyTo(Opcode.create2)],
  ['request', (world: World) => world.proxy.loseRequest(Opcode.create2)],
])('a lock creates only one node if the %s of its create is lost', async (_what, lose) => {
  await using world = await World.start()
  const zk = await world.proxied()
  // Create the directory first, so that the proxy does not drop the directory's create instead.
  await (await new Lock(zk, PATH).acquire()).release()
  const lost = lose(world)
  const lease = await new Lock(zk, PATH).acquire()
  await lost
  expect(await nodesOf(zk)).toHaveLength(1)
  await lease.release()
  expect(await nodesOf(zk)).toEqual([])
})

test('cancelling after the reply to the create was lost leaves no node', async () => {
  await using world = await World.start()
  const zk = await world.proxied()
  await (await new Lock(zk, PATH).acquire()).release()
  const lost = world.proxy.loseReplyTo(Opcode.create2)
  const controller = new AbortController()
  const acquiring = new Lock(zk, PATH).acquire({ signal: controller.signal })
  const outcome = expect(acquiring).rejects.toMatchObject({ code: 'ABORTED' })
  await lost
  controller.abort()
  await outcome
  const observer = await world.client()
  await until(async () => (await nodesOf(observer)).length === 0)
  // The wait queue is free for the next one.
  await (await new Lock(zk, PATH).acquire()).release()
})

test('a cancelled waiter deletes its node, and later waiters move up', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const other = await world.client()
  const held = await new Lock(zk, PATH).acquire()
  const controller = new AbortController()
  const given = await lineUp(other, 2, controller.signal)
  const behind = await lineUp(other, 3)
  controller.abort(new Error('enough'))
  await expect(given.lease).rejects.toMatchObject({ code: 'ABORTED', cause: expect.objectContaining({ message: 'enough' }) })
  await until(async () => (await nodesOf(zk)).length === 2)
  await held.release()
  await (await behind.lease).release()
})

test('a deadline ends the wait, and an already aborted signal prevents it', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const held = await new Lock(zk, PATH).acquire()
  await expect(new Lock(zk, PATH).acquire({ deadlineMs: 20 })).rejects.toMatchObject({ code: 'TIMEOUT' })
  await expect(new Lock(zk, PATH).acquire({ signal: AbortSignal.abort() })).rejects.toMatchObject({ code: 'ABORTED' })
  expect(await new Lock(zk, PATH).tryAcquire()).toBeNull()
  await until(async () => (await nodesOf(zk)).length === 1)
  await held.release()
  const free = await new Lock(zk, PATH).tryAcquire()
  expect(free?.signal.aborted).toBe(false)
})

test('the lease of an expired session is lost, and the next waiter gets the lock', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const other = await world.client()
  const held = await new Lock(zk, PATH).acquire()
  const waiting = await lineUp(other, 2)
  await world.expire(zk)
  const next = await waiting.lease
  await until(() => held.signal.aborted)
  expect(held.signal.reason).toMatchObject({ code: 'SESSION_EXPIRED' })
  expect(next.fencingToken).toBeGreaterThan(held.fencingToken)
  await held.release()
  expect(await nodesOf(other)).toHaveLength(1)
})

test('a waiter whose session expires rejoins the wait queue in the next one, if the client renews it', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const other = await world.client({ renewSession: true })
  const held = await new Lock(zk, PATH).acquire()
  const waiting = await lineUp(other, 2)
  await world.expire(other)
  await until(async () => (await nodesOf(zk)).length === 2)
  await held.release()
  const lease = await waiting.lease
  expect((await zk.exists(lease.path))?.ephemeralOwner).toBe(other.sessionId)
})

test('a waiter whose session expires just before it watches its predecessor rejoins the wait queue', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const other = await world.proxied({ renewSession: true })
  await using held = await new Lock(zk, PATH).acquire()
  const lost = world.proxy.loseRequest(Opcode.getData).then(() => world.proxy.block())
  const acquiring = new Lock(other, PATH).acquire()
  await lost
  await world.expireUnreachable(other)
  world.proxy.unblock()
  await until(async () => (await nodesOf(zk)).length === 2)
  await held.release()
  const lease = await acquiring
  expect((await zk.exists(lease.path))?.ephemeralOwner).toBe(other.sessionId)
})

test('acquire rejects if the session expires without renewal or the client is closed', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const other = await world.client()
  const third = await world.client()
  await using held = await new Lock(zk, PATH).acquire()
  const waiting = await lineUp(other, 2)
  await world.expire(other)
  await expect(waiting.lease).rejects.toMatchObject({ code: 'SESSION_EXPIRED' })
  const closed = await lineUp(third, 2)
  await third.close()
  await expect(closed.lease).rejects.toMatchObject({ code: 'CLOSED' })
  expect(held.signal.aborted).toBe(false)
})

test('a lost connection alone affects neither the holder nor the waiters', async () => {
  await using world = await World.start()
  const zk = await world.proxied()
  const other = await world.proxied()
  const held = await new Lock(zk, PATH).acquire()
  const waiting = await lineUp(other, 2)
  await world.cutAndReconnect(zk, other)
  expect(held.signal.aborted).toBe(false)
  await held.release()
  const lease = await waiting.lease
  expect(lease.signal.aborted).toBe(false)
})

test("a lease is lost as soon as the session may have expired by the client's clock", async () => {
  await using world = await World.start()
  const zk = await world.proxied({ sessionTimeoutMs: 1_000 })
  const held = await new Lock(zk, PATH).acquire()
  world.proxy.block()
  await until(() => held.signal.aborted)
  expect(held.signal.reason).toMatchObject({ code: 'CONNECTION_LOSS' })
  expect(zk.isSuspect).toBe(true)
  world.proxy.unblock()
  await held.release()
  const observer = await world.client()
  await until(async () => (await nodesOf(observer)).length === 0)
})

test('a lease is lost when somebody deletes its node, and a waiter whose node is deleted rejoins the wait queue', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const other = await world.client()
  const held = await new Lock(zk, PATH).acquire()
  const waiting = await lineUp(other, 2)
  const [, second] = (await nodesOf(zk)).sort((left, right) => Number(left.slice(-10)) - Number(right.slice(-10)))
  await zk.delete(`${PATH}/${second}`)
  await zk.delete(held.path)
  await until(() => held.signal.aborted)
  expect(held.signal.reason).toMatchObject({ code: 'NO_NODE' })
  // Its node was deleted while it waited, so it lined up again and is now first.
  const lease = await waiting.lease
  expect(lease.path).not.toBe(`${PATH}/${second}`)
})

test('withLock gives the lock back when the task fails', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const failing = new Lock(zk, PATH).withLock(() => {
    throw new RangeError('no')
  })
  await expect(failing).rejects.toBeInstanceOf(RangeError)
  expect(await nodesOf(zk)).toEqual([])
})

test('an invalid lock path is refused at once', async () => {
  await using world = await World.start()
  const zk = await world.client()
  for (const path of ['/', '', 'lock', '/lock/', '/a//b']) expect(() => new Lock(zk, path)).toThrow(/is not the path/)
})

test('a lease that may not watch its node is lost, and its release still frees the lock', async () => {
  await using world = await World.start()
  const zk = await world.client()
  await zk.create('/blind')
  const lease = await new Lock(zk, '/blind', { acl: [{ perms: Perm.write, scheme: 'world', id: 'anyone' }] }).acquire()
  await until(() => lease.signal.aborted)
  await lease.release()
  expect(await zk.children('/blind')).toEqual([])
})
