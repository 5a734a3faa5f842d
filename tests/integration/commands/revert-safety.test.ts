// A revert either applies exactly the plan that it showed, or refuses before it writes.

import { once } from 'node:events'
import { cpSync, readdirSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { ZooKeeper } from '@tskeeper/client'
import { expect, test, vi } from 'vitest'
import { runCommand } from '../../../packages/cli/src/run-command.ts'
import { FakeEnvironment } from '../../support/fake-environment.ts'
import { freePort } from '../../support/server-process.ts'
import { until } from '../../support/waiting.ts'
import { ADMIN } from '../admin-properties.ts'
import { ServerFixture } from '../server-fixture.ts'

// A server's first answer about its history starts a thread, which takes long on a busy machine.
vi.setConfig({ testTimeout: 120_000 })

const anyone = (perms: number) => [{ scheme: 'world', id: 'anyone', perms }]

async function start(properties = {}) {
  const server = await ServerFixture.start(properties)
  const address = `127.0.0.1:${server.port}`
  const client = await new ZooKeeper(address).connect()
  const data = join(server.directory, 'data')
  const run = async (path: string, to: string, ...more: string[]) => {
    const environment = new FakeEnvironment()
    const exitCode = await runCommand(['revert', path, '--to', to, '--server', address, '--data', data, ...more], environment)
    return { exitCode, out: environment.stdout, err: environment.stderr }
  }
  return {
    server,
    address,
    client,
    data,
    run,
    revert: (path: string, to: string, ...more: string[]) => run(path, to, '--yes', ...more),
    now: () => `0x${client.lastZxid.toString(16)}`,
    put: (path: string, text = '') => client.put(path, text, { withParents: true }),
    text: async (path: string) => (await client.getOrNull(path))?.text() ?? null,
    next: async (parent: string) =>
      Number((await client.create(`${parent}/n-`, '', { mode: 'persistent-sequential' })).slice(-10)),
    copy: () => {
      cpSync(data, `${data}-copy`, { recursive: true })
      return ['--data', `${data}-copy`]
    },
    async [Symbol.asyncDispose]() {
      await client.close()
      await server.close()
    },
  }
}

function refusal(reason: string) {
  return { exitCode: 1, out: '', err: expect.stringContaining(reason) }
}

test('a chroot applies to the history, too', async () => {
  await using stage = await start(ADMIN)
  const { address, put, revert, text } = stage
  await put('/kafka/brokers/orders', 'good')
  await put('/kafka/zookeeper', 'good')
  const then = stage.now()
  for (const path of ['/kafka/brokers/orders', '/kafka/zookeeper', '/outside']) await put(path, 'bad')
  const { out } = await revert('/brokers', then, '--server', `${address}/kafka,${address}/kafka`)
  expect(out).toContain('~ /kafka/brokers/orders  "bad" -> "good"\nReverted 1 node.')
  expect((await revert('/', then, '--server', `zk://${address}/kafka`, '--admin', stage.server.adminUrl)).exitCode).toBe(0)
  expect([await text('/kafka/zookeeper'), await text('/outside')]).toEqual(['good', 'bad'])
})

test('the history of another ensemble with the same zxids is refused, also if no node is left', async () => {
  await using here = await start(ADMIN)
  await using there = await start(ADMIN)
  const { ctime } = await here.put('/app', 'here')
  await until(() => Date.now() > ctime, 'another time')
  await there.put('/app', 'there')
  const then = here.now()
  expect(there.now()).toBe(then)
  const sources = [
    ['--data', there.data],
    ['--admin', there.server.adminUrl],
  ]
  for (const source of sources)
    expect(await here.revert('/app', then, ...source)).toEqual(refusal('/app has a different history on the servers'))
  await here.client.delete('/app')
  for (const source of sources) expect(await here.revert('/app', then, ...source)).toEqual(refusal('no node in common'))
  expect((await here.revert('/app', then)).exitCode).toBe(0)
  expect(await here.text('/app')).toBe('here')
  expect((await here.revert('/app', then, '--data', there.data, '--trust-history')).exitCode).toBe(0)
  expect(await here.text('/app')).toBe('there')
})

test('an old copy of the data is usable as far as a live node proves that the servers share its history', async () => {
  await using stage = await start()
  const { put, revert, next } = stage
  await put('/app/config', 'old')
  for (const path of ['/app/queue', '/app/emptied']) await put(path)
  await next('/app/queue')
  await stage.client.delete(await stage.client.create('/app/emptied/child'))
  await put('/app/witness')
  const then = stage.now()
  await put('/app/config', 'unproven')
  const end = stage.now()
  const copy = stage.copy()
  await put('/app/config', 'new')
  await next('/app/queue')
  for (const path of ['/app/queue', '/app/emptied']) await stage.client.delete(path, { recursive: true })
  expect(await revert('/app/config', String(Date.now()), ...copy)).toEqual(refusal('before that moment'))
  expect(await revert('/app/config', end, ...copy)).toEqual(refusal('share it after'))
  expect(await stage.text('/app/config')).toBe('new')
  expect((await revert('/app/config', then, ...copy)).exitCode).toBe(0)
  expect(await stage.text('/app/config')).toBe('old')
  for (const path of ['/app/emptied', '/app/queue'])
    expect(await revert(path, then, ...copy)).toMatchObject({ exitCode: 0, err: expect.stringContaining('may repeat') })
})

test('a copy made after a deletion can undo that deletion', async () => {
  await using stage = await start()
  const { put, revert, next } = stage
  await put('/app/queue', 'jobs')
  await next('/app/queue')
  const then = stage.now()
  await stage.client.delete('/app/queue', { recursive: true })
  const copy = stage.copy()
  await put('/other')
  expect(await revert('/app/queue', then, ...copy)).toMatchObject({ exitCode: 0 })
  expect(await stage.text('/app/queue')).toBe('jobs')
  expect(await next('/app/queue')).toBeGreaterThan(0)
})

test('a copy of the data warns of counters that a later restore may have set back', async () => {
  await using stage = await start(ADMIN)
  const { put, revert, next, server } = stage
  for (const path of ['/used', '/unused']) await put(path)
  await next('/used')
  const then = stage.now()
  const copy = stage.copy()
  const headers = { authorization: 'ip', 'content-type': 'application/octet-stream' }
  const body = await (await fetch(`${server.adminUrl}/commands/snapshot`, { headers })).arrayBuffer()
  for (const path of ['/used', '/unused']) await next(path)
  expect(await revert('/used', then)).toMatchObject({ exitCode: 0, err: '' })
  expect((await fetch(`${server.adminUrl}/commands/restore`, { method: 'POST', headers, body })).status).toBe(200)
  expect((await revert('/used', then, ...copy)).err).toContain('cannot tell the last sequence counter of /used,')
  expect((await revert('/unused', then, ...copy)).err).toContain('If /unused later had sequential children')
})

test('a copy of the data warns of the counter of a deleted node, which may have been used again since', async () => {
  await using stage = await start()
  const { put, revert, next, client } = stage
  await put('/app/queue')
  await next('/app/queue')
  const then = stage.now()
  await client.delete('/app/queue', { recursive: true })
  await put('/witness')
  const copy = stage.copy()
  await put('/app/queue')
  for (let i = 0; i < 3; i++) await next('/app/queue')
  await client.delete('/app/queue', { recursive: true })
  expect((await revert('/app/queue', then, ...copy)).err).toContain('cannot tell the last sequence counter of /app/queue,')
})

test('after a restore, the folder that was quarantined is usable, but a copy of the old history is not', async () => {
  await using stage = await start(ADMIN)
  const { put, revert, server, data } = stage
  await put('/app', 'backup')
  const headers = { authorization: 'ip', 'content-type': 'application/octet-stream' }
  const body = await (await fetch(`${server.adminUrl}/commands/snapshot`, { headers })).arrayBuffer()
  await put('/app', 'lost')
  await stage.next('/app')
  const then = stage.now()
  const copy = stage.copy()
  expect((await fetch(`${server.adminUrl}/commands/restore`, { method: 'POST', headers, body })).status).toBe(200)
  expect(await revert('/app', then, ...copy)).toEqual(refusal('a restore has replaced it'))
  const [folder = ''] = readdirSync(join(data, 'set-aside'))
  await using writer = await new ZooKeeper(stage.address).connect()
  for (let count = 0; count < 5; count++) await writer.create('/app/later-', '', { mode: 'persistent-sequential' })
  await writer.delete('/app', { recursive: true })
  expect((await revert('/app', then, '--data', join(data, 'set-aside', folder))).out).toContain('+ /app  "lost"\n')
  expect(await writer.create('/app/n-', '', { mode: 'persistent-sequential' })).toBe('/app/n-0000000006')
})

test("an ensemble created from another one's backup refuses that ensemble's later history", async () => {
  await using original = await start(ADMIN)
  await using clone = await start(ADMIN)
  await original.put('/idle', 'backup')
  await original.put('/app', 'backup')
  const shared = original.now()
  const headers = { authorization: 'ip', 'content-type': 'application/octet-stream' }
  const body = await (await fetch(`${original.server.adminUrl}/commands/snapshot`, { headers })).arrayBuffer()
  expect((await fetch(`${clone.server.adminUrl}/commands/restore`, { method: 'POST', headers, body })).status).toBe(200)
  await original.put('/app', 'original')
  await using writer = await new ZooKeeper(clone.address).connect()
  for (let count = 0; count < 5; count++) await writer.set('/app', 'clone')
  expect(await clone.revert('/app', original.now(), '--admin', original.server.adminUrl)).toEqual(refusal('share it after'))
  // The original is idle, and has not changed the node since the backup.
  await writer.set('/idle', 'clone')
  const cloneMs = (await writer.set('/app', 'clone')).mtime
  await until(() => Date.now() > cloneMs, 'a later time')
  const sinceMs = Date.now()
  await until(() => Date.now() > sinceMs, 'a later time')
  await original.put('/app', 'after that time')
  expect(await clone.revert('/idle', String(sinceMs), '--admin', original.server.adminUrl)).toEqual(refusal('share it after'))
  // While the command waits, the original ensemble makes more writes but stays behind the clone.
  using _sleep = vi.spyOn(FakeEnvironment.prototype, 'sleep').mockImplementationOnce(async () => {
    const beganMs = Date.now()
    await until(() => Date.now() > beganMs, 'a later time')
    await original.put('/app', 'later')
  })
  expect(await clone.revert('/app', original.now(), '--data', original.data)).toEqual(refusal('share it after'))
  expect((await clone.revert('/app', shared, '--data', original.data)).out).toContain('"clone" -> "backup"')
})

test('a restored parent continues its sequence numbers above those of all its later incarnations', async () => {
  await using stage = await start()
  const { client, put, revert, next } = stage
  await put('/app')
  await client.create('/app/box', '', { mode: 'container' })
  await client.create('/app/unused', 'value', { mode: 'container' })
  for (const path of ['/app/gone', '/app/anew']) await put(path)
  for (const path of ['/app/box', '/app/gone', '/app/anew']) await next(path)
  const then = stage.now()
  for (const path of ['/app/box', '/app/anew', '/app/unused']) for (let count = 0; count < 3; count++) await next(path)
  await client.delete('/app', { recursive: true })
  await put('/app/gone/_tskeeper_counter-0003000000')
  await next('/app/gone')
  await client.delete('/app/gone', { recursive: true })
  await put('/app/anew')
  const { out, exitCode } = await revert('/app', then)
  expect([exitCode, out.match(/^# .*/gm)]).toEqual([
    0,
    ['# /app/anew  sequence counter to 5', '# /app/box  sequence counter to 4', '# /app/gone  sequence counter to 3000002'],
  ])
  expect((await revert('/app', then)).out).toContain('Nothing to do')
  expect(await client.children('/app/gone')).toEqual(['n-0000000000'])
  expect([await next('/app/anew'), await next('/app/box'), await next('/app/gone')]).toEqual([5, 4, 3_000_002])
})

test("a parent's counter is raised for a restored sequential node, but not for a name that only looks sequential", async () => {
  await using stage = await start(ADMIN)
  const { client, put, revert, next } = stage
  await put('/users/tel-0412345678')
  await put('/queue/_tskeeper_counter-0000000040')
  await next('/queue')
  const then = stage.now()
  for (const path of ['/users', '/queue']) {
    await client.delete(path, { recursive: true })
    await put(path)
  }
  expect((await revert('/users/tel-0412345678', then)).exitCode).toBe(0)
  expect((await revert('/queue/n-0000000040', then, '--admin', stage.server.adminUrl)).out).toContain('counter to 42\n')
  expect([await next('/users'), await next('/queue')]).toEqual([1, 42])
})

test('a clock that is ahead and an invalid connect string are reported', async () => {
  await using stage = await start()
  const { mtime } = await stage.put('/app')
  expect(await stage.revert('/app', stage.now(), '--server', `${stage.address}/k/`)).toEqual(
    refusal('chroot is not a valid path'),
  )
  await until(() => Date.now() > mtime + 1, 'a later time')
  await stage.put('/app', 'later')
  // The command's clock falls behind once it has read the history.
  using clock = vi.spyOn(Date, 'now')
  using _sync = vi.spyOn(ZooKeeper.prototype, 'sync').mockImplementationOnce(async () => {
    clock.mockReturnValue(mtime - 30_000)
  })
  expect(await stage.revert('/app', String(mtime + 1))).toMatchObject({
    exitCode: 0,
    err: expect.stringContaining('in the future'),
  })
})

test('the why command shows the data of a node that a revert deleted', async () => {
  await using stage = await start()
  await stage.put('/app')
  const then = stage.now()
  await stage.client.create('/app/new', 'valuable')
  await stage.revert('/app', then)
  const environment = new FakeEnvironment()
  await runCommand(['why', '/app/new', '--data', stage.data], environment)
  expect(environment.stdout).toContain('Its data were "valuable", created at')
})

test("a revert leaves ephemeral nodes, pins and the servers' own nodes alone", async () => {
  await using stage = await start()
  const { client, put, revert, text } = stage
  for (const path of ['/app/taken/below', '/app/value', '/app/mortal']) await put(path, 'old')
  await client.create('/app/lock', '', { mode: 'ephemeral' })
  const then = stage.now()
  for (const path of ['/app/taken', '/app/lock', '/app/mortal']) await client.delete(path, { recursive: true })
  await client.create('/app/taken', 'mine', { mode: 'ephemeral' })
  await client.create('/app/mortal', '', { mode: 'container' })
  for (const path of ['/app/lock', '/app/value/_tskeeper_pin', '/app/new/_tskeeper_pin', '/zookeeper/quota/app']) await put(path)
  const { exitCode, out } = await revert('/app', then)
  expect(exitCode).toBe(1)
  expect(out).toContain('ephemeral nodes of clients are in their place: /app/taken, /app/taken/below\n')
  const paths = ['/app/taken', '/app/lock', '/app/new', '/app/value/_tskeeper_pin', '/app/mortal/_tskeeper_pin']
  expect(await Promise.all(paths.map(text))).toEqual(['mine', null, null, '', ''])
  expect(await revert('/zookeeper', then)).toEqual(refusal('belongs to the servers'))
})

test('a value that is reverted into a container outlives the children that the node had then', async () => {
  await using stage = await start({ 'znode.container.checkIntervalMs': 20 })
  const { client, put, revert, text } = stage
  for (const path of ['/app/service', '/app/queue']) await put(path, 'value')
  for (const path of ['/app/service/locks', '/app/queue/job']) await put(path)
  const then = stage.now()
  await client.delete('/app', { recursive: true })
  await put('/app')
  // Recipes create missing parents as containers.
  for (const path of ['/app/service', '/app/service/locks', '/app/queue']) await client.create(path, '', { mode: 'container' })
  await client.create('/app/service/locks/held', '', { mode: 'ephemeral' })
  expect((await revert('/app', then)).exitCode).toBe(0)
  expect((await revert('/app', then)).out).toContain('Nothing to do')
  for (const path of ['/app/queue/job', '/app/service/locks/held']) await client.delete(path)
  await until(async () => (await text('/app/service/locks')) === null, 'the empty container to be deleted')
  // The server has looked for empty containers again once this one is gone.
  await client.create('/later', '', { mode: 'container' })
  await client.delete(await client.create('/later/child'))
  await until(async () => (await text('/later')) === null, 'the next search for empty containers')
  expect([await text('/app/service'), await text('/app/queue')]).toEqual(['value', 'value'])
})

test('a missing permission or parent is found before the first transaction', async () => {
  await using stage = await start()
  const { client, put, revert } = stage
  const large = 'x'.repeat(300_000)
  for (const path of ['/app/a', '/app/b', '/app/z/child']) await put(path, large)
  const then = stage.now()
  await client.delete('/app', { recursive: true })
  expect(await revert('/app/z', then)).toEqual(refusal('/app is gone, too'))
  await put('/app')
  await client.create('/app/z', '', { acl: anyone(1) })
  expect(await revert('/app', then)).toEqual(refusal('Nothing was changed: the servers refuse to'))
  expect(await client.children('/app')).toEqual(['z'])
})

test('a revert that fails halfway reports its progress, and can be repeated', async () => {
  await using stage = await start({ enforceQuota: true })
  const { client, put, revert } = stage
  for (const path of ['/app/a', '/app/b']) await put(path, 'x'.repeat(300_000))
  const then = stage.now()
  for (const path of ['/app/a', '/app/b']) await client.delete(path)
  await put('/zookeeper/quota/app/zookeeper_limits', 'count=-1,bytes=-1,byteHardLimit=400000,countHardLimit=-1')
  await client.create('/zookeeper/quota/app/zookeeper_stats', 'count=1,bytes=0')
  expect(await revert('/app', then)).toMatchObject({ exitCode: 1, err: expect.stringContaining('1 of 2 nodes were reverted') })
  await client.delete('/zookeeper/quota/app', { recursive: true })
  expect(await revert('/app', then)).toMatchObject({ exitCode: 0, out: expect.stringContaining('Reverted 1 node.') })
})

test('past data is never readable under the present ACL, even if the revert fails halfway', async () => {
  await using stage = await start({ enforceQuota: true })
  const { client, put, revert } = stage
  await using stranger = await new ZooKeeper(stage.address).connect()
  await client.addAuth('digest', 'ops:pw')
  const closed = [{ scheme: 'auth', id: '', perms: 31 }]
  await put('/app')
  for (const path of ['/app/a', '/app/b']) await client.create(path, 's'.repeat(300_000), { acl: closed })
  const { acl } = await client.getAcl('/app/a')
  const then = stage.now()
  for (const path of ['/app/a', '/app/b']) {
    await client.delete(path)
    await client.create(path, 'public')
  }
  await put('/zookeeper/quota/app/zookeeper_limits', 'count=-1,bytes=-1,byteHardLimit=400000,countHardLimit=-1')
  await client.create('/zookeeper/quota/app/zookeeper_stats', 'count=3,bytes=12')
  const read = (path: string) =>
    stranger.get(path).then(
      (value) => value.text().slice(0, 6),
      ({ code }) => code,
    )
  const seen = new Set()
  const multi = Reflect.get(ZooKeeper.prototype, 'multi')
  using _multi = vi.spyOn(ZooKeeper.prototype, 'multi').mockImplementation(async function (this: ZooKeeper, ...args) {
    try {
      return await multi.apply(this, args)
    } finally {
      seen.add(await read('/app/a')).add(await read('/app/b'))
    }
  })
  const login = ['--auth', 'digest ops:pw']
  expect(await revert('/app', then, ...login)).toMatchObject({ exitCode: 1, err: expect.stringContaining('1 of 2 nodes') })
  expect([await read('/app/a'), await read('/app/b')]).toEqual(['NO_AUTH', 'public'])
  await client.delete('/zookeeper/quota/app', { recursive: true })
  expect((await revert('/app', then, ...login)).exitCode).toBe(0)
  expect(seen).toEqual(new Set(['public', 'NO_AUTH']))
  for (const path of ['/app/a', '/app/b']) expect((await client.getAcl(path)).acl).toEqual(acl)
})

test('past data is not written to a node that has new readers and an ACL that cannot be reverted', async () => {
  await using stage = await start()
  const { client } = stage
  await client.addAuth('digest', 'ops:pw')
  await client.create('/app', 'secret', { acl: [{ scheme: 'auth', id: '', perms: 31 }] })
  const then = stage.now()
  await client.set('/app', 'public')
  await client.setAcl('/app', [{ scheme: 'digest', id: 'boss:hash', perms: 31 }, ...anyone(3)])
  expect(await stage.revert('/app', then)).toMatchObject({ exitCode: 1, out: expect.stringContaining('ACL not reverted') })
  expect(await stage.text('/app')).toBe('public')
})

test.each([0, 1, 2, 3])('an answer that a proxy ends after %i lines deletes nothing', async (count) => {
  await using stage = await start(ADMIN)
  await stage.put('/app/config', 'old')
  const then = stage.now()
  await using proxy = createServer(({ url = '', headers: { authorization = '' } }, reply) => {
    void fetch(new URL(url, stage.server.adminUrl), { headers: { authorization } })
      .then((answer) => answer.text())
      .then((text) => reply.end(url.includes('zxid') ? text.split(/(?<=\n)/, count).join('') : text))
  }).listen(await freePort(), '127.0.0.1')
  await once(proxy, 'listening')
  const admin = `127.0.0.1:${(proxy.address() as AddressInfo).port}`
  expect(await stage.revert('/app', then, '--admin', admin)).toEqual(refusal('answer is incomplete'))
  expect(await stage.text('/app/config')).toBe('old')
})

test('nothing is written if a node was replaced during the confirmation prompt', async () => {
  await using stage = await start()
  const { client, put, text } = stage
  await put('/app/config', 'old')
  const then = stage.now()
  await put('/app/config', 'new')
  await client.create('/app/added', 'shown')
  async function* answer() {
    await client.delete('/app/added')
    await client.create('/app/added', 'unseen')
    yield 'y\n'
  }
  using _input = vi.spyOn(process, 'stdin', 'get').mockReturnValue(Readable.from(answer()) as typeof process.stdin)
  expect(await stage.run('/app', then)).toMatchObject({
    exitCode: 1,
    err: expect.stringContaining('since the preview: /app/added\n'),
  })
  expect([await text('/app/config'), await text('/app/added')]).toEqual(['new', 'unseen'])
})

test("revert reads the shell's flags for TLS, and never ignores them", async () => {
  await using stage = await start()
  await stage.put('/app', 'old')
  const moment = stage.now()
  await stage.put('/app', 'new')
  const environment = new FakeEnvironment({ CLIENT_JVMFLAGS: '-Dzookeeper.client.secure=true -Dzookeeper.ssl.ocsp=true' })
  const args = ['revert', '/app', '--to', moment, '--server', stage.address, '--data', stage.data, '--yes']
  expect(await runCommand(args, environment)).not.toBe(0)
  expect([environment.stderr, await stage.text('/app')]).toEqual([expect.stringContaining('ocsp is not supported'), 'new'])
})
