// Runs a task under every kind of lease, and ends the lease in every way while the task runs.

import { inspect } from 'node:util'
import { type ClientOptions, isZooKeeperError, nodeRuntime, retries, type ZooKeeper } from '@tskeeper/client'
import { describe, expect, test } from 'vitest'
import {
  FifoQueue,
  LeaderLatch,
  type Lease,
  Lock,
  MultiLock,
  ReadWriteLock,
  ReentrantLock,
  Semaphore,
  type WaitOptions,
} from '../../src/index.ts'
import { Opcode, until, World } from '../support/test-world.ts'
import { traced } from '../support/trips.ts'

type Task = (lease: Lease) => Promise<string>

const KINDS: Readonly<Record<string, (zk: ZooKeeper, task: Task, wait?: WaitOptions) => Promise<string>>> = {
  lock: (zk, task, wait) => new Lock(zk, '/app/a').withLock(task, wait),
  'lock of a view': (zk, task, wait) => new Lock(zk.at('/app'), '/a').withLock(task, wait),
  reader: (zk, task, wait) => new ReadWriteLock(zk, '/app/a').read.withLock(task, wait),
  writer: (zk, task, wait) => new ReadWriteLock(zk, '/app/a').write.withLock(task, wait),
  'reentrant lock': (zk, task, wait) => new ReentrantLock(zk, '/app/a').withLock('me', task, wait),
  'reentrant lock, twice': (zk, task, wait) => {
    const lock = new ReentrantLock(zk, '/app/a')
    return lock.withLock('me', () => lock.withLock('me', task, wait), wait)
  },
  permit: (zk, task, wait) => new Semaphore(zk, '/app/a', { permitsMax: 1 }).withLock(task, wait),
  'two permits': (zk, task, wait) => new Semaphore(zk, '/app/a', { permitsMax: 3 }).withLock(task, { permits: 2, ...wait }),
  'multi-lock': (zk, task, wait) => MultiLock.of(zk, ['/app/a', '/app/b']).withLock(task, wait),
  'nested multi-lock': (zk, task, wait) =>
    new MultiLock(zk, [MultiLock.of(zk, ['/app/a', '/app/b']), new ReentrantLock(zk, '/app/c')]).withLock(task, wait),
}

interface Scene {
  readonly world: World
  readonly zk: ZooKeeper
  readonly operator: ZooKeeper
  readonly lease: Lease
  /** One of the lease's nodes. */
  readonly node: string
  /** Advances only the holder's clock past its session timeout, so the session is suspect but alive. */
  readonly suspect: () => void
}

const SESSION_TIMEOUT_MS = 60_000
const aborted = ({ lease }: Scene) => until(() => lease.signal.aborted)

async function takeAway(scene: Scene): Promise<void> {
  await scene.operator.delete(scene.node)
  await aborted(scene)
}

async function surviveSuspicion(scene: Scene): Promise<void> {
  scene.suspect()
  expect(scene.lease.signal.reason).toMatchObject({ code: 'CONNECTION_LOSS' })
  await until(async () => {
    await scene.zk.sync().catch(() => undefined)
    return !scene.zk.isSuspect
  })
}

const LOSSES: Readonly<Record<string, (scene: Scene) => unknown>> = {
  'an operator deletes the node': takeAway,
  'only the release finds the node missing': async ({ world, operator, node }) => {
    world.proxy.block()
    await operator.delete(node)
    world.proxy.unblock()
  },
  'the node is deleted just before the task ends': ({ operator, node }) => operator.delete(node),
  'the session expires': ({ world, zk }) => world.expire(zk),
  'only the release finds the session expired': async ({ world, zk }) => {
    world.proxy.block()
    await world.expireUnreachable(zk)
    world.proxy.unblock()
  },
  'the task releases a lost lease': (scene) => takeAway(scene).then(() => scene.lease.release()),
  'the task closes the client of a lost lease': (scene) => takeAway(scene).then(() => scene.zk.close()),
  'the task closes a client whose session is suspect': (scene) => {
    scene.suspect()
    return scene.zk.close()
  },
  'the task deletes a node that is gone': async ({ zk, operator, node }) => {
    await operator.delete(node)
    await zk.delete(node, { missingOk: true })
  },
  'the node is deleted after a refused delete of the task': async (scene) => {
    await expect(scene.zk.delete(scene.node, { version: 7 })).rejects.toMatchObject({ code: 'BAD_VERSION' })
    await takeAway(scene)
  },
  'the node is deleted after a suspicion': (scene) => surviveSuspicion(scene).then(() => scene.operator.delete(scene.node)),
}

const NO_LOSSES: Readonly<Record<string, (scene: Scene) => unknown>> = {
  'nothing happens': () => undefined,
  'the connection breaks': ({ world, zk }) => world.cutAndReconnect(zk),
  'the reply to the release is lost': ({ world }) => void world.proxy.loseReplyTo(Opcode.delete),
  'the release is lost': ({ world }) => void world.proxy.loseRequest(Opcode.delete),
  'the session survives a suspicion': surviveSuspicion,
  'the session is suspect when the task ends': ({ suspect }) => suspect(),
  'the task releases the lease': ({ lease }) => lease.release(),
  'the task closes the client': ({ zk }) => zk.close(),
  'the task closes the client without waiting': ({ zk }) => void zk.close(),
  'the task deletes the node': (scene) => scene.zk.delete(scene.node).then(() => aborted(scene)),
  'the task deletes the node without waiting': ({ zk, node }) => void zk.delete(node),
  'the task deletes the node through a view': ({ zk, node }) => zk.at('/app').delete(node.slice('/app'.length)),
  'the task deletes the node in a transaction': ({ zk, node }) => zk.transaction().set('/app', 'done').delete(node).commit(),
  'the task deletes the directory': (scene) => scene.zk.delete('/app', { recursive: true }).then(() => aborted(scene)),
  "the reply to the task's delete is lost": async (scene) => {
    await Promise.allSettled([scene.world.proxy.loseReplyTo(Opcode.delete), scene.zk.delete(scene.node)])
    await aborted(scene)
  },
  "the task's transaction misses another node": ({ zk, node }) =>
    expect(zk.transaction().delete(node).delete('/missing').commit()).rejects.toMatchObject({ code: 'NO_NODE' }),
}

/** Returns the result or the error of a task that calls `act`. */
async function outcomeOf(
  world: World,
  run: (zk: ZooKeeper, task: Task) => Promise<string>,
  act: (scene: Scene) => unknown,
  options: ClientOptions = {},
): Promise<unknown> {
  const runtime = nodeRuntime()
  let skewMs = 0
  const clock = { nowMs: () => runtime.clock.nowMs(), monotonicMs: () => runtime.clock.monotonicMs() + skewMs }
  const zk = await world.proxied({ sessionTimeoutMs: SESSION_TIMEOUT_MS, runtime: { ...runtime, clock }, ...options })
  const operator = await world.client()
  await zk.put('/app', '')
  const outcome = await run(zk, async (lease) => {
    const [node = ''] = (await zk.getEphemerals('/app')).sort()
    await act({ world, zk, operator, lease, node, suspect: () => void (skewMs += zk.negotiatedTimeoutMs) })
    return 'done'
  }).catch((error: unknown) => error)
  await Promise.all([zk.close({ deadlineMs: 1_000 }), operator.close()])
  return outcome
}

const start = () => World.start({ maxSessionTimeout: SESSION_TIMEOUT_MS })
const LOST = { code: 'LEASE_LOST', mayHaveBeenApplied: true, isRetryable: false, category: 'lease', result: 'done' }

describe.each<ClientOptions>([{ retryWrites: true }, { retryWrites: false, renewSession: true }])('with %o', (options) => {
  async function expectForEachKind(act: (scene: Scene) => unknown, check: (outcome: unknown, kind: string) => void) {
    await using world = await start()
    for (const [kind, run] of Object.entries(KINDS)) check(await outcomeOf(world, run, act, options), kind)
  }

  test.each(Object.entries(LOSSES))('withLock rejects if %s', (_, act) =>
    expectForEachKind(act, (outcome, kind) => expect(outcome, kind).toMatchObject(LOST)),
  )

  test.each(Object.entries(NO_LOSSES))('withLock resolves if %s', (_, act) =>
    expectForEachKind(act, (outcome, kind) => expect(outcome, kind).toBe('done')),
  )
})

test('a task that fails under a lost lease keeps its error', async () => {
  await using world = await start()
  const own = new Error('failed')
  for (const run of Object.values(KINDS))
    expect(await outcomeOf(world, run, (scene) => takeAway(scene).then(() => Promise.reject(own)))).toBe(own)
})

test('a task that has released its lease is not blamed for a later expiry', async () => {
  await using world = await start()
  const act = ({ lease, zk }: Scene) => lease.release().then(() => world.expire(zk))
  // The outer acquisition has not been released.
  for (const [kind, run] of Object.entries(KINDS))
    expect(await outcomeOf(world, run, act), kind).toEqual(kind.endsWith('twice') ? expect.objectContaining(LOST) : 'done')
})

test('a nested acquisition is judged by the time until its own release', async () => {
  await using world = await start()
  const inner = async (zk: ZooKeeper, task: Task): Promise<string> => {
    const lock = new ReentrantLock(zk, '/app/a')
    const outer = await lock.acquire('me')
    return await lock.withLock('me', task).finally(() => outer.release())
  }
  expect(await outcomeOf(world, inner, takeAway)).toMatchObject(LOST)
  expect(await outcomeOf(world, inner, (scene) => scene.lease.release().then(() => takeAway(scene)))).toBe('done')
  expect(await outcomeOf(world, inner, surviveSuspicion)).toBe('done')
})

test('a writer that downgrades keeps its result', async () => {
  await using world = await start()
  const lock = new ReadWriteLock(await world.client(), '/lock')
  const reading = await lock.write.withLock((writing) => lock.downgrade(writing))
  expect(reading.signal.aborted).toBe(false)
})

test('releasing one lock of a multi-lock does not excuse the loss of another', async () => {
  await using world = await start()
  const zk = await world.client()
  const operator = await world.client()
  const running = MultiLock.of(zk, ['/a', '/b']).withLock(async ({ leases: [first, second] }) => {
    await first?.release()
    await operator.delete(second?.path ?? '')
    return 'done'
  })
  await expect(running).rejects.toMatchObject(LOST)
})

test('withLock rejects if no server ever confirms a suspect session', async () => {
  await using world = await World.start()
  const zk = await world.proxied({ sessionTimeoutMs: 800 })
  const running = new Lock(zk, '/lock').withLock(async ({ signal }) => {
    world.proxy.block()
    await until(() => signal.aborted)
    return 'done'
  })
  await expect(running).rejects.toMatchObject(LOST)
})

test('in an outage, withLock does not wait if its session is suspect, and its nodes are deleted later', async () => {
  await using world = await start()
  const operator = await world.client()
  for (const [kind, run] of Object.entries(KINDS)) {
    const runtime = nodeRuntime()
    let skewMs = 0
    const clock = { nowMs: () => runtime.clock.nowMs(), monotonicMs: () => runtime.clock.monotonicMs() + skewMs }
    const zk = await world.proxied({ sessionTimeoutMs: SESSION_TIMEOUT_MS, runtime: { ...runtime, clock } })
    let nodes: string[] = []
    const task = async (): Promise<string> => {
      nodes = await zk.getEphemerals('/app')
      world.proxy.block()
      await until(() => zk.state === 'suspended')
      skewMs += SESSION_TIMEOUT_MS
      return 'done'
    }
    await expect(run(zk, task), kind).rejects.toMatchObject(LOST)
    const { sessionId } = zk
    world.proxy.unblock()
    for (const node of nodes) await until(async () => (await operator.exists(node)) === null)
    expect([nodes.length > 0, zk.sessionId, zk.state], kind).toEqual([true, sessionId, 'connected'])
    await zk.close()
  }
})

test('a shutdown during a short disconnect leaves no node behind', async () => {
  await using world = await start()
  const operator = await world.client()
  for (const [kind, run] of Object.entries(KINDS)) {
    const zk = await world.proxied({ sessionTimeoutMs: SESSION_TIMEOUT_MS })
    const stop = new AbortController()
    let nodes: string[] = []
    const task = async (): Promise<string> => {
      nodes = await zk.getEphemerals('/app')
      world.proxy.block()
      await until(() => zk.state === 'suspended')
      stop.abort()
      setImmediate(() => world.proxy.unblock())
      return 'done'
    }
    expect(await run(zk, task, { signal: stop.signal }), kind).toBe('done')
    await zk.close()
    const left = await Promise.all(nodes.map((node) => operator.exists(node)))
    expect([...new Set(left)], kind).toEqual([null])
  }
})

test("with a connection, withLock awaits its release although the caller's signal is aborted", async () => {
  await using world = await start()
  const zk = await world.client()
  const operator = await world.client()
  const stop = new AbortController()
  const task = (lease: Lease) => operator.delete(lease.path).then(() => stop.abort())
  await expect(new Lock(zk, '/lock').withLock(task, { signal: stop.signal })).rejects.toMatchObject({ code: 'LEASE_LOST' })
})

test("the error gives the reason and the task's result, but does not print the result", async () => {
  await using world = await start()
  const zk = await world.client()
  const operator = await world.client()
  const task = (lease: Lease) => operator.delete(lease.path).then(() => ({ password: 'stripes', id: 1n }))
  const error = await new Lock(zk, '/lock').withLock(task).catch((thrown: unknown) => thrown)
  expect(isZooKeeperError(error, 'LEASE_LOST') && error.result).toEqual({ password: 'stripes', id: 1n })
  expect(error).toMatchObject({ cause: { code: 'NO_NODE' }, message: expect.stringContaining('another client deleted /lock/') })
  expect(inspect(error) + JSON.stringify(error)).not.toContain('stripes')
})

test.each(['lock', 'multi-lock'])("a check of the %s's nodes fences a former holder that has a new session", async (kind) => {
  await using world = await start()
  const former = await world.proxied({ renewSession: true })
  const next = await world.client()
  await next.create('/sum', '0')
  const write = (zk: ZooKeeper, leases: readonly Lease[], value: string) => {
    const transaction = zk.transaction()
    for (const { path } of leases) transaction.check(path, -1)
    return transaction.set('/sum', value).commit()
  }
  const locked = (zk: ZooKeeper, task: (leases: readonly Lease[]) => Promise<unknown>) =>
    kind === 'lock'
      ? new Lock(zk, '/a').withLock((lease) => task([lease]))
      : MultiLock.of(zk, ['/a', '/b']).withLock(({ leases }) => task(leases))
  const late = locked(former, async (leases) => {
    await world.expire(former)
    await locked(next, (own) => write(next, own, '10'))
    // The former holder's new session even holds the same lock again.
    await locked(former, () => write(former, leases, '1'))
  })
  await expect(late).rejects.toMatchObject({ code: 'NO_NODE', failedIndex: 0 })
  expect((await next.get('/sum')).text()).toBe('10')
})

const ACQUISITIONS: Readonly<Record<string, (zk: ZooKeeper) => Promise<Lease | null>>> = {
  lock: (zk) => new Lock(zk, '/app/a').acquire(),
  'tried lock': (zk) => new Lock(zk.at('/app'), '/a').tryAcquire(),
  reader: (zk) => new ReadWriteLock(zk, '/app/a').read.acquire(),
  'tried writer': (zk) => new ReadWriteLock(zk, '/app/a').write.tryAcquire(),
  'downgraded writer': async (zk) => {
    const lock = new ReadWriteLock(zk, '/app/a')
    return lock.downgrade(await lock.write.acquire())
  },
  'reentrant lock': (zk) => new ReentrantLock(zk, '/app/a').acquire('me'),
  'tried reentrant lock': (zk) => new ReentrantLock(zk, '/app/a').tryAcquire('me'),
  permit: (zk) => new Semaphore(zk, '/app/a', { permitsMax: 1 }).acquire(),
  'two tried permits': (zk) => new Semaphore(zk, '/app/a', { permitsMax: 3 }).tryAcquire({ permits: 2 }),
  'multi-lock': (zk) => MultiLock.of(zk, ['/app/a', '/app/b']).acquire(),
  'tried multi-lock of one': (zk) => MultiLock.of(zk, ['/app/a']).tryAcquire(),
}

/** Returns the outcome of a block under `await using` that calls `act`, for each kind of lease. */
async function outcomesOfBlocks(act: (scene: Scene) => unknown, options?: ClientOptions): Promise<unknown[]> {
  await using world = await start()
  const outcomes: unknown[] = []
  for (const acquire of Object.values(ACQUISITIONS)) {
    const block = async (zk: ZooKeeper, task: Task) => {
      await using lease = (await acquire(zk)) ?? expect.unreachable()
      return await task(lease)
    }
    outcomes.push(await outcomeOf(world, block, act, options))
  }
  return outcomes
}

const forEachBlock = (outcome: unknown) => Object.keys(ACQUISITIONS).map(() => outcome)
const deleteNode = ({ operator, node }: Scene) => operator.delete(node)
const expire = ({ world, zk }: Scene) => world.expire(zk)

describe('await using', () => {
  test.each<[string, (scene: Scene) => unknown]>([
    ['the node is deleted', deleteNode],
    ['the session expires', expire],
    ['the block releases a lost lease', (scene) => deleteNode(scene).then(() => scene.lease.release())],
    ['the block has only printed the lease', (scene) => deleteNode(scene).then(() => inspect(scene.lease))],
    ['a call has failed for another reason', (scene) => scene.zk.get('/missing').catch(() => expire(scene))],
    [
      "only another client's call has failed",
      async (scene) => {
        await Promise.all([expire(scene), scene.world.expire(scene.operator)])
        await scene.operator.get('/app').catch(() => undefined)
      },
    ],
  ])('rejects if %s', async (_, act) => {
    expect(await outcomesOfBlocks(act)).toEqual(forEachBlock(expect.objectContaining({ code: 'LEASE_LOST' })))
  })

  test('rejects if the session has expired, and calls succeed in the next one', async () => {
    const act = (scene: Scene) => expire(scene).then(() => scene.zk.connect().then((zk) => zk.get('/app')))
    const outcomes = await outcomesOfBlocks(act, { renewSession: true })
    expect(outcomes).toEqual(forEachBlock(expect.objectContaining({ code: 'LEASE_LOST' })))
  })

  test.each<[string, (scene: Scene) => unknown]>([
    ['nothing happens', () => undefined],
    ['the block releases the lease', ({ lease }) => lease.release()],
    ['the block closes the client', ({ zk }) => zk.close()],
    ['the block deletes the directory', ({ zk }) => zk.delete('/app', { recursive: true })],
    ['the signal has reported a deletion', takeAway],
    ['the block has read the signal, and the session expires', (scene) => scene.lease.signal && expire(scene)],
    ['the block has read its path', (scene) => scene.lease.path && expire(scene)],
    ['the block has spread it', (scene) => ({ ...scene.lease }).signal && expire(scene)],
    ['the block has passed it to a call', (scene) => scene.zk.exists('/', scene.lease).then(() => expire(scene))],
    [
      'a transaction of the block has deleted the node before it missed it',
      ({ zk, node }) => expect(zk.transaction().delete(node).check(node, -1).commit()).rejects.toMatchObject({ code: 'NO_NODE' }),
    ],
  ])('stays quiet if %s', async (_, act) => {
    expect(await outcomesOfBlocks(act)).toEqual(forEachBlock('done'))
  })

  test.each<[string, (zk: ZooKeeper) => Promise<unknown>]>([
    ['a read', (zk) => zk.get('/app')],
    ['a create', (zk) => zk.create('/app/x')],
    ['a transaction', (zk) => zk.transaction().set('/app', '').commit()],
    ["a recipe's call", (zk) => new FifoQueue(zk, '/queue').put('job')],
  ])('keeps the error with which %s has reported the expiry', async (_, call) => {
    const outcomes = await outcomesOfBlocks((scene) => expire(scene).then(() => call(scene.zk)))
    expect(outcomes).toEqual(forEachBlock(expect.objectContaining({ code: 'SESSION_EXPIRED' })))
  })

  test.each(['signal', 'fencingToken'] as const)(
    'rejects if only the release finds the node missing, although %s was read',
    async (key) => {
      await using world = await start()
      const [zk] = await traced(world)
      const operator = await world.client()
      for (const [kind, acquire] of Object.entries(ACQUISITIONS)) {
        const lease = (await acquire(zk)) ?? expect.unreachable()
        // A lease of several locks has no token of its own.
        const [part = lease] = key === 'fencingToken' && 'leases' in lease ? (lease.leases as Lease[]) : []
        expect(part[key]).toBeDefined()
        for (const node of await zk.getEphemerals('/app')) await operator.delete(node)
        await expect(lease[Symbol.asyncDispose](), kind).rejects.toMatchObject({ code: 'LEASE_LOST' })
      }
    },
  )

  test('keeps the error of a fenced transaction that was the first to miss the node', async () => {
    await using world = await start()
    const [zk] = await traced(world)
    const operator = await world.client()
    const block = async () => {
      await using lease = await new Lock(zk, '/lock').acquire()
      await operator.delete(lease.path)
      await zk.transaction().check(lease.path, -1).create('/order').commit()
    }
    await expect(block()).rejects.toMatchObject({ code: 'NO_NODE', failedIndex: 0 })
  })

  test("rejects although a call has reported an earlier session's expiry", async () => {
    await using world = await start()
    const zk = await world.proxied({ renewSession: true })
    const queue = new FifoQueue(zk, '/queue')
    await queue.put('job')
    const job = await queue.take()
    await world.expire(zk)
    const lease = await new Lock(zk, '/lock').acquire()
    await expect(job.acknowledge()).rejects.toMatchObject({ code: 'SESSION_EXPIRED' })
    await world.expire(zk)
    await expect(lease[Symbol.asyncDispose]()).rejects.toMatchObject({ code: 'LEASE_LOST' })
  })

  test('rejects although a call has failed in an outage that the session survived', async () => {
    await using world = await start()
    const block = async (zk: ZooKeeper, task: Task) => {
      await using lease = await new Lock(zk, '/app/a').acquire()
      return await task(lease)
    }
    const act = async (scene: Scene): Promise<void> => {
      const { zk } = scene
      world.proxy.block()
      await until(() => zk.state === 'suspended')
      scene.suspect()
      await expect(zk.get('/app', { retry: retries.none })).rejects.toMatchObject({ code: 'CONNECTION_LOSS' })
      world.proxy.unblock()
      await until(() => zk.state === 'connected' && !zk.isSuspect)
      await expire(scene)
    }
    expect(await outcomeOf(world, block, act, { retryWrites: false })).toMatchObject({ code: 'LEASE_LOST' })
  })

  test('releases a lease through its copy', async () => {
    await using world = await start()
    const zk = await world.client()
    for (const [kind, acquire] of Object.entries(ACQUISITIONS)) {
      {
        await using _copy = { ...((await acquire(zk)) ?? expect.unreachable()) }
      }
      expect(await zk.getEphemerals('/app'), kind).toEqual([])
    }
  })

  test('adds the loss to another error of the block', async () => {
    const own = new Error('own')
    const outcomes = await outcomesOfBlocks((scene) => deleteNode(scene).then(() => Promise.reject(own)))
    expect(outcomes).toMatchObject(forEachBlock({ suppressed: own, error: { code: 'LEASE_LOST' } }))
  })

  test("reports the loss of a lock that is held twice only once, and never that of a leader's term", async () => {
    await using world = await start()
    const zk = await world.client()
    const operator = await world.client()
    const lock = new ReentrantLock(zk, '/app/a')
    await using latch = new LeaderLatch(zk, '/app/b')
    const block = async () => {
      await using _term = await latch.whenLeading()
      await using _outer = await lock.acquire('me')
      await using _inner = await lock.acquire('me')
      for (const path of await zk.getEphemerals('/app')) await operator.delete(path)
      await zk.sync()
    }
    await expect(block()).rejects.toMatchObject({ code: 'LEASE_LOST' })
  })
})

test('a copy of each kind of lease has its signal, path and token, and stops a write once the lease has ended', async () => {
  await using world = await start()
  const zk = await world.client()
  const queue = new FifoQueue(zk, '/queue')
  await using latch = new LeaderLatch(zk, '/latch')
  const others = [() => latch.whenLeading(), () => queue.put('job').then(() => queue.take())]
  for (const acquire of [...Object.values(ACQUISITIONS), ...others]) {
    await zk.delete('/app', { recursive: true, missingOk: true })
    await zk.create('/app')
    const lease = (await acquire(zk)) ?? expect.unreachable()
    const copy = { ...(lease as Lease & { leases?: readonly Lease[] }) }
    expect(copy.signal).toBe(lease.signal)
    expect(copy.path).toBe(lease.path)
    if (copy.leases?.length !== 2) expect(copy.fencingToken).toBe(lease.fencingToken)
    await zk.set('/app', 'held', { ...copy, version: 0 })
    await ('acknowledge' in lease ? lease : copy).release()
    await expect(zk.set('/app', 'late', { ...copy, version: 1 })).rejects.toMatchObject({ code: 'ABORTED' })
  }
})
