// The leader's part in early failover. It sends frequent fast heartbeats, so that tskeeper followers notice its failure long before
// `syncLimit`. The follower's part is in leader-liveness.ts.
//
// The next leader can expire sessions one session timeout after its election. By then, no server that stayed with this leader may
// still answer their clients. Servers with leases stop by themselves. For servers without leases (Apache's), the leader
// takes two precautions:
//
// - It allows early failover only if no such learner could be left behind with it.
// - It resigns when the silent voters are enough to have replaced it. That closes all its links, and with them those of observers
// behind an observer master, which the leader does not know.

import { serverNames } from '../membership/server-names.ts'
import type { Leader } from './leader.ts'
import { FAST_HEARTBEAT_INTERVAL_MS } from './leader-liveness.ts'
import { partitionLimitMs } from './partition-detector.ts'

/**
 * If a voter has been silent for this many intervals, its fast heartbeats carry the "unheard" flag, which asks it to answer. If the
 * flag stays set, the voter gives up on this leader.
 */
const UNHEARD_INTERVALS = 2
/**
 * If the leader has not heard from a quorum for this long, it sends the "unheard" flag to all followers. That frees them to join
 * the other voters in an election. The value is long enough for an idle follower's PING replies, which come only twice
 * per tick.
 */
const NO_QUORUM_MS = 1500
/**
 * If no proposal is committed for this long, the disks of some followers may hang. The leader then sends the "unheard" flag to
 * the followers that have acknowledged the next proposal. These followers are not a quorum, so they start an election only if
 * other voters have lost the leader too.
 */
const NO_COMMIT_MS = 1500
/**
 * An elected leader that is storing its epoch sends heartbeats for this long after each completed disk call. Its followers then wait for
 * their own timeout, so an fsync may take 3.3 s by default, and a hung leader is still replaced within 5 s.
 */
const DISK_TIMEOUT_MS = 1500

export interface FastHeartbeatSettings {
  readonly serverId: number
  /** The silence after which a follower reports its leader as lost. 0 turns the fast heartbeats off. */
  readonly leaderSilenceLimitMs: number
  readonly minSessionTimeoutMs: number
  readonly tickTimeMs: number
}

/** The I/O and timers that `FastHeartbeats` needs from the server. */
export interface FastHeartbeatEffects<Link> {
  /** Whether the learner's first packet announced session leases. Apache's servers have none, and get no fast heartbeats. */
  hasLeases(link: Link): boolean
  /** Schedules a call of `intervalPassed` after `delayMs`, unless `cancelTimer` comes first. */
  startTimer(delayMs: number): void
  cancelTimer(): void
  sendFastHeartbeat(link: Link, isFailoverAllowed: boolean, isUnheard: boolean): void
  resign(reason: string): void
  /** Tells the leader's own `PartitionDetector` what the heartbeats tell those of its learners. */
  signed?(isFailoverAllowed: boolean): void
  /** A learner has reached this leader, which does not serve yet. */
  contacted?(): void
}

export class FastHeartbeats<Link extends object> {
  /** Whether the voters that have been silent for `partitionLimitMs` are a quorum. Each heartbeat carries this flag. */
  isPartitioned = false
  private readonly settings: FastHeartbeatSettings
  private readonly leader: Leader<Link>
  private readonly effects: FastHeartbeatEffects<Link>
  /** `listening` lasts until the leader serves: it records incoming packets, and sends heartbeats only while its disk makes progress. */
  private stage: 'listening' | 'signing' | 'over' = 'listening'
  /**
   * Time is measured by counting timer intervals, so that a pause of this process is not mistaken for silence of the other
   * servers.
   */
  private interval = 0
  /** The timer interval of each server's latest packet. Infinity for Apache's servers, which never start an early failover. */
  private readonly heardIn = new Map<number, number>()
  private readonly ackedZxids = new WeakMap<Link, number>()
  private diskIntervalsLeft = 0
  private committedZxid = -1
  /** The last interval in which a proposal was committed, or in which none was pending. */
  private progressIn = 0
  private readonly signedLinks = new WeakSet<Link>()

  constructor(settings: FastHeartbeatSettings, leader: Leader<Link>, effects: FastHeartbeatEffects<Link>) {
    this.settings = settings
    this.leader = leader
    this.effects = effects
  }

  start(): void {
    if (this.stage !== 'listening' || this.settings.leaderSilenceLimitMs === 0) return
    this.stage = 'signing'
    if (this.diskIntervalsLeft > 0) this.effects.cancelTimer()
    this.effects.startTimer(FAST_HEARTBEAT_INTERVAL_MS)
  }

  /** Call when the elected leader begins to write or fsync its epoch. */
  diskWorkStarted(): void {
    if (this.stage !== 'listening' || this.settings.leaderSilenceLimitMs === 0) return
    if (this.diskIntervalsLeft === 0) this.effects.startTimer(FAST_HEARTBEAT_INTERVAL_MS)
    this.diskIntervalsLeft = DISK_TIMEOUT_MS / FAST_HEARTBEAT_INTERVAL_MS
  }

  /** Sends fast heartbeats to waiting learners with leases. Others accept none before synchronisation: Apache's would exit. */
  private heartbeatDuringDiskWork(): void {
    const { effects } = this
    if (--this.diskIntervalsLeft > 0) effects.startTimer(FAST_HEARTBEAT_INTERVAL_MS)
    for (const link of this.leader.awaitingDisk) if (effects.hasLeases(link)) effects.sendFastHeartbeat(link, true, false)
  }

  intervalPassed(): void {
    if (this.stage === 'listening') return this.heartbeatDuringDiskWork()
    this.effects.startTimer(FAST_HEARTBEAT_INTERVAL_MS)
    this.interval++
    this.recordProgress()
    this.sign()
    this.checkSilence()
  }

  stop(): void {
    this.stage = 'over'
    this.effects.cancelTimer()
  }

  /**
   * Only for a restore, where the leader goes silent on purpose and must win the next election. Until its next heartbeat, its followers
   * then wait for `syncLimit`, instead of abandoning it and excluding it from the election.
   */
  forbidFailover(): void {
    this.effects.signed?.(false)
    for (const link of this.leader.forwarding) if (this.signedLinks.has(link)) this.effects.sendFastHeartbeat(link, false, false)
  }

  /**
   * Sends fast heartbeats at once. The new learner needs its first one. Its arrival may also rule out early failover, and the
   * followers must learn that before the new learner serves clients.
   */
  learnerJoins(): void {
    if (this.stage === 'signing') this.sign()
  }

  heard(link: Link): void {
    if (this.stage === 'listening') this.effects.contacted?.()
    const sid = this.leader.sidOf(link)
    if (sid !== null) this.heardIn.set(sid, this.effects.hasLeases(link) ? this.interval : Number.POSITIVE_INFINITY)
  }

  acknowledged(link: Link, zxid: number): void {
    this.ackedZxids.set(link, zxid)
  }

  private recordProgress(): void {
    const { lastCommitted, lastProposed } = this.leader
    if (lastCommitted !== this.committedZxid || lastCommitted === lastProposed) this.progressIn = this.interval
    this.committedZxid = lastCommitted
  }

  private awaitsStalledCommit(link: Link): boolean {
    const { leader } = this
    if (this.interval - this.progressIn <= NO_COMMIT_MS / FAST_HEARTBEAT_INTERVAL_MS) return false
    const waiting = leader.forwarding.filter((each) => (this.ackedZxids.get(each) ?? -1) > leader.lastCommitted)
    // Do not fail over if a quorum has acknowledged. The proposal then awaits a reconfiguration's new quorum, so a new leader cannot help.
    return (
      waiting.includes(link) && !leader.committed.containsQuorum(new Set(waiting.flatMap((each) => leader.sidOf(each) ?? [])))
    )
  }

  private sign(): void {
    const { leader, effects } = this
    const links = [...leader.forwarding, ...leader.observing]
    const isFailoverAllowed = links.every((link) => effects.hasLeases(link) || this.isNeededForFailover(leader.sidOf(link)))
    const silent = this.silentVoters(NO_QUORUM_MS)
    const hasQuorum = leader.committed.containsQuorum(new Set([...leader.committed.voters].filter((sid) => !silent.has(sid))))
    const limitMs = Math.max(partitionLimitMs(this.settings.leaderSilenceLimitMs), NO_QUORUM_MS)
    this.isPartitioned = !hasQuorum && leader.committed.containsQuorum(this.silentVoters(limitMs))
    effects.signed?.(isFailoverAllowed)
    for (const link of links) {
      if (!leader.isInBroadcast(link) || !effects.hasLeases(link)) continue
      this.signedLinks.add(link)
      effects.sendFastHeartbeat(link, isFailoverAllowed, isFailoverAllowed && this.isUnheard(link, hasQuorum))
    }
  }

  private isUnheard(link: Link, hasQuorum: boolean): boolean {
    const sid = this.leader.sidOf(link)
    if (sid === null || !this.leader.committed.voters.has(sid)) return false
    return !hasQuorum || this.awaitsStalledCommit(link) || this.interval - (this.heardIn.get(sid) ?? 0) >= UNHEARD_INTERVALS
  }

  /**
   * True if the other followers need server `sid` to form a quorum. In that case they cannot elect a new leader while `sid` still
   * follows this one.
   */
  private isNeededForFailover(sid: number | null): boolean {
    const { committed } = this.leader
    const others = [...committed.voters].filter((voter) => voter !== sid && voter !== this.settings.serverId)
    return !committed.containsQuorum(new Set(others))
  }

  private silentVoters(limitMs: number): Set<number> {
    const { leader } = this
    const sinceInterval = this.interval - limitMs / FAST_HEARTBEAT_INTERVAL_MS
    const silent = new Set([...leader.committed.voters].filter((sid) => (this.heardIn.get(sid) ?? 0) < sinceInterval))
    silent.delete(this.settings.serverId)
    for (const sid of leader.synchronisingSids()) silent.delete(sid)
    return silent
  }

  private checkSilence(): void {
    const { leader, settings } = this
    // An idle follower only answers PINGs, twice per tick.
    const limitMs = Math.max(settings.leaderSilenceLimitMs + settings.minSessionTimeoutMs / 2, settings.tickTimeMs)
    const silent = this.silentVoters(limitMs)
    if (leader.committed.containsQuorum(silent))
      this.effects.resign(`${serverNames(silent)} have been silent for ${limitMs} ms, and may have elected another leader`)
  }
}
