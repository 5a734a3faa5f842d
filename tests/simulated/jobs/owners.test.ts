// Checks that each shard and each period gets an owner. Three instances of a program go through every failure, in a seeded order and in
// virtual time. `TSKEEPER_OWNER_SEEDS` sets the number of seeds, and `TSKEEPER_SEED` the first.

import type { ZooKeeper } from '@tskeeper/client'
import type { SeededRandom } from '@tskeeper/core'
import { Group, Partitioner, type Period, ScheduledJob, type ShardWork } from '@tskeeper/recipes'
import { expect, test, vi } from 'vitest'
import type { Machine } from '../../../packages/simulator/src/world/machine.ts'
import { WORLD_START_MS } from '../../../packages/simulator/src/world/world.ts'
import { JobCluster, SESSION_MS } from './job-cluster.ts'

vi.setConfig({ testTimeout: 60_000 })

const FIRST_SEED = Number(process.env['TSKEEPER_SEED'] ?? 1)
const SEEDS = Array.from({ length: Number(process.env['TSKEEPER_OWNER_SEEDS'] ?? 1) }, (_, index) => FIRST_SEED + index)
const FAILURES = ['power cut', 'exit', 'freeze', 'deploy'] as const
/** A session expires, and the others take over. */
const TAKEOVER_MS = 3 * SESSION_MS
const HOUR_MS = 3_600_000
const never = (): Promise<never> => new Promise(() => {})

type Failure = (typeof FAILURES)[number]
type Program = (zk: ZooKeeper, signal: AbortSignal, machine: Machine) => Promise<unknown>

class Fleet {
  readonly site: JobCluster
  readonly random: SeededRandom
  readonly warnings: string[] = []
  /** The running instances, oldest first, with their shutdowns. */
  readonly instances = new Map<Machine, AbortController>()
  private wallOffsetMs = 0

  constructor(seed: number) {
    this.site = new JobCluster(seed)
    this.random = this.site.world.forkRandom()
  }

  start(program: Program): void {
    const machine = this.site.addMachine(this.wallOffsetMs)
    const shutdown = new AbortController()
    this.instances.set(machine, shutdown)
    this.site.boot(machine, async (zk) => {
      vi.spyOn(zk.logger, 'warn').mockImplementation((message) => this.warnings.push(message))
      await program(zk, shutdown.signal, machine)
      await zk.close()
    })
  }

  pick<T>(values: readonly T[]): T {
    return values.at(this.random.below(values.length)) as T
  }

  /** Each failure, `count` times. */
  *mishaps(count: number): Generator<Failure> {
    const left = FAILURES.flatMap((failure) => Array.from({ length: count }, () => failure))
    while (left.length > 0) yield* left.splice(left.indexOf(this.pick(left)), 1)
  }

  /** Strikes the oldest instance, and waits for the takeover. A frozen instance stays so until `replace`. */
  async strike(failure: Failure): Promise<void> {
    const [machine, shutdown] = [...this.instances].at(0) as [Machine, AbortController]
    this.instances.delete(machine)
    if (failure === 'deploy') {
      machine.after(0, () => shutdown.abort())
      await this.site.pass(SESSION_MS / 2)
    }
    // After a power cut, nothing tells the servers that the connection is gone.
    if (failure === 'freeze' || failure === 'power cut') machine.pause()
    else this.site.kill(machine)
    await this.site.pass(TAKEOVER_MS)
    if (failure === 'freeze') this.instances.set(machine, shutdown)
  }

  async replace(program: Program): Promise<void> {
    for (const machine of this.instances.keys()) machine.resume()
    while (this.instances.size < 3) {
      this.start(program)
      await this.site.pass(SESSION_MS)
    }
    await this.site.pass(TAKEOVER_MS)
  }

  setClocks(wallMs: number): void {
    this.wallOffsetMs = Math.round(wallMs - WORLD_START_MS - this.site.world.nowMs)
    for (const machine of this.instances.keys()) machine.wallOffsetMs = this.wallOffsetMs
  }
}

const isHealthy = (machine: Machine): boolean => machine.isUp && !machine.isHeldUp
const named = (count: number): string[] => Array.from({ length: count }, (_, index) => `inbox-${index}`)

test.each(SEEDS.flatMap((seed) => ['nothing', 'hangs', 'fails'].map((flaw) => ({ seed, flaw }))))(
  'each shard that a member names has one owner who names it (the flaw of one more shard: $flaw, seed $seed)',
  async ({ seed, flaw }) => {
    const fleet = new Fleet(seed)
    const lists = new Map<Machine, readonly string[]>()
    const terms: { shard: string; signal: AbortSignal; machine: Machine }[] = []
    const ownersOf = (shard: string): Machine[] =>
      terms.filter((term) => term.shard === shard && isHealthy(term.machine) && !term.signal.aborted).map((term) => term.machine)
    const overlaps: string[] = []
    const member =
      (shards: readonly string[]): Program =>
      (zk, signal, machine) => {
        lists.set(machine, shards)
        const work: ShardWork = async (shard, signal) => {
          if (shard === 'fails') throw new Error('a mistake')
          if (shard === 'hangs') await never()
          if (ownersOf(shard).length > 0) overlaps.push(shard)
          terms.push({ shard, signal, machine })
        }
        return new Partitioner(zk, '/mails', [...shards, flaw], { onError: 'restart' }).run(work, { signal })
      }
    const check = (when: string): void => {
      const wanted = new Set([...lists].flatMap(([machine, shards]) => (isHealthy(machine) ? shards : [])))
      const orphans = [...wanted].filter((shard) => !ownersOf(shard).some((owner) => lists.get(owner)?.includes(shard)))
      expect({ orphans, overlaps }, when).toEqual({ orphans: [], overlaps: [] })
    }

    let shards = named(8)
    await fleet.replace(member(shards))
    for (const failure of fleet.mishaps(2)) {
      await fleet.strike(failure)
      check(`after the ${failure}`)
      shards = fleet.pick([
        shards.toReversed(),
        named(12),
        named(16),
        named(2),
        named(16).filter(() => fleet.random.next() < 0.5),
      ])
      await fleet.replace(member(shards))
      check(`after the recovery from the ${failure}`)
    }
  },
)

test('a failing shard restarts after growing delays with a new token, and disturbs no other', async () => {
  const fleet = new Fleet(1)
  const starts: { shard: string; atMs: number; token: bigint; signal: AbortSignal }[] = []
  fleet.start((zk) =>
    new Partitioner(zk, '/mails', ['good', 'bad'], { onError: 'restart' }).run((shard, signal, lease) => {
      starts.push({ shard, atMs: fleet.site.world.nowMs, token: lease.fencingToken, signal })
      if (shard === 'bad' && starts.filter((start) => start.shard === shard).length <= 4) throw new Error('a mistake')
    }),
  )
  await fleet.site.pass(20_000)
  const bad = starts.filter(({ shard }) => shard === 'bad')
  expect(bad.map(({ signal }) => signal.aborted)).toEqual([true, true, true, true, false])
  expect(new Set(bad.map(({ token }) => token)).size).toBe(5)
  expect(Number(bad.at(4)?.atMs) - Number(bad.at(3)?.atMs)).toBeGreaterThan(4_000)
  expect(starts.filter(({ shard }) => shard === 'good').map(({ signal }) => signal.aborted)).toEqual([false])
  expect(fleet.site.errors).toEqual(Array(4).fill('the work on the shard bad of /mails failed, and restarts'))
})

test('a member warns about the shards that a member without a list leaves alone', async () => {
  const fleet = new Fleet(1)
  const owned = new Set<string>()
  fleet.start((zk) => new Group(zk, '/mails/members').join('old').then(never))
  await fleet.site.pass(TAKEOVER_MS)
  fleet.start((zk) => new Partitioner(zk, '/mails', named(4)).run((shard) => void owned.add(shard)))
  await fleet.site.pass(25_000)
  const orphans = named(4).filter((shard) => !owned.has(shard))
  expect(fleet.warnings.filter((line) => line.includes('/mails'))).toEqual([
    expect.stringContaining(`no owner for 2 of the shards of /mails: ${orphans.join(', ')}.`),
  ])
})

test('a member warns about work that ignores its signal', async () => {
  const fleet = new Fleet(1)
  fleet.start((zk) => new Partitioner(zk, '/mails', ['a', 'b']).run(async (shard) => void (shard === 'a' && (await never()))))
  await fleet.site.pass(TAKEOVER_MS)
  await fleet.strike('freeze')
  for (const machine of fleet.instances.keys()) machine.resume()
  await fleet.site.pass(15_000)
  expect(fleet.warnings.filter((line) => line.includes('still runs'))).toEqual([expect.stringContaining('shard a of /mails')])
})

/** Each turns a uniform random number into a share of the longest delay. */
const JITTERS: Readonly<Record<string, (dice: number) => number>> = {
  no: () => 0,
  uniform: (dice) => dice,
  skewed: (dice) => dice ** 8,
  rare: (dice) => (dice < 0.1 ? 1 : 0),
}

function every(lengthMs: number, delayMs: () => number): (after: Date) => number {
  return (after) => (Math.floor(after.getTime() / lengthMs) + 1) * lengthMs + Math.floor(delayMs())
}

test.each(SEEDS.flatMap((seed) => Object.entries(JITTERS).map(([name, jitter]) => ({ seed, name, jitter }))))(
  'make-up finishes each period, and all attempts have one time ($name jitter, seed $seed)',
  async ({ seed, jitter }) => {
    const LENGTH_MS = 4_000
    const fleet = new Fleet(seed)
    const times = new Map<number, Set<number>>()
    const done = new Set<number>()
    /** The schedule has each `step`-th period. The first attempt at a period throws or hangs. */
    const instance =
      (step: number): Program =>
      (zk, signal, machine) => {
        const isBroken = machine.name === 'instance 2'
        const handler = async ({ time }: Period): Promise<void> => {
          const period = Math.floor(time.getTime() / LENGTH_MS)
          const isFirst = !times.has(period)
          times.set(period, (times.get(period) ?? new Set<number>()).add(time.getTime()))
          if (isFirst && period % 3 === 0) await never()
          if (isFirst || isBroken) throw new Error('a mistake')
          done.add(period)
        }
        const schedule = every(step * LENGTH_MS, () => jitter(fleet.random.next()) * 0.75 * LENGTH_MS)
        return new ScheduledJob(zk, '/job', { schedule, missed: 'make-up', timeoutMs: 100 }).run(handler, { signal })
      }
    await fleet.replace(instance(1))
    for (const step of [1, 4]) {
      for (const failure of fleet.mishaps(1)) {
        await fleet.strike(failure)
        await fleet.replace(instance(step))
      }
    }
    const { world } = fleet.site
    const last = Math.ceil((WORLD_START_MS + world.nowMs) / LENGTH_MS / 4) * 4
    await world.runUntil(world.nowMs + 300_000, () => done.has(last))
    const first = Math.min(...times.keys())
    const inBoth = Array.from({ length: last - first + 1 }, (_, index) => first + index).filter((period) => period % 4 === 0)
    expect(inBoth.length).toBeGreaterThan(3)
    expect(inBoth.filter((period) => !done.has(period))).toEqual([])
    expect([...times.values()].filter(({ size }) => size > 1)).toEqual([])
  },
)

test.each(SEEDS)('skip starts each period once, though the owner changes during a long jitter (seed %i)', async (seed) => {
  const JITTER_MS = 150_000
  const fleet = new Fleet(seed)
  const hours: number[] = []
  const schedule = every(HOUR_MS, () => fleet.pick([0, JITTER_MS]))
  const handler = ({ time }: Period): Promise<never> =>
    hours.push(Math.floor(time.getTime() / HOUR_MS)) % 2 === 0 ? never() : Promise.reject(new Error('a mistake'))
  const instance: Program = (zk, signal) => new ScheduledJob(zk, '/job', { schedule, timeoutMs: 100 }).run(handler, { signal })
  const first = Math.ceil(WORLD_START_MS / HOUR_MS) + 1
  fleet.setClocks((first - 0.5) * HOUR_MS)
  fleet.start(instance)
  await fleet.site.pass(TAKEOVER_MS)
  // The clocks jump over the waits. After each jump a successor takes over: at the hour, within the jitter, and at its end.
  for (let hour = first; hour < first + 8; hour++) {
    for (const offsetMs of [-5_000, 90_000, JITTER_MS]) {
      await fleet.strike(fleet.pick(['exit', 'power cut', 'deploy'] as const))
      fleet.setClocks(hour * HOUR_MS + offsetMs)
      fleet.start(instance)
      await fleet.site.pass(offsetMs < 0 ? 6_000 : SESSION_MS)
    }
  }
  expect(hours).toEqual(Array.from({ length: 8 }, (_, index) => first + index))
})

test('after an outage, skip runs a period whose jitter has not ended', async () => {
  const fleet = new Fleet(1)
  const hours: number[] = []
  const first = Math.ceil(WORLD_START_MS / HOUR_MS)
  const schedule = every(HOUR_MS, () => HOUR_MS / 2 - fleet.random.next() * 30_000)
  for (const hour of [0.9, 3.25, 3.5]) {
    fleet.setClocks((first + hour) * HOUR_MS)
    fleet.start((zk) =>
      new ScheduledJob(zk, '/job', { schedule }).run(({ time }) => hours.push(time.getTime() / HOUR_MS - first)),
    )
    await fleet.site.pass(TAKEOVER_MS)
    await fleet.strike('exit')
  }
  expect([hours, fleet.site.errors.length]).toEqual([[expect.closeTo(3.5, 1)], 2])
})

test('a schedule that moves by the length of its jitter runs no period twice', async () => {
  const fleet = new Fleet(1)
  const seconds: number[] = []
  const hourMs = Math.ceil(WORLD_START_MS / HOUR_MS) * HOUR_MS
  const hourly = every(HOUR_MS, () => fleet.random.next() * 4_000)
  for (const shiftMs of [0, 4_000]) {
    fleet.setClocks(hourMs - (shiftMs === 0 ? 60_000 : 1_000))
    const schedule = (after: Date): number => hourly(new Date(after.getTime() - shiftMs)) + shiftMs
    fleet.start((zk) =>
      new ScheduledJob(zk, '/job', { schedule }).run(({ time }) => seconds.push((time.getTime() - hourMs) / 1000)),
    )
    await fleet.site.pass(10_000)
    await fleet.strike('exit')
  }
  expect(seconds.map((second) => second >= 4)).toEqual([true])
})
