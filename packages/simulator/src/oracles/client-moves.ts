// The part of the session oracle that checks when writing clients leave their server: soon enough, and not without need. It judges by links
// and machines alone. Its bounds hold for the default timeouts and one fault at a time.

import { Violation } from '../invariants/violation.ts'
import type { SessionHolder } from '../workload/session-holder.ts'
import { serverAddress } from '../world/server-node.ts'
import type { VirtualNetwork } from '../world/virtual-network.ts'
import { type EnsembleConditions, serviceExpectationOf } from './service-expectation.ts'

/**
 * The limits for clients with `retryWrites` and for the others. A client may leave a server that has been cut off for `stayMs`, and must be
 * served within `waitMs`. They include a heartbeat and a poll before the fault, clock drift, and the reconnect.
 */
const LIMITS = {
  retrying: { stayMs: 1500, waitMs: { unreachable: 4000, partitioned: 4000 } },
  plain: { stayMs: 4700, waitMs: { unreachable: 23_000, partitioned: 10_800 } },
}
/** A move may follow the end of its fault by this long, because TCP repeats a SYN only after a second. */
const AFTERMATH_MS = 1500
/** The same for a member, which may have to finish an election first. */
const REJOIN_MS = 3000

type Outage = 'unreachable' | 'partitioned'

export class ClientMoveOracle {
  private readonly network: VirtualNetwork
  private readonly holder: SessionHolder
  private readonly retries: boolean
  private server: number | null = null
  /** The outage of the client's server. */
  private outage: { readonly kind: Outage; readonly sinceMs: number; untilMs: number } | null = null

  constructor(network: VirtualNetwork, holder: SessionHolder) {
    this.network = network
    this.holder = holder
    this.retries = holder.plan.writer?.retries === true
    holder.zk.on('state', ({ state, cause }) => state === 'suspended' && this.moved(cause))
  }

  private get limits(): (typeof LIMITS)['plain'] {
    return this.retries ? LIMITS.retrying : LIMITS.plain
  }

  poll(conditions: EnsembleConditions): void {
    const { holder } = this
    const { nowMs } = this.network.world
    this.server = holder.server ?? this.server
    if (this.retries && holder.failedWriteCount > 0) this.fail('moves lose nothing', 'has lost a write')
    const kind = this.server === null ? null : this.outageOf(this.server, conditions)
    if (kind !== null) {
      this.outage ??= { kind, sinceMs: nowMs, untilMs: nowMs }
      this.outage.untilMs = nowMs
    }
    if (this.outage === null || serviceExpectationOf(conditions).kind !== 'serve') return
    const waitMs = nowMs - (holder.writingSinceMs ?? nowMs)
    if (waitMs > this.limits.waitMs[this.outage.kind])
      this.fail('clients leave a silent server', `has waited ${Math.round(waitMs)} ms since its server was ${this.outage.kind}`)
  }

  /** Null if the server is at most paused or slow, or if the client's own link is down. */
  private outageOf(server: number, conditions: EnsembleConditions): Outage | null {
    const { members, roundTripMs, lists } = conditions
    const isReachable = (id: number): boolean => !this.network.isCut(this.holder.machine.address, serverAddress(id))
    if (!isReachable(server)) return members.some(({ id }) => isReachable(id)) ? 'unreachable' : null
    const isLost = (id: number): boolean => !Number.isFinite(roundTripMs(server, id))
    // Observers take no part in an early failover, so any silent voter may be their leader.
    if (!lists.some(({ voters }) => voters.includes(server)))
      return members.some(({ id, isRunning }) => id !== server && (!isRunning || isLost(id))) ? 'partitioned' : null
    // The leader is, or soon will be, in a healthy quorum.
    const verdict = serviceExpectationOf(conditions)
    return verdict.kind === 'serve' && verdict.quorums.flat().some(isLost) ? 'partitioned' : null
  }

  private moved(cause: unknown): void {
    const { outage } = this
    const { nowMs } = this.network.world
    const isJustified =
      outage !== null &&
      nowMs - outage.sinceMs >= this.limits.stayMs &&
      nowMs - outage.untilMs <= (outage.kind === 'unreachable' && this.retries ? AFTERMATH_MS : REJOIN_MS)
    if (!isJustified) this.fail('clients move only if they must', `has left server ${this.server}: ${String(cause)}`)
  }

  private fail(guarantee: string, problem: string): void {
    const who = `${this.holder.machine.name}, ${this.retries ? 'with' : 'without'} retryWrites,`
    this.network.world.fail(new Violation(guarantee, `${who} ${problem}`))
  }
}
