// Calls from plain JavaScript, and calls written in the style of other clients.

import { deepStrictEqual } from 'node:assert'
import { inspect } from 'node:util'
import * as api from '@tskeeper/client'
import { startServer } from '@tskeeper/testing'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'

// biome-ignore lint/suspicious/noExplicitAny: these calls break the types on purpose
type Loose = any // oxlint-disable-line typescript/no-explicit-any

const loose: Loose = api
const { OPEN_ACL, READ_ACL, silentLogger } = api
const noop = () => {}

let server: Awaited<ReturnType<typeof startServer>>
let zk: Loose

beforeAll(async () => {
  server = await startServer()
  zk = await connect()
  await zk.create('/v', 'first')
  await zk.set('/v', 'second')
})

afterAll(async () => {
  await zk.close()
  await server[Symbol.asyncDispose]()
})

function connect(options: object = {}): Promise<Loose> {
  return loose.connect(server.connectString, { logger: silentLogger, ...options })
}

describe('a mistake that would lose data, change a mode, drop a version check or open access is refused with the right form', () => {
  const world = { scheme: 'world', id: 'anyone' }
  const mistakes: [() => unknown, string][] = [
    [
      () => zk.create('/x', '', { ephemeral: true }),
      `create /x: options has the unknown key "ephemeral"; write { mode: 'ephemeral' }`,
    ],
    [() => zk.create('/x', '', { mode: 'ephemeral', sequence: true }), "'ephemeral-sequential'"],
    [() => zk.create('/x', '', { persistent: false }), "write { mode: 'ephemeral' }"],
    [() => zk.create('/x', '', { temporary: 'yes' }), "write { mode: 'ephemeral' }"],
    [() => zk.create('/x', '', { permissions: READ_ACL }), 'write { acl: ... }'],
    [() => zk.put('/v', 'lost', { overwrite: false }), 'use create'],
    [() => zk.create('/x', '', { mdoe: 'ephemeral' }), 'write { mode: ... }'],
    [() => zk.create('/x', '', { mode: 'constructor' }), "it must be one of 'persistent', 'ephemeral'"],
    [() => zk.create('/x', '', { acls: READ_ACL }), 'write { acl: ... }'],
    [() => zk.create('/x', '', { acl: [{ perms: 'cdrwa', ...world }] }), 'options.acl[0].perms is the string "cdrwa"'],
    [() => zk.create('/x', '', { acl: READ_ACL[0] }), 'it must be an array such as OPEN_ACL'],
    [() => zk.create('/x', '', READ_ACL), 'options is an Array'],
    [() => zk.create('/x', '', null, 1), 'argument 4 is 1'],
    [() => zk.create('/x', { mode: 'ephemeral' }), 'The call is create(path, data, options)'],
    [() => zk.create(Promise.resolve('/x')), 'path is a Promise (is an await missing?)'],
    [() => zk.put('/v', 'lost', 0), 'options is 0'],
    [() => zk.set('/v', 'lost', 0), 'set /v: options is 0; it must be an object such as { version: 3 }'],
    [() => zk.set('/v', 'lost', { vesion: 0 }), 'write { version: ... }'],
    [() => zk.set('/v', 'lost', { version: '0' }), 'options.version is the string "0"'],
    [() => zk.set('/v', 'lost', zk.exists('/v')), 'is an await missing?'],
    [async () => zk.set('/v', 'lost', await zk.get('/v')), 'write { version: stat.version }'],
    [() => zk.delete('/v', 0), '{ version: 3 }'],
    [() => zk.setAcl('/v', READ_ACL, { aversion: 7 }), 'write { version: ... }'],
    [() => zk.setAcl('/v'), 'acl is undefined'],
    [() => zk.get('/v', { signal: new AbortController() }), 'controller.signal'],
    [() => zk.transaction().set('/v', 'lost', 0).create('/x').commit(), 'transaction().set /v: options is 0'],
    [() => zk.transaction().create('/x', '', { ephemeral: true }).operations, "mode: 'ephemeral'"],
    [() => zk.multi([{ type: 'delete', path: '/v', expectedVersion: 0 }]), 'operations[0] has the unknown key'],
    [() => zk.multiRead([{ type: 'getData', path: '/v' }]), 'operations[0].type is the string "getData"'],
    [() => zk.addWatch('/v', noop), 'The call is addWatch(path, mode, listener, options)'],
    [() => zk.addAuth('bob:secret', 'digest'), 'scheme is a string; it must be a name without a colon'],
    [() => zk.on('expired', noop), "it must be 'state' or 'suspect'"],
    [() => zk.addAuth('digest', 'bob', 'secret'), 'argument 3 is a string'],
    [() => zk.reconfig({ leaving: [9], version: 1n }), 'write { fromVersion: ... }'],
    [() => zk.connect({ tls: {} }), 'tls is an option of the client'],
    [() => connect({ defaultAcl: READ_ACL }), 'pass { acl } to each create'],
    [() => connect({ tls: { caFile: 'ca.pem' } }), 'write { ca: ... }'],
    [() => connect({ tls: { minVersion: 'TLSv1.3' } }), 'write { versionMin: ... }'],
    [() => connect({ tls: { checkServerIdentity: noop } }), 'write { serverName: ... }'],
    [() => loose.connect(server.connectString, Promise.resolve({ tls: {} })), 'is an await missing?'],
    [() => zk.create('/x', '', 'ephemeral'), "such as { mode: 'ephemeral', acl }"],
    [() => zk.create('/x', '', { ttl: 5000 }), 'write { ttlMs: ... }'],
    [() => zk.set('/v', 'lost', undefined, { version: 0 }), 'argument 4 is an object'],
    [() => connect({ ssl: {} }), 'write { tls: ... }'],
    [() => connect({ sessionTimeoutMs: '5000' }), 'options.sessionTimeoutMs is the string "5000"'],
    [() => connect({ auth: 'bob:secret' }), 'options.auth is a string; it must be an array'],
    [() => loose.digestMd5('bob'), 'password is undefined'],
  ]

  test.each(mistakes)('%s', async (call, message) => {
    await expect(async () => await call()).rejects.toMatchObject({
      code: 'BAD_ARGUMENTS',
      message: expect.stringContaining(message),
    })
    expect(await zk.exists('/x')).toBeNull()
    expect(await zk.exists('/v')).toMatchObject({ version: 1, aversion: 0 })
  })
})

describe('any other mistake that an earlier release accepted gets a warning with the right form', () => {
  const warn = vi.fn()
  const logger = { ...silentLogger, warn }
  const opened = async (options: object) => (await connect({ ...options, logger })).close()
  const mistakes: [(client: Loose) => unknown, string][] = [
    [() => opened({ user: 'bob', password: 'secret' }), "write { auth: [{ scheme: 'digest'"],
    [() => opened({ namespace: '/app' }), 'put it into the connect string'],
    [() => opened({ chroot: '/other' }), 'put it into the connect string'],
    [() => opened({ timeout: 5 }), 'write { deadlineMs: ... }'],
    [() => opened({ sessionTimeout: 5000 }), 'write { sessionTimeoutMs: ... }'],
    [() => opened({ sessionId: 'abc' }), 'write { session: ... }'],
    [() => opened({ retry: 3 }), 'retries.bounded'],
    [() => new loose.ZooKeeper(server.connectString, { logger }, noop).close(), 'is never called'],
    [() => new loose.ZooKeeper(server.connectString, { logger, tls: { cert: 'pem' } }).close(), 'write { certificate: ... }'],
    [(client) => client.connect({ auth: [{ scheme: 'digest', auth: 'a:b' }] }), 'auth is an option of the client'],
    [(client) => client.delete('/none', { recursive: 'perhaps', missingOk: true }), 'it must be true or false'],
    [(client) => client.create('/called', '', noop), 'Calls take no callback'],
    [(client) => client.set('/', '', -1, noop), 'is never called'],
    [(client) => client.get('/v', true), '{ watch: (event) => ... }'],
    [(client) => client.get('/v', { watch: true }), 'it must be a function'],
    [(client) => client.get('/v', { timeout: 0.001 }), 'write { deadlineMs: ... }'],
    [(client) => client.get('/v', { linearisable: true }), 'write { linearizable: ... }'],
    [(client) => client.get('/v', AbortSignal.abort()), 'passed as the options is ignored'],
    [(client) => client.getAcl('/v', { watch: noop }), 'this call sets no watch'],
    [(client) => client.addWatch('/v', 'persistent', noop, { recursive: true }), "'persistent-recursive'"],
    [(client) => client.children('/v', { recursive: true }), 'this call lists one level'],
    [(client) => client.observe('/v', { recursive: true }), 'use observeTree'],
    [(client) => client.on('disconnected', noop), "counts as 'suspect'"],
  ]

  test.each(mistakes)('%s', async (call, message) => {
    warn.mockClear()
    await using client = await connect({ logger })
    await call(client)
    expect(warn.mock.calls).toEqual([[expect.stringContaining(message)]])
    expect(String(warn.mock.calls)).not.toContain('secret')
  })

  test('a call without a client warns through the process', async () => {
    using emitted = vi.spyOn(process, 'emitWarning').mockImplementation(noop)
    loose.retries.bounded({ maxAttempts: 2 })
    expect((await zk.get('/v')).text('hex')).toBe('second')
    expect(await zk.get('/x').catch((error: unknown) => loose.isZooKeeperError(error, 'NoNode'))).toBe(false)
    expect(emitted.mock.calls.map(([message]) => String(message))).toEqual(
      ['write { attemptsMax: ... }', 'Buffer.from(value.data)', "write 'NO_NODE'"].map((part) => expect.stringContaining(part)),
    )
  })
})

test('every public entry refuses a value that it cannot use, or is known to need no check', async () => {
  const nonsense = Promise.resolve()
  const entries = new Map<string, () => unknown>()
  for (const [name, value] of Object.entries<Loose>(loose)) {
    if (typeof value === 'function') entries.set(name, () => (/^[A-Z]/.test(name) ? new value(nonsense) : value(nonsense)))
  }
  const objects = { zk: () => zk, transaction: () => zk.transaction() }
  for (const [owner, make] of Object.entries(objects)) {
    for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(Object.getPrototypeOf(make())))) {
      if (typeof value !== 'function' || name === 'constructor' || name === 'close') continue
      entries.set(`${owner}.${name}`, () => {
        const result = make()[name](nonsense)
        return result instanceof api.TransactionBuilder ? result.commit() : result
      })
    }
  }
  const unchecked: string[] = []
  for (const [name, call] of entries) {
    try {
      await call()
      unchecked.push(name)
    } catch (error) {
      if (!String(error).includes('is an await missing?')) unchecked.push(name)
    }
  }
  expect(entries.size).toBeGreaterThan(45)
  // Helpers for libraries and result classes need no check. The platform checks the arguments of the two decoders.
  const others =
    'TransactionBuilder TransactionError ZooKeeperError afterChange afterDeadline decodeJson decodeText isZooKeeperError makeUuid nodeRuntime whenAborted'
  // These take only options that can be ignored, so they warn.
  const warning = ['transaction.commit', 'zk.getConfig', 'zk.whoAmI']
  expect(unchecked.sort()).toEqual([...others.split(' '), ...warning].sort())
})

test('loose arguments that give the right result keep working', async () => {
  const settings = {
    name: 'orders',
    port: 8080,
    node: 'a',
    code: 7,
    path: '/other',
    ssl: false,
    ephemeral: undefined,
    container: 'web',
    retries: 3,
  }
  const client = await connect({ ...settings, sessionTimeout: 30_000, tls: null, logger: { warn: noop } })
  expect(await client.create('/loose/a', '', { ...settings, withParents: 1, recursive: true })).toBe('/loose/a')
  await client.create('/loose/b', '', OPEN_ACL, 0)
  await client.create('/loose/c', null, { ephemeral: true, mode: 'ephemeral', acl: [{ ...OPEN_ACL[0], perms: '31' }] })
  const stat = await client.set('/loose/a', 'one', -1)
  await client.set('/loose/a', 'two', stat)
  await expect(client.set('/loose/a', 'lost', stat)).rejects.toMatchObject({ code: 'BAD_VERSION' })
  await expect(client.put('/loose/a', 'lost', { version: 0 })).rejects.toMatchObject({ code: 'BAD_VERSION' })
  await client.transaction().set('/loose/b', 'three', settings).commit()
  const values: Loose[] = await Promise.all(['/loose/a', '/loose/b'].map(client.get.bind(client)))
  expect(values.map((value) => value.text('utf8'))).toEqual(['two', 'three'])
  for (const options of [
    false,
    null,
    { watch: false, recursive: true },
    new AbortController(),
    Object.create({ deadlineMs: 60_000 }),
  ])
    expect((await client.get('/loose/a', options)).text()).toBe('two')
  await client.delete('/loose', { recursive: 'true', version: null })
  await client.close('SIGTERM', 15)
  expect([client.state, await zk.exists('/loose')]).toEqual(['closed', null])
})

test('calls that gave the right result in earlier releases work, with at most one warning', async () => {
  const warn = vi.fn()
  const logger = { ...silentLogger, warn }
  const client = await connect({ logger })
  const opened = async (options: object) => (await connect({ ...options, logger })).close()
  const listener = vi.fn()
  const calls: (() => unknown)[] = [
    () => client.on('error', listener),
    () => opened({ readOnly: 'yes', renewSession: 'TRUE', ssl: 0, tls: undefined, ca: 'ca.pem', user: 'bob' }),
    () => client.create('/old/a', '', { withParents: 'always', acls: OPEN_ACL, persistent: true, ttl: 0 }),
    () => client.create('/old/b', '', OPEN_ACL, 'persistent'),
    () => client.put('/old/b', 'b', OPEN_ACL),
    () => client.get('/old/a', 'utf8'),
    () => client.get('/old/a', { timeout: Number.POSITIVE_INFINITY }),
    async () => client.set('/old/a', 'a', await client.exists('/old/a')),
    () => Promise.all(['c', 'd'].map(client.set.bind(client, '/old/a'))),
    () => Promise.all(Array.from(['/old/a', '/old/b'], client.exists.bind(client))),
    () => new Set(['/old']).forEach(client.at.bind(client)),
    () => client.transaction(true).delete('/old/b').commit('SIGTERM', 15),
    () => Promise.all(['one', 'two'].map((result) => Promise.resolve(result).then(client.whoAmI.bind(client)))),
  ]
  for (const call of calls) {
    warn.mockClear()
    await call()
    expect(warn.mock.calls.length, String(call)).toBeLessThanOrEqual(1)
  }
  expect([await client.children('/old'), (await client.get('/old/a')).text()]).toEqual([['a'], 'd'])
  await client.close()
  expect(listener).not.toHaveBeenCalled()
})

test('a harmless unknown key gives one warning, to the logger or else to the platform', async () => {
  const [warn, logged] = [vi.fn(), vi.fn()]
  const plain = await connect({ logger: undefined, runtime: { ...api.nodeRuntime(), warn } })
  const logging = await connect({ logger: { ...silentLogger, warn: logged } })
  for (const client of [plain, logging, plain, logging]) await client.getOrNull('/v', { colour: 'red' })
  await Promise.all([plain.close(), logging.close()])
  const message =
    'getOrNull: the unknown key "colour" is ignored; the known keys are watch, signal, deadlineMs, retry, linearizable'
  expect(warn.mock.calls).toEqual([[`client: ${message}`, null]])
  expect(logged.mock.calls).toEqual([[message]])
})

test('an invalid call does not affect other calls', async () => {
  const calls = [
    zk.create('/one'),
    zk.setAcl('/one', [{}]),
    zk.addAuth('digest', 7),
    zk.get('/one', { signal: 1 }),
    zk.delete('/one'),
  ]
  const outcomes = await Promise.allSettled(calls)
  expect(outcomes.map(({ status }) => status)).toEqual(['fulfilled', 'rejected', 'rejected', 'rejected', 'fulfilled'])
})

test('results go through JSON.stringify, and stay plain objects', async () => {
  const json = (value: unknown) => JSON.parse(JSON.stringify(value))
  const client = await connect()
  const events: unknown[] = []
  await client.create('/json')
  await client.at('/json').addWatch('/', 'persistent', (event: unknown) => events.push(event))
  await client.addWatch('/json', 'persistent', (event: unknown) => events.push(event))
  const stat = await client.set('/json', 'a')
  const [czxid, mzxid, pzxid] = [stat.czxid, stat.mzxid, stat.pzxid].map(String)
  const written = { ...stat, czxid, mzxid, pzxid, ephemeralOwner: '0' }
  deepStrictEqual(stat, { ...stat })
  expect(inspect(stat)).toBe(inspect({ ...stat }))
  expect(json(await client.get('/json')).stat).toEqual(written)
  expect(json(events)).toMatchObject([
    { path: '/', zxid: mzxid },
    { path: '/json', zxid: mzxid },
  ])
  const tree = await client.observeTree('/json')[Symbol.asyncIterator]().next()
  expect(json(tree.value).nodes['/json'].stat).toEqual(written)
  // Snapshots call `toJSON`, too.
  expect({ stat: Object.assign(stat, { czxid: 1n, mzxid: 2n, pzxid: 1n, ctime: 0, mtime: 0 }) }).toMatchInlineSnapshot(`
    {
      "stat": {
        "aversion": 0,
        "ctime": 0,
        "cversion": 0,
        "czxid": 1n,
        "dataLength": 1,
        "ephemeralOwner": 0n,
        "mtime": 0,
        "mzxid": 2n,
        "numChildren": 0,
        "pzxid": 1n,
        "version": 1,
      },
    }
  `)
  expect((await client.get('/json')).constructor.name).toBe('ReadValue')
  const change = new Promise((resolve) => client.on('state', resolve))
  await client.close()
  expect(json(await change)).toMatchObject({ state: 'closed', sessionId: String(client.sessionId) })
})
