import { OPEN_ACL, Perm, READ_ACL, silentLogger } from '@tskeeper/client'
import { expect, test, vi } from 'vitest'
import { LeaderLatch, LeaderSelector, MaintainedNode, Partitioner, ScheduledJob, ServiceRegistry } from '../../src/index.ts'
import { Opcode, until, World } from '../support/test-world.ts'

const NO_AUTH = { code: 'NO_AUTH' }
const without = (perms: number) => [{ perms: Perm.all & ~perms, scheme: 'world', id: 'anyone' }]

test('a refused update fails alone, and is not part of the next one', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const me = await new ServiceRegistry(zk, '/services').register('billing', { address: 'a', port: 1, payload: 'first' })
  await zk.setAcl(me.node.path, without(Perm.write))
  const updates = ['a long payload', '', 'longer'].map((payload) => me.update({ payload }))
  await Promise.all(updates.map((update) => expect(update).rejects.toMatchObject({ ...NO_AUTH, mayHaveBeenApplied: false })))
  expect([me.node.state.type, me.instance.payload]).toEqual(['present', 'first'])
  await zk.setAcl(me.node.path, OPEN_ACL)
  await me.update({ isEnabled: false })
  expect((await zk.get(me.node.path)).json()).toMatchObject({ payload: 'first', enabled: false })
  await me.unregister()
  expect(await zk.exists(me.node.path)).toBeNull()
})

test('a maintained node reports and retries a refused create and a refused delete', async () => {
  await using world = await World.start()
  const error = vi.fn()
  const zk = await world.client({ logger: { ...silentLogger, error, warn: error } })
  await zk.create('/top', '')
  const node = new MaintainedNode(zk, '/top/node', 'mine')
  await node.ready()
  await zk.setAcl('/top', without(Perm.create))
  await zk.delete(node.path)
  await until(() => error.mock.calls.length > 0)
  expect(node.state).toMatchObject({ type: 'absent', cause: NO_AUTH })
  await expect(node.ready()).rejects.toMatchObject(NO_AUTH)
  await expect(node.update('other')).rejects.toMatchObject(NO_AUTH)
  await zk.setAcl('/top', without(Perm.delete))
  await until(() => node.state.type === 'present')
  await node.close()
  expect((await zk.get(node.path)).text()).toBe('mine')
  await zk.setAcl('/top', OPEN_ACL)
  await until(async () => (await zk.exists(node.path)) === null)
  expect(error.mock.calls.map(([message]) => message)).toEqual([
    '/top/node could not be restored; the client retries',
    'an update of /top/node was refused',
    'could not delete /top/node; the client keeps trying until its session ends',
  ])
})

test('the retry of a refused delete spares a node that the client maintains again', async () => {
  await using world = await World.start()
  const zk = await world.client()
  await zk.create('/top', '', { acl: without(Perm.delete) })
  const nodes = [new MaintainedNode(zk, '/top/again'), new MaintainedNode(zk, '/top/witness')] as const
  await Promise.all(nodes.map((node) => node.ready()))
  const before = await zk.exists('/top/again')
  await nodes[0].close()
  await using again = new MaintainedNode(zk, '/top/again')
  await again.ready()
  await nodes[1].close()
  await zk.setAcl('/top', OPEN_ACL)
  await until(async () => (await zk.exists('/top/witness')) === null)
  expect(await zk.exists('/top/again')).toEqual(before)
})

test('close deletes a node that the client may no longer read', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const node = new MaintainedNode(zk, '/node')
  await node.ready()
  await zk.setAcl(node.path, without(Perm.read))
  await node.close()
  expect(await zk.exists(node.path)).toBeNull()
})

test.each([false, true])("a lost update does not overwrite a successor's node (retryWrites: %s)", async (retryWrites) => {
  await using world = await World.start()
  const zk = await world.proxied({ retryWrites })
  const other = await world.client()
  await using node = new MaintainedNode(zk, '/node', 'mine')
  await node.ready()
  const lost = world.proxy.loseRequest(Opcode.setData)
  const updating = node.update('late')
  await lost
  world.proxy.block()
  await other.transaction().delete('/node').create('/node', 'theirs', { mode: 'ephemeral' }).commit()
  world.proxy.unblock()
  await until(() => node.state.type === 'occupied')
  expect((await other.get('/node')).text()).toBe('theirs')
  await other.delete('/node')
  await updating
  expect((await zk.get('/node')).text()).toBe('late')
})

test('a maintained node copies a Buffer', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const buffer = Buffer.from('mine')
  await using node = new MaintainedNode(zk, '/node', buffer)
  buffer.fill(0)
  await node.ready()
  expect((await zk.get('/node')).text()).toBe('mine')
})

test('loops that cannot start report that to the caller and the log', async () => {
  await using world = await World.start()
  const error = vi.fn()
  const zk = await world.client({ logger: { ...silentLogger, error } })
  await zk.create('/top', '', { acl: READ_ACL })
  const starts = {
    'maintaining /top/a': () => new MaintainedNode(zk, '/top/a').ready(),
    'the candidate for /top/b': () => new LeaderLatch(zk, '/top/b').whenLeading(),
    'the candidate for /top/c': () => new LeaderSelector(zk, '/top/c').run(vi.fn()),
    'taking part in /top/d': () => new Partitioner(zk, '/top/d', ['shard']).run(vi.fn()),
    'running /top/e': () => new ScheduledJob(zk, '/top/e', { schedule: 1 }).run(vi.fn()),
  }
  for (const [what, start] of Object.entries(starts)) {
    await expect(start()).rejects.toMatchObject(NO_AUTH)
    expect(error).toHaveBeenLastCalledWith(`${what} has stopped`, { error: expect.objectContaining(NO_AUTH) })
  }
})

test('a selector rejects if its leader throws undefined', async () => {
  await using world = await World.start()
  const selector = new LeaderSelector(await world.client({ logger: silentLogger }), '/leader')
  await expect(selector.run(vi.fn().mockRejectedValue(undefined))).rejects.toBeUndefined()
})
