// A participant that dies or freezes delays only what it holds, and only until its session expires. Three instances run a routine,
// and an event strikes one of them. A healthy instance must never be without work for long, unless the victim holds it up by right.

import assert from 'node:assert/strict'
import { isZooKeeperError } from '@tskeeper/client'
import { describe, expect, test } from 'vitest'
import type { Machine } from '../../../packages/simulator/src/world/machine.ts'
import { RECIPE_TABLE } from '../../support/recipe-table/recipe-table.ts'
import { sleep } from '../../support/recipe-table/roles.ts'
import { type Program, RecipeFixture } from './recipe-fixture.ts'
import { type Context, RECIPE_LOOPS, type RecipeLoop } from './recipe-loops.ts'

/** With this variable, each event strikes at many more moments, and sessions have the default timeout. */
const SEEDS = process.env['TSKEEPER_RECIPE_SEEDS']
const SESSION_MS = SEEDS === undefined ? 3_000 : 30_000
/** The server needs up to a tick to notice an expiry. */
const EXPIRY_MS = SESSION_MS + 300
const WORK_MS = 300
/** Enough for a turn of every instance, and well below a session timeout. */
const WAIT_MS_MAX = 1_500
const HANDLER_ERROR = new Error('the handler fails')

interface Instance {
  readonly id: string
  readonly machine: Machine
  readonly program: Program
  readonly stop: () => Promise<void>
  /** The end of its latest unit of work, or a later time before which it need not work. */
  dueFromMs: number
  handler: () => Promise<void>
}

class Fleet {
  readonly lab: RecipeFixture
  readonly healthy = new Set<Instance>()
  /** When the ids of silent instances must be gone from all views. */
  readonly expiriesMs = new Map<string, number>()
  longestWaitMs = 0
  private readonly routine: RecipeLoop

  constructor(lab: RecipeFixture, routine: RecipeLoop) {
    this.lab = lab
    this.routine = routine
  }

  get nowMs(): number {
    return this.lab.world.nowMs
  }

  async start(id: string, isNew = false): Promise<Instance> {
    const machine = this.lab.addMachine()
    const program = await this.lab.start({ renewSession: true, retryWrites: true, sessionTimeoutMs: SESSION_MS }, machine)
    const { zk } = program
    const stopping = new AbortController()
    const stop = async (): Promise<void> => {
      stopping.abort()
      await running
      await zk.close()
    }
    const dueFromMs = Math.max(this.nowMs, ...[...this.healthy].map((other) => other.dueFromMs))
    const instance: Instance = { id, machine, program, stop, dueFromMs, handler: () => sleep(zk, WORK_MS) }
    if (this.routine.hasFixedName) this.excuse([instance], this.expiriesMs.get(id) ?? 0)
    this.expiriesMs.delete(id)
    this.healthy.add(instance)
    const running = this.repeat({
      zk,
      id,
      isNew,
      signal: stopping.signal,
      handle: () => instance.handler().then(() => this.excuse(this.routine.hasLeader ? this.healthy : [instance], this.nowMs)),
      isCurrent: (ids) => [...ids].every((other) => this.nowMs <= (this.expiriesMs.get(other) ?? this.nowMs)),
    })
    return instance
  }

  private async repeat(context: Context): Promise<void> {
    const { zk, signal } = context
    while (!signal.aborted) {
      const { sessionId } = zk
      try {
        await this.routine.run(context)
      } catch (error) {
        // The victim's own call may fail with its session, as when a `MultiLock` loses one lock while it waits for the next.
        const reason = isZooKeeperError(error, 'LEASE_LOST') ? error.cause : error
        const isLoss = isZooKeeperError(reason, 'SESSION_EXPIRED') || isZooKeeperError(reason, 'CONNECTION_LOSS')
        const isExpiry = isLoss && (zk.isSuspect || zk.sessionId !== sessionId)
        const isShutdown = signal.aborted && isZooKeeperError(error, 'ABORTED')
        if (error !== HANDLER_ERROR && !isExpiry && !isShutdown) return this.lab.world.fail(error)
      }
    }
  }

  /** Records how long these instances have waited, and lets their next waits begin at `untilMs`. */
  excuse(instances: Iterable<Instance>, untilMs: number): void {
    for (const instance of instances) {
      if (this.healthy.has(instance)) this.longestWaitMs = Math.max(this.longestWaitMs, this.nowMs - instance.dueFromMs)
      instance.dueFromMs = Math.max(instance.dueFromMs, untilMs)
    }
  }

  /** The victim has stopped working. If it holds something that the others need, they may wait for `durationMs`. */
  async lose(victim: Instance, durationMs: number): Promise<void> {
    const untilMs = this.nowMs + durationMs
    this.healthy.delete(victim)
    // Its last requests may still be under way.
    await this.lab.pass(20)
    const nodes = (await this.lab.nodes()).filter(([, stat]) => stat.ephemeralOwner !== 0n)
    const all = nodes.sort(([, left], [, right]) => Number(left.czxid - right.czxid)).map(([path]) => path)
    const own = (await this.lab.nodesOf(victim.program)).map(([path]) => path)
    if (this.routine.holds?.(own, all)) this.excuse(this.healthy, untilMs)
  }

  silence(victim: Instance): Promise<void> {
    this.expiriesMs.set(victim.id, this.nowMs + EXPIRY_MS)
    return this.lose(victim, EXPIRY_MS)
  }

  /** How long to keep a victim away, so that the survivors must work without it, unless the routine needs everybody. */
  get absenceMs(): number {
    return EXPIRY_MS + (this.routine.holds?.([], []) ? 0 : 1.5 * WAIT_MS_MAX)
  }

  regain(victim: Instance): void {
    this.expiriesMs.delete(victim.id)
    this.excuse([victim], this.nowMs)
    this.healthy.add(victim)
  }
}

const EVENTS: Readonly<Record<string, (fleet: Fleet, victim: Instance) => Promise<unknown>>> = {
  async 'a kill that leaves the connection open'(fleet, victim) {
    victim.machine.kill()
    await fleet.silence(victim)
    await fleet.lab.pass(fleet.absenceMs)
    await fleet.start(victim.id)
  },
  async 'an exit without close and a quick restart'(fleet, victim) {
    victim.machine.kill()
    fleet.lab.network.crashed(victim.machine)
    await fleet.silence(victim)
    await fleet.start(victim.id)
    await fleet.lab.pass(EXPIRY_MS)
  },
  async 'a blocked event loop'(fleet, victim) {
    victim.machine.pause()
    await fleet.silence(victim)
    await fleet.lab.pass(fleet.absenceMs)
    victim.machine.resume()
    fleet.regain(victim)
  },
  async 'a rolling deploy with changed options'(fleet, victim) {
    for (const old of new Set([victim, ...fleet.healthy])) {
      fleet.excuse([old], fleet.nowMs)
      fleet.healthy.delete(old)
      await old.stop()
      await fleet.start(old.id, true)
      await fleet.lab.pass(2 * WORK_MS)
    }
  },
  // The victim's session lives, so it keeps what it holds until the handler returns.
  async 'a handler that hangs'(fleet, victim) {
    const { handler } = victim
    victim.handler = async () => {
      victim.handler = handler
      await fleet.lose(victim, EXPIRY_MS)
      await fleet.lab.pass(EXPIRY_MS)
      fleet.regain(victim)
    }
    await fleet.lab.pass(WAIT_MS_MAX + EXPIRY_MS)
  },
  async 'a handler that always fails'(fleet, victim) {
    fleet.healthy.delete(victim)
    victim.handler = () => fleet.lab.pass(WORK_MS).then(() => Promise.reject(HANDLER_ERROR))
    await fleet.lab.pass(WAIT_MS_MAX)
  },
}

/** The moment selects the victim, and the request of the victim at which the event strikes. An idle victim is struck anyway. */
function longestWaitMs(routine: RecipeLoop, event: (typeof EVENTS)[string], moment: number): Promise<number> {
  const lab = new RecipeFixture(1 + moment)
  return lab.run(async () => {
    const fleet = new Fleet(lab, routine)
    for (const id of ['a', 'b', 'c']) await fleet.start(id).then(() => lab.pass(50))
    const victim = [...fleet.healthy][moment % 2] ?? assert.fail()
    let requests = Math.floor(moment / 2)
    const requested = new Promise<void>((resolve) => (victim.program.link.onRequest = () => requests-- === 0 && resolve()))
    await Promise.race([requested, lab.pass(WAIT_MS_MAX)])
    await event(fleet, victim)
    await lab.pass(1.2 * WAIT_MS_MAX)
    fleet.excuse(fleet.healthy, fleet.nowMs)
    return fleet.longestWaitMs
  })
}

test('every recipe has a routine, or rules of its own', () => {
  const used = Object.keys(RECIPE_LOOPS).flatMap((title) => title.match(/[A-Z]\w+/g) ?? [])
  const others = ['DelayQueue', 'FifoQueue', 'PriorityQueue', 'Partitioner', 'ScheduledJob']
  expect(new Set([...used, ...others])).toEqual(new Set(Object.keys(RECIPE_TABLE)))
})

describe.each(Object.entries(RECIPE_LOOPS))('with %s', (name, routine) => {
  describe.each(Object.entries(EVENTS))('the survivors keep working through %s', (title, event) => {
    // Recipes that share code are struck at different moments. An election is struck at its leader and at a candidate.
    const few = routine.hasLeader ? [0, 1] : [(name.length + title.length) % 16]
    test.each(SEEDS === undefined ? few : [...Array(8 * Number(SEEDS)).keys()])('at moment %i', async (moment) => {
      expect(await longestWaitMs(routine, event, moment)).toBeLessThanOrEqual(WAIT_MS_MAX)
    })
  })
})
