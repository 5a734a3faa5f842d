// Applies `NeighbourGuard` to the election links: adds this server's identity to each frame, judges the frames that arrive, compares logs
// with servers that have another cluster ID, and remembers for the operator where such servers answer.

import { type HistoryRelation, type NeighbourGuard, type NotificationOrigin } from '@tskeeper/core'
import type { Logger } from '@tskeeper/protocol/basics'
import {
  type ClusterIdentity,
  type ElectionNotification,
  type TransactionMark,
  withClusterIdentity,
} from '@tskeeper/protocol/server'
import type { Clock } from '../../runtime/runtime.ts'
import { type ForeignServer, foreignServerText } from '../../status/server-view.ts'

/** A comparison may scan a log, so it is repeated for the same peer only after this time. */
const COMPARISON_INTERVAL_MS = 30_000
/** Callers choose their own ids, so together they get one comparison in this time. */
const CALLER_COMPARISON_INTERVAL_MS = 10_000
/** A server that has called this one is reported for so long after its last call. */
const CALLER_LIFETIME_MS = 60_000
/** The size of each table, because anyone can connect to the election port. */
const ENTRIES_MAX = 64

/** This server's data. */
export interface ScreenedHistory {
  clusterId(): number
  hasTransactions(): boolean
  /** Looks for a peer's transactions in the log, and collects this server's own marks. May call `done` at once. */
  compare(marks: readonly TransactionMark[], done: (relation: HistoryRelation, own: readonly TransactionMark[]) => void): void
}

export interface PeerOrigin extends NotificationOrigin {
  /** The IP address of the other end. */
  readonly address: string
}

export class PeerScreening {
  readonly guard: NeighbourGuard
  private readonly history: ScreenedHistory
  private readonly clock: Clock
  private readonly logger: Logger
  private readonly sightings = new Map<string, { readonly server: ForeignServer; readonly atMs: number }>()
  private readonly comparedAtMs = new Map<string, number>()
  /** When each warning was last due. It is logged again only after a break. */
  private readonly warnings = new Map<string, number>()
  private nextCallerComparisonMs = Number.NEGATIVE_INFINITY
  private isComparing = false
  /** Valid only with the cluster ID under which they were collected. */
  private own: Pick<ClusterIdentity, 'clusterId' | 'marks'> = { clusterId: 0, marks: [] }

  constructor(guard: NeighbourGuard, history: ScreenedHistory, clock: Clock, logger: Logger) {
    this.guard = guard
    this.history = history
    this.clock = clock
    this.logger = logger
  }

  /** A server at a member's address is reported until that member is heard again, because a serving member dials nobody. */
  get foreignServers(): ForeignServer[] {
    const sinceMs = this.clock.monotonicMs() - CALLER_LIFETIME_MS
    const { clusterId, relatedIds } = this.guard.identity
    return [...this.sightings.values()]
      .flatMap(({ server, atMs }) => (server.isDialled || atMs > sinceMs ? server : []))
      .filter((server) => server.clusterId !== clusterId && !relatedIds.includes(server.clusterId))
      .toSorted((one, other) => one.serverId - other.serverId)
  }

  /** Forgets where other ensembles have answered. Call when the member list changes. */
  forgetSightings(): void {
    this.sightings.clear()
  }

  /** Call when the frame is written, because the identity may change while a frame waits for a link. */
  sign(frame: Uint8Array, recipientId: number): Uint8Array {
    const { identity } = this.guard
    const marks = this.own.clusterId === identity.clusterId ? this.own.marks : []
    return withClusterIdentity(frame, { ...identity, recipientId, marks })
  }

  /** Returns false if the notification must be ignored, and its connection closed. */
  admits(origin: PeerOrigin, notification: ElectionNotification): boolean {
    const { identity } = notification
    const verdict = this.guard.heard(origin, notification, this.clock.monotonicMs())
    if (identity !== undefined && verdict !== 'same' && verdict !== 'unknown') {
      if (verdict === 'misdirected') this.warnOfMisdirection(origin, identity)
      else this.compareWith(identity, origin)
      if (verdict === 'foreign') this.sighted({ ...origin, clusterId: identity.clusterId })
    }
    if (verdict === 'foreign' || verdict === 'misdirected') return false
    for (const [key, { server }] of this.sightings)
      if (server.serverId === origin.serverId && (server.isDialled || server.address === origin.address))
        this.sightings.delete(key)
    return true
  }

  private warnOfMisdirection({ serverId, address, isDialled }: PeerOrigin, peer: ClusterIdentity): void {
    const problem = isDialled
      ? `Server ${peer.serverId} answers at ${address}, where server ${serverId} is expected`
      : `Server ${peer.serverId} at ${address} takes this server for server ${peer.recipientId}`
    this.warn(`${problem}. If this lasts, check DNS, the server.N lines and the myid files`)
  }

  private warn(text: string): void {
    const nowMs = this.clock.monotonicMs()
    if (nowMs - (this.warnings.get(text) ?? Number.NEGATIVE_INFINITY) > CALLER_LIFETIME_MS) this.logger.warn(text)
    setBounded(this.warnings, text, nowMs)
  }

  private sighted(server: ForeignServer): void {
    const key = `${server.serverId} ${server.isDialled ? '' : server.address}`
    this.warn(
      `${foreignServerText(server)}. It gets no vote here. Its address was reused, or one of the two has another cluster's disk`,
    )
    setBounded(this.sightings, key, { server, atMs: this.clock.monotonicMs() })
  }

  /** The result counts from the next connection on: a looking server keeps dialling. */
  private compareWith(peer: ClusterIdentity, { isDialled }: PeerOrigin): void {
    const clusterId = this.history.clusterId()
    const nowMs = this.clock.monotonicMs()
    const key = `${clusterId} ${peer.clusterId} ${peer.serverId} ${peer.marks.length > 0}`
    if (this.isComparing || nowMs - (this.comparedAtMs.get(key) ?? Number.NEGATIVE_INFINITY) < COMPARISON_INTERVAL_MS) return
    if (!isDialled) {
      if (peer.marks.length === 0 || nowMs < this.nextCallerComparisonMs) return
      this.nextCallerComparisonMs = nowMs + CALLER_COMPARISON_INTERVAL_MS
    }
    setBounded(this.comparedAtMs, key, nowMs)
    this.isComparing = true
    this.history.compare(peer.marks, (relation, marks) => {
      this.isComparing = false
      this.own = { clusterId, marks }
      if (relation !== 'same' || this.history.clusterId() !== clusterId) return
      this.logger.info(
        `Server ${peer.serverId} has the cluster ID ${peer.clusterId}, but the same history: it counts as a member`,
      )
      this.guard.relate(peer.clusterId)
    })
  }
}

/** Evicts the entry that was set longest ago. */
function setBounded<Key, Value>(map: Map<Key, Value>, key: Key, value: Value): void {
  map.delete(key)
  map.set(key, value)
  for (const oldest of map.keys()) if (map.size > ENTRIES_MAX) map.delete(oldest)
}
