// Bugs in the use of recipes, or in recipes that clients write themselves.

import { type CreateOptions, retries, type ZooKeeper } from '@tskeeper/client'
import { FifoQueue, LeaderLatch, Lock, type TakenEntry } from '@tskeeper/recipes'
import { QueueIndexes } from '@tskeeper/server/internals'
import { RecipeFactory, type WorkQueue } from '../workload/recipe-factory.ts'
import { type Mutant, methodMutant } from './mutant.ts'

/** A naive queue whose consumers do not claim their entries. */
class NaiveQueue implements WorkQueue {
  private readonly zk: ZooKeeper
  private readonly path: string
  private readonly deletesFirst: boolean

  constructor(zk: ZooKeeper, path: string, deletesFirst: boolean) {
    this.zk = zk
    this.path = path
    this.deletesFirst = deletesFirst
  }

  put(data: string): Promise<string | null> {
    return new FifoQueue(this.zk, this.path).put(data)
  }

  async poll(): Promise<TakenEntry | null> {
    const { zk } = this
    const directory = `${this.path}/entries`
    const [first] = (await zk.exists(directory)) === null ? [] : (await zk.children(directory)).sort(byNumber)
    if (first === undefined) return null
    const path = `${directory}/${first}`
    const { data, stat } = await zk.get(path)
    if (this.deletesFirst) await zk.delete(path)
    const entry = {
      data,
      path,
      // Makes the token grow with every take, which is the best that a queue without claims can do.
      fencingToken: stat.mzxid * 1000n + BigInt(++takingCount),
      signal: new AbortController().signal,
      acknowledge: () => (this.deletesFirst ? Promise.resolve() : zk.delete(path)),
      release: () => Promise.resolve(),
    }
    return entry as unknown as TakenEntry
  }
}

let takingCount = 0

function byNumber(one: string, other: string): number {
  return one.slice(-10) < other.slice(-10) ? -1 : 1
}

const SELECTOR_DEADLINE_MS = 20_000

export const RECIPE_MUTANTS: readonly Mutant[] = [
  methodMutant(
    'lock-of-its-own',
    'a client sometimes uses a different lock for the same resource',
    ['exclusive locks'],
    RecipeFactory,
    'lock',
    () =>
      function (...[zk, path]: Parameters<RecipeFactory['lock']>): Lock {
        return new Lock(zk, zk.sessionId % 2n === 0n ? path : `${path}-too`)
      },
  ),
  methodMutant(
    'party-of-its-own',
    'a candidate sometimes joins a different election for the same role',
    ['exclusive locks'],
    RecipeFactory,
    'candidate',
    () =>
      function (...[zk, path, id]: Parameters<RecipeFactory['candidate']>): LeaderLatch {
        return new LeaderLatch(zk, id.startsWith('client 1') ? path : `${path}-too`, { id })
      },
  ),
  methodMutant(
    'lock-ignores-writers',
    'a lock does not wait for the write side of a read/write lock on its path',
    ['exclusive locks'],
    RecipeFactory,
    'lock',
    (original) =>
      function (this: RecipeFactory, ...[zk, path]: Parameters<RecipeFactory['lock']>): unknown {
        const lock = original.call(this, zk, path)
        // The bug: with a custom name prefix, the lock ignores the nodes of other kinds of locks.
        return lock instanceof Lock ? new Lock(zk, path, { kind: 'lock-' }) : lock
      },
  ),
  methodMutant(
    'selector-ignores-latches',
    'a leader selector does not wait for a latch on its path',
    ['exclusive locks'],
    RecipeFactory,
    'selector',
    () =>
      (...[zk, path]: Parameters<RecipeFactory['selector']>): ReturnType<RecipeFactory['selector']> => ({
        run: async (lead) => {
          await using term = await new Lock(zk, path, { kind: 'lock-' }).acquire({ deadlineMs: SELECTOR_DEADLINE_MS })
          await lead(term)
        },
      }),
  ),
  methodMutant(
    'value-in-container',
    'a configuration is written into the container that a lock has created, and is deleted with it',
    ['persistent values stay'],
    RecipeFactory,
    'publish',
    () =>
      async (...[zk, path, value]: Parameters<RecipeFactory['publish']>) => {
        await zk.put(path, value)
        await zk.delete(`${path}/_tskeeper_pin`, { missingOk: true })
      },
  ),
  methodMutant(
    'queue-without-claims',
    'a consumer does not claim an entry before it works on it',
    ['entries have one taker'],
    RecipeFactory,
    'queue',
    () =>
      function (...[zk, path]: Parameters<RecipeFactory['queue']>): NaiveQueue {
        return new NaiveQueue(zk, path, false)
      },
  ),
  methodMutant(
    'queue-deletes-first',
    'a consumer deletes an entry before it works on it',
    ['no entry is lost'],
    RecipeFactory,
    'queue',
    () =>
      function (...[zk, path]: Parameters<RecipeFactory['queue']>): NaiveQueue {
        return new NaiveQueue(zk, path, true)
      },
  ),
  methodMutant(
    'queue-index-keeps-names',
    "a member's index keeps the entries and claims that are deleted",
    [/^reads equal the model: .* a read of the queue/],
    QueueIndexes,
    'nodeRemoved',
    () => () => {},
  ),
  methodMutant(
    'notices-posted-again',
    'a protected create is repeated although its outcome is unknown',
    ['writes happen once'],
    RecipeFactory,
    'notice',
    (original) =>
      function (this: RecipeFactory): CreateOptions {
        return { ...(original.call(this) as CreateOptions), retry: retries.bounded({ repeatsAmbiguousWrites: true }) }
      },
  ),
]
