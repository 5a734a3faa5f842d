// A program may reuse a buffer as soon as a call has returned its promise. Each case overwrites the buffer at that moment, and
// then searches the whole tree for both contents.

import type { ZooKeeper } from '@tskeeper/client'
import * as recipes from '@tskeeper/recipes'
import { describe, expect, test } from 'vitest'
import { RECIPE_TABLE } from '../../support/recipe-table/recipe-table.ts'
import { PATH, until } from '../../support/recipe-table/roles.ts'
import { type Program, RecipeFixture } from './recipe-fixture.ts'

const AT_THE_CALL = 'at the call'
const LATER = 'overwritten'

type Store = (zk: ZooKeeper, data: Buffer) => Promise<unknown>
type Bytes = recipes.Codec<Uint8Array>

/** Runs a call with a codec that returns its argument, and with one that encodes every value into the same buffer. */
function withCodecs(
  call: string,
  store: (zk: ZooKeeper, codec: Bytes, value: Buffer) => Promise<unknown>,
): Record<string, Store> {
  const decode = (data: Uint8Array): Uint8Array => data
  return {
    [`${call} with a codec that returns the buffer`]: (zk, data) => store(zk, { encode: (value) => value, decode }, data),
    [`${call} with a codec that reuses a buffer`]: (zk, scratch) => {
      const encode = (value: Uint8Array): Uint8Array => {
        queueMicrotask(() => scratch.write(LATER))
        return scratch.fill(value)
      }
      return store(zk, { encode, decode }, Buffer.from(scratch))
    },
  }
}

const atomic = (zk: ZooKeeper, codec: Bytes, initial: Buffer = Buffer.from('0')) =>
  new recipes.AtomicValue(zk, PATH, { codec, initial })

const STORES: Readonly<Record<string, Record<string, Store>>> = {
  AtomicValue: {
    ...withCodecs('initial', (zk, codec, value) => atomic(zk, codec, value).get()),
    ...withCodecs('compareAndSet', (zk, codec, value) => atomic(zk, codec).compareAndSet(0, value)),
    ...withCodecs('update', (zk, codec, value) =>
      atomic(zk, codec).update(() => {
        queueMicrotask(() => value.write(LATER))
        return value.fill(AT_THE_CALL)
      }),
    ),
  },
  Barrier: { shut: (zk, data) => new recipes.Barrier(zk, PATH).shut(data) },
  Configuration: {
    ...withCodecs('publish', (zk, codec, value) => new recipes.Configuration(zk, PATH, codec).publish(value)),
    ...withCodecs('publishIfAbsent', (zk, codec, value) => new recipes.Configuration(zk, PATH, codec).publishIfAbsent(value)),
  },
  DelayQueue: {
    put: (zk, data) => new recipes.DelayQueue(zk, PATH).put(data, { delayMs: 1 }),
    ...withCodecs('put', (zk, codec, value) => new recipes.DelayQueue(zk, PATH, { codec }).put(value, { delayMs: 1 })),
  },
  DoubleBarrier: { data: (zk, data) => new recipes.DoubleBarrier(zk, PATH, { participants: 1, data }).enter() },
  FifoQueue: {
    put: (zk, data) => new recipes.FifoQueue(zk, PATH).put(data),
    'put with a key': (zk, data) => new recipes.FifoQueue(zk, PATH).put(data, { deduplicationKey: 'key' }),
    ...withCodecs('put', (zk, codec, value) => new recipes.FifoQueue(zk, PATH, { codec }).put(value)),
  },
  Group: { join: (zk, data) => new recipes.Group(zk, PATH).join('a', data) },
  Lock: { data: (zk, data) => new recipes.Lock(zk, PATH, { data }).acquire() },
  MaintainedNode: {
    data: (zk, data) => new recipes.MaintainedNode(zk, PATH, data).ready(),
    update: (zk, data) => new recipes.MaintainedNode(zk, PATH).update(data),
  },
  MultiLock: { data: (zk, data) => recipes.MultiLock.of(zk, [`${PATH}/a`, `${PATH}/b`], { data }).acquire() },
  // The types of `bind` and `nextName` ask for text, but JavaScript programs can pass bytes.
  NameRegistry: { bind: (zk, data) => new recipes.NameRegistry(zk, PATH).bind('a', data as never) },
  PriorityQueue: {
    put: (zk, data) => new recipes.PriorityQueue(zk, PATH).put(data, { priority: 3 }),
    ...withCodecs('put', (zk, codec, value) => new recipes.PriorityQueue(zk, PATH, { codec }).put(value, { priority: 3 })),
  },
  ReadWriteLock: {
    'data of a reader': (zk, data) => new recipes.ReadWriteLock(zk, PATH, { data }).read.acquire(),
    'data of a downgraded writer': async (zk, data) => {
      const lock = new recipes.ReadWriteLock(zk, PATH, { data })
      await lock.downgrade(await lock.write.acquire())
    },
  },
  ReentrantLock: { data: (zk, data) => new recipes.ReentrantLock(zk, PATH, { data }).acquire('me') },
  Semaphore: { data: (zk, data) => new recipes.Semaphore(zk, PATH, { permitsMax: 1, data }).acquire() },
  ServiceRegistry: {
    register: (zk, data) =>
      new recipes.ServiceRegistry(zk, PATH).register('a', { address: 'here', port: 1, payload: { toJSON: () => String(data) } }),
  },
  UniqueIds: { nextName: (zk, data) => new recipes.UniqueIds(zk, PATH).nextName('a', data as never) },
}

/** These recipes write only texts and numbers. */
const WITHOUT_BYTES = ['AtomicCounter', 'LeaderLatch', 'LeaderSelector', 'Partitioner', 'ProgressReporter', 'ScheduledJob']

const CONDITIONS: Readonly<Record<string, (program: Program) => unknown>> = {
  connected: () => {},
  'with a lost request': ({ link }) => (link.dropsRequests = true),
  disconnected: ({ zk, link }) => {
    link.mend()
    link.dropsReplies = true
    return until(zk, () => zk.state === 'suspended')
  },
}

test('every recipe that writes bytes has a case', () => {
  const writers = Object.entries(RECIPE_TABLE).filter(([, { roles }]) => Object.values(roles).some((role) => !role.onlyReads))
  expect([...Object.keys(STORES), ...WITHOUT_BYTES].sort()).toEqual(writers.map(([name]) => name).sort())
})

describe.each(Object.entries(STORES))('%s stores the bytes as they were at the call', (_, stores) => {
  test.each(Object.entries(stores))('%s', async (_, store) => {
    const lab = new RecipeFixture()
    for (const [condition, prepare] of Object.entries(CONDITIONS)) {
      const stored = await lab.run(async () => {
        const program = await lab.start()
        await prepare(program)
        const buffer = Buffer.from(AT_THE_CALL)
        const storing = store(program.zk, buffer)
        buffer.write(LATER)
        await Promise.all([storing, lab.pass(100).then(() => program.link.mend())])
        return Promise.all((await lab.nodes()).map(async ([path]) => (await lab.operator.getOrNull(path))?.text()))
      })
      expect(stored.join(), condition).toContain(AT_THE_CALL)
      expect(stored.join(), condition).not.toContain(LATER)
    }
  })
})
