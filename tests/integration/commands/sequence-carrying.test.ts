// The counters of sequential nodes survive copies and the console's restore, or the command refuses.

import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ZooKeeper } from '@tskeeper/client'
import { expect, test, vi } from 'vitest'
import { ConsoleVisitor } from '../../support/console-visitor.ts'
import { ADMIN } from '../admin-properties.ts'
import { ServerFixture } from '../server-fixture.ts'
import { ShellStage } from '../shell-stage.ts'

async function start(properties = {}, chroot = '') {
  const server = await ServerFixture.start(properties)
  const address = `127.0.0.1:${server.port}`
  const client = await new ZooKeeper(address).connect()
  if (chroot !== '') await client.create(chroot)
  const shell = await ShellStage.connect(address + chroot, { workingDirectory: server.directory })
  return {
    server,
    address,
    client,
    shell,
    next: async (parent: string) =>
      Number((await client.create(`${parent}/n-`, '', { mode: 'persistent-sequential' })).slice(-10)),
    jump: async (parent: string, counter: number) =>
      client.delete(await client.create(`${parent}/_tskeeper_counter-${String(counter).padStart(10, '0')}`)),
    write: (name: string, ...lines: object[]) =>
      writeFileSync(join(server.directory, name), lines.map((line) => `${JSON.stringify(line)}\n`).join('')),
    async [Symbol.asyncDispose]() {
      await Promise.all([client.close(), shell[Symbol.asyncDispose]()])
      await server.close()
    },
  }
}

const anyone = (perms: number) => [{ scheme: 'world', id: 'anyone', perms }]

test("only an administrator can raise a counter through a child's name, and it never falls and survives a restart", async () => {
  await using stage = await start()
  const { client, jump, next, server } = stage
  await client.create('/open')
  await client.create('/closed', '', { acl: anyone(15) })
  for (const counter of [5_000_000, 7, 2 ** 31]) for (const parent of ['/open', '/closed']) await jump(parent, counter)
  expect([await next('/open'), await next('/closed')]).toEqual([5_000_002, 3])
  await server.stop()
  await server.start()
  expect((await (await server.connect()).create2('/open/x', '', 2)).path).toBe('/open/x0005000003')
})

test('cp, mv, and export with import preserve sequence counters', async () => {
  await using stage = await start()
  const { client, shell, next, jump } = stage
  for (const path of ['/a', '/a/queue', '/a/empty', '/a/sealed']) await client.create(path)
  await jump('/a/queue', 1_500_000_000)
  await next('/a/queue')
  await jump('/a/empty', 40)
  await jump('/a/sealed', 9)
  await client.setAcl('/a/sealed', anyone(17))
  for (const line of ['cp -r -a -c /a /copy', 'export -a /a file', 'import file /imported', 'mv /a /moved'])
    expect(await shell.enter(line), line).toMatchObject({ err: '', exitCode: 0 })
  for (const top of ['/copy', '/imported', '/moved']) {
    expect((await client.getAcl(`${top}/sealed`)).acl).toEqual(anyone(17))
    await client.setAcl(`${top}/sealed`, anyone(31))
    expect(await client.children(`${top}/queue`)).toEqual(['n-1500000000'])
    expect([await next(`${top}/queue`), await next(`${top}/empty`), await next(`${top}/sealed`)]).toEqual([1_500_000_001, 40, 9])
  }
  await shell.enter('cp -r -counters none /copy /bare')
  expect(await next('/bare/empty')).toBe(1)
})

test('importing an export without counters continues above its sequential names, but ignores timestamps', async () => {
  await using stage = await start()
  const paths = ['/', '/q', '/q/n-0000000041', '/t', '/t/at-1703577600', '/t/at-1700703577600', '/l']
  stage.write('old', ...paths.map((path) => ({ path })), { path: '/l/lock-0000000007', kind: 'ephemeral' })
  expect((await stage.shell.enter('import old /x')).out).toBe('Imported 7 nodes, left 1 ephemeral ones\n')
  expect([await stage.next('/x/q'), await stage.next('/x/t'), await stage.next('/x/l')]).toEqual([42, 2, 8])
  stage.write('bad', { path: '/', counter: 2 ** 31 })
  expect((await stage.shell.enter('import bad /y')).err).toContain('counter must be a whole number from 0 to 2147483647')
})

test("an existing parent's counter is raised, step by step if necessary, and never lowered; otherwise the import is refused", async () => {
  await using stage = await start()
  const { client, shell, write, next } = stage
  await client.create('/steps', 'before', { acl: anyone(15) })
  await client.create('/sealed', 'before', { acl: anyone(7) })
  write('high', { path: '/', data: 'new', counter: 3_000_001 }, { path: '/n-0003000000' })
  write('jam', { path: '/', data: 'new', counter: 1200 }, { path: '/n-0000001100' })
  write('low', { path: '/', data: 'new', counter: 1200 }, { path: '/plain' })
  expect((await shell.enter('import -f -counters all jam /sealed')).err).toMatch(
    /^Nothing was changed: .*\nInsufficient permission/,
  )
  const jam = expect.stringContaining('may sort before its children, or fail because their name exists')
  expect(await shell.enter('import -n -f high /steps')).toMatchObject({ exitCode: 1, err: jam })
  for (const line of ['import -f high /steps', 'import -f jam /sealed'])
    expect(await shell.enter(line), line).toMatchObject({ exitCode: 1, err: jam })
  for (const path of ['/steps', '/sealed']) expect((await client.get(path)).stat).toMatchObject({ version: 0, cversion: 0 })
  for (const line of ['import -f high /steps', 'import -f jam /sealed']) await shell.ask(`${line} -counters none`)
  expect([await client.children('/steps'), await client.children('/sealed')]).toEqual([['n-0003000000'], ['n-0000001100']])
  for (const expected of [1200, 1201]) {
    expect((await shell.enter('import -f low /steps')).exitCode).toBe(0)
    expect(await next('/steps')).toBe(expected)
  }
})

test('a counter that cannot be raised stops the import, unless it is only a guess', async () => {
  await using stage = await start()
  const { client, shell, write, next } = stage
  write('few', { path: '/', counter: 3_000_000 }, { path: '/n-0000000007' })
  write('plain', { path: '/', counter: 50 }, { path: '/plain' })
  write('old', { path: '/' }, { path: '/acct-0004711000' })
  write('queue', { path: '/' }, { path: '/n-0004711000' }, { path: '/n-0004711001' })
  for (const [file, perms, exitCode, number] of [
    ['few', 15, 1, 0],
    ['plain', 7, 1, 0],
    ['old', 15, 0, 1],
  ] as const) {
    await client.create(`/${file}`, '', { acl: anyone(perms) })
    const err = expect.stringMatching(exitCode === 0 ? /stays lower/ : /would stay lower.*\n.*add -counters none/)
    expect(await shell.enter(`import -f ${file} /${file}`)).toMatchObject({ exitCode, err })
    expect(await next(`/${file}`)).toBe(number)
  }
  expect(await shell.enter('import -f queue /old')).toMatchObject({
    exitCode: 0,
    err: expect.stringContaining('may sort before'),
  })
})

test('account numbers are no sequence numbers, and never stop an import where counters cannot jump', async () => {
  await using stage = await start()
  const { client, shell, write, next } = stage
  write('apart', { path: '/' }, { path: '/acct-0412345678' }, { path: '/acct-0498765432' })
  write('adjacent', { path: '/' }, { path: '/acct-0412345678' }, { path: '/acct-0412345679' })
  expect(await shell.enter('import apart /apart')).toMatchObject({ exitCode: 0, err: '' })
  await client.create('/adjacent', '', { acl: anyone(15) })
  expect(await shell.enter('import -f adjacent /adjacent')).toMatchObject({ exitCode: 0 })
  expect([await next('/apart'), await next('/adjacent')]).toEqual([2, 2])
})

test('a copy onto a container that was never used is refused, unless it gets a value and so a pin', async () => {
  await using stage = await start()
  const { client, shell } = stage
  await client.create('/source')
  await stage.jump('/source', 5)
  await client.create('/box', '', { mode: 'container' })
  expect(await shell.enter('cp -f /source /box')).toMatchObject({ exitCode: 1, err: expect.stringContaining('container') })
  expect((await client.get('/box')).stat).toMatchObject({ version: 0, cversion: 0 })
  await shell.enter('cp -f -counters all /source /box')
  expect(await stage.next('/box')).toBe(5)
  await client.set('/source', 'value')
  await client.create('/pinned', '', { mode: 'container' })
  expect(await shell.enter('cp -f /source /pinned')).toEqual({ exitCode: 0, out: 'Copied 1 nodes\n', err: '' })
  expect([await client.children('/pinned', { withPin: true }), await stage.next('/pinned')]).toEqual([['_tskeeper_pin'], 5])
})

test('one sequential node raises the counter of its new parent, and a similar name does not', async () => {
  await using stage = await start()
  const { client, shell, next } = stage
  for (const path of ['/queue', '/moved', '/imported', '/users', '/queue/id-0000000900']) await client.create(path)
  await next('/queue')
  const lines = [
    'export /queue/n-0000000001 file',
    'import file /imported/n-0000000001',
    'mv /queue/n-0000000001 /moved/n-0000000001',
    'cp /queue/id-0000000900 /users/id-0000000900',
  ]
  for (const line of lines) expect(await shell.enter(line), line).toMatchObject({ err: '', exitCode: 0 })
  expect([await next('/moved'), await next('/imported'), await next('/users')]).toEqual([2, 2, 1])
})

test("copies leave out Keeper's own nodes, but not an application's /keeper", async () => {
  await using stage = await start()
  const { client, shell, server } = stage
  await client.create('/keeper/mine', '', { withParents: true })
  expect(await shell.ask('export / -')).toContain('"/keeper/mine"')
  await client.create('/keeper/feature_flags')
  await client.create('/log')
  await stage.jump('/log', 100)
  await shell.enter('export / file')
  expect(readFileSync(join(server.directory, 'file'), 'utf8')).not.toContain('/keeper')
  await shell.enter('import file /new')
  expect([await stage.next('/new/log'), await stage.next('/log')]).toEqual([100, 100])
  stage.write('old', ...['/', '/keeper', '/keeper/api_version', '/keepers'].map((path) => ({ path })))
  await shell.enter('import old /old')
  expect(await client.children('/old')).toEqual(['keepers'])
})

test("Keeper's counters are estimated without a write, with a warning", async () => {
  await using stage = await start()
  const { client, shell } = stage
  await client.create('/log/n-0000000041', '', { withParents: true })
  // No transaction has created Keeper's own nodes.
  using _exists = vi.spyOn(ZooKeeper.prototype, 'exists').mockResolvedValue((await client.get('/')).stat)
  expect(await shell.enter('export /log -')).toMatchObject({
    out: expect.not.stringContaining('counter'),
    err: expect.stringContaining('ClickHouse Keeper does not show'),
    exitCode: 0,
  })
  expect((await client.get('/log')).stat.cversion).toBe(1)
})

test('below a chroot, /zookeeper is a node like any other', async () => {
  await using stage = await start({}, '/root')
  await stage.client.create('/root/zookeeper')
  expect(await stage.shell.ask('export / -')).toContain('"/zookeeper"')
})

test('the console restores a queue and its entries so that new entries can still be added', async () => {
  await using stage = await start(ADMIN)
  const { client, server, next } = stage
  await client.addAuth('digest', 'ops:secret')
  await client.create('/ops', '', { acl: [{ perms: 31, scheme: 'auth', id: '' }] })
  const queue = (await client.createWithStat('/q')).stat.czxid
  await stage.jump('/q', 20)
  const entry = await client.createWithStat('/q/n-', 'job', { mode: 'persistent-sequential' })
  await client.delete('/q', { recursive: true })
  const visitor = await new ConsoleVisitor(server.consoleUrl).signIn()
  await visitor.post('identity', { user: 'ops', password: 'secret' })
  const restore = async (path: string, zxid: bigint) =>
    (await visitor.post('restore', { path, zxid: Number(zxid), part: 0, mzxid: null })).status
  expect(await restore('/q', queue)).toBe(200)
  expect(await next('/q')).toBeGreaterThan(20)
  await client.delete('/q', { recursive: true })
  await client.create('/q', '', { acl: anyone(15) })
  expect(await restore(entry.path, entry.stat.czxid)).toBe(409)
  expect(await client.children('/q')).toEqual([])
  await client.delete('/q')
  await client.create('/q')
  expect(await restore(entry.path, entry.stat.czxid)).toBe(200)
  expect(await next('/q')).toBeGreaterThan(20)
})
