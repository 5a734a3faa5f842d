// Calls from plain JavaScript, and calls written in the style of other clients.

import { deepStrictEqual } from 'node:assert'
import { on } from 'node:events'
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

describe('a call that would not do what its author meant is refused with the right form', () => {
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
    [() => zk.put('/x', '', { version: 0 }), 'use set(path, data, { version })'],
    [() => zk.put('/v', 'lost', { version: 1 }), 'put checks no version'],
    [() => zk.put('/v', 'lost', { vesion: 1 }), 'put checks no version'],
    [async () => zk.put('/v', 'lost', await zk.get('/v')), 'put checks no version'],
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
    [() => connect({ chroot: '/other' }), 'put it into the connect string'],
    [() => loose.connect(`${server.connectString}/apps`, { chroot: '/app' }), 'put it into the connect string'],
    [() => connect({ sessionTimeout: 5000 }), 'write { sessionTimeoutMs: ... }'],
    [() => connect({ renewSesion: true }), 'write { renewSession: ... }'],
    [() => connect({ retryWrite: false }), 'write { retryWrites: ... }'],
    [() => connect({ watcher: noop }), "use zk.on('state', listener)"],
    [() => connect({ requestTimeout: 5000 }), 'write { requestTimeoutMs: ... }'],
    [() => zk.set('/v', 'lost', { acl: READ_ACL }), 'set /v: the existing node gives world:anyone more than acl does'],
    [() => connect({ retry: 3 }), 'retries.bounded'],
    [() => connect({ retry: 0 }), 'retries.none'],
    [() => connect({ recipeTimeoutMs: '5s' }), 'options.recipeTimeoutMs is the string "5s"'],
    [() => connect({ tls: { cert: 'pem' } }), 'write { certificate: ... }'],
    [() => new loose.ZooKeeper(server.connectString, {}, noop), 'would never be called'],
    [() => zk.connect({ auth: [{ scheme: 'digest', auth: 'a:b' }] }), 'auth is an option of the client'],
    [() => zk.create('/x', '', noop), 'Calls take no callback'],
    [() => zk.create('/x', '', { withProtection: true }), 'write { protected: ... }'],
    [() => zk.multi([{ type: 'create', path: '/x', protected: true }]), 'does not support protected creates'],
    [() => zk.set('/v', 'lost', -1, noop), 'would never be called'],
    [() => zk.set('/v', 'lost', { abortSignal: AbortSignal.abort() }), 'write { signal: ... }'],
    [() => zk.get('/v', true), '{ watch: (event) => ... }'],
    [() => zk.get('/v', { watch: true }), 'it must be a function'],
    [() => zk.get('/v', { watcher: noop }), 'write { watch: ... }'],
    [() => zk.get('/v', { watch: noop, persistent: true }), 'this watch fires once'],
    [() => zk.get('/v', { timeout: 500 }), 'write { deadlineMs: ... }'],
    [() => zk.get('/v', { linearisable: true }), 'write { linearizable: ... }'],
    [() => zk.get('/v', AbortSignal.abort()), 'options is an AbortSignal'],
    [async () => (await zk.get('/v')).text('hex'), 'Buffer.from(value.data)'],
    [() => zk.get('/x').catch((error: unknown) => loose.isZooKeeperError(error, 'NoNode')), "write 'NO_NODE'"],
    [() => zk.getAcl('/v', { watch: noop }), 'this call sets no watch'],
    [() => zk.addWatch('/v', 'persistent', noop, { recursive: true }), "'persistent-recursive'"],
    [() => zk.watch('/v', { mode: 'persistent-recursive' }), 'write { recursive: true }'],
    [() => zk.children('/v', { recursive: true }), 'this call lists one level'],
    [() => zk.observe('/v', { recursive: true }), 'use observeTree'],
    [() => zk.observe('/v', { linearizable: true }), 'only single reads'],
    [() => zk.observeTree('/v', { deadlineMs: 500 }), 'AbortSignal.timeout(ms)'],
    [() => zk.multiRead([{ type: 'getChildren', path: '/v' }]), "one of 'get', 'children'"],
    [() => zk.on('connected', noop), "it must be 'state' or 'suspect'"],
    [() => loose.retries.bounded({ maxAttempts: 2 }), 'write { attemptsMax: ... }'],
    [() => loose.retries.bounded(2), 'options is 2'],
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

describe('no option takes an invalid value', () => {
  const calls: [string, (options: object) => unknown][] = [
    [
      'sessionTimeoutMs connectTimeoutMs requestTimeoutMs recipeTimeoutMs deadlineMs readOnly renewSession retryWrites retry signal maxReplyBytes',
      async (options) => (await connect(options)).close(),
    ],
    ['withParents protected mode acl ttlMs deadlineMs retry signal', (options) => zk.create('/x', '', options)],
    ['recursive missingOk version deadlineMs', (options) => zk.delete('/v', options)],
    ['watch linearizable withPin deadlineMs', (options) => zk.children('/v', options)],
    ['local', (options) => zk.removeWatches('/v', 'any', options)],
    ['recursive signal', (options) => zk.watch('/v', options)],
    ['resume signal', (options) => zk.observe('/v', options)],
    ['attemptsMax delayMs delayMsMax elapsedMsMax repeatsAmbiguousWrites', (options) => loose.retries.bounded(options)],
  ]

  test.each(calls.flatMap(([keys, call]) => keys.split(' ').map((key) => [key, call] as const)))('%s', async (key, call) => {
    const timestamps = /Ms/.test(key) ? [Date.now() + 200, new Date()] : []
    // A policy's numbers may be strings.
    const digits = /^(?:attempts|delay|elapsed)/.test(key) ? [] : ['500']
    for (const value of ['never', '10m', ...digits, Number.NaN, { on: true }, ...timestamps]) {
      await expect(async () => await call({ [key]: value })).rejects.toMatchObject({
        code: 'BAD_ARGUMENTS',
        message: expect.stringMatching(`options.${key} .*${value === timestamps[0] ? 'a point in time' : 'must be'}`),
      })
    }
    expect([await zk.exists('/x'), await zk.exists('/v')]).toMatchObject([null, { version: 1 }])
  })
})

test.each([Number.POSITIVE_INFINITY, Number.MAX_SAFE_INTEGER, 1e12, 100 * 365 * 86_400_000])(
  '%d ms means for ever',
  async (ms) => {
    await using client = await connect({ deadlineMs: ms, requestTimeoutMs: ms, recipeTimeoutMs: ms })
    const retry = loose.retries.bounded({ elapsedMsMax: ms })
    for (const options of [{}, { deadlineMs: ms }, { retry }]) expect((await client.get('/v', options)).text()).toBe('second')
  },
)

test.each<[unknown[]]>([
  [[{ deadlineMs: Date.now() + 200 }]],
  [[{ deadlineMs: 'soon', signal: 7 }]],
  [[{ timeoutMs: 500, abortSignal: AbortSignal.abort() }]],
  [[AbortSignal.abort()]],
  [[noop]],
  [[undefined, noop]],
  [[null, { deadlineMs: 500 }]],
])('close is never refused: %o', async (values) => {
  const client = await connect()
  await client.close(...values)
  expect(client.state).toBe('closed')
})

describe('a key that may be a setting of the program, or that cannot change the result, gets a warning with the right form', () => {
  const warn = vi.fn()
  let logger: object
  const opened = async (options: object) => (await connect({ ...options, logger })).close()
  const mistakes: [(client: Loose) => unknown, string][] = [
    [() => opened({ user: 'bob', password: 'secret' }), "write { auth: [{ scheme: 'digest'"],
    [() => opened({ namespace: '/app' }), 'put it into the connect string'],
    [() => opened({ timeout: 5 }), '{ deadlineMs: ... }'],
    [() => opened({ requestTimeout: 0 }), 'write { requestTimeoutMs: ... }'],
    [() => opened({ sessionTimeout: 5, sessionTimeoutMs: 5000 }), 'write { sessionTimeoutMs: ... }'],
    [() => opened({ sessionId: 'abc' }), 'write { session: ... }'],
    [() => opened({ signals: ['SIGTERM'] }), 'write { signal: ... }'],
    [() => opened({ name: 7 }), 'name is ignored: it is 7'],
    [() => opened({ name: 'n'.repeat(201) }), 'at most 200 characters'],
    [() => opened({ chroot: '/' }), '"chroot" is ignored'],
    [async () => (await loose.connect(`${server.connectString}/app`, { chroot: 'app', logger })).close(), '"chroot" is ignored'],
    [(client) => client.get('/v', { timeout: 0 }), 'write { deadlineMs: ... }'],
    [(client) => client.get('/v', { timeouts: { http: 5 } }), 'write { deadlineMs: ... }'],
    [(client) => client.get('/v', { timeout: 60, deadlineMs: 60_000 }), 'write { deadlineMs: ... }'],
    [(client) => client.get('/v', { timeout: 60, signal: new AbortController().signal }), '"timeout" is ignored'],
    [(client) => client.get('/v', { sync: 'daily' }), 'write { linearizable: ... }'],
    [(client) => client.get('/v', { linearisable: false }), 'write { linearizable: ... }'],
    [(client) => client.get('/v', { watchers: ['ann'] }), 'write { watch: ... }'],
    [(client) => client.delete('/none', { missingOk: true, linearisable: true }), 'write { linearizable: ... }'],
    [(client) => client.children('/v', { recursive: false }), '"recursive" is ignored'],
  ]

  test.each(mistakes)('%s', async (call, message) => {
    warn.mockClear()
    // A logger gets each warning once.
    logger = { ...silentLogger, warn }
    await using client = await connect({ logger })
    await call(client)
    expect(warn.mock.calls).toEqual([[expect.stringContaining(message)]])
    expect(String(warn.mock.calls)).not.toContain('secret')
  })

  test('a call without a client warns through the process', async () => {
    using emitted = vi.spyOn(process, 'emitWarning').mockImplementation(noop)
    loose.retries.bounded({ colour: 'red' })
    expect(emitted.mock.calls.map(([message]) => String(message))).toEqual([expect.stringContaining('"colour" is ignored')])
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
  expect(unchecked.sort()).toEqual(others.split(' ').sort())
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
  await client.create('/loose/c', null, { ephemeral: true, mode: 'ephemeral', acl: [{ ...OPEN_ACL[0] }] })
  const stat = await client.set('/loose/a', 'one', -1)
  await client.set('/loose/a', 'two', stat)
  await expect(client.set('/loose/a', 'lost', stat)).rejects.toMatchObject({ code: 'BAD_VERSION' })
  await client.put('/loose/a', 'two', { version: -1 })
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

test('calls that do what their author meant work, with at most one warning', async () => {
  const warn = vi.fn()
  const logger = { ...silentLogger, warn }
  const client = await connect({ logger })
  const opened = async (options: object) => (await connect({ ...options, logger })).close()
  const calls: (() => unknown)[] = [
    () => client.addWatch('/v', 'persistent-recursive', noop, { recursive: true }),
    () => opened({ readOnly: 'yes', renewSession: 'TRUE', ssl: 0, tls: undefined, ca: 'ca.pem', user: 'bob' }),
    () => client.create('/old/a', '', { withParents: 'on', acls: OPEN_ACL, persistent: true, ttl: 0 }),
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

test("Node's events.on, which also listens for 'error', yields the changes of state", async () => {
  const client = await connect()
  const first = on(client, 'state').next()
  await client.close()
  expect((await first).value).toMatchObject([{ state: 'closed' }])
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
