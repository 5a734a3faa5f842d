// Bugs that break a rule that all recipes share. The harness in `test/recipes` must find them, so they are not in `MUTANTS`.

import { isZooKeeperError, ZooKeeper } from '@tskeeper/client'
import { hooksOf } from '@tskeeper/client/internal/recipe-hooks'
import { Configuration, FifoQueue, type JobHandler, Lock, MaintainedNode, Partitioner, ServiceProvider } from '@tskeeper/recipes'
import type { OriginalMethod } from '../probe/patch-method.ts'
import { type Mutant, methodMutant } from './mutant.ts'

const NEVER = new Promise<never>(() => {})

/** Makes a method pass its errors to `handle`. */
function onError<T extends object>(handle: (self: T, error: unknown, args: unknown[], original: OriginalMethod) => unknown) {
  return (original: OriginalMethod) =>
    function (this: T, ...args: unknown[]): Promise<unknown> {
      return Promise.resolve(original.apply(this, args)).catch((error: unknown) => handle(this, error, args, original))
    }
}

const repeatBlindly = onError<ZooKeeper>(async (zk, error, [path, data], original) => {
  if (!isZooKeeperError(error, 'CONNECTION_LOSS')) throw error
  await zk.connect()
  return data instanceof Uint8Array ? original.call(zk, path, data) : original.call(zk, path)
})

export const RECIPE_GUARANTEE_MUTANTS: readonly Mutant[] = [
  methodMutant(
    'delete-hits-successor',
    'a delete is repeated after a lost reply, whoever has the path',
    [/successor's node/],
    ZooKeeper,
    'delete',
    repeatBlindly,
  ),
  methodMutant(
    'release-hits-successor',
    "a lease's delete is repeated after a lost reply, whoever has the path",
    [/successor's node/],
    ZooKeeper,
    'connect',
    (original) =>
      function (this: ZooKeeper, options: unknown): unknown {
        hooksOf(this).deleteEphemeral = ({ path }) => this.delete(path)
        return original.call(this, options)
      },
  ),
  methodMutant(
    'set-hits-successor',
    'a set is repeated after a lost reply, whoever has the path',
    [/successor's node/],
    ZooKeeper,
    'set',
    repeatBlindly,
  ),
  methodMutant(
    'refusal-disables-close',
    'after a refused update, close leaves the node',
    [/close leaves no node/],
    MaintainedNode,
    'update',
    onError<MaintainedNode>((node, error) => {
      node.close = async () => {}
      throw error
    }),
  ),
  methodMutant(
    'partitioner-ends-silently',
    'a partitioner stops working, and its run stays pending',
    [/hangs/],
    Partitioner,
    'run',
    onError(() => new Promise(() => {})),
  ),
  methodMutant(
    'provider-hides-failure',
    'a provider does not say that its list is outdated',
    [/says that it has ended/],
    ServiceProvider,
    'failure',
    () => () => null,
  ),
  methodMutant(
    'observer-writes',
    'a reader creates the directory that it wants to list',
    [/could go on/],
    ZooKeeper,
    'children',
    onError<ZooKeeper>(async (zk, error, [path]) => {
      if (isZooKeeperError(error, 'NO_NODE')) await zk.put(String(path), '')
      throw error
    }),
  ),
  methodMutant(
    'job-leaks',
    'each job leaves a reaction on a promise that never settles',
    [/working: the heap/],
    FifoQueue,
    'process',
    (original) =>
      function (this: FifoQueue, handler: JobHandler<Uint8Array>, options: unknown): unknown {
        return original.call(this, (...job: Parameters<typeof handler>) => Promise.race([handler(...job), NEVER]), options)
      },
  ),
  methodMutant(
    'timeout-leaks',
    'each wait that times out leaves a reaction on a promise that never settles',
    [/waiting in vain: the heap/],
    Lock,
    'acquire',
    onError((_, error) => Promise.race([Promise.reject(error), NEVER])),
  ),
  methodMutant(
    'no-spare-room',
    'producers take a full queue for an empty one and use the reserve, and consumers find no receipts to delete',
    [/raise the hard quota/],
    ZooKeeper,
    'exists',
    (original) =>
      async function (this: ZooKeeper, path: string, options: unknown): Promise<unknown> {
        const stat = await original.call(this, path, options)
        if (stat === null || path.includes('/receipts/')) return null
        return path.endsWith('/entries') ? { ...Object(stat), numChildren: 0 } : stat
      },
  ),
  methodMutant(
    'logging-ends-worker',
    "a worker ends if a job's error cannot be written to the log",
    [/could go on/],
    FifoQueue,
    'process',
    (original) =>
      function (this: FifoQueue, handler: JobHandler<Uint8Array>, options: object): unknown {
        return new Promise((resolve, reject) => {
          const backoff = (_: number, error: unknown): number => {
            Promise.resolve()
              .then(() => JSON.stringify(error))
              .catch(reject)
            return 1
          }
          Promise.resolve(original.call(this, handler, { ...options, backoff })).then(resolve, reject)
        })
      },
  ),
  methodMutant(
    'invalid-becomes-null',
    'a schema sees only the JSON form of a value',
    [/Invalid Date/],
    Configuration,
    'publish',
    (original) =>
      function (this: Configuration<unknown>, value: unknown): unknown {
        return original.call(this, JSON.parse(JSON.stringify(value)))
      },
  ),
]
