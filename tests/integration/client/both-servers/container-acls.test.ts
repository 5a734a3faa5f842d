// A container keeps the ACL that our client gives it.

import { type Acl, CREATOR_ALL_ACL, OPEN_ACL, Perm, READ_ACL, retries, type ZooKeeper } from '@tskeeper/client'
import { Connection } from '@tskeeper/client/internal/connection/connection'
import { Op } from '@tskeeper/protocol'
import { FifoQueue, Lock } from '@tskeeper/recipes'
import * as fc from 'fast-check'
import { expect, test, vi } from 'vitest'
import { Opcode, until, World } from '../../../../packages/recipes/test/support/world.ts'
import { RecordingLogger } from '../../../support/recording-logger.ts'

/** Settings give a test a server of its own. Only ours reports containers. */
const OUR_SERVER = {}
const PIN = '_tskeeper_pin'
const world = (perms: number): Acl[] => [{ perms, scheme: 'world', id: 'anyone' }]
const NO_CREATE = world(Perm.all & ~Perm.create)
const NO_WRITE = world(Perm.all & ~Perm.write)
const NO_ADMIN = world(Perm.all & ~Perm.admin)

async function isPinned(zk: ZooKeeper, path: string): Promise<boolean> {
  return (await zk.children(path, { withPin: true })).includes(PIN)
}

test('pipelined changes keep their order, and pin exactly the containers whose restriction is accepted', async () => {
  await using stage = await World.start(OUR_SERVER)
  await (await stage.client()).create('/root')
  const clients = [await stage.client({ retryWrites: true }, '/root'), await stage.client({ retryWrites: false }, '/root')]
  const change = fc.record({
    // The last list is invalid, because the client has no login.
    acl: fc.constantFrom(OPEN_ACL, NO_WRITE, NO_ADMIN, CREATOR_ALL_ACL),
    version: fc.constantFrom(-1, 0, 1),
  })
  const modes = fc.constantFrom('container' as const, 'persistent' as const)
  let count = 0
  const property = fc.asyncProperty(
    fc.constantFrom(...clients),
    modes,
    fc.array(change, { maxLength: 4 }),
    async (zk, mode, changes) => {
      const path = `/${count++}`
      const view = zk.at(path)
      const calls: Promise<unknown>[] = [zk.create(path, '', { mode }).then(() => 'created')]
      const expected: unknown[] = ['created']
      const model = { acl: OPEN_ACL, version: 0, isPinned: false }
      for (const { acl, version } of changes) {
        calls.push(
          view.setAcl('/', acl, { version }).then(
            () => 'OK',
            (error) => error.code,
          ),
        )
        calls.push(zk.getAcl(path).then((value) => value.acl))
        let code = 'OK'
        if (acl === CREATOR_ALL_ACL) code = 'INVALID_ACL'
        else if (model.acl === NO_ADMIN) code = 'NO_AUTH'
        else if (version !== -1 && version !== model.version) code = 'BAD_VERSION'
        else {
          model.acl = acl
          model.version++
          model.isPinned ||= mode === 'container' && acl !== OPEN_ACL
        }
        expected.push(code, model.acl)
      }
      expect(await Promise.all(calls)).toEqual(expected)
      expect(await isPinned(zk, path)).toBe(model.isPinned)
    },
  )
  await fc.assert(property, { numRuns: 150 })
})

test("the directories of a lock and a queue outlast the servers' sweeps with their ACL, and the recipes still work", async () => {
  await using stage = await World.start({ 'znode.container.checkIntervalMs': 1 })
  const zk = await stage.client()
  const lease = await new Lock(zk, '/lock').acquire()
  const queue = new FifoQueue(zk, '/queue')
  await queue.put('first')
  await zk.transaction().create('/marker', '', { mode: 'container' }).create('/marker/child').commit()
  const acl = [...NO_WRITE, { perms: Perm.all, scheme: 'ip', id: '127.0.0.1' }]
  const paths = ['/lock', '/queue', '/queue/entries']
  for (const path of paths) await zk.setAcl(path, acl)
  await lease.release()
  await (await queue.take()).acknowledge()
  await zk.delete('/marker/child')
  await until(async () => (await zk.exists('/marker')) === null)
  for (const path of paths) expect((await zk.getAcl(path)).acl).toEqual(acl)
  await (await new Lock(zk, '/lock').acquire()).release()
  expect(await queue.size()).toBe(0)
  await queue.put('second')
  await (await queue.take()).acknowledge()
})

test('the checks of many new nodes share their round trips, and still find an existing container', async () => {
  await using stage = await World.start(OUR_SERVER)
  const zk = await stage.client()
  await zk.create('/7', '', { mode: 'container' })
  const paths = Array.from({ length: 20 }, (_, index) => `/${index}`)
  const sent = vi.spyOn(Connection.prototype, 'send')
  await Promise.all(paths.flatMap((path) => [zk.create(path).catch(() => undefined), zk.setAcl(path, NO_WRITE)]))
  const ops = sent.mock.calls.map(([request]) => request.operation.op)
  sent.mockRestore()
  expect(ops.lastIndexOf(Op.sync)).toBeLessThan(ops.indexOf(Op.setACL))
  expect(await Promise.all(paths.map((path) => isPinned(zk, path)))).toEqual(paths.map((path) => path === '/7'))
})

test('the pin precedes an ACL that would forbid it, is read-only, and precedes close', async () => {
  await using stage = await World.start(OUR_SERVER)
  const zk = await stage.client()
  await zk.create('/a', '', { mode: 'container' })
  await Promise.all([zk.setAcl('/a', NO_CREATE), zk.close()])
  expect((await (await stage.client()).getAcl(`/a/${PIN}`)).acl).toEqual(READ_ACL)
})

test('after a refused pin the ACL is set with a warning, and a later call adds the pin', async () => {
  await using stage = await World.start(OUR_SERVER)
  const logger = new RecordingLogger()
  const zk = await stage.client({ logger })
  const warnings = (): string[] => logger.lines.filter((line) => line.startsWith('warn'))
  await zk.create('/a', '', { mode: 'container', acl: NO_CREATE })
  expect(await zk.setAcl('/a', NO_WRITE)).toMatchObject({ aversion: 1, numChildren: 0 })
  expect(warnings()).toEqual([expect.stringMatching(/\/a is a container.*NO_AUTH.*allow this client to create children/)])
  for (const acl of [NO_CREATE, NO_CREATE]) expect(await zk.setAcl('/a', acl)).toMatchObject({ numChildren: 1 })
  expect(warnings()).toHaveLength(1)
})

test.each([
  ['the reply about the kind', 'loseReplyTo', Opcode.getAcl],
  ['the reply to the trial', 'loseReplyTo', Opcode.setAcl],
  ['the request for the pin', 'loseRequest', Opcode.create2],
  ['the reply to the pin', 'loseReplyTo', Opcode.create2],
] as const)('the container is pinned, and its ACL changed once, although %s is lost', async (_, loss, opcode) => {
  await using stage = await World.start(OUR_SERVER)
  for (const retryWrites of [true, false]) {
    const zk = await stage.proxied({ retryWrites })
    const path = `/${retryWrites}`
    await zk.create(path, '', { mode: 'container' })
    const cut = stage.proxy[loss](opcode)
    const stat = await zk.setAcl(path, NO_CREATE, { version: 0, retry: retryWrites ? retries.none : retries.bounded() })
    await cut
    expect(stat).toMatchObject({ aversion: 1, numChildren: 1 })
  }
})

test('a call that is aborted before its pin changes nothing, and holds up no later call', async () => {
  await using stage = await World.start(OUR_SERVER)
  const zk = await stage.client()
  await zk.create('/a', '', { mode: 'container' })
  const controller = new AbortController()
  const call = zk.setAcl('/a', NO_WRITE, { signal: controller.signal })
  controller.abort()
  await expect(call).rejects.toMatchObject({ code: 'ABORTED', mayHaveBeenApplied: false })
  expect(await zk.exists('/a')).toMatchObject({ aversion: 0, numChildren: 0 })
})

test('a persistent node with children gets no pin, also on a server that cannot tell its kind', async () => {
  await using stage = await World.start()
  const zk = await stage.client()
  await zk.create('/a/child', '', { withParents: true })
  expect(await zk.setAcl('/a', NO_WRITE)).toMatchObject({ numChildren: 1 })
})
