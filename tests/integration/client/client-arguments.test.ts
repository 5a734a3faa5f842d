// Calls from plain JavaScript, and calls written in the style of other clients.

import { deepStrictEqual } from 'node:assert'
import { on } from 'node:events'
import { inspect } from 'node:util'
import * as api from '@tskeeper/client'
import { cleanupOptions } from '@tskeeper/client/internal/argument-checks'
import { startServer } from '@tskeeper/testing'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'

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
    [() => zk.create('/x', '', { colour: 1 }), 'create /x: options has the unknown key "colour"; the known keys are '],
    [() => zk.create('/x', '', { ephemeral: true }), `"ephemeral"; write { mode: 'ephemeral' }. The known keys are `],
    [() => zk.put('/x', '', { ephemeral: true }), "write { mode: 'ephemeral' }"],
    [() => zk.transaction().create('/x', '', { ephemeral: true }).commit(), "write { mode: 'ephemeral' }"],
    [() => zk.multi([{ type: 'create', path: '/x', ephemeral: true }]), "write { mode: 'ephemeral' }"],
    [() => zk.create('/x', '', { recursive: true }), 'write { withParents: true }'],
    [() => zk.put('/x', '', { recursive: true }), 'write { withParents: true }'],
    [() => zk.create('/x', '', { mode: 'ephemeral', sequence: true }), 'unknown key "sequence"'],
    [() => zk.create('/x', '', { persistent: false }), 'unknown key "persistent"'],
    [() => zk.create('/x', '', { temporary: 'yes' }), 'unknown key "temporary"'],
    [() => zk.create('/x', '', { permissions: READ_ACL }), 'unknown key "permissions"'],
    [() => zk.put('/v', 'lost', { overwrite: false }), 'unknown key "overwrite"'],
    [() => zk.create('/x', '', { mdoe: 'ephemeral' }), 'known keys are mode'],
    [() => zk.create('/x', '', { mode: 'constructor' }), "it must be one of 'persistent', 'ephemeral'"],
    [() => zk.create('/x', '', { acls: READ_ACL }), 'known keys are acl'],
    [() => zk.create('/x', '', { acl: [{ perms: 'cdrwa', ...world }] }), 'options.acl[0].perms is the string "cdrwa"'],
    [() => zk.create('/x', '', { acl: READ_ACL[0] }), 'it must be an array such as OPEN_ACL'],
    [() => zk.create('/x', '', READ_ACL), 'options is an Array'],
    [() => zk.create('/x', '', null, 1), 'argument 4 is 1'],
    [() => zk.create('/x', { mode: 'ephemeral' }), 'The call is create(path, data, options)'],
    [() => zk.create(Promise.resolve('/x')), 'path is a Promise (is an await missing?)'],
    [() => zk.put('/x', '', { version: 0 }), 'use set(path, data, { version })'],
    [() => zk.put('/v', 'lost', { version: 1 }), 'put checks no version'],
    [() => zk.put('/v', 'lost', { vesion: 1 }), 'unknown key "vesion"'],
    [async () => zk.put('/v', 'lost', await zk.get('/v')), 'unknown key "data"'],
    [() => zk.put('/v', 'lost', 0), 'options is 0'],
    [() => zk.set('/v', 'lost', 0), 'set /v: options is 0; it must be an object such as { version: 3 }'],
    [() => zk.set('/v', 'lost', { vesion: 0 }), 'known keys are version'],
    [() => zk.set('/v', 'lost', { version: '0' }), 'options.version is the string "0"'],
    [() => zk.set('/v', 'lost', zk.exists('/v')), 'is an await missing?'],
    [async () => zk.set('/v', 'lost', await zk.get('/v')), 'unknown key "data"'],
    [() => zk.delete('/v', 0), '{ version: 3 }'],
    [() => zk.setAcl('/v', READ_ACL, { aversion: 7 }), 'known keys are version'],
    [() => zk.setAcl('/v'), 'acl is undefined'],
    [() => zk.get('/v', { signal: new AbortController() }), 'controller.signal'],
    [() => zk.transaction().set('/v', 'lost', 0).create('/x').commit(), 'transaction().set /v: options is 0'],
    [() => zk.transaction().create('/x', '', { ephemeral: true }).operations, 'unknown key "ephemeral"'],
    [() => zk.multi([{ type: 'delete', path: '/v', expectedVersion: 0 }]), 'operations[0] has the unknown key'],
    [() => zk.multiRead([{ type: 'getData', path: '/v' }]), 'operations[0].type is the string "getData"'],
    [() => zk.addWatch('/v', noop), 'The call is addWatch(path, mode, listener, options)'],
    [() => zk.addAuth('bob:secret', 'digest'), 'scheme is a string; it must be a name without a colon'],
    [() => zk.on('expired', noop), "it must be 'state' or 'suspect'"],
    [() => zk.addAuth('digest', 'bob', 'secret'), 'argument 3 is a string'],
    [() => zk.reconfig({ leaving: [9], version: 1n }), 'known keys are fromVersion'],
    [() => zk.connect({ tls: {} }), 'unknown key "tls"'],
    [() => connect({ acl: READ_ACL }), 'pass { acl } to each create'],
    [() => zk.transaction().create('/x').commit({ acl: READ_ACL }), 'pass { acl } to each create'],
    [() => zk.multi([{ type: 'create', path: '/x' }], { acl: READ_ACL }), 'pass { acl } to each create'],
    [() => zk.transaction().set('/v', 'lost', { acl: READ_ACL }).commit(), 'unknown key "acl"'],
    [() => zk.set('/v', 'lost', { acl: 'private' }), 'options.acl is the string "private"'],
    [() => zk.set('/v', 'lost', -1), 'options is -1'],
    [() => zk.get('/v', 'utf8'), 'options is the string "utf8"'],
    [() => zk.create('/x', '', {}, 'persistent'), 'argument 4 is a string'],
    [() => connect({ namespace: '/app' }), 'put it into the connect string'],
    [() => connect({ defaultAcl: READ_ACL }), 'pass { acl } to each create'],
    [() => connect({ tls: { caFile: 'ca.pem' } }), 'unknown key "caFile"'],
    [() => connect({ tls: { minVersion: 'TLSv1.3' } }), 'known keys are versionMin'],
    [() => connect({ tls: { checkServerIdentity: noop } }), 'unknown key "checkServerIdentity"'],
    [() => loose.connect(server.connectString, Promise.resolve({ tls: {} })), 'is an await missing?'],
    [() => zk.create('/x', '', 'ephemeral'), "such as { mode: 'ephemeral', acl }"],
    [() => zk.create('/x', '', { ttl: 5000 }), 'known keys are ttlMs'],
    [() => zk.set('/v', 'lost', undefined, { version: 0 }), 'argument 4 is an object'],
    [() => connect({ ssl: {} }), 'unknown key "ssl"'],
    [() => connect({ sessionTimeoutMs: '5000' }), 'options.sessionTimeoutMs is the string "5000"'],
    [() => connect({ auth: 'bob:secret' }), 'options.auth is a string; it must be an array'],
    [() => loose.digestMd5('bob'), 'password is undefined'],
    [() => connect({ chroot: '/other' }), 'put it into the connect string'],
    [() => loose.connect(`${server.connectString}/apps`, { chroot: '/app' }), 'put it into the connect string'],
    [() => connect({ sessionTimeout: 5000 }), 'known keys are sessionTimeoutMs'],
    [() => connect({ renewSesion: true }), 'known keys are renewSession'],
    [() => connect({ retryWrite: false }), 'known keys are retryWrites'],
    [() => connect({ watcher: noop }), "use zk.on('state', listener)"],
    [() => connect({ requestTimeout: 5000 }), 'known keys are requestTimeoutMs'],
    [() => zk.set('/v', 'lost', { acl: READ_ACL }), 'set /v: the existing node gives world:anyone more than acl does'],
    [() => connect({ retry: 3 }), 'retries.bounded'],
    [() => connect({ retry: 0 }), 'retries.none'],
    [() => connect({ recipeTimeoutMs: '5s' }), 'options.recipeTimeoutMs is the string "5s"'],
    [() => connect({ tls: { cert: 'pem' } }), 'known keys are certificate'],
    [() => new loose.ZooKeeper(server.connectString, {}, noop), 'would never be called'],
    [() => zk.connect({ auth: [{ scheme: 'digest', auth: 'a:b' }] }), 'unknown key "auth"'],
    [() => zk.create('/x', '', noop), 'Calls take no callback'],
    [() => zk.create('/x', '', { withProtection: true }), 'known keys are protected'],
    [() => zk.multi([{ type: 'create', path: '/x', protected: true }]), 'unknown key "protected"'],
    [() => zk.set('/v', 'lost', {}, noop), 'would never be called'],
    [() => zk.set('/v', 'lost', { abortSignal: AbortSignal.abort() }), 'known keys are signal'],
    [() => zk.get('/v', true), '{ watch: (event) => ... }'],
    [() => zk.get('/v', { watch: true }), 'it must be a function'],
    [() => zk.get('/v', { watcher: noop }), 'known keys are watch'],
    [() => zk.get('/v', { watch: noop, persistent: true }), 'unknown key "persistent"'],
    [() => zk.get('/v', { timeout: 500 }), 'unknown key "timeout"'],
    [() => zk.get('/v', { linearisable: true }), 'known keys are linearizable'],
    [() => zk.get('/v', AbortSignal.abort()), 'options is an AbortSignal'],
    [async () => (await zk.get('/v')).text('hex'), 'Buffer.from(value.data)'],
    [() => zk.get('/x').catch((error: unknown) => loose.isZooKeeperError(error, 'NoNode')), "write 'NO_NODE'"],
    [() => zk.getAcl('/v', { watch: noop }), 'unknown key "watch"'],
    [() => zk.addWatch('/v', 'persistent', noop, { recursive: true }), "'persistent-recursive'"],
    [() => zk.watch('/v', { mode: 'persistent-recursive' }), 'unknown key "mode"'],
    [() => zk.children('/v', { recursive: true }), 'this call lists one level'],
    [() => zk.observe('/v', { recursive: true }), 'use observeTree'],
    [() => zk.observe('/v', { linearizable: true }), 'unknown key "linearizable"'],
    [() => zk.observeTree('/v', { deadlineMs: 500 }), 'AbortSignal.timeout(ms)'],
    [() => zk.multiRead([{ type: 'getChildren', path: '/v' }]), "one of 'get', 'children'"],
    [() => zk.on('connected', noop), "it must be 'state' or 'suspect'"],
    [() => loose.retries.bounded({ maxAttempts: 2 }), 'known keys are attemptsMax'],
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

test('close warns of an unknown key, once, and applies the known ones', async () => {
  const warn = vi.fn()
  const logged = vi.fn()
  const plain = await connect({ logger: undefined, runtime: { ...api.nodeRuntime(), warn } })
  const logging = await connect({ logger: { ...silentLogger, warn: logged } })
  for (const client of [plain, logging, plain, logging]) await client.close({ deadline: 5 })
  const message = 'close: the unknown key "deadline" is ignored; the known keys are deadlineMs, signal'
  expect(warn.mock.calls).toEqual([[`client: ${message}`, null]])
  expect(logged.mock.calls).toEqual([[message]])
  expect(cleanupOptions.check({ colour: 'red', deadlineMs: 5 }, noop)).toEqual({ deadlineMs: 5 })
})

test.each([7, 'n'.repeat(201)])('an invalid name is only a warning', async (name) => {
  const warn = vi.fn()
  await using _ = await connect({ name, logger: { ...silentLogger, warn } })
  expect(warn.mock.calls).toEqual([[expect.stringContaining('name is ignored')]])
})

describe('an unknown key is refused, whatever its value', () => {
  /** The arguments before the options, for the methods that take more than a path. */
  const leading: Record<string, unknown[]> = {
    ...Object.fromEntries(['create', 'createWithStat', 'set', 'put'].map((name) => [name, ['/v', 'lost']])),
    ...Object.fromEntries(['connect', 'whoAmI', 'getConfig', 'reconfig', 'commit'].map((name) => [name, []])),
    setAcl: ['/v', READ_ACL],
    multi: [[]],
    multiRead: [[]],
    addWatch: ['/v', 'persistent', noop],
    removeWatches: ['/v', 'any'],
  }
  const withoutOptions = 'constructor close at states on transaction addAuth updateServers check'.split(' ')
  const methodsOf = (owner: string, prototype: object, make: () => Loose) =>
    Object.entries(Object.getOwnPropertyDescriptors(prototype))
      .filter(([name, { value }]) => typeof value === 'function' && !withoutOptions.includes(name))
      .map(([name]): [string, (key: object) => unknown] => [
        `${owner}.${name}`,
        (key) => {
          const result = make()[name](...(leading[name] ?? ['/v']), key)
          return result instanceof api.TransactionBuilder ? result.commit() : result
        },
      ])
  const nested: ((key: object) => unknown)[] = [
    (key) => loose.connect(server.connectString, key),
    (key) => new loose.ZooKeeper(server.connectString, key),
    (key) => connect({ tls: key }),
    (key) => connect({ auth: [{ scheme: 'digest', auth: 'a:b', ...key }] }),
    (key) => connect({ session: { id: 1n, password: zk.password, ...key } }),
    (key) => zk.setAcl('/v', [{ ...READ_ACL[0], ...key }]),
    (key) => zk.multi([{ type: 'create', path: '/x', ...key }]),
    (key) => zk.multi([{ type: 'set', path: '/v', data: '', ...key }]),
    (key) => zk.multi([{ type: 'delete', path: '/v', ...key }]),
    (key) => zk.multi([{ type: 'check', path: '/v', version: 1, ...key }]),
    (key) => zk.multiRead([{ type: 'get', path: '/v', ...key }]),
    (key) => loose.retries.bounded(key),
  ]

  test.each([
    ...methodsOf('zk', api.ZooKeeper.prototype, () => zk),
    ...methodsOf('transaction', api.TransactionBuilder.prototype, () => zk.transaction()),
    ...nested.map((call): [string, typeof call] => [String(call), call]),
  ])('%s', async (_, call) => {
    for (const key of [{ colour: 'red' }, { colour: false }, { colour: null }, Object.create({ colour: 0 })]) {
      // Spreading drops an inherited key.
      if (!Object.hasOwn(key, 'colour') && String(call).includes('...key')) continue
      await expect(async () => await call(key)).rejects.toMatchObject({
        code: 'BAD_ARGUMENTS',
        message: expect.stringContaining('has the unknown key "colour"; the known keys are '),
      })
    }
    expect([await zk.exists('/x'), await zk.exists('/v')]).toMatchObject([null, { version: 1, aversion: 0 }])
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
  const unset = { ephemeral: undefined, colour: undefined }
  const client = await connect({ ...unset, readOnly: 'no', renewSession: 'TRUE', tls: null, logger: { warn: noop } })
  expect(await client.create('/loose/a', 'two', { ...unset, withParents: 1 })).toBe('/loose/a')
  await client.create('/loose/b', null, { mode: 'ephemeral', acl: [{ ...OPEN_ACL[0] }], linearizable: true })
  await client.transaction().set('/loose/b', 'three', unset).commit()
  new Set(['/loose']).forEach(client.at.bind(client))
  const values: Loose[] = await Promise.all(['/loose/a', '/loose/b'].map(client.get.bind(client)))
  expect(values.map((value) => value.text('utf8'))).toEqual(['two', 'three'])
  for (const options of [false, null, { watch: false }, new AbortController(), Object.create({ deadlineMs: 60_000 })])
    expect((await client.get('/loose/a', options)).text()).toBe('two')
  await client.delete('/loose', { recursive: 'true', version: null })
  await client.close('SIGTERM', 15)
  expect([client.state, await zk.exists('/loose')]).toEqual(['closed', null])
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
