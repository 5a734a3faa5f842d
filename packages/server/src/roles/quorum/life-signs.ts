// The leader's part in early failover. It sends frequent signs of life, so that tskeeper followers notice its failure long before
// `syncLimit`.
//
// The next leader can expire sessions one session timeout after its election. By then, no server that stayed with this leader may
// still answer their clients. Servers with leases stop by themselves. For servers without leases (Apache's and earlier releases),
// the leader takes two precautions:
//
// - It allows early failover only if no such learner could be left behind with it.
// - It resigns when the silent voters are enough to have replaced it. That closes all its links, and with them those of observers
// behind an observer master, which the leader does not know.

import { type Leader, LIFE_SIGN_INTERVAL_MS, serverNames } from '@tskeeper/core'
import type { TimerHandle } from '../../runtime/runtime.ts'
import { writeLifeSign } from './link/master-packets.ts'
import type { QuorumLink } from './link/quorum-link.ts'
import type { RoleParts } from './role-parts.ts'

/**
 * If a voter has been silent for this many intervals, its signs of life carry the "unheard" flag, which asks it to answer. If the
 * flag stays set, the voter gives up on this leader.
 */
const UNHEARD_INTERVALS = 2
/**
 * If the leader has not heard from a quorum for this long, it sends the "unheard" flag to all followers. That frees them to join
 * the other voters in an election. The value is long enough for idle followers of earlier releases, which send a packet only
 * twice per tick.
 */
const NO_QUORUM_MS = 1500
/**
 * If no proposal is committed for this long, the disks of some followers may hang. The leader then sends the "unheard" flag to
 * the followers that have acknowledged the next proposal. These followers are not a quorum, so they start an election only if
 * other voters have lost the leader too.
 */
const NO_COMMIT_MS = 1500

export class LifeSigns {
  private readonly parts: RoleParts
  private readonly leader: Leader<QuorumLink>
  private readonly resign: (reason: string) => void
  private timer: TimerHandle | null = null
  /**
   * Time is measured by counting timer intervals, so that a pause of this process is not mistaken for silence of the other
   * servers.
   */
  private interval = 0
  /** The interval in which each server was last heard. Infinity for Apache's servers, which never leave a leader early. */
  private readonly heardIn = new Map<number, number>()
  private readonly ackedZxids = new WeakMap<QuorumLink, number>()
  private committedZxid = -1
  /** The last interval in which a proposal was committed, or in which none was pending. */
  private progressIn = 0
  private readonly signedLinks = new WeakSet<QuorumLink>()

  constructor(parts: RoleParts, leader: Leader<QuorumLink>, resign: (reason: string) => void) {
    this.parts = parts
    this.leader = leader
    this.resign = resign
  }

  start(): void {
    if (this.parts.config.quorum.leaderSilenceLimitMs === 0) return
    this.timer = this.parts.runtime.timers.after(LIFE_SIGN_INTERVAL_MS, () => {
      this.start()
      this.interval++
      this.noteProgress()
      this.sign()
      this.checkSilence()
    })
  }

  stop(): void {
    this.timer?.cancel()
  }

  /**
   * Sends signs of life at once. The new learner needs its first sign. Its arrival may also rule out early failover, and the
   * followers must learn that before the new learner serves clients.
   */
  learnerJoins(): void {
    if (this.timer !== null) this.sign()
  }

  heard(link: QuorumLink): void {
    const sid = this.leader.sidOf(link)
    if (sid !== null) this.heardIn.set(sid, this.parts.limits.of(link).isTold ? this.interval : Number.POSITIVE_INFINITY)
  }

  acknowledged(link: QuorumLink, zxid: number): void {
    this.ackedZxids.set(link, zxid)
  }

  private noteProgress(): void {
    const { lastCommitted, lastProposed, committed, lastSeen } = this.leader
    // A pending reconfiguration does not count as a stall. It needs acknowledgements from the new members too, so a new leader
    // would not help.
    if (lastCommitted !== this.committedZxid || lastCommitted === lastProposed || lastSeen.version > committed.version)
      this.progressIn = this.interval
    this.committedZxid = lastCommitted
  }

  private awaitsStalledCommit(link: QuorumLink): boolean {
    const isStalled = this.interval - this.progressIn > NO_COMMIT_MS / LIFE_SIGN_INTERVAL_MS
    return isStalled && (this.ackedZxids.get(link) ?? -1) > this.leader.lastCommitted
  }

  private sign(): void {
    const { leader } = this
    const { limits } = this.parts
    const links = [...leader.forwarding, ...leader.observing]
    const isFailoverAllowed = links.every((link) => limits.of(link).hasLeases || this.isNeededForFailover(leader.sidOf(link)))
    const silent = this.silentVoters(NO_QUORUM_MS)
    const hasQuorum = leader.committed.containsQuorum(new Set([...leader.committed.voters].filter((sid) => !silent.has(sid))))
    for (const link of links) {
      if (!leader.isInBroadcast(link) || !this.maySign(link)) continue
      this.signedLinks.add(link)
      writeLifeSign(link.out, leader.round, isFailoverAllowed, isFailoverAllowed && this.isUnheard(link, hasQuorum))
      link.flush()
    }
  }

  private isUnheard(link: QuorumLink, hasQuorum: boolean): boolean {
    const sid = this.leader.sidOf(link)
    if (sid === null || !this.leader.committed.voters.has(sid)) return false
    return !hasQuorum || this.awaitsStalledCommit(link) || this.interval - (this.heardIn.get(sid) ?? 0) >= UNHEARD_INTERVALS
  }

  /**
   * A follower of an earlier release treats its first sign of life as a permanent permission for early failover. So it gets signs
   * only if a failover needs every other member, as with three voters and no observers. Then no member can stay behind with the
   * old leader.
   */
  private maySign(link: QuorumLink): boolean {
    const { hasLeases, isTold } = this.parts.limits.of(link)
    if (hasLeases || this.signedLinks.has(link)) return true
    const { voters, observers } = this.leader.committed
    return isTold && [...voters, ...observers].every((sid) => sid === this.parts.serverId || this.isNeededForFailover(sid))
  }

  /**
   * True if the other followers need server `sid` to form a quorum. In that case they cannot elect a new leader while `sid` still
   * follows this one.
   */
  private isNeededForFailover(sid: number | null): boolean {
    const { committed } = this.leader
    const others = [...committed.voters].filter((voter) => voter !== sid && voter !== this.parts.serverId)
    return !committed.containsQuorum(new Set(others))
  }

  private silentVoters(limitMs: number): Set<number> {
    const { leader } = this
    const sinceInterval = this.interval - limitMs / LIFE_SIGN_INTERVAL_MS
    const silent = new Set([...leader.committed.voters].filter((sid) => (this.heardIn.get(sid) ?? 0) < sinceInterval))
    silent.delete(this.parts.serverId)
    for (const sid of leader.synchronisingSids()) silent.delete(sid)
    return silent
  }

  private checkSilence(): void {
    const { leader } = this
    const { config } = this.parts
    // An idle follower only answers PINGs, twice per tick.
    const limitMs = Math.max(config.quorum.leaderSilenceLimitMs + config.minSessionTimeoutMs / 2, config.tickTimeMs)
    const silent = this.silentVoters(limitMs)
    if (leader.committed.containsQuorum(silent))
      this.resign(`${serverNames(silent)} have been silent for ${limitMs} ms, and may have elected another leader`)
  }
}
