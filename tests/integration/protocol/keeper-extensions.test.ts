// The operations of `keeper.extensions`, one by one: their results, permissions and limits, and what they leave in the logs.

import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { runCommand } from '../../../packages/cli/src/run-command.ts'
import { FakeEnvironment } from '../../support/fake-environment.ts'
import { keeperOps as op, RawKeeper } from '../../support/raw-keeper.ts'
import { RawCreateMode, type RawStat } from '../../support/raw-records.ts'
import { ADMIN } from '../admin-properties.ts'
import { finalAuditText } from '../audit-file.ts'
import { EnsembleFixture } from '../ensemble-fixture.ts'
import { ServerFixture } from '../server-fixture.ts'

const ON = { 'keeper.extensions': true }
const MARSHALLING = -5
const UNIMPLEMENTED = -6
const BAD_ARGUMENTS = -8
const NO_NODE = -101
const NO_AUTH = -102
const BAD_VERSION = -103
const NODE_EXISTS = -110
const { ephemeral } = RawCreateMode
const only = (perms: number) => [{ scheme: 'world', id: 'anyone', perms }]
const READ = 1
const CREATE = 4

async function keeperOf(connecting: ReturnType<ServerFixture['connect']>): Promise<RawKeeper> {
  const keeper = new RawKeeper(await connecting)
  expect(await keeper.flags()).toBe('f260')
  return keeper
}

async function start(more: Record<string, number | boolean | string> = {}): Promise<[ServerFixture, RawKeeper]> {
  const server = await ServerFixture.start({ ...ON, ...more })
  return [server, await keeperOf(server.connect())]
}

const codesOf = (results: Awaited<ReturnType<RawKeeper['multi']>>) =>
  typeof results === 'number' ? results : results.map(({ code }) => code)

test.each([
  ['the setting is off', {}, true],
  ['the client has not asked for the flags', ON, false],
])('nothing changes if %s', async (_, properties, asks) => {
  await using server = await ServerFixture.start(properties)
  const keeper = new RawKeeper(await server.connect())
  if (asks) expect(await keeper.flags()).toBeNull()
  expect(await keeper.multi(op.createIfNotExists('/a'))).toBe(MARSHALLING)
  expect(await keeper.multiRead([op.get('/a')])).toEqual([{ type: -1, code: NO_NODE }])
  expect(await keeper.multiRead([op.exists('/')])).toBe(MARSHALLING)
  expect([await keeper.client.exists('/keeper/feature_flags'), await keeper.client.getChildren('/')]).toEqual([
    null,
    ['zookeeper'],
  ])
  expect(await keeper.ask(op.createIfNotExists('/a'))).toEqual({ code: UNIMPLEMENTED })
})

test('writes that change nothing fire no watch, need no quota, and are logged as checks inside a multi', async () => {
  const [server, keeper] = await start({ enforceQuota: true, 'audit.enable': true })
  await using _ = server
  const { client } = keeper
  expect(await keeper.ask(op.createIfNotExists('/a', 'first'))).toEqual({ code: 0, path: '/a' })
  await client.create('/a/b')
  await client.create('/zookeeper/quota/a')
  await client.create('/zookeeper/quota/a/zookeeper_limits', 'count=-1,bytes=-1=;countHardLimit=2')
  await client.create('/zookeeper/quota/a/zookeeper_stats', '')
  await client.addWatch('/', 1)
  const before = await keeper.multiRead([op.listWithData('/'), op.listWithData('/a')])
  expect(await keeper.ask(op.createIfNotExists('/a/b', 'second', ephemeral))).toEqual({ code: 0, path: '/a/b' })
  for (const part of [
    op.tryRemove('/a'),
    op.tryRemove('/a/b', 7),
    op.tryRemove('/x/y'),
    op.checkNotExists('/x/y'),
    op.checkNotExists('/a', 1),
  ])
    expect(await keeper.ask(part)).toEqual({ code: 0 })
  expect(
    await keeper.multi(op.createIfNotExists('/a'), op.tryRemove('/x'), op.checkNotExists('/x'), op.checkStat('/a', {})),
  ).toEqual([
    { type: 502, code: 0, path: '/a' },
    { type: 505, code: 0 },
    { type: 501, code: 0 },
    { type: 504, code: 0 },
  ])
  expect(await keeper.multiRead([op.listWithData('/'), op.listWithData('/a')])).toEqual(before)
  expect(await keeper.ask(op.createIfNotExists('/a/c'))).toEqual({ code: -125 })
  expect(codesOf(await keeper.multi(op.createIfNotExists('/a'), op.tryRemove('/a/b', 0), op.createIfNotExists('/d')))).toEqual([
    0, 0, 0,
  ])
  expect([(await client.nextEvent()).path, (await client.nextEvent()).path]).toEqual(['/a/b', '/d'])

  const file = /written to (\S+)/.exec(server.logger.text('info'))?.[1] ?? join(server.directory, 'zookeeper_audit.log')
  await server.stop()
  const audited = [...(await finalAuditText(file)).matchAll(/operation=(\w+)\tznode=(\/[a-y]\S*).*result=(\w+)/g)]
  expect(audited.map((match) => match.slice(1).join(' '))).toEqual([
    ...['create /a success', 'create /a/b success', 'create /a/c failure', 'delete /a/b success', 'create /d success'],
  ])
  const environment = new FakeEnvironment({}, server.dataFolder)
  await runCommand(['log', '--json', readdirSync(server.dataFolder).find((name) => name.startsWith('log.')) ?? ''], environment)
  const logged = environment.stdout
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line))
  expect(new Set(logged.map(({ type, parts }) => parts?.map((part: { type: string }) => part.type).join() ?? type))).toEqual(
    new Set(['createSession', 'create', 'check', 'check,check,check,check', 'error', 'check,delete,create']),
  )
  expect(logged.filter(({ type }) => type === 'check')).toEqual([])
})

test('checkStat compares every field, also with writes that are not committed', async () => {
  const [server, keeper] = await start()
  await using _ = server
  await keeper.client.create('/a', 'data')
  await keeper.client.create('/a/b')
  const stat = (await keeper.client.exists('/a')) as RawStat
  expect(await keeper.ask(op.checkStat('/a', stat, 0))).toEqual({ code: 0 })
  expect(await keeper.ask(op.checkStat('/a', stat, 1))).toEqual({ code: BAD_VERSION })
  expect(await keeper.ask(op.checkStat('/x', {}))).toEqual({ code: NO_NODE })
  for (const [field, value] of Object.entries(stat))
    expect(await keeper.ask(op.checkStat('/a', { [field]: BigInt(value) + 1n })), field).toEqual({ code: BAD_VERSION })
  const zxid = keeper.zxid + 1
  const results = await keeper.multi(
    op.createIfNotExists('/a/e', 'own', ephemeral),
    op.checkStat('/a/e', { czxid: zxid, pzxid: zxid, dataLength: 3, ephemeralOwner: keeper.client.sessionId }),
    op.tryRemove('/a/b'),
    op.set('/a', ''),
    op.checkStat('/a', { czxid: stat.czxid, mzxid: zxid, pzxid: zxid, version: 1, cversion: 3, numChildren: 1, dataLength: 0 }),
    op.checkNotExists('/a/b'),
    op.checkNotExists('/a/e'),
    op.tryRemove('/a/e'),
  )
  expect(codesOf(results)).toEqual([0, 0, 0, 0, 0, 0, NODE_EXISTS, -2])
})

test('lists filter their children, carry Stats and data, and set watches', async () => {
  const [server, keeper] = await start()
  await using _ = server
  await keeper.multi(op.create('/a'), op.create('/a/lasting', 'one'), op.create('/a/brief', 'two', ephemeral))
  const stat = await keeper.client.exists('/a')
  const brief = await keeper.client.exists('/a/brief')
  expect(await keeper.ask(op.list('/a'))).toEqual({ code: 0, names: ['brief', 'lasting'], stat })
  expect(await keeper.ask(op.list('/a', { filter: 1, watch: true }))).toEqual({ code: 0, names: ['lasting'], stat })
  expect(await keeper.ask(op.listWithData('/a', { filter: 2 }))).toEqual({
    code: 0,
    names: ['brief'],
    stat,
    stats: [brief],
    texts: ['two'],
  })
  expect(
    await keeper.multiRead([
      op.listWithData('/a', { stats: false }),
      op.list('/x'),
      op.exists('/x'),
      op.exists('/a'),
      op.children('/a'),
      op.get('/a/brief'),
    ]),
  ).toEqual([
    { type: 506, code: 0, names: ['brief', 'lasting'], stat, stats: [], texts: ['two', 'one'] },
    { type: 12, code: NO_NODE },
    { type: 3, code: NO_NODE },
    { type: 3, code: 0, stat },
    { type: 8, code: 0, names: ['brief', 'lasting'] },
    { type: 4, code: 0, text: 'two', stat: brief },
  ])
  await keeper.client.create('/a/new')
  expect(await keeper.client.nextEvent()).toMatchObject({ type: 4, path: '/a' })
})

test('no extension shows or changes more than the plain operations', async () => {
  const [server, keeper] = await start()
  await using _ = server
  const many = Array.from({ length: 100 }, (_, index) => op.create(`/many/${index}`, '', 0, only(index === 0 ? CREATE : READ)))
  await keeper.multi(
    op.create('/many'),
    ...many,
    op.create('/closed', '', 0, only(CREATE)),
    op.create('/closed/secret', 'x', 0, only(CREATE)),
  )
  await keeper.multi(op.create('/fixed'), op.create('/fixed/open'), op.create('/fixed/secret', 'x', 0, only(CREATE)))
  await keeper.client.setAcl('/fixed', only(READ))
  const refused = [
    ...[
      op.list('/closed', { filter: 1 }),
      op.listWithData('/fixed'),
      op.listWithData('/fixed', { data: false }),
      op.listWithData('/many'),
    ],
    ...[op.checkStat('/fixed/secret', {}), op.checkNotExists('/fixed/secret', 3), op.checkNotExists('/closed/x')],
    ...[
      op.createIfNotExists('/fixed/new'),
      op.createIfNotExists('/fixed/secret'),
      op.tryRemove('/fixed/open'),
      op.tryRemove('/fixed/x'),
    ],
  ]
  for (const part of refused) expect(await keeper.ask(part)).toEqual({ code: NO_AUTH })
  expect(codesOf(await keeper.multiRead([op.listWithData('/many'), op.listWithData('/fixed'), op.list('/fixed')]))).toEqual([
    NO_AUTH,
    NO_AUTH,
    0,
  ])
  // ClickHouse creates all ancestors this way, also below a root in which it may create nothing.
  expect(codesOf(await keeper.multi(op.createIfNotExists('/fixed/open'), op.createIfNotExists('/fixed/open/new')))).toEqual([
    0, 0,
  ])
})

test('a malformed request gets an error, and the connection goes on', async () => {
  const [server, keeper] = await start()
  await using _ = server
  for (const { type, write } of [
    op.list('/'),
    op.listWithData('/'),
    op.createIfNotExists('/a'),
    op.tryRemove('/a'),
    op.checkStat('/', {}),
    op.checkNotExists('/a'),
  ]) {
    const cut = (out: Parameters<typeof write>[0]): void => {
      write(out)
      out.position--
    }
    expect(await keeper.ask({ type, write: cut })).toEqual({ code: MARSHALLING })
  }
  const wrong = [
    op.list('/', { filter: 3 }),
    op.createIfNotExists('/a', '', RawCreateMode.persistentSequential),
    op.tryRemove('/a//b'),
    op.checkNotExists('a'),
    op.tryRemove('/zookeeper'),
  ]
  for (const part of wrong) expect(await keeper.ask(part)).toEqual({ code: BAD_ARGUMENTS })
  expect([await keeper.multi(op.list('/')), await keeper.multiRead([op.tryRemove('/a')])]).toEqual([MARSHALLING, MARSHALLING])
})

test('lists with data obey the limits of multiRead', async () => {
  const [server, keeper] = await start({ 'multiRead.maxOps': 50, 'multiRead.maxResponseBytes': 400 })
  await using _ = server
  // Each child counts with its data, its name and the name's length field: 10 bytes.
  const children = (parent: string, count: number) =>
    Array.from({ length: count }, (_, index) => op.create(`${parent}/${100 + index}`, 'abc'))
  for (const count of [40, 41, 51]) await keeper.multi(op.create(`/${count}`), ...children(`/${count}`, count))
  expect((await keeper.ask(op.listWithData('/40'))).texts).toHaveLength(40)
  expect(codesOf(await keeper.multiRead([op.listWithData('/40')]))).toEqual([0])
  expect([await keeper.ask(op.listWithData('/41')), await keeper.multiRead([op.listWithData('/41')])]).toEqual([
    { code: BAD_ARGUMENTS },
    BAD_ARGUMENTS,
  ])
  expect(await keeper.ask(op.listWithData('/51', { data: false }))).toEqual({ code: BAD_ARGUMENTS })
  expect((await keeper.ask(op.list('/51', { filter: 1 }))).names).toHaveLength(51)
})

test('a block of rows may exceed 64 MiB, but not 100,000 reads', { timeout: 120_000 }, async () => {
  // The client shares the server's thread, and sends no ping while it decodes 70 MB. On a busy machine that outlasts a usual session.
  const [server, keeper] = await start({ minSessionTimeout: 120_000, maxSessionTimeout: 120_000 })
  await using _ = server
  await keeper.multi(op.create('/large', 'x'.repeat(1_000_000)))
  expect(codesOf(await keeper.multiRead(Array.from({ length: 70 }, () => op.get('/large'))))).toEqual(Array(70).fill(0))
  expect(await keeper.multiRead(Array(100_000).fill(op.exists('/none')))).toHaveLength(100_000)
  expect(await keeper.multiRead(Array(100_001).fill(op.exists('/none')))).toBe(BAD_ARGUMENTS)
})

test('many lists in one multiRead succeed while their children are written', async () => {
  const [server, keeper] = await start()
  await using _ = server
  const writer = await keeperOf(server.connect())
  const names = Array.from({ length: 40 }, (_, index) => `c${index}`)
  await keeper.multi(op.create('/a'), ...names.map((name) => op.create(`/a/${name}`)))
  const reading = keeper.multiRead(Array(5000).fill(op.list('/a')))
  let isRead = false
  void reading.finally(() => {
    isRead = true
  })
  for (let count = 0; !isRead; count++) await writer.multi(op.create(`/a/c0/${count}`))
  expect(codesOf(await reading)).toEqual(Array(5000).fill(0))
})

test('a multiRead fails instead of delaying a write for long', async () => {
  // Without syncs a write takes a few turns of the event loop, and the read takes hundreds.
  const [server, keeper] = await start({ forceSync: 'no' })
  await using _ = server
  const writer = await keeperOf(server.connect())
  await keeper.multi(op.create('/a'), ...Array.from({ length: 300 }, (_, index) => op.create(`/a/${index}`)))
  const reading = keeper.multiRead(Array(25_000).fill(op.list('/a')))
  let isRead = false
  void reading.finally(() => {
    isRead = true
  })
  for (let count = 0; !isRead; count++) await writer.multi(op.create(`/a/0/${count}`))
  expect(await reading).toBe(MARSHALLING)
  expect((await keeper.ask(op.list('/a'))).names).toHaveLength(300)
})

test('children that a filter leaves out count towards the limit of a request', async () => {
  const [server, keeper] = await start()
  await using _ = server
  await keeper.multi(op.create('/a'), ...Array.from({ length: 10_000 }, (_, index) => op.create(`/a/${index}`)))
  expect(await keeper.multiRead(Array(50_000).fill(op.list('/a', { filter: 2 })))).toBe(MARSHALLING)
})

test('lists above 64 MiB are refused; a multiRead may be longer than jute.maxbuffer, but a write may not', async () => {
  const [server, keeper] = await start()
  await using _ = server
  await keeper.multi(op.create('/a'), op.create('/a/large', 'x'.repeat(1_000_000)))
  expect(await keeper.multiRead(Array.from({ length: 70 }, () => op.listWithData('/a')))).toBe(MARSHALLING)
  expect(server.logger.text('warn')).toContain('fails because its reply is too long')
  const long = Array.from({ length: 3000 }, (_, index) => `/${'p'.repeat(500)}${index}`)
  for (let round = 0; round < 2; round++)
    expect(codesOf(await keeper.multiRead(long.map(op.exists)))).toEqual(long.map(() => NO_NODE))
  await expect(keeper.multi(...long.map((path) => op.tryRemove(path)))).rejects.toThrow()
  await expect(new RawKeeper(await server.connect()).multiRead(long.map(op.get))).rejects.toThrow()
})

test('a local session cannot create an ephemeral node with createIfNotExists', async () => {
  await using ensemble = await EnsembleFixture.start(3, { properties: { ...ON, localSessionsEnabled: true } })
  const keeper = await keeperOf(ensemble.connect(1))
  expect(await keeper.ask(op.createIfNotExists('/a', '', ephemeral))).toEqual({ code: -120 })
  expect(codesOf(await keeper.multi(op.tryRemove('/a'), op.createIfNotExists('/a', '', ephemeral)))).toEqual([0, -120])
})

test('every member serves the extensions, and keeps its connections through a failover', async () => {
  await using ensemble = await EnsembleFixture.start(3, { properties: ON, observers: 1 })
  const leader = await ensemble.whenServing()
  const keepers = await Promise.all(ensemble.ids.map((id) => keeperOf(ensemble.connect(id))))
  const useAll = async (some: readonly RawKeeper[], path: string): Promise<void> => {
    const replies = some.map((keeper) =>
      Promise.all([
        keeper.ask(op.createIfNotExists(path)),
        keeper.multi(op.tryRemove('/x'), op.createIfNotExists(`${path}/a`, 'a')),
        keeper.ask(op.listWithData(path)),
      ]),
    )
    for (const reply of await Promise.all(replies))
      expect(reply).toMatchObject([{ path }, [{ type: 505 }, { type: 502, path: `${path}/a` }], { texts: ['a'] }])
  }
  await useAll(keepers, '/before')
  await Promise.all([ensemble.stopServer(leader), useAll(keepers.toSpliced(leader - 1, 1), '/during')])
})

test('under a leader without the setting a member announces nothing, says why, and makes its clients ask again', async () => {
  await using ensemble = await EnsembleFixture.prepare(3, { properties: ADMIN })
  await Promise.all([ensemble.startServer(1, ON), ensemble.startServer(2, ON), ensemble.startServer(3)])
  await ensemble.whenServing()
  const moveTo = async (id: number): Promise<void> => {
    const environment = new FakeEnvironment()
    expect([
      await runCommand(['move-leader', `${id}`, '--admin', ensemble.adminUrl(1)], environment),
      environment.stderr,
    ]).toEqual([0, ''])
    await ensemble.whenServing()
  }
  await moveTo(2)
  const marked = await keeperOf(ensemble.connect(1))
  const plain = await ensemble.connect(1)
  await moveTo(3)
  await expect(marked.ask(op.createIfNotExists('/a'))).rejects.toThrow()
  expect(ensemble.logger(1).text('warn')).toContain("Not announcing Keeper's extensions to ClickHouse, because the leader")
  const denied = new RawKeeper(await ensemble.connect(1))
  expect(await denied.flags()).toBeNull()
  await moveTo(2)
  await expect(denied.client.create('/a')).rejects.toThrow()
  expect(await plain.create('/a')).toBe('/a')
})
