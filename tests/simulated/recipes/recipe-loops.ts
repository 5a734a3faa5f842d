// For each recipe, a program that works with it without end, written as the manual shows. Queues, shards and schedules have rules
// of their own, which the tests in `../jobs` check.

import type { ZooKeeper } from '@tskeeper/client'
import * as recipes from '@tskeeper/recipes'
import { PATH, sleep } from '../../support/recipe-table/roles.ts'

export interface Context {
  readonly zk: ZooKeeper
  /** A restarted instance has the id of its predecessor. */
  readonly id: string
  /** True after a deploy, which changes the recipe's options. */
  readonly isNew: boolean
  readonly signal: AbortSignal
  /** The program's handler, which does one unit of work. It may hang or throw. */
  readonly handle: () => Promise<void>
  /** Whether a view that shows these ids has dropped the instances whose sessions have expired. */
  readonly isCurrent: (ids: Iterable<string>) => boolean
}

export interface RecipeLoop {
  /** The program calls this again whenever it returns, or rejects with the handler's error. */
  run(context: Context): Promise<unknown>
  /** Whether an instance with the ephemeral nodes `own` may delay the others. `all` has everybody's, oldest first. */
  holds?(own: readonly string[], all: readonly string[]): boolean
  /** Only the leader works. Otherwise every instance must. */
  readonly hasLeader?: boolean
  /** A restarted instance waits for its predecessor's node. */
  readonly hasFixedName?: boolean
}

const hasPlace = (own: readonly string[]): boolean => own.length > 0
const isFirst = (own: readonly string[], [first = '']: readonly string[]): boolean => own.includes(first)
const layoutOf = ({ isNew }: Context): recipes.LayoutOptions => (isNew ? { layout: 'kazoo' } : {})

function locking(make: (context: Context) => Pick<recipes.Lock, 'withLock'>, holds = hasPlace): RecipeLoop {
  return { holds, run: (context) => make(context).withLock(context.handle, { signal: context.signal, deadlineMs: 60_000 }) }
}

function calling(call: (context: Context) => Promise<unknown>): RecipeLoop {
  return { run: (context) => call(context).then(context.handle) }
}

/** Announces the instance, and works once its view shows the instance itself and no expired one. */
function announcing<T>(
  announce: (context: Context) => AsyncDisposable | Promise<AsyncDisposable>,
  follow: (zk: ZooKeeper) => { changes(options: recipes.FollowOptions): AsyncIterable<T>; close?(): Promise<void> },
  idsOf: (view: T) => Iterable<string>,
): RecipeLoop {
  return {
    hasFixedName: true,
    async run(context) {
      const { zk, id, signal, handle, isCurrent } = context
      await using _ = await announce(context)
      const view = follow(zk)
      let ids: string[] = []
      const following = async (): Promise<void> => {
        for await (const state of view.changes({ signal })) ids = [...idsOf(state)]
      }
      const working = async (): Promise<void> => {
        while (!signal.aborted) await Promise.allSettled([ids.includes(id) && isCurrent(ids) ? handle() : sleep(zk, 50)])
      }
      await Promise.all([following(), working()])
      await view.close?.()
    },
  }
}

async function lead({ signal, handle }: Context, term: AbortSignal): Promise<void> {
  while (!signal.aborted && !term.aborted) await handle()
}

/** Each key names the recipes that its routine uses. */
export const RECIPE_LOOPS: Readonly<Record<string, RecipeLoop>> = {
  Lock: locking((context) => new recipes.Lock(context.zk, PATH, layoutOf(context))),
  MultiLock: locking(({ zk, isNew }) =>
    recipes.MultiLock.of(
      zk,
      (isNew ? ['c', 'b', 'a'] : ['a', 'b']).map((name) => `${PATH}/${name}`),
    ),
  ),
  'ReadWriteLock with writers': locking(
    (context) => new recipes.ReadWriteLock(context.zk, PATH, layoutOf(context))[context.id === 'a' ? 'read' : 'write'],
  ),
  'ReadWriteLock with only readers': locking(
    (context) => new recipes.ReadWriteLock(context.zk, PATH, layoutOf(context)).read,
    () => false,
  ),
  ReentrantLock: {
    holds: hasPlace,
    async run(context) {
      const lock = new recipes.ReentrantLock(context.zk, PATH, layoutOf(context))
      await using _outer = await lock.acquire('me', { signal: context.signal })
      await using _inner = await lock.acquire('me', { signal: context.signal })
      await context.handle()
    },
  },
  // A permit delays nobody here, but a request keeps its position in the wait queue.
  Semaphore: locking(
    ({ zk, isNew }) => new recipes.Semaphore(zk, PATH, { permitsMax: isNew ? 2 : 3 }),
    (own) => own.some((path) => path.includes('/locks/')),
  ),
  LeaderSelector: {
    hasLeader: true,
    holds: isFirst,
    run: (context) =>
      new recipes.LeaderSelector(context.zk, PATH, layoutOf(context)).leadUntilStopped((term) => lead(context, term), {
        signal: context.signal,
      }),
  },
  'LeaderLatch and LeaderObserver': {
    hasLeader: true,
    holds: isFirst,
    async run(context) {
      const { zk, id, signal } = context
      await using latch = new recipes.LeaderLatch(zk, PATH, { id, ...layoutOf(context) })
      for await (const leader of new recipes.LeaderObserver(zk, PATH).changes({ signal })) {
        if (leader?.id === id) await lead(context, (await latch.whenLeading({ signal })).signal)
      }
    },
  },
  // A shut gate outlives its keeper by design, so each instance opens the gate that it waits at.
  Barrier: calling(async ({ zk, isNew, signal }) => {
    const barrier = new recipes.Barrier(zk, PATH)
    await barrier.shut(`${isNew}`, { signal })
    const waiting = barrier.wait({ signal })
    const passed = Promise.allSettled([waiting])
    do await barrier.open({ signal })
    while ((await Promise.race([passed, sleep(zk, 100)])) === undefined)
    await waiting
  }),
  DoubleBarrier: {
    // A round needs every participant, also one that has not entered yet.
    holds: () => true,
    async run({ zk, isNew, signal, handle }) {
      const round = await new recipes.DoubleBarrier(zk, PATH, { participants: 3, data: `${isNew}` }).enter({ signal })
      await Promise.allSettled([handle()])
      await round.leave({ signal })
    },
  },
  AtomicCounter: calling(({ zk, isNew, signal }) =>
    new recipes.AtomicCounter(zk, PATH, { initial: BigInt(isNew) }).increment({ signal }),
  ),
  AtomicValue: calling(async ({ zk, id, isNew, signal }) => {
    await using value = new recipes.AtomicValue(zk, PATH, { codec: recipes.textCodec, initial: `${isNew}` })
    await value.update(() => id, { signal })
  }),
  UniqueIds: calling(({ zk, isNew, signal }) => {
    const ids = new recipes.UniqueIds(zk, PATH)
    return isNew ? ids.nextName('order-', '', { signal }) : ids.nextNumber({ signal })
  }),
  'Configuration and NodeCache': calling(async ({ zk, isNew, signal }) => {
    const configuration = new recipes.Configuration(zk, PATH, isNew ? recipes.jsonCodec(String) : recipes.textCodec)
    await configuration.publishIfAbsent('0', { signal })
    await using subscription = configuration.subscribe()
    await using cache = new recipes.NodeCache(zk, PATH)
    const version = await configuration.publish('1', { signal })
    for await (const { good } of subscription.states(signal)) if (good !== null && good.version >= version) break
    for await (const { value } of cache.changes(signal)) if (value !== null && value.stat.version >= version) break
  }),
  Group: announcing(
    ({ zk, id, isNew, signal }) => new recipes.Group(zk, PATH).join(id, `${isNew}`, { signal }),
    (zk) => new recipes.Group(zk, PATH),
    ({ members }) => members.keys(),
  ),
  'NameRegistry and ChildrenCache': announcing(
    ({ zk, id, isNew, signal }) => new recipes.NameRegistry(zk, PATH).bind(id, `${isNew}`, { signal }),
    (zk) => new recipes.ChildrenCache(zk, PATH),
    ({ children }) => children.keys(),
  ),
  'MaintainedNode and TreeCache': announcing(
    ({ zk, id, isNew }) => new recipes.MaintainedNode(zk, `${PATH}/${id}`, `${isNew}`),
    (zk) => new recipes.TreeCache(zk, PATH),
    ({ nodes }) => [...nodes.keys()].map((path) => path.slice(PATH.length + 1)),
  ),
  'ProgressReporter and ProgressBoard': announcing(
    ({ zk, id, isNew }) => new recipes.ProgressReporter(zk, PATH, id, { total: isNew ? 10 : null }),
    (zk) => new recipes.ProgressBoard(zk, PATH),
    (workers) => workers.keys(),
  ),
  'ServiceRegistry and ServiceProvider': announcing(
    ({ zk, id, isNew, signal }) =>
      new recipes.ServiceRegistry(zk, PATH).register('billing', { id, address: id, port: 80, payload: isNew }, { signal }),
    (zk) => new recipes.ServiceRegistry(zk, PATH).provider('billing', { payload: () => null }),
    (instances) => instances.map(({ id }) => id),
  ),
}
