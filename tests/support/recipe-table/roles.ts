// The roles that a program can play with a recipe, behind one interface. They use only the client's clock, so that they also
// run in virtual time.

import assert from 'node:assert/strict'
import { decodeText, isZooKeeperError, type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import * as recipes from '@tskeeper/recipes'

export const TOP = '/top'
export const PATH = `${TOP}/recipe`

export interface RoleContext {
  readonly zk: ZooKeeper
  /** A client with all rights and a good connection. It feeds the recipe, and reads the true state. */
  readonly other: ZooKeeper
  readonly wait: Required<recipes.WaitOptions>
  /** Handlers call this first. It may throw. */
  readonly stumble: () => void
}

/** A recipe in use. */
export interface RunningRecipe {
  /** Does one unit of work. `count` rises with each call. */
  work?(count: number): Promise<unknown>
  /** True if the program's picture agrees with the server. */
  isRight(): Promise<boolean> | boolean
  /** True if the recipe has told the program that it has ended. */
  hasEnded?(): boolean
  /** The exclusive lease that the program got last. */
  lease?(): Pick<recipes.Lease, 'signal' | 'fencingToken'> | null
  close(): Promise<unknown>
}

export interface Role {
  prepare?(other: ZooKeeper): Promise<unknown>
  open(stage: RoleContext): Promise<RunningRecipe>
  /** A call that waits until its deadline. For exclusive roles, that is a second `open`. */
  waitInVain?(stage: RoleContext): Promise<unknown>
  /** A second `open` waits until the first part is closed. */
  readonly isExclusive?: boolean
  /** The part outlives a session if the client renews it. */
  readonly isLasting?: boolean
  /** No pending call rejects when the part ends, so the log must report the end. */
  readonly isBackground?: boolean
  readonly onlyReads?: boolean
  /** A call needs a partner, and waits until its deadline if a fault has separated the two. */
  readonly hasPartner?: boolean
}

export function sleep(zk: ZooKeeper, durationMs: number): Promise<void> {
  return new Promise((resolve) => zk.runtime.timers.after(durationMs, resolve))
}

export async function until(zk: ZooKeeper, isTrue: () => boolean | Promise<boolean>, what = String(isTrue)): Promise<void> {
  for (let waitedMs = 0; !(await isTrue());) {
    if (waitedMs > 50_000) throw new Error(`gave up waiting: ${what}`)
    const pauseMs = 4 + waitedMs / 2
    waitedMs += pauseMs
    await sleep(zk, pauseMs)
  }
}

async function owns({ zk, other }: RoleContext, path: string): Promise<boolean> {
  return (await other.exists(path))?.ephemeralOwner === zk.sessionId
}

async function closeOnFailure(part: RunningRecipe, opening: Promise<unknown>): Promise<RunningRecipe> {
  try {
    await opening
    return part
  } catch (error) {
    await part.close()
    throw error
  }
}

/** Starts a call that runs until its signal aborts. `close` rejects with the error that has ended it. */
function running(run: (signal: AbortSignal) => Promise<unknown>): Required<Pick<RunningRecipe, 'hasEnded' | 'close'>> {
  const stop = new AbortController()
  let hasEnded = false
  const ending = run(stop.signal)
  ending.catch(() => (hasEnded = true))
  return {
    hasEnded: () => hasEnded,
    close: () => {
      stop.abort()
      return ending
    },
  }
}

/** Holds a lease. */
export function holder<L extends recipes.Lease>(
  acquire: (stage: RoleContext) => Promise<L>,
  nodesOf = (lease: L): string[] => [lease.path],
  tokenOf = (lease: L): bigint => lease.fencingToken,
): Role {
  return {
    isExclusive: true,
    async open(stage) {
      const lease = await acquire(stage)
      return {
        isRight: async () => (await Promise.all(nodesOf(lease).map((path) => owns(stage, path)))).every(Boolean),
        hasEnded: () => lease.signal.aborted,
        lease: () => ({ signal: lease.signal, fencingToken: tokenOf(lease) }),
        close: () => lease.release(),
      }
    },
  }
}

export const candidate: Role = {
  isExclusive: true,
  isLasting: true,
  isBackground: true,
  open(stage) {
    const latch = new recipes.LeaderLatch(stage.zk, PATH)
    const part: RunningRecipe = {
      isRight: () => latch.leadership !== null && owns(stage, latch.leadership.path),
      hasEnded: () => latch.state.type === 'ended',
      lease: () => latch.leadership,
      close: () => latch.close(),
    }
    return closeOnFailure(part, latch.whenLeading(stage.wait))
  },
}

type Term = Pick<recipes.Lease, 'signal' | 'fencingToken'>

/** Runs a loop that calls the program while it leads. */
export function leader(run: (stage: RoleContext, signal: AbortSignal, onTerm: (term: Term) => void) => Promise<unknown>): Role {
  return {
    isExclusive: true,
    isLasting: true,
    open(stage) {
      const { zk, wait } = stage
      let term: Term | null = null
      const loop = running((signal) => run(stage, signal, (next) => (term = next)))
      const untilMs = zk.runtime.clock.monotonicMs() + wait.deadlineMs
      const opening = until(zk, () => {
        if (zk.runtime.clock.monotonicMs() > untilMs) throw new ZooKeeperError('TIMEOUT', 'the loop has not called the program')
        return term !== null || loop.hasEnded()
      })
      return closeOnFailure({ ...loop, isRight: () => term?.signal.aborted === false, lease: () => term }, opening)
    },
  }
}

interface Maintained {
  readonly node: recipes.MaintainedNode
  update?(text: string): Promise<unknown>
  close?(): Promise<void>
}

/** Keeps an ephemeral node with a fixed name. */
export function maintainer(start: (stage: RoleContext) => Maintained | Promise<Maintained>): Role {
  return {
    isExclusive: true,
    isLasting: true,
    isBackground: true,
    async open(stage) {
      const made = await start(stage)
      const { node } = made
      let written = ''
      const part: RunningRecipe = {
        async work(count) {
          // The text grows, so that a quota of bytes refuses it.
          const text = `text ${count}${'.'.repeat(count % 5)}`
          written = ''
          await (made.update?.(text) ?? node.update(text, stage.wait))
          written = text
        },
        async isRight() {
          const value = await stage.other.getOrNull(node.path)
          return value?.stat.ephemeralOwner === stage.zk.sessionId && value.text().includes(written)
        },
        hasEnded: () => node.state.type === 'ended',
        close: () => made.close?.() ?? node.close(),
      }
      return closeOnFailure(part, node.ready(stage.wait))
    },
  }
}

interface View extends Pick<RunningRecipe, 'hasEnded' | 'close'> {
  shown(): unknown
}

/** Follows a node that another client replaces, together with its directory. */
export function reader(
  path: string,
  follow: (zk: ZooKeeper) => View,
  encode: (count: number) => string | Uint8Array = String,
): Role {
  return {
    isLasting: true,
    onlyReads: true,
    async open({ zk, other }) {
      const view = follow(zk)
      let published: number | null = null
      const isRight = (): boolean => published === null || Number(view.shown()) === published
      await sleep(other, 10)
      return {
        ...view,
        isRight,
        async work(count) {
          published = null
          await other.delete(PATH, { recursive: true, missingOk: true })
          await sleep(other, 10)
          await other.create(path.replace('#', String(count).padStart(10, '0')), encode(count), { withParents: true })
          published = count
          await sleep(other, 10)
        },
      }
    },
  }
}

/** A reader that programs ask for its last value. */
export function cachedReader<T extends { close(): Promise<void> }>(
  path: string,
  make: (zk: ZooKeeper) => T,
  shown: (cache: T) => unknown,
  encode?: (count: number) => string | Uint8Array,
): Role {
  const follow = (zk: ZooKeeper): View => {
    const cache = make(zk)
    return {
      shown: () => shown(cache),
      hasEnded: () => (Reflect.get(cache, 'failure') ?? null) !== null,
      close: () => cache.close(),
    }
  }
  return { ...reader(path, follow, encode), isBackground: true }
}

/** A reader that programs iterate over. */
export function iteratingReader<T>(
  path: string,
  iterate: (zk: ZooKeeper, signal: AbortSignal) => AsyncIterable<T>,
  shown: (item: T) => unknown,
): Role {
  return reader(path, (zk) => {
    let last: unknown
    const loop = running(async (signal) => {
      for await (const item of iterate(zk, signal)) last = shown(item)
    })
    return { ...loop, shown: () => last }
  })
}

export function textOf(data: Uint8Array | undefined): string | undefined {
  return data && decodeText(data)
}

/** Makes calls, and holds nothing between them. */
export function caller(make: (stage: RoleContext) => Pick<RunningRecipe, 'work' | 'isRight'>): Role {
  return { open: async (stage) => ({ ...make(stage), close: async () => {} }) }
}

/** Adds 1 with each call. A call counts once, or not at all if it has failed and does not say that it may have been applied. */
export function adder(make: (stage: RoleContext) => () => Promise<unknown>): Role {
  return {
    async open(stage) {
      const read = async (): Promise<number> => Number((await stage.other.getOrNull(PATH))?.text() ?? 0)
      const add = make(stage)
      let least = await read()
      let uncertain = 0
      return {
        work: () =>
          add().then(
            () => least++,
            (error: unknown) => {
              if (!isZooKeeperError(error) || !error.mayHaveBeenApplied) throw error
              uncertain++
            },
          ),
        isRight: () => read().then((sum) => sum >= least && sum <= least + uncertain),
        close: async () => {},
      }
    },
  }
}

export interface Queue {
  make(zk: ZooKeeper): recipes.FifoQueue | recipes.PriorityQueue | recipes.DelayQueue
  put(zk: ZooKeeper, job: string): Promise<unknown>
}

export function queueRoles(queue: Queue): Record<string, Role> {
  const claimOf = ({ path }: recipes.Lease): string[] => [path.replace('/entries/', '/taken/')]
  return {
    taker: { ...holder(({ zk, wait }) => queue.make(zk).take(wait), claimOf), prepare: (other) => queue.put(other, 'job') },
    producer: caller(({ zk, other }) => ({
      async work() {
        await other.delete(PATH, { recursive: true, missingOk: true })
        await queue.put(zk, 'job')
        assert.equal(await queue.make(other).size(), 1, 'one put makes one entry')
      },
      isRight: async () => (await queue.make(other).size()) <= 1,
    })),
    worker: {
      isLasting: true,
      waitInVain: ({ zk, wait }) => queue.make(zk).take(wait),
      async open({ zk, other, stumble }) {
        const due = new Set<string>()
        const handle = (job: Uint8Array): void => {
          stumble()
          due.delete(decodeText(job))
        }
        const loop = running((signal) => queue.make(zk).process(handle, { signal, backoff: 1 }))
        return {
          ...loop,
          async work(count) {
            due.add(`${count}`)
            await queue.put(other, `${count}`).catch((error: unknown) => {
              due.delete(`${count}`)
              throw error
            })
            await sleep(other, 60)
          },
          isRight: async () => due.size === 0 && (await queue.make(other).size()) === 0,
        }
      },
    },
  }
}

export const barrierRole: Role = {
  isExclusive: true,
  async open({ zk, other, wait }) {
    const barrier = new recipes.Barrier(zk, PATH)
    await barrier.wait(wait)
    await barrier.shut('', wait)
    return { isRight: async () => (await other.exists(PATH)) !== null, close: () => barrier.open(wait) }
  },
}

export const participant: Role = {
  hasPartner: true,
  ...caller(({ zk, other, wait }) => ({
    async work() {
      const pass = async (client: ZooKeeper): Promise<void> =>
        (await new recipes.DoubleBarrier(client, PATH, { participants: 2 }).enter(wait)).leave(wait)
      const [own, partner] = await Promise.allSettled([pass(zk), pass(other)])
      if (own.status === 'rejected') throw own.reason
      if (partner.status === 'rejected') throw partner.reason
    },
    isRight: async () => (await other.getEphemerals()).length === 0,
  })),
  waitInVain: ({ zk, wait }) => new recipes.DoubleBarrier(zk, PATH, { participants: 2 }).enter(wait),
}
