// Bugs in the use of recipes, or in recipes that clients write themselves.

import { type CreateOptions, retries } from '@tskeeper/client'
import { LeaderLatch, Lock } from '@tskeeper/recipes'
import { RecipeFactory } from '../workload/recipe-factory.ts'
import { type Mutant, mutant } from './mutant.ts'
import { NaiveQueue } from './naive-queue.ts'

const SELECTOR_DEADLINE_MS = 20_000

export const RECIPE_MUTANTS: readonly Mutant[] = [
  mutant(
    'lock-of-its-own',
    'a client sometimes uses a different lock for the same resource',
    RecipeFactory,
    'lock',
    () =>
      function (...[zk, path]: Parameters<RecipeFactory['lock']>): Lock {
        return new Lock(zk, zk.sessionId % 2n === 0n ? path : `${path}-too`)
      },
  ),
  mutant(
    'party-of-its-own',
    'a candidate sometimes joins a different election for the same role',
    RecipeFactory,
    'candidate',
    () =>
      function (...[zk, path, id]: Parameters<RecipeFactory['candidate']>): LeaderLatch {
        return new LeaderLatch(zk, id.startsWith('client 1') ? path : `${path}-too`, { id })
      },
  ),
  mutant(
    'lock-ignores-writers',
    'a lock does not wait for the write side of a read/write lock on its path',
    RecipeFactory,
    'lock',
    (original) =>
      function (this: RecipeFactory, ...[zk, path]: Parameters<RecipeFactory['lock']>): unknown {
        const lock = original.call(this, zk, path)
        // With its own name prefix, a lock ignores the nodes of other kinds of locks.
        return lock instanceof Lock ? new Lock(zk, path, { kind: 'lock-' }) : lock
      },
  ),
  mutant(
    'selector-ignores-latches',
    'a leader selector does not wait for a latch on its path',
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
  mutant(
    'value-in-container',
    'a configuration is written into the container that a lock has created, and is deleted with it',
    RecipeFactory,
    'publish',
    () =>
      (...[zk, path, value]: Parameters<RecipeFactory['publish']>) =>
        zk.put(path, value),
  ),
  mutant(
    'queue-without-claims',
    'a consumer does not claim an entry before it works on it',
    RecipeFactory,
    'queue',
    () =>
      function (...[zk, path]: Parameters<RecipeFactory['queue']>): NaiveQueue {
        return new NaiveQueue(zk, path, false)
      },
  ),
  mutant(
    'queue-deletes-first',
    'a consumer deletes an entry before it works on it',
    RecipeFactory,
    'queue',
    () =>
      function (...[zk, path]: Parameters<RecipeFactory['queue']>): NaiveQueue {
        return new NaiveQueue(zk, path, true)
      },
  ),
  mutant(
    'notices-posted-again',
    'a protected create is repeated although its outcome is unknown',
    RecipeFactory,
    'notice',
    (original) =>
      function (this: RecipeFactory): CreateOptions {
        return { ...(original.call(this) as CreateOptions), retry: retries.bounded({ repeatsAmbiguousWrites: true }) }
      },
  ),
]
