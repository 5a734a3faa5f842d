// The test oracle for sessions. Programs hold ephemeral nodes, and a witness client lists them. A node must stay unless injected delays and
// the write outage explain its loss. A killed program's node must be deleted. `client-moves.ts` checks the programs that write.

import { isZooKeeperError, ZooKeeper } from '@tskeeper/client'
import { Violation } from '../invariants/violation.ts'
import type { SessionHolder } from '../workload/session-holder.ts'
import { Machine } from '../world/machine.ts'
import { machineClientRuntime } from '../world/machine-client-runtime.ts'
import type { VirtualNetwork } from '../world/virtual-network.ts'
import { ClientMoveOracle } from './client-moves.ts'
import type { EnsembleConditions } from './service-expectation.ts'
import type { WriteAvailabilityOracle } from './write-availability.ts'

const CHECK_INTERVAL_MS = 100
const LIST_INTERVAL_MS = 1000
/** Extra time for the witness client to find a server and notice an expiry, which can come two session timeouts after an outage. */
const NOTICE_MS = 10_000

export interface SessionSurvivalConditions {
  readonly timeoutMs: number
  readonly serverCount: number
  /** The writers' longest recent time without an acknowledged write. */
  readonly gapMs: number
  readonly pauseMs: number
  readonly lookupMs: number
  readonly handshakeMs: number
  readonly roundTripMs: number
  /** The client's server may have stopped answering without closing the connection, which a client needs time to notice. */
  readonly wasServerSilent: boolean
}

/** Whether the session must survive these delays. Replies that are queued on a slow link do not count as a delay. */
export function mustSessionSurvive(conditions: SessionSurvivalConditions): boolean {
  const { timeoutMs, serverCount, gapMs, pauseMs, lookupMs, handshakeMs, roundTripMs, wasServerSilent } = conditions
  const delayMs = gapMs + pauseMs + lookupMs + handshakeMs + roundTripMs
  return delayMs < (timeoutMs * (wasServerSilent ? 1 : 2)) / 3 && handshakeMs < timeoutMs / serverCount
}

/** How many of the test clients' sessions were required to survive, and how many were lost. */
export interface SessionSurvivalReport {
  readonly hadToSurvive: number
  readonly lost: number
}

export interface SessionOracleDeps {
  readonly network: VirtualNetwork
  readonly connectString: string
  readonly holders: readonly SessionHolder[]
  readonly service: WriteAvailabilityOracle
  readonly conditions: () => EnsembleConditions
}

export class SessionOracle {
  private readonly deps: SessionOracleDeps
  private readonly witness: Machine
  private readonly moves: readonly ClientMoveOracle[]
  private readonly timeouts = new Map<SessionHolder, number>()
  private readonly withSilentServer = new Set<SessionHolder>()
  private readonly lost = new Set<SessionHolder>()
  /** The longest round trip between two members so far. */
  private roundTripMs = 0

  constructor(deps: SessionOracleDeps) {
    this.deps = deps
    this.moves = deps.holders
      .filter(({ plan }) => plan.writer !== undefined)
      .map((holder) => new ClientMoveOracle(deps.network, holder))
    this.witness = new Machine(deps.network.world, 'witness', '10.0.2.3')
    deps.network.addMachine(this.witness)
  }

  start(): void {
    const { network, connectString, holders } = this.deps
    this.witness.boot()
    for (const holder of holders) holder.machine.after(0, () => holder.start())
    const runtime = machineClientRuntime(this.witness, network)
    const zk = new ZooKeeper(connectString, { runtime, retryWrites: false, sessionTimeoutMs: 6000, renewSession: true })
    zk.connect().catch(() => {})
    this.list(zk)
    this.poll()
  }

  stop(): SessionSurvivalReport {
    const alive = [...this.timeouts.keys()].filter((holder) => holder.killedMs === null && !this.lost.has(holder))
    this.witness.kill()
    for (const holder of this.deps.holders) holder.kill()
    return { hadToSurvive: alive.filter((holder) => mustSessionSurvive(this.conditionsOf(holder))).length, lost: this.lost.size }
  }

  private poll(): void {
    const conditions = this.deps.conditions()
    const { members, roundTripMs, tickMs } = conditions
    for (const moves of this.moves) moves.poll(conditions)
    for (const holder of this.deps.holders) {
      if (holder.heldSinceMs === null) continue
      if (!this.timeouts.has(holder)) this.timeouts.set(holder, holder.zk.negotiatedTimeoutMs)
      if (holder.zk.state === 'expired') this.ended(holder)
      const { server } = holder
      const member = members.find(({ id }) => id === server)
      if (member === undefined) continue
      const trips = members.filter(({ isRunning }) => isRunning).map(({ id }) => roundTripMs(member.id, id))
      this.roundTripMs = Math.max(this.roundTripMs, ...trips.filter(Number.isFinite))
      if (!member.isRunning || !member.isAddressable || Math.max(member.syncMs, ...trips) > tickMs)
        this.withSilentServer.add(holder)
    }
    this.witness.after(CHECK_INTERVAL_MS, () => this.poll())
  }

  /** Polls the nodes. A watch on a partitioned member would keep showing a deleted node. */
  private list(zk: ZooKeeper): void {
    const { world } = this.witness
    const sentMs = world.nowMs
    void zk
      .children('/', { linearizable: true })
      .then((names) => this.listed(names, sentMs))
      .catch((error: unknown) => isZooKeeperError(error) || world.fail(error))
      .then(() => this.witness.after(LIST_INTERVAL_MS, () => this.list(zk)))
  }

  private listed(names: readonly string[], sentMs: number): void {
    const { service, conditions } = this.deps
    for (const [holder, timeoutMs] of this.timeouts) {
      const { heldSinceMs, killedMs, path } = holder
      if (heldSinceMs === null || sentMs < heldSinceMs) continue
      // A partition or an election adds a third of the timeout. The report of the last request and the expiry each wait for a tick.
      const limitMs = (timeoutMs * 4) / 3 + 2 * conditions().tickMs
      if (!names.includes(path.slice(1))) this.ended(holder)
      else if (killedMs !== null && sentMs - Math.max(killedMs, service.steadySinceMs) > limitMs)
        throw new Violation('dead sessions end', `${path} exists ${Math.round(sentMs - killedMs)} ms after its client was killed`)
    }
  }

  private ended(holder: SessionHolder): void {
    if (holder.killedMs !== null || this.lost.has(holder)) return
    this.lost.add(holder)
    const conditions = this.conditionsOf(holder)
    const problem = `${holder.machine.name} has lost its session: ${JSON.stringify(conditions)}`
    if (mustSessionSurvive(conditions)) this.witness.world.fail(new Violation('live clients keep their sessions', problem))
  }

  private conditionsOf(holder: SessionHolder): SessionSurvivalConditions {
    const timeoutMs = this.timeouts.get(holder) ?? 0
    return {
      timeoutMs,
      serverCount: this.deps.conditions().members.length,
      gapMs: Math.round(this.deps.service.longestGapMsAfter(this.witness.world.nowMs - 2 * timeoutMs - NOTICE_MS)),
      ...holder.injected,
      roundTripMs: this.roundTripMs,
      wasServerSilent: this.withSilentServer.has(holder),
    }
  }
}
