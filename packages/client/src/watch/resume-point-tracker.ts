// Tracks which events the session's persistent watches have received, so that a new connection can resume from there.
//
// A server sends a transaction's events before any reply that carries its zxid, so the client has all events up to the zxid of
// the last reply. An event's zxid proves less: the connection may break between two events of one transaction.

import { ReservedPath } from '@tskeeper/protocol'

/** The most events of one transaction that the client remembers. */
const DELIVERED_COUNT_MAX = 10_000

export interface ResumePoint {
  /** The client has all events up to this zxid. */
  readonly since: bigint
  /**
   * The `eventKey`s of the events already received from the first transaction after `since`. A count would not do, because
   * servers may send these events in different orders.
   */
  readonly delivered: readonly string[]
}

export function eventKey(type: number, serverPath: string): string {
  return `${type}${serverPath}`
}

export class ResumePointTracker {
  /** Where the next connection resumes. Null if that is unknown, or while the current connection delivers events. */
  point: ResumePoint | null = null
  #isFollowing = false
  #pingZxid = 0n
  #eventZxid = 0n
  #delivered: string[] = []
  /**
   * The zxid of the last reply before the latest event that had no zxid, as servers before 3.9 send them. The resume point is unknown until
   * a reply has a higher zxid.
   */
  #blindAfter = -1n

  /** Starts tracking events. Called once all watches are restored, and each has received its missed events or a gap notification. */
  follow(): void {
    this.point = null
    this.#isFollowing = true
    this.#pingZxid = 0n
    this.#eventZxid = 0n
    this.#delivered = []
    this.#blindAfter = -1n
  }

  /** Discards the position. The next connection cannot resume unless `follow` is called first. */
  lose(): void {
    this.point = null
    this.#isFollowing = false
  }

  /**
   * Advances the position to a ping reply's zxid. Otherwise an idle client's position would fall behind the oldest change that
   * servers can replay.
   */
  recordPing(zxid: bigint): void {
    if (zxid > this.#pingZxid) this.#pingZxid = zxid
  }

  recordEvent(type: number, serverPath: string, zxid: bigint, replyZxid: bigint): void {
    // Changes of the configuration node are not ordered with transactions.
    if (serverPath === ReservedPath.config) return
    if (zxid <= 0n) {
      this.#blindAfter = this.#lastRepliedZxid(replyZxid)
      return
    }
    if (zxid !== this.#eventZxid) this.#delivered = []
    this.#eventZxid = zxid
    if (this.#delivered.length <= DELIVERED_COUNT_MAX) this.#delivered.push(eventKey(type, serverPath))
  }

  /** Computes the resume point when the connection closes. `replyZxid` is the highest zxid of its replies. */
  hold(replyZxid: bigint): void {
    if (!this.#isFollowing) return
    this.#isFollowing = false
    const since = this.#lastRepliedZxid(replyZxid)
    if (since <= this.#blindAfter) return
    if (since >= this.#eventZxid) this.point = { since, delivered: [] }
    else if (this.#delivered.length <= DELIVERED_COUNT_MAX)
      this.point = { since: this.#eventZxid - 1n, delivered: [...this.#delivered] }
  }

  #lastRepliedZxid(replyZxid: bigint): bigint {
    return replyZxid > this.#pingZxid ? replyZxid : this.#pingZxid
  }
}
