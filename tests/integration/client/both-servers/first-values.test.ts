// A container that gets its first value from our client keeps it. The sweeps run all the time, and tests wait for them, not for a time.

import { type ClientOptions, CREATOR_ALL_ACL, connect, Perm, retries, type ZooKeeper } from '@tskeeper/client'
import { Barrier, Configuration, textCodec } from '@tskeeper/recipes'
import { startEnsemble } from '@tskeeper/testing'
import { expect, test } from 'vitest'
import { WITHOUT_PIN } from '../../../../packages/cli/src/subtree/pin-options.ts'
import { Opcode, until, World } from '../../../../packages/recipes/test/support/world.ts'

const SWEEPING = { 'znode.container.checkIntervalMs': 1, enforceQuota: true }
/** Settings give a test a server of its own. Only ours asks for pins. */
const OUR_SERVER = {}
const PIN = '_tskeeper_pin'
const world = (perms: number) => [{ perms, scheme: 'world', id: 'anyone' }]

/** Creates a container with one child, as a lock does. */
async function directory(zk: ZooKeeper, path: string, data = ''): Promise<void> {
  await zk.transaction().create(path, data, { mode: 'container' }).create(`${path}/child`).commit()
}

async function sweeps(zk: ZooKeeper): Promise<void> {
  for (let round = 0; round < 2; round++) {
    await directory(zk, '/marker')
    await zk.delete('/marker/child')
    await until(async () => (await zk.exists('/marker')) === null)
  }
}

/** The container's value after it has lost its child; null if the servers have deleted it. */
async function lastingValue(zk: ZooKeeper, path: string): Promise<string | null> {
  await zk.delete(`${path}/child`)
  await sweeps(zk)
  return (await zk.getOrNull(path))?.text() ?? null
}

const WRITES: Record<string, (zk: ZooKeeper, path: string, value: string) => Promise<unknown>> = {
  set: (zk, path, value) => zk.set(path, value),
  'a retried set': (zk, path, value) => zk.set(path, value, { retry: retries.bounded(), deadlineMs: 60_000 }),
  put: (zk, path, value) => zk.put(path, value),
  'a guarded put': (zk, path, value) => zk.put(path, value, { mode: path === '/born' ? 'container' : 'persistent' }),
  'a transaction': (zk, path, value) => zk.transaction().check('/', -1).set(path, value).commit(),
  'a transaction that deletes a pinned node': async (zk, path, value) => {
    await zk.create(`/other/${PIN}`, '', { withParents: true })
    await zk.transaction().set(path, value).delete('/other').commit()
  },
  'a pipeline': (zk, path, value) => Promise.all([zk.set(path, value), zk.set(path, value)]),
}

test.each(Object.entries(WRITES).flatMap(([name, write]) => [true, false].map((flag) => [name, flag, write] as const)))(
  '%s pins only a container that gets its first value (retryWrites: %s)',
  async (_, retryWrites, write) => {
    await using stage = await World.start(SWEEPING)
    await (await stage.client()).create('/root/view', '', { withParents: true })
    const zk = (await stage.client({ retryWrites }, '/root')).at('/view')
    for (const path of ['/first', '/late', '/empty']) await directory(zk, path)
    await directory(zk, '/born', 'old')
    await zk.create('/plain/child', '', { withParents: true })
    await write(zk, '/late', '')
    for (const path of ['/first', '/late', '/born', '/plain']) await write(zk, path, 'new')
    await write(zk, '/empty', '')
    const values = []
    for (const path of ['/first', '/late', '/plain', '/empty', '/born']) values.push(await lastingValue(zk, path))
    expect(values).toEqual(['new', 'new', 'new', null, null])
    expect([await zk.children('/first'), await zk.children('/plain', { withPin: true })]).toEqual([[], []])
    await zk.delete('/first')
  },
)

test('each member of an ensemble asks for the pin', async () => {
  await using ensemble = await startEnsemble(2, { observers: 1, properties: SWEEPING })
  for (const [index, server] of ensemble.servers.entries()) {
    await using zk = await connect(server.connectString)
    await directory(zk, `/${index}`)
    await zk.set(`/${index}`, 'value')
    expect(await zk.exists(`/${index}/${PIN}`)).not.toBeNull()
  }
})

test('a sweep between the value and its pin spares the container', async () => {
  await using stage = await World.start(SWEEPING)
  const zk = await stage.proxied({ retryWrites: true })
  const other = await stage.client()
  await directory(zk, '/a')
  const cut = stage.proxy.loseReplyTo(Opcode.setData).then(() => stage.proxy.block())
  const writing = zk.set('/a', 'value')
  await cut
  expect(await lastingValue(other, '/a')).toBe('value')
  expect(await other.children('/a', { withPin: true })).toEqual([])
  stage.proxy.unblock()
  await writing
  expect(await other.children('/a', { withPin: true })).toEqual([PIN])
})

test.each([
  ['the reply to the write', 'loseReplyTo', Opcode.setData],
  ['the request for the pin', 'loseRequest', Opcode.create2],
  ['the reply to the pin', 'loseReplyTo', Opcode.create2],
] as const)('the pin is created although %s is lost', async (_, loss, opcode) => {
  await using stage = await World.start(SWEEPING)
  for (const retryWrites of [true, false]) {
    const zk = await stage.proxied({ retryWrites })
    const path = `/${retryWrites}`
    await directory(zk, path)
    const cut = stage.proxy[loss](opcode)
    await Promise.all([cut, zk.set(path, 'value', { retry: retries.bounded({ repeatsAmbiguousWrites: true }) })])
    expect((await zk.children(path, { withPin: true })).sort()).toEqual([PIN, 'child'])
  }
})

test('a call that is aborted while it waits for the pin says that it has written, and the pin follows', async () => {
  await using stage = await World.start(SWEEPING)
  const zk = await stage.proxied()
  const controller = new AbortController()
  await directory(zk, '/a')
  void stage.proxy.loseRequest(Opcode.create2).then(() => controller.abort())
  await expect(zk.set('/a', 'value', controller)).rejects.toMatchObject({ code: 'ABORTED', mayHaveBeenApplied: true })
  await until(async () => (await zk.exists(`/a/${PIN}`).catch(() => null)) !== null)
})

test('a write succeeds if its container is deleted right after it', async () => {
  await using stage = await World.start(SWEEPING)
  const zk = await stage.client()
  for (const path of ['/a', '/b']) await zk.create(path, '', { mode: 'container' })
  await Promise.all([zk.set('/a', 'value'), zk.delete('/a')])
  await zk.transaction().set('/b', 'value').delete('/b').create('/b').commit()
  expect([await zk.exists('/a'), await zk.children('/b', { withPin: true })]).toEqual([null, []])
})

test("a container's successor gets no pin", async () => {
  await using stage = await World.start(OUR_SERVER)
  const zk = await stage.client()
  await zk.create('/a', '', { mode: 'container' })
  await Promise.all([zk.set('/a', 'value'), zk.delete('/a'), zk.create('/a', 'born', { mode: 'container' })])
  expect(await zk.children('/a', { withPin: true })).toEqual([])
  await zk.transaction().delete('/a').create('/a', '', { mode: 'container' }).set('/a', 'first').commit()
  expect(await zk.children('/a', { withPin: true })).toEqual([PIN])
})

test('a write rejects if its container vanishes before the pin, and no delete of this client explains it', async () => {
  await using stage = await World.start(SWEEPING)
  const zk = await stage.proxied()
  const other = await stage.client()
  await zk.create('/a', '', { mode: 'container' })
  const cut = stage.proxy.loseRequest(Opcode.create2).then(() => stage.proxy.block())
  const calls = Promise.allSettled([zk.set('/a', 'value'), zk.transaction().delete('/a').check('/missing', -1).commit()])
  await cut
  await other.delete('/a')
  stage.proxy.unblock()
  expect((await calls)[0]).toMatchObject({ reason: { code: 'NO_NODE', mayHaveBeenApplied: true } })
})

test('containers of one transaction are pinned independently', async () => {
  await using stage = await World.start(OUR_SERVER)
  const zk = await stage.client()
  await zk.transaction().create('/first', '', { mode: 'container' }).create('/born', 'old', { mode: 'container' }).commit()
  for (const path of ['/first', '/born']) await zk.set(path, 'new')
  expect([await zk.children('/first', { withPin: true }), await zk.children('/born', { withPin: true })]).toEqual([[PIN], []])
})

test('the sweeps spare any number of containers that wait for their pins', async () => {
  await using stage = await World.start(SWEEPING)
  const zk = await stage.proxied({ sessionTimeoutMs: 40_000 })
  const other = await stage.client()
  const paths = Array.from({ length: 17_000 }, (_, index) => `/all/${index}`)
  await other.create('/all')
  await Promise.all(paths.map((path) => other.create(path, '', { mode: 'container' })))
  await directory(other, '/oldest')
  const cut = stage.proxy.loseReplyTo(Opcode.setData).then(() => stage.proxy.block())
  void zk.set('/oldest', 'value').catch(() => undefined)
  await cut
  await Promise.all(paths.map((path) => other.set(path, 'v')))
  expect(await lastingValue(other, '/oldest')).toBe('value')
})

test.each(Object.entries(WRITES).slice(0, 5))('close waits for the pin of %s', async (_, write) => {
  await using stage = await World.start(SWEEPING)
  const other = await stage.client()
  for (const retryWrites of [true, false]) {
    const zk = await stage.client({ retryWrites })
    const path = `/${retryWrites}`
    await zk.transaction().create(path, '', { mode: 'container' }).create(`${path}/own`, '', { mode: 'ephemeral' }).commit()
    const calls = [write(zk, path, 'value'), zk.set('/missing', '').catch(() => undefined), zk.close()]
    await Promise.all([...calls, expect(zk.set(path, 'late')).rejects.toMatchObject({ code: 'CLOSED' })])
    expect([await other.children(path, { withPin: true }), (await other.get(path)).text()]).toEqual([[PIN], 'value'])
  }
})

test.each(['set', 'a retried set', 'put', 'a transaction'])(
  '%s rejects if its pin is refused, and a later write adds it',
  async (name) => {
    await using stage = await World.start(SWEEPING)
    const zk = await stage.client()
    for (const path of ['/closed', '/full']) await directory(zk, path)
    await zk.setAcl('/closed', world(Perm.all & ~Perm.create), WITHOUT_PIN)
    await zk.create('/zookeeper/quota/full/zookeeper_limits', 'count=-1,bytes=-1=;byteHardLimit=-1;countHardLimit=2', {
      withParents: true,
    })
    await zk.create('/zookeeper/quota/full/zookeeper_stats', 'count=0,bytes=0')
    for (const [path, code] of Object.entries({ '/closed': 'NO_AUTH', '/full': 'QUOTA_EXCEEDED' })) {
      const message = expect.stringContaining('the write was carried out, but without this pin')
      await expect(WRITES[name]?.(zk, path, 'value')).rejects.toMatchObject({ code, mayHaveBeenApplied: true, message })
    }
    await zk.setAcl('/closed', world(Perm.all))
    await zk.set('/closed', 'next')
    expect(await zk.exists(`/closed/${PIN}`)).not.toBeNull()
  },
)

test.each(
  ['set', 'a retried set', 'put', 'a transaction'].flatMap((name) => [[name, Perm.all] as const, [name, Perm.admin] as const]),
)('%s needs no create permission if another writer has added the pin meanwhile (its permissions: %i)', async (name, perms) => {
  await using stage = await World.start(SWEEPING)
  const zk = await stage.client()
  await directory(zk, '/box')
  // The pipeline puts these between the write and the client's own attempt to pin.
  await Promise.all([
    WRITES[name]?.(zk, '/box', 'value'),
    zk.create(`/box/${PIN}`, '', { acl: world(perms) }),
    zk.setAcl('/box', world(Perm.all & ~Perm.create)),
  ])
  expect(await lastingValue(zk, '/box')).toBe('value')
})

test('a recipe rejects if the pin of a known container is refused, unless the pin exists', async () => {
  await using stage = await World.start(SWEEPING)
  const zk = await stage.client()
  for (const path of ['/bare', '/pinned']) await directory(zk, path)
  await zk.create(`/pinned/${PIN}`)
  for (const path of ['/bare', '/pinned']) await zk.setAcl(path, world(Perm.all & ~Perm.create), WITHOUT_PIN)
  const message = expect.stringMatching(/the gate is shut, but without this pin.*allow this client to create children/)
  await expect(new Barrier(zk, '/bare').shut()).rejects.toMatchObject({ code: 'NO_AUTH', mayHaveBeenApplied: true, message })
  const publish = (path: string) => new Configuration(zk, path, textCodec).publish('value')
  await expect(publish('/bare')).rejects.toMatchObject({ code: 'NO_AUTH', mayHaveBeenApplied: true })
  await new Barrier(zk, '/pinned').shut()
  await publish('/pinned')
})

test("the pin has its container's ACL, and a writer that cannot read it still pins", async () => {
  await using stage = await World.start(SWEEPING)
  const login: ClientOptions = { auth: [{ scheme: 'digest', auth: 'ann:secret' }] }
  const owner = await stage.client(login)
  const writer = await stage.client()
  await owner.create('/own', '', { mode: 'container', acl: CREATOR_ALL_ACL })
  await owner.create('/box', '', { mode: 'container', acl: [...CREATOR_ALL_ACL, ...world(Perm.write | Perm.create)] })
  await Promise.all([owner.set('/own', 'a'), writer.set('/box', 'b')])
  expect((await owner.getAcl(`/own/${PIN}`)).acl).toEqual((await owner.getAcl('/own')).acl)
  expect(await owner.children('/box', { withPin: true })).toEqual([PIN])
  await owner.delete('/box', { recursive: true })
})

test('other writes take one request each, and settle in order', async () => {
  await using stage = await World.start(SWEEPING)
  const zk = await stage.proxied()
  await directory(zk, '/pinned')
  await zk.set('/pinned', 'first')
  await zk.create('/plain')
  const opcodes: number[] = []
  const order: number[] = []
  stage.proxy.isUnknown = (opcode) => [Opcode.setData, Opcode.create2, 6].includes(opcode) && opcodes.push(opcode) === 0
  const calls = ['/plain', '/pinned', '/plain'].map((path) => zk.set(path, 'value'))
  await Promise.all(calls.map((call, index) => call.then(() => order.push(index))))
  await zk.put('/plain', 'value', { withParents: true, acl: world(Perm.all) })
  expect([opcodes, order]).toEqual([Array(4).fill(Opcode.setData), [0, 1, 2]])
})
