// Ends a leader's epoch on purpose: because the server stops, because an operator asks for it, or because the zxids are used up.
//
//   check    only for an operator: a successor must answer, or nothing changes
//   drain    the pipeline accepts no more writes, and commits those that it has
//   ask      every learner confirms that it has synced and applied them
//   name     the learners are told the successor, which starts a new epoch in the ordinary way, but without an election
//
// Without a successor the leader just resigns. A wrong successor is as harmless as a wrong result of an election.

import { type Checkpoint, type Leader, serverNames } from '@tskeeper/core'
import type { TimerHandle } from '../../../runtime/runtime.ts'
import type { ProposingPipeline } from '../../../writes/proposing-pipeline.ts'
import { sendSuccessor } from '../link/handover-packets.ts'
import type { QuorumLink } from '../link/quorum-link.ts'
import type { RoleParts } from '../role-parts.ts'

/** A successor that needs longer to answer and to sync the current proposals counts as behind. */
const CHECK_MS = 1000
/**
 * The time for the last replies to reach clients whose connections will be closed, because a reset could discard them. Apache's learners
 * also need it to apply the commits, which they do in other threads.
 */
const LAST_REPLIES_MS = 50
/** Once the successor is ready, the leader waits this long at most for other learners whose clients can wait for the next leader. */
const STRAGGLERS_MS = 100
/** The time that learners have to close their links. If the leader closed first, a reset could discard its last packets. */
const LINGER_MS = 500

export class Handover {
  private readonly parts: RoleParts
  private readonly leader: Leader<QuorumLink>
  private readonly pipeline: ProposingPipeline
  private readonly end: (reason: string) => void
  private stage: 'none' | 'checking' | 'ending' = 'none'
  private targetId: number | null = null
  /** This server will not be part of the next quorum. */
  private isStopping = false
  private wait: { readonly isOver: () => boolean; readonly next: () => void; readonly timer: TimerHandle | null } | null = null

  /** `end` ends the role. */
  constructor(parts: RoleParts, leader: Leader<QuorumLink>, pipeline: ProposingPipeline, end: (reason: string) => void) {
    this.parts = parts
    this.leader = leader
    this.pipeline = pipeline
    this.end = end
  }

  /** Hands over to `targetId`, or to any follower if that is null. If that is not possible, calls `refuse` and keeps leading. */
  move(targetId: number | null, refuse: (reason: string) => void): void {
    const obstacle =
      this.stage === 'none' ? (this.obstacleTo(targetId) ?? this.parts.epochs.tryWrite()) : 'the leader is already handing over'
    if (obstacle !== null) {
      refuse(obstacle)
      return
    }
    this.stage = 'checking'
    this.targetId = targetId
    const checkpoint = this.leader.askAll()
    const isReady = (): boolean => this.successorAt(checkpoint) !== null
    this.waitFor(isReady, CHECK_MS, () => {
      if (isReady()) this.begin('an operator has asked for another leader')
      else {
        refuse(this.refusalAt(checkpoint))
        this.stage = 'none'
        this.targetId = null
      }
    })
  }

  /** Hands over to the best successor, if there is one, and resigns. */
  begin(reason: string, isStopping = false): void {
    this.isStopping ||= isStopping
    if (this.stage === 'ending') return
    this.stop()
    this.stage = 'ending'
    this.pipeline.close()
    const isDrained = (): boolean => this.pipeline.inProcess === 0
    const { keepsConnections, areLocalSessionsEnabled } = this.parts.config.quorum
    const areAllKept = (): boolean =>
      keepsConnections && !areLocalSessionsEnabled && this.links.every((link) => this.knowsHandover(link))
    const next = (): void => {
      if (isDrained()) this.waitFor(areAllKept, LAST_REPLIES_MS, () => this.ask(reason))
      else this.retire(reason, [])
    }
    this.waitFor(() => isDrained() || !this.mayCommit(), null, next)
    this.pipeline.whenIdle(() => this.progressed())
  }

  private mayCommit(): boolean {
    const { leader } = this
    // With an oracle, a leader is answered although no follower is connected.
    return leader.committed.containsQuorum(new Set([this.parts.serverId, ...this.votersAmong(this.links)])) || leader.isAnswered
  }

  private ask(reason: string): void {
    const { leader } = this
    const checkpoint = leader.askAll()
    const reached = (): QuorumLink[] => this.links.filter((link) => leader.hasReached(link, checkpoint))
    const isComplete = (): boolean => reached().length === this.links.length
    const isEnough = (): boolean =>
      this.successorAt(checkpoint) !== null &&
      this.links.every((link) => this.knowsHandover(link) || leader.hasReached(link, checkpoint))
    const name = (): void => {
      // Any successor is better than an election, even if the operator's choice has just failed.
      if (this.successorAt(checkpoint) === null) this.targetId = null
      const successor = this.successorAt(checkpoint)
      if (successor === null) {
        this.retire(reason, [])
        return
      }
      for (const link of this.links) if (this.knowsHandover(link)) sendSuccessor(link, successor)
      this.parts.onSuccessor(successor)
      const told = reached().filter((link) => this.knowsHandover(link))
      this.retire(`${reason}, and server ${successor} takes over`, told)
    }
    this.waitFor(isComplete, STRAGGLERS_MS, () => this.waitFor(() => isComplete() || isEnough(), CHECK_MS, name))
  }

  /** Ends the role when these learners have left. They must know the next leader. */
  retire(reason: string, links: readonly QuorumLink[]): void {
    this.stop()
    this.stage = 'ending'
    this.pipeline.close()
    // Deferred, because the caller may be in the middle of a commit.
    const end = (): void => this.parts.runtime.timers.soon(() => this.end(reason))
    this.waitFor(() => links.every(({ isOpen }) => !isOpen), LINGER_MS, end)
  }

  // --- the successor ---------------------------------------------------------------------------

  /** The learners that get live packets and answer them. */
  private get links(): QuorumLink[] {
    const { leader } = this
    return [...leader.forwarding, ...leader.observing].filter((link) => leader.isInBroadcast(link))
  }

  private knowsHandover(link: QuorumLink): boolean {
    return this.parts.limits.of(link).knowsHandover
  }

  private votersAmong(links: readonly QuorumLink[]): number[] {
    const { leader } = this
    return links.flatMap((link) => leader.sidOf(link) ?? []).filter((sid) => leader.committed.voters.has(sid))
  }

  /** The reason why no successor can be named, whatever the followers answer; null if there is none. */
  private obstacleTo(targetId: number | null): string | null {
    const { committed, lastSeen } = this.leader
    const { links } = this
    if (lastSeen.version > committed.version) return 'a reconfiguration is in progress'
    // Such a voter would start an election, and the successor may need it for its quorum.
    const others = this.votersAmong(links.filter((link) => !this.knowsHandover(link)))
    if (others.length > 0) return `all voters must run tskeeper 0.4.0 or later, unlike ${serverNames(others)}`
    const followers = this.votersAmong(links)
    if (targetId === null) return followers.length === 0 ? 'the leader has no follower that could take over' : null
    if (!committed.voters.has(targetId))
      return `server ${targetId} is not a voter; the voters are ${[...committed.voters].join(', ')}`
    if (committed.weightOf(targetId) === 0) return `server ${targetId} has the weight 0, so it must not lead`
    return followers.includes(targetId) ? null : `server ${targetId} is not connected to the leader, or is still catching up`
  }

  private readyAt(checkpoint: Checkpoint): number[] {
    return this.votersAmong(this.links.filter((link) => this.leader.hasReached(link, checkpoint)))
  }

  /**
   * Null unless a quorum with the successor is ready. A successor that keeps connections is preferred, and then the highest id, with
   * which rolling restarts usually begin.
   */
  private successorAt(checkpoint: Checkpoint): number | null {
    const { targetId } = this
    const { committed } = this.leader
    const ready = this.readyAt(checkpoint)
    const remaining = new Set(this.isStopping ? ready : [...ready, this.parts.serverId])
    if (this.obstacleTo(targetId) !== null || !committed.containsQuorum(remaining)) return null
    const candidates = ready.filter((sid) => committed.weightOf(sid) > 0 && (targetId === null || sid === targetId))
    const closing = this.votersAmong(this.links.filter((link) => this.parts.limits.of(link).closesConnections === true))
    const keeping = candidates.filter((sid) => !closing.includes(sid))
    return candidates.length === 0 ? null : Math.max(...(keeping.length > 0 ? keeping : candidates))
  }

  private refusalAt(checkpoint: Checkpoint): string {
    const { targetId } = this
    const ready = this.readyAt(checkpoint)
    const late = [...this.leader.committed.voters].filter((sid) => sid !== this.parts.serverId && !ready.includes(sid))
    const what = `not confirmed the latest transactions within ${CHECK_MS} ms`
    if (targetId !== null && late.includes(targetId))
      return this.obstacleTo(targetId) ?? `server ${targetId} is behind: it has ${what}`
    return (
      this.obstacleTo(targetId) ?? `no quorum would remain: ${serverNames(late)} ${late.length === 1 ? 'has' : 'have'} ${what}`
    )
  }

  // --- waiting ---------------------------------------------------------------------------------

  /** Calls `next` when `isOver` returns true, or after `limitMs`. */
  private waitFor(isOver: () => boolean, limitMs: number | null, next: () => void): void {
    const timer = limitMs === null ? null : this.parts.runtime.timers.after(limitMs, () => this.proceed())
    this.wait = { isOver, next, timer }
    this.progressed()
  }

  /** Call when a learner has sent packets or has left. */
  progressed(): void {
    if (this.wait?.isOver() === true) this.proceed()
  }

  private proceed(): void {
    const { wait } = this
    this.stop()
    wait?.next()
  }

  stop(): void {
    this.wait?.timer?.cancel()
    this.wait = null
  }
}
