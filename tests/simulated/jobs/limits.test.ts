// Five workers with skewed clocks race for the jobs of a limited queue. Meanwhile they are killed, paused and disconnected, the servers
// lose their leader, and an operator changes the limits. With an odd seed the servers' clock also steps by a day, back and forth.
// The committed transactions must exceed neither limit. TSKEEPER_SEED and TSKEEPER_JOB_RUNS choose the seeds.

import { type NodeValue, type Stat, type TransactionOperation, ZooKeeper } from '@tskeeper/client'
import { parentPath } from '@tskeeper/protocol'
import { ADMISSIONS_NODE, LIMITS_NODE, parseLimits } from '@tskeeper/protocol/layouts'
import { type MultiPart, Op } from '@tskeeper/protocol/server'
import { FifoQueue, type QueueLimits, textCodec } from '@tskeeper/recipes'
import { expect, test } from 'vitest'
import { QueueRewriter } from '../../../packages/server/src/queues/queue-rewriter.ts'
import { ServedQueue } from '../../../packages/server/src/queues/served-queue.ts'
import type { Transaction } from '../../../packages/simulator/src/invariants/transaction.ts'
import { type OriginalMethod, patchMethod } from '../../../packages/simulator/src/probe/patch-method.ts'
import type { Machine } from '../../../packages/simulator/src/world/machine.ts'
import { CommittedLog } from './committed-log.ts'
import { ALL_ROUTES, JobCluster, type Route, SESSION_MS } from './job-cluster.ts'

const FIRST_SEED = Number(process.env['TSKEEPER_SEED'] ?? 1)
const SEEDS = Array.from({ length: Number(process.env['TSKEEPER_JOB_RUNS'] ?? 1) }, (_, index) => FIRST_SEED + index)
const QUEUE = '/jobs'
const ADMISSIONS = `${QUEUE}/${ADMISSIONS_NODE}`
const JOB_COUNT = 500
const FAULT_COUNT = 12
const WINDOW_MS = 1_000
const DAY_MS = 86_400_000
/** In turn, mostly the maximum binds, mostly the rate, and a rate with more claims than the admissions have records. */
const LIMITS: readonly QueueLimits[] = [
  { runningMax: 2, rate: { count: 30, windowMs: WINDOW_MS } },
  { runningMax: 6, rate: { count: 8, windowMs: WINDOW_MS } },
  { runningMax: 7, rate: { count: 45, windowMs: WINDOW_MS } },
]

/** Throws if a claim exceeds a limit. Returns how many transactions have claimed up to each limit. */
function checkClaims(transactions: readonly Transaction[]): { atMaximum: number; atRate: number; claimCount: number } {
  const owners = new Map<string, bigint>()
  const counts = { atMaximum: 0, atRate: 0, claimCount: 0 }
  /** The sessions that have claimed since the limits changed. The first claim of any other one may have been in flight. */
  let informed: Set<bigint> | null = null
  let limits = null as QueueLimits | null
  let times = [] as number[]
  let lastMs = 0
  for (const { type, sessionId, changes, timeMs } of transactions) {
    // A step of the clock may add one window.
    if (Math.abs(timeMs - lastMs) > DAY_MS / 2) times = []
    lastMs = timeMs
    const before = counts.claimCount
    if (type === Op.closeSession) for (const [path, owner] of owners) if (owner === sessionId) owners.delete(path)
    for (const { kind, path, data } of changes) {
      if (path === `${QUEUE}/${LIMITS_NODE}`) [informed, limits] = [limits === null ? null : new Set(), parseLimits(data)]
      if (parentPath(path) !== `${QUEUE}/taken`) continue
      if (kind === 'delete') owners.delete(path)
      if (kind !== 'create') continue
      owners.set(path, sessionId)
      times.push(timeMs)
      counts.claimCount += 1
    }
    if (counts.claimCount === before) continue
    const isSpared = informed?.has(sessionId) === false
    informed?.add(sessionId)
    if (isSpared) continue
    const runningMax = limits?.runningMax ?? 0
    const rate = limits?.rate?.count ?? 0
    times = times.filter((claimedMs) => claimedMs > timeMs - WINDOW_MS)
    if (owners.size > runningMax) throw new Error(`${owners.size} jobs run, above the maximum of ${runningMax}`)
    if (times.length > rate) throw new Error(`${times.length} claims in one window, above the rate of ${rate}`)
    counts.atMaximum += Number(owners.size === runningMax)
    counts.atRate += Number(times.length === rate)
  }
  return counts
}

class Trial {
  private readonly site: JobCluster
  private readonly log: CommittedLog
  private readonly done = new Set<string>()
  private readonly random

  constructor(seed: number, route: Route) {
    this.site = new JobCluster(seed, { route })
    this.log = new CommittedLog(this.site)
    this.random = this.site.world.forkRandom()
  }

  async run(): Promise<void> {
    const { site } = this
    const operator = await this.prepare()
    const machines = [-700, -50, 0, 300, 900].map((offsetMs) => site.addMachine(offsetMs))
    for (const machine of machines) this.boot(machine)
    for (let count = 0; count < FAULT_COUNT; count++) {
      await site.pass(this.upTo(1_500))
      // A change whose outcome is unknown may be left out.
      if (count % 3 === 2) operator.setLimits(LIMITS[((count + 1) / 3) % LIMITS.length] ?? {}).catch(() => undefined)
      if (site.world.seed % 2 === 1 && count % 4 === 1)
        for (const { machine } of site.nodes) machine.wallOffsetMs += count === 5 ? DAY_MS : -DAY_MS
      const victim = machines.at(this.upTo(machines.length)) as Machine
      await site.disturb(victim, count % 6, this.upTo(2.5 * SESSION_MS), () => this.boot(victim))
    }
    for (let count = 0; count < 240 && this.done.size < JOB_COUNT; count++) await site.pass(500)
    const { atMaximum, atRate, claimCount } = checkClaims(this.log.transactions())
    expect(this.done.size).toBe(JOB_COUNT)
    expect(claimCount).toBeGreaterThanOrEqual(JOB_COUNT)
    expect(Math.min(atMaximum, atRate)).toBeGreaterThan(3)
    expect(site.leaders.length).toBeGreaterThan(1)
  }

  /** Fills and limits the queue. Returns the operator's queue object. */
  private async prepare(): Promise<FifoQueue<string>> {
    const prepared: FifoQueue<string>[] = []
    this.site.boot(this.site.addMachine(), async (zk) => {
      const queue = new FifoQueue(zk, QUEUE, { codec: textCodec })
      await Promise.all(Array.from({ length: JOB_COUNT }, (_, index) => queue.put(`job ${index}`)))
      await queue.setLimits(LIMITS[0] ?? {})
      prepared.push(queue)
    })
    await this.site.world.runUntil(60_000, () => prepared.length > 0)
    return prepared.at(0) as FifoQueue<string>
  }

  private boot(machine: Machine): void {
    const work = async (job: string): Promise<void> => {
      await new Promise<void>((resolve) => machine.after(this.upTo(1) < 0.3 ? 0 : this.upTo(300), resolve))
      if (this.upTo(1) < 0.05) throw new Error('no luck')
      this.done.add(job)
    }
    const options = { concurrency: 1 + Math.floor(this.upTo(4)), backoff: 50 }
    this.site.boot(machine, (zk) => new FifoQueue(zk, QUEUE, { codec: textCodec }).process(work, options), this.upTo(2) < 1)
  }

  private upTo(limit: number): number {
    return this.random.next() * limit
  }
}

test.each(ALL_ROUTES.flatMap((route) => SEEDS.map((seed) => [route, seed] as const)))(
  'races, crashes and failovers exceed neither limit: %s, seed %i',
  { timeout: 120_000 },
  (route, seed) => new Trial(seed, route).run(),
)

/** Changes the write of the admissions in every transaction. */
function withFence(change: (fence: TransactionOperation & { type: 'set' }) => TransactionOperation): () => void {
  const make = (original: OriginalMethod) =>
    function (this: ZooKeeper, operations: readonly TransactionOperation[], options: unknown): unknown {
      return original.call(
        this,
        operations.map((each) => (each.type === 'set' && each.path === ADMISSIONS ? change(each) : each)),
        options,
      )
    }
  return patchMethod(ZooKeeper, 'multi', make)
}

/** Changes what a worker reads from the admissions. */
function withAdmissions(change: (zk: ZooKeeper, node: NodeValue) => unknown): () => void {
  const make = (original: OriginalMethod) =>
    async function (this: ZooKeeper, ...args: unknown[]): Promise<unknown> {
      const node = (await original.apply(this, args)) as NodeValue | null
      return node === null || args[0] !== ADMISSIONS ? node : await change(this, node)
    }
  return patchMethod(ZooKeeper, 'getOrNull', make)
}

/** Changes the operations that the leader makes of a claim. */
function withLeaderClaims(change: (parts: MultiPart[]) => MultiPart[]): () => void {
  const make = (original: OriginalMethod) =>
    function (this: QueueRewriter, ...args: unknown[]): unknown {
      return change(original.apply(this, args) as MultiPart[])
    }
  return patchMethod(QueueRewriter, 'claims', make)
}

/** A worker uses the count of claims from its previous read. */
function withEarlierCount(): () => void {
  const counts = new WeakMap<ZooKeeper, unknown>()
  const make = (original: OriginalMethod) =>
    async function (this: ZooKeeper, ...args: unknown[]): Promise<unknown> {
      const stat = await original.apply(this, args)
      if (args[0] !== `${QUEUE}/taken`) return stat
      const earlier = counts.get(this) ?? stat
      counts.set(this, stat)
      return earlier
    }
  return patchMethod(ZooKeeper, 'exists', make)
}

function withOneNewClaim(data: unknown): Uint8Array {
  const copy = new Uint8Array(data as Uint8Array)
  new DataView(copy.buffer).setUint32(0, 1)
  return copy
}

const BUGS: readonly (readonly [bug: string, route: Route, violation: RegExp, plant: () => () => void])[] = [
  ['claims have no fence', 'fallback', /above the/, () => withFence((fence) => ({ ...fence, version: -1 }))],
  [
    'a batch counts as one claim',
    'fallback',
    /above the rate/,
    () => withFence((fence) => ({ ...fence, data: withOneNewClaim(fence.data) })),
  ],
  ['claims are counted before the fence is read', 'fallback', /above the maximum/, withEarlierCount],
  [
    "workers' clocks date the claims",
    'fallback',
    /above the rate/,
    () => withAdmissions((zk, { data, stat }) => ({ data, stat: { ...stat, mtime: zk.runtime.clock.nowMs() } satisfies Stat })),
  ],
  [
    'the leader does not write the admissions',
    'leader',
    /above the rate/,
    () => withLeaderClaims((parts) => parts.filter(({ op }) => op !== Op.setData)),
  ],
  [
    'the leader counts only applied claims',
    'leader',
    /above the maximum/,
    () =>
      patchMethod(ServedQueue, 'settings', (original) => {
        return function (this: ServedQueue, _finder: unknown, nowMs: number): unknown {
          return original.call(this, this, nowMs)
        }
      }),
  ],
]

test.each(BUGS)('the trial finds a planted bug: %s', { timeout: 120_000 }, async (_, route, violation, plant) => {
  const restore = plant()
  const runAll = async (): Promise<void> => {
    for (let seed = 10; seed < 48; seed += 2) await new Trial(seed, route).run()
  }
  await expect(runAll().finally(restore)).rejects.toThrow(violation)
})
