// Persistent watches and observers continue where a lost connection left them. A second client, which keeps its connection, shows which
// events are right.

import { type ClientOptions, connect, type WatchEvent, type ZooKeeper } from '@tskeeper/client'
import { startEnsemble, startServer } from '@tskeeper/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import { TcpProxy } from '../../support/tcp-proxy.ts'

vi.setConfig({ testTimeout: 60_000 })

const OWNER_ONLY = [{ perms: 31, scheme: 'auth', id: '' }]

async function client(port: number, options: ClientOptions = {}) {
  const zk = await connect(`127.0.0.1:${port}`, { sessionTimeoutMs: 60_000, ...options })
  onTestFinished(() => zk.close({ deadlineMs: 100 }))
  return zk
}

async function stage(properties = {}, options: ClientOptions = {}) {
  const server = await startServer({ properties: { maxSessionTimeout: 60_000, ...properties } })
  onTestFinished(async () => server[Symbol.asyncDispose]())
  const proxy = await TcpProxy.start(server.port)
  onTestFinished(() => proxy.close())
  const zk = await client(proxy.port, options)
  const writer = await client(server.port)
  await writer.addAuth('digest', 'owner:secret')
  const whileAway = async (work: () => Promise<unknown>) => {
    proxy.isClosed = true
    proxy.cut()
    await vi.waitUntil(() => zk.state === 'suspended', 30_000)
    await work()
    proxy.isClosed = false
    await zk.sync('/')
  }
  return { server, zk, writer, whileAway }
}

async function eventsOf(zk: ZooKeeper, path: string, isRecursive = true) {
  const events: Pick<WatchEvent, 'type' | 'path' | 'zxid'>[] = []
  const mode = isRecursive ? 'persistent-recursive' : 'persistent'
  await zk.addWatch(path, mode, (event) => events.push({ type: event.type, path: event.path, zxid: event.zxid }))
  return events
}

const named = (events: readonly { type: string; path: string }[]) => events.map(({ type, path }) => `${type} ${path}`)

function observer(zk: ZooKeeper, path: string, options = {}) {
  const values = zk.observe(path, options)[Symbol.asyncIterator]()
  return async () => {
    const { value, gap } = (await values.next()).value
    return { text: value?.text() ?? null, stat: value?.stat, gap }
  }
}

test('after a reconnect, all kinds of watches have the same events as those of a client that stayed connected', async () => {
  const { server, zk, writer, whileAway } = await stage()
  const stayer = await client(server.port)
  const owner = await client(server.port)
  const watchAll = (each: ZooKeeper) =>
    Promise.all([
      ...['/', '/a', '/a/ü', '/hidden'].flatMap((path) => [eventsOf(each, path), eventsOf(each, path, false)]),
      eventsOf(each.at('/a'), '/ü'),
    ])
  const resumed = await watchAll(zk)
  const live = await watchAll(stayer)
  const once = vi.fn()
  await zk.exists('/a', { watch: once })
  await whileAway(async () => {
    await writer.create('/a/ü/deep', '', { withParents: true })
    await writer.create('/ab')
    await writer.set('/', 'root')
    await writer.transaction().set('/a', '1').set('/a', '2').delete('/a/ü/deep').commit()
    await expect(writer.transaction().set('/a', '3').delete('/none').commit()).rejects.toThrow('NO_NODE')
    await owner.create('/a/ü/mine', '', { mode: 'ephemeral' })
    await owner.close()
    await writer.create('/hidden', '', { acl: OWNER_ONLY })
    await writer.create('/hidden/open')
    await writer.delete('/hidden', { recursive: true })
  })
  await writer.delete('/ab')
  await whileAway(() => writer.set('/a', 'again'))
  await stayer.sync('/')
  expect(resumed).toEqual(live)
  expect(resumed.map((events) => events.length)).toEqual([14, 6, 9, 5, 5, 5, 2, 0, 5])
  expect(once).toHaveBeenCalledOnce()
})

test('an observer yields every missed value with its Stat, and no gap', async () => {
  const { zk, writer, whileAway } = await stage()
  await writer.create('/o', '0')
  const next = observer(zk, '/o')
  const latest = observer(zk, '/o', { resume: false })
  await Promise.all([next(), latest()])
  const expected: unknown[] = []
  await whileAway(async () => {
    for (const text of ['1', '2', null, '3', '4']) {
      await (text === null ? writer.delete('/o') : writer.put('/o', text))
      expected.push({ text, stat: (await writer.exists('/o')) ?? undefined, gap: false })
    }
  })
  expected.push({ text: '5', stat: await writer.set('/o', '5'), gap: false })
  await zk.sync('/')
  for (const step of expected) expect(await next()).toEqual(step)
  expect(await latest()).toMatchObject({ text: '5', gap: true })
})

test('a value that is too long to be kept is a gap for an observer, also before a deletion', async () => {
  const { zk, writer, whileAway } = await stage()
  await writer.create('/o', '0')
  const next = observer(zk, '/o')
  await next()
  await whileAway(async () => {
    for (const text of ['x'.repeat(20_000), 'short', 'y'.repeat(20_000)]) await writer.set('/o', text)
    await writer.delete('/o')
  })
  expect(await next()).toMatchObject({ text: 'short', gap: true })
  expect(await next()).toMatchObject({ text: null, gap: true })
})

test('a client that may no longer read a node gets none of its earlier values', async () => {
  const { zk, writer, whileAway } = await stage()
  await writer.create('/o', '0')
  const next = observer(zk, '/o')
  await next()
  await whileAway(async () => {
    await writer.set('/o', 'secret')
    await writer.setAcl('/o', OWNER_ONLY)
  })
  await expect(next()).rejects.toMatchObject({ code: 'NO_AUTH' })
})

test.each([false, true])(
  'a watch gets a gap instead of the events of a node that became unreadable (and was deleted: %s)',
  async (isDeleted) => {
    const { zk, writer, whileAway } = await stage()
    const events = await eventsOf(zk, '/')
    await whileAway(async () => {
      await writer.create('/o', 'secret')
      await writer.setAcl('/o', OWNER_ONLY)
      if (isDeleted) await writer.delete('/o')
    })
    expect(named(events)).toEqual(['gap /'])
  },
)

test('a deleted node below an unreadable one reveals none of its earlier values', async () => {
  const { zk, writer, whileAway } = await stage()
  await writer.create('/p', '', { acl: OWNER_ONLY })
  await writer.create('/p/o', '0')
  const next = observer(zk, '/p/o')
  await next()
  await whileAway(async () => {
    await writer.set('/p/o', 'secret')
    await writer.delete('/p/o')
  })
  expect(await next()).toMatchObject({ text: null, gap: true })
})

test.each([
  ['the server keeps no changes', { 'history.resumeSizeInKb': 0 }, {}, 1],
  ['newer changes have pushed the first ones out', { 'history.resumeSizeInKb': 256 }, {}, 40],
  ['the events do not fit in a reply', {}, {}, 110],
  ['the client accepts only short replies', {}, { maxReplyBytes: 50_000 }, 10],
])('a watch gets a gap and goes on if %s', async (_name, properties, options, count) => {
  const { zk, writer, whileAway } = await stage(properties, options)
  const events = await eventsOf(zk, '/')
  await whileAway(() => Promise.all(Array.from({ length: count }, (_, index) => writer.create(`/${index}`.padEnd(10_000, 'x')))))
  await writer.create('/after')
  await zk.sync('/')
  expect(named(events)).toEqual(['gap /', 'created /after'])
})

test('watches that take several requests each get their events once', async () => {
  const { zk, writer, whileAway } = await stage()
  const paths = Array.from({ length: 3000 }, (_, index) => `/${index}`)
  const all = await eventsOf(zk, '/')
  const each = await Promise.all(paths.map((path) => eventsOf(zk, path, false)))
  await whileAway(() => Promise.all(paths.map((path) => writer.create(path))))
  expect(all.map(({ path }) => path)).toEqual(paths)
  expect(each).toEqual(all.map((event) => [event]))
})

test('a killed server recovers the missed changes from its log', async () => {
  const { server, zk, writer, whileAway } = await stage()
  const events = await eventsOf(zk, '/')
  await whileAway(async () => {
    await writer.create('/before')
    server.kill()
    await server.start()
  })
  expect(named(events)).toEqual(['created /before'])
})

test('a watch continues on another member after the death of the leader', async () => {
  await using ensemble = await startEnsemble(3, { properties: { maxSessionTimeout: 60_000, syncLimit: 200 } })
  const leader = await ensemble.whenReady()
  const zk = await client(leader.port)
  const events = await eventsOf(zk, '/')
  leader.kill()
  const next = await ensemble.whenReady()
  await (await client(next.port)).create('/meanwhile')
  zk.updateServers(next.connectString)
  await vi.waitUntil(() => events.length > 0, 30_000)
  expect(named(events)).toEqual(['created /meanwhile'])
})
