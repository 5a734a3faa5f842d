// Loses the reply to each write of each recipe, lets another client write, and checks that the later write survives. Each call also loses
// its request, and its reply while nobody else writes, and must then succeed.

import { type ClientOptions, isZooKeeperError, Perm, retries, silentLogger, type ZooKeeper } from '@tskeeper/client'
import { describe, expect, test } from 'vitest'
import {
  AtomicCounter,
  AtomicValue,
  Barrier,
  Configuration,
  FifoQueue,
  Group,
  MaintainedNode,
  NameRegistry,
  ProgressReporter,
  ServiceRegistry,
  textCodec,
  UniqueIds,
} from '../src/index.ts'
import { Opcode, World } from './support/test-world.ts'

type Step<T = unknown> = (zk: ZooKeeper) => Promise<T>

interface Row {
  /** Prepares the tree, and returns the call. */
  readonly prepare: (zk: ZooKeeper, other: ZooKeeper) => Promise<() => Promise<unknown>>
  /** The opcode of the call's write. */
  readonly opcode: number
  /** The state that the call writes. */
  readonly state: Step
  readonly written: unknown
  /** The other client's writes, each with the state that it leaves. */
  readonly later: Readonly<Record<string, readonly [write: Step, state: unknown]>>
}

const PATH = '/app/node'
const CHILD = `${PATH}/child`
const WRITE_ONLY = [{ perms: Perm.write, scheme: 'world', id: 'anyone' }]

const textAt = (path: string) => async (zk: ZooKeeper) => (await zk.getOrNull(path))?.text() ?? null
const exists = async (zk: ZooKeeper) => (await zk.children('/app')).includes('node')
const remove: Step = (zk) => zk.delete(PATH, { recursive: true })
const replace: Step = (zk) => remove(zk).then(() => zk.create(PATH, 'theirs'))
const configuration = (zk: ZooKeeper) => new Configuration(zk, PATH, textCodec)
const atomic = (zk: ZooKeeper) => new AtomicValue(zk, PATH, { codec: textCodec, initial: 'old' })
const barrier = (zk: ZooKeeper) => new Barrier(zk, PATH)
const queue = (zk: ZooKeeper) => new FifoQueue(zk, PATH)
const jobs = async (zk: ZooKeeper) => [await queue(zk).size(), await queue(zk).failed.size()]
const limitTo = (runningMax: number | null) => (zk: ZooKeeper) => queue(zk).setLimits({ runningMax })
const runningMax: Step = async (zk) => (await queue(zk).limits()).runningMax
const finishJob: Step = async (zk) => (await queue(zk).take()).acknowledge()
const putJob: Step = (zk) => queue(zk).put('job', { deduplicationKey: 'key' })
const makeContainer: Step = (zk) => zk.create(PATH, '', { mode: 'container' }).then(() => zk.create(CHILD))

/** A call that needs no object from before, on a tree that the other client has prepared. */
const after =
  (before: Step | null, call: Step): Row['prepare'] =>
  async (zk, other) => {
    await before?.(other)
    return () => call(zk)
  }

function valueRow(opcode: number, prepare: Row['prepare']): Row {
  const later: Row['later'] = {
    set: [(zk) => zk.set(PATH, 'theirs'), 'theirs'],
    'set of the old value': [(zk) => zk.set(PATH, 'old'), 'old'],
    delete: [remove, null],
    replacement: [replace, 'theirs'],
  }
  return { prepare, opcode, state: textAt(PATH), written: 'mine', later }
}

/** Calls that delete the ephemeral node `CHILD`, whose name another client then takes. */
function closingRow(open: Step<{ close(): Promise<void> }>): Row {
  const prepare: Row['prepare'] = async (zk, other) => {
    await other.create(PATH)
    const node = await open(zk)
    return () => node.close()
  }
  const take: Step = (zk) => zk.create(CHILD, 'theirs', { mode: 'ephemeral' })
  return { prepare, opcode: Opcode.delete, state: textAt(CHILD), written: null, later: { successor: [take, 'theirs'] } }
}

/** Calls that end a job which this client has taken. */
function entryRow(
  end: (entry: Awaited<ReturnType<FifoQueue['take']>>) => Promise<void>,
  written: number[],
  later: Row['later'],
): Row {
  const prepare: Row['prepare'] = async (zk, other) => {
    await putJob(other)
    for (const directory of ['failed', 'failed/entries', 'failed/reasons']) await other.create(`${PATH}/${directory}`)
    const entry = await queue(zk).take()
    return () => end(entry)
  }
  return { prepare, opcode: Opcode.multi, state: jobs, written, later }
}

const createOld: Step = (zk) => zk.create(PATH, 'old')
const publish: Step = (zk) => configuration(zk).publish('mine')
const publishIfAbsent: Step = (zk) => configuration(zk).publishIfAbsent('mine')
const requeue: Step = async (zk) => (await queue(zk).failures())[0]?.requeue()
const opened: Row['later'] = { open: [(zk) => barrier(zk).open(), false] }
const shutUnreadable: Step = (zk) => new Barrier(zk, PATH, { acl: WRITE_ONLY }).shut()
const shutAgain: Row['later'] = { shut: [(zk) => barrier(zk).shut(), true], 'unreadable gate': [shutUnreadable, true] }

const ROWS: Readonly<Record<string, Row>> = {
  'Configuration.publish': valueRow(Opcode.setData, after(createOld, publish)),
  'Configuration.publish of a first value': valueRow(Opcode.create2, after(null, publish)),
  'Configuration.publish into a directory': valueRow(Opcode.setData, after(makeContainer, publish)),
  'Configuration.publish with a version': valueRow(
    Opcode.setData,
    after(createOld, (zk) => configuration(zk).publish('mine', { version: 0 })),
  ),
  'Configuration.publishIfAbsent': valueRow(Opcode.create2, after(null, publishIfAbsent)),
  'Configuration.publishIfAbsent into a directory': valueRow(Opcode.setData, after(makeContainer, publishIfAbsent)),
  'AtomicValue.update': valueRow(
    Opcode.multi,
    after(createOld, (zk) => atomic(zk).update(() => 'mine')),
  ),
  'AtomicValue.compareAndSet': valueRow(
    Opcode.multi,
    after(createOld, (zk) => atomic(zk).compareAndSet(0, 'mine')),
  ),
  'AtomicCounter.add': {
    ...valueRow(
      Opcode.multi,
      after(
        (zk) => zk.create(PATH, '5'),
        (zk) => new AtomicCounter(zk, PATH).add(2n),
      ),
    ),
    written: '7',
    later: { reset: [(zk) => zk.set(PATH, '5'), '5'], delete: [remove, null] },
  },
  'UniqueIds.nextNumber': {
    prepare: after(
      (zk) => zk.create(PATH),
      (zk) => new UniqueIds(zk, PATH).nextNumber(),
    ),
    opcode: Opcode.setData,
    state: textAt(PATH),
    written: '',
    later: { set: [(zk) => zk.set(PATH, 'theirs'), 'theirs'] },
  },
  'Barrier.shut': {
    prepare: after(null, (zk) => barrier(zk).shut()),
    opcode: Opcode.create2,
    state: exists,
    written: true,
    later: opened,
  },
  'Barrier.shut of a directory': {
    prepare: async (zk, other) => {
      await makeContainer(other)
      return () => barrier(zk).shut()
    },
    opcode: Opcode.create2,
    state: exists,
    written: true,
    later: { delete: [remove, false] },
  },
  'Barrier.open': {
    prepare: after(createOld, (zk) => barrier(zk).open()),
    opcode: Opcode.delete,
    state: exists,
    written: false,
    later: shutAgain,
  },
  'Barrier.open of an unreadable gate': {
    prepare: after(shutUnreadable, (zk) => barrier(zk).open()),
    opcode: Opcode.delete,
    state: exists,
    written: false,
    later: shutAgain,
  },
  'FifoQueue.pause': {
    prepare: after(putJob, (zk) => queue(zk).pause()),
    opcode: Opcode.create2,
    state: (zk) => queue(zk).isPaused(),
    written: true,
    later: { resume: [(zk) => queue(zk).resume(), false] },
  },
  'FifoQueue.resume': {
    prepare: after(
      (zk) => queue(zk).pause(),
      (zk) => queue(zk).resume(),
    ),
    opcode: Opcode.delete,
    state: (zk) => queue(zk).isPaused(),
    written: false,
    later: { pause: [(zk) => queue(zk).pause(), true] },
  },
  'FifoQueue.setLimits': {
    prepare: after(putJob, limitTo(1)),
    opcode: Opcode.multi,
    state: runningMax,
    written: 1,
    later: { change: [limitTo(2), 2], removal: [limitTo(null), null] },
  },
  'FifoQueue.setLimits with a change': {
    prepare: after(limitTo(3), limitTo(1)),
    opcode: Opcode.multi,
    state: runningMax,
    written: 1,
    later: { 'change back': [limitTo(3), 3], removal: [limitTo(null), null] },
  },
  'FifoQueue.setLimits with a removal': {
    prepare: after(limitTo(3), limitTo(null)),
    opcode: Opcode.multi,
    state: runningMax,
    written: null,
    later: { 'same limit': [limitTo(3), 3] },
  },
  'FifoQueue.runNow': {
    prepare: async (zk, other) => {
      const path = await queue(other).put('job', { delayMs: 3_600_000 })
      await other.create(`${PATH}/taken`)
      return () => queue(zk).runNow(path)
    },
    opcode: Opcode.multi,
    state: async (zk) => (await queue(zk).jobCounts()).delayed,
    written: 0,
    later: { retry: [async (zk) => (await queue(zk).take()).retry({ delayMs: 3_600_000 }), 1] },
  },
  'FifoQueue.put': {
    prepare: after((zk) => putJob(zk).then(() => finishJob(zk)), putJob),
    opcode: Opcode.multi,
    state: jobs,
    written: [1, 0],
    later: { acknowledgement: [finishJob, [0, 0]] },
  },
  'FifoQueue.cancel': {
    prepare: after(
      (zk) => putJob(zk).then(() => zk.create(`${PATH}/taken`)),
      (zk) => queue(zk).cancel({ deduplicationKey: 'key' }),
    ),
    opcode: Opcode.multi,
    state: jobs,
    written: [0, 0],
    later: { put: [putJob, [1, 0]] },
  },
  'TakenEntry.acknowledge': entryRow((entry) => entry.acknowledge(), [0, 0], { put: [putJob, [1, 0]] }),
  'TakenEntry.retry': entryRow((entry) => entry.retry({ delayMs: 0 }), [1, 0], { acknowledgement: [finishJob, [0, 0]] }),
  'TakenEntry.fail': entryRow((entry) => entry.fail(), [0, 1], { requeue: [requeue, [1, 0]] }),
  'TakenEntry.requeue': {
    prepare: async (zk, other) => {
      await putJob(other)
      await (await queue(other).take()).fail()
      const entry = await queue(zk).failed.take()
      return () => entry.requeue()
    },
    opcode: Opcode.multi,
    state: jobs,
    written: [1, 0],
    later: {
      acknowledgement: [finishJob, [0, 0]],
      failure: [async (zk) => (await queue(zk).take()).fail(), [0, 1]],
    },
  },
  'MaintainedNode.close': closingRow(async (zk) => {
    const node = new MaintainedNode(zk, CHILD)
    await node.ready()
    return node
  }),
  'leaving a Group': closingRow((zk) => new Group(zk, PATH).join('child')),
  'closing a binding of a NameRegistry': closingRow((zk) => new NameRegistry(zk, PATH).bind('child', 'mine')),
  'ProgressReporter.close': closingRow(async (zk) => {
    const reporter = new ProgressReporter(zk, PATH, 'child')
    await reporter.flush()
    return reporter
  }),
  'Registration.unregister': closingRow(async (zk) => {
    const description = { id: 'child', address: 'host', port: 1, payload: null }
    return (await new ServiceRegistry(zk, '/app').register('node', description)).node
  }),
}

const CLIENTS: [string, ClientOptions][] = [
  ['retryWrites', { retryWrites: true }],
  ['unknown outcomes', { retryWrites: false }],
  ['a policy that repeats writes', { retryWrites: false, retry: retries.bounded({ repeatsAmbiguousWrites: true }) }],
]

/** Resolves to 'done', or to 'unknown' if the call rejects with `mayHaveBeenApplied`. */
function outcomeOf(call: Promise<unknown>): Promise<unknown> {
  return call.then(
    () => 'done',
    (error: unknown) => (isZooKeeperError(error) && error.mayHaveBeenApplied ? 'unknown' : error),
  )
}

describe.each(CLIENTS)('with %s', (_, options) => {
  async function start(world: World, row: Row): Promise<[call: () => Promise<unknown>, other: ZooKeeper]> {
    const zk = await world.proxied({ logger: silentLogger, ...options })
    const other = await world.client({ logger: silentLogger })
    await other.create('/app')
    return [await row.prepare(zk, other), other]
  }

  describe.each(Object.entries(ROWS))('%s', (name, row) => {
    /** The gate of a directory exists, so its second create is the write: that of the pin. */
    const spared = name === 'Barrier.shut of a directory' ? 1 : 0

    test.each(Object.entries(row.later))("loses its reply, and another client's %s survives", async (_name, [write, state]) => {
      await using world = await World.start()
      const [call, other] = await start(world, row)
      const lost = world.proxy.loseReplyTo(row.opcode, spared)
      const outcome = outcomeOf(call())
      await lost
      world.proxy.block()
      expect(await row.state(other)).toEqual(row.written)
      await write(other)
      world.proxy.unblock()
      expect(['done', 'unknown']).toContain(await outcome)
      expect(await row.state(other)).toEqual(state)
    })

    test('succeeds after a lost request', async () => {
      await using world = await World.start()
      const [call, other] = await start(world, row)
      await Promise.all([world.proxy.loseRequest(row.opcode), call()])
      expect(await row.state(other)).toEqual(row.written)
    })

    test('succeeds after a lost reply if no other client writes', async () => {
      await using world = await World.start()
      const [call, other] = await start(world, row)
      const [, outcome] = await Promise.all([world.proxy.loseReplyTo(row.opcode, spared), outcomeOf(call())])
      // A version that has changed does not show whose write changed it.
      expect(name.endsWith('with a version') ? ['done', 'unknown'] : ['done']).toContain(outcome)
      expect(await row.state(other)).toEqual(row.written)
    })
  })
})

test('a publish whose reply is lost writes once, and returns its version', async () => {
  await using world = await World.start()
  const zk = await world.proxied({ retryWrites: false })
  for (const [version, opcode] of [Opcode.create2, Opcode.setData].entries()) {
    await zk.put('/app', '')
    const [, result] = await Promise.all([world.proxy.loseReplyTo(opcode), configuration(zk).publish(`value ${version}`)])
    expect([result, (await zk.get(PATH)).stat.version]).toEqual([version, version])
  }
})

test.each(['loseRequest', 'loseReplyTo'] as const)('of concurrent publishes the last wins, also after %s', async (loss) => {
  await using world = await World.start()
  const zk = await world.proxied({ retryWrites: false })
  const shared = configuration(zk)
  await shared.publish('old')
  const lost = loss === 'loseRequest' ? world.proxy.loseRequest(Opcode.setData) : world.proxy.loseReplyTo(Opcode.setData, 2)
  await Promise.all([lost, ...['a', 'b', 'c'].map((value) => shared.publish(value))])
  expect(await textAt(PATH)(zk)).toBe('c')
})

test('a publisher that may not read the node rejects after a lost reply', async () => {
  await using world = await World.start()
  const zk = await world.proxied({ retryWrites: false })
  await zk.create('/secret', '', { acl: WRITE_ONLY })
  void world.proxy.loseReplyTo(Opcode.setData)
  await expect(new Configuration(zk, '/secret', textCodec).publish('mine')).rejects.toMatchObject({
    code: 'CONNECTION_LOSS',
    mayHaveBeenApplied: true,
    message: expect.stringContaining('read the node'),
  })
})
