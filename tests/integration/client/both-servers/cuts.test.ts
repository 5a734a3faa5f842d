// A proxy breaks connections at moments drawn from a seed, while operations run. Every promise must settle. Acknowledged changes
// must exist, and changes with the error "not carried out" must not. Observers must end with the last value.

import { decodeText, isZooKeeperError, retries, type ZooKeeper } from '@tskeeper/client'
import { SeededRandom } from '@tskeeper/protocol/basics'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { TcpProxy } from '../../../support/tcp-proxy.ts'
import { ClientTarget } from './client-target.ts'

const SEED = 20_261
/** TSKEEPER_OPERATIONS=100000 makes a long run. */
const OPERATIONS = Number(process.env['TSKEEPER_OPERATIONS'] ?? 4_000)
const FAULTS = 25
const RUN_MS_MAX = 60_000 + OPERATIONS * 5

let target: ClientTarget

beforeAll(async () => {
  target = await ClientTarget.start()
}, 60_000)

afterAll(() => target[Symbol.asyncDispose]())

/** The known state of each node after its create has succeeded or failed. */
type Fate = 'created' | 'unknown' | 'absent'

/** Breaks the connection in one of several ways that real networks do. */
async function breakNow(proxy: TcpProxy, chance: number): Promise<void> {
  if (chance < 0.1) proxy.stall()
  else if (chance < 0.3) proxy.halfClose()
  else {
    // In half of the cases the server carries out the requests, and their answers get lost.
    proxy.swallowsReplies = chance < 0.6
    await new Promise((resolve) => setImmediate(resolve))
    proxy.cut()
    proxy.swallowsReplies = false
  }
}

async function createOne(zk: ZooKeeper, path: string): Promise<Fate> {
  try {
    await zk.create(path, path)
    return 'created'
  } catch (error) {
    if (!isZooKeeperError(error, 'CONNECTION_LOSS')) throw error
    return error.mayHaveBeenApplied ? 'unknown' : 'absent'
  }
}

test(
  'no acknowledged write is missing and no refused one is there, however often the connection breaks',
  async () => {
    const proxy = await target.proxy()
    const zk = await target.connectThrough(proxy, { sessionTimeoutMs: 2_000 })
    const sure = await target.connect()
    await sure.create('/cuts')
    const random = new SeededRandom(SEED)
    const fates = new Map<string, Promise<Fate>>()
    for (let index = 0; index < OPERATIONS; index++) {
      const path = `/cuts/${index}`
      fates.set(path, createOne(zk, path))
      if (index % 200 === 0) await zk.exists('/cuts', { retry: retries.forever })
      if (random.next() < FAULTS / OPERATIONS) await breakNow(proxy, random.next())
    }
    const settled = await Promise.all([...fates].map(async ([path, fate]) => [path, await fate] as const))
    await sure.sync('/')
    const there = new Set((await sure.children('/cuts')).map((name) => `/cuts/${name}`))
    const counts = { created: 0, unknown: 0, absent: 0 }
    for (const [path, fate] of settled) {
      counts[fate] += 1
      if (fate !== 'unknown') expect([path, there.has(path)]).toEqual([path, fate === 'created'])
    }
    expect(proxy.count).toBeGreaterThan(5)
    expect(counts.created).toBeGreaterThan(OPERATIONS / 4)
    expect(counts.unknown + counts.absent).toBeGreaterThan(0)
  },
  RUN_MS_MAX,
)

test(
  'protected creates make one node each, however often the connection breaks',
  async () => {
    const proxy = await target.proxy()
    const zk = await target.connectThrough(proxy, { sessionTimeoutMs: 2_000 })
    const sure = await target.connect()
    await sure.create('/protected')
    const random = new SeededRandom(SEED + 1)
    const paths: Promise<string>[] = []
    for (let index = 0; index < 300; index++) {
      paths.push(zk.create('/protected/n-', String(index), { mode: 'persistent-sequential', protected: true }))
      if (index % 10 === 0) await zk.exists('/', { retry: retries.forever })
      if (random.next() < 0.04) await breakNow(proxy, random.next())
    }
    const created = await Promise.all(paths)
    await sure.sync('/')
    expect((await sure.children('/protected')).map((name) => `/protected/${name}`).toSorted()).toEqual(created.toSorted())
  },
  RUN_MS_MAX,
)

test(
  'an observer ends with the last value and reports every gap',
  async () => {
    const proxy = await target.proxy()
    const zk = await target.connectThrough(proxy, { sessionTimeoutMs: 2_000 })
    const writer = await target.connect()
    await writer.create('/observed', '0')
    const last = 400
    const seen: number[] = []
    const observing = (async () => {
      for await (const { value, gap } of zk.observe('/observed')) {
        const number = Number(decodeText(value?.data ?? new Uint8Array(0)))
        const previous = seen.at(-1)
        if (previous !== undefined) expect([previous, number, gap]).toEqual([previous, number, number !== previous + 1])
        seen.push(number)
        if (number === last) return
      }
    })()
    const random = new SeededRandom(SEED + 2)
    for (let number = 1; number <= last; number++) {
      await writer.set('/observed', String(number))
      if (random.next() < 0.05) await breakNow(proxy, random.next())
    }
    await observing
    expect(seen.at(-1)).toBe(last)
    expect(seen).toEqual(seen.toSorted((a, b) => a - b))
  },
  RUN_MS_MAX,
)
