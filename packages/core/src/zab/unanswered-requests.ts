// The writes and syncs of a member's own clients, from their arrival until their reply: which transaction answers a write, and when the
// member sends it again. `models/requests.pml` checks these rules under the same names.
//
// The leader handles a member's requests in order and creates exactly one transaction for each write, even for a failed one. So
// transactions arrive in the order of the writes. Syncs are ordered separately.
//
// A transaction identifies its request only by session id and xid, and xids start again on each connection. So when a session moves, the
// transactions of one connection can look like answers to the writes of another: see `doubt` and `forgetWritesOf`.

import { Ring } from '@tskeeper/protocol/basics'
import { ErrorCode, Op, TXN_HEADER_SIZE, txnCxid, txnSessionId, txnType } from '@tskeeper/protocol/server'

export interface UnansweredRequest {
  /** A sequence number that writes and syncs share: see `nextSerial`. */
  readonly serial: number
  readonly sessionId: bigint
  readonly xid: number
  readonly op: number
  readonly connection: { readonly isOpen: boolean }
  /** A matching SESSION_MOVED transaction has arrived. It counts as the answer unless another matching transaction follows. */
  isDoubted: boolean
}

/** A sync that this server sent for its own purposes, or for an observer's client. */
interface LocalSync {
  readonly serial: number
  readonly released: () => void
}

export interface UnansweredRequestEffects<Request> {
  sendSync(sessionId: bigint): void
  /** Queues and sends the request like a new one, but with its old `serial`. */
  sendAgain(request: Request): void
  /** False while the reply to a long transaction is being written. The server calls `replyToReleased` afterwards. */
  mayReply(): boolean
  replyToSync(sync: Request): void
  /** The write has left the queue, answered or not. */
  removed(write: Request): void
  /** Closes the connection of a write whose session has moved or ended. */
  disconnect(write: Request): void
}

/**
 * - `detached`: the member has no leader. New requests wait, and the next leader's history may answer old ones.
 * - `following`: the member finds the answers to its writes among the leader's transactions.
 * - `leading`: the member's pipeline knows the request of each transaction, and takes each write itself.
 */
type RequestsState = 'detached' | 'following' | 'leading'

export class UnansweredRequests<Request extends UnansweredRequest> {
  /** The pending writes and syncs. The server appends to both queues in `serial` order, and only this class removes entries. */
  readonly writes: Ring<Request> = new Ring()
  readonly syncs: Ring<Request | LocalSync> = new Ring()
  private readonly effects: UnansweredRequestEffects<Request>
  private state: RequestsState = 'detached'
  /** The epoch of the last `attach`. */
  private epoch = -1
  /** The number of syncs that the leader has answered, but this server has not. */
  private releasedCount = 0
  private lastSerial = 0
  /** While `detached`: the `serial` of the last request that a leader may have received. */
  private sentSerial = 0
  /** The `serial` of the last sync that this server sent because of a doubted request. */
  private doubtSerial = 0
  /** For sessions that were resumed while writes waited: the `serial` up to which their writes are forgotten, in ascending order. */
  private readonly forgottenSerials = new Map<bigint, number>()

  constructor(effects: UnansweredRequestEffects<Request>) {
    this.effects = effects
  }

  nextSerial(): number {
    return ++this.lastSerial
  }

  // --- syncs -----------------------------------------------------------------------------------

  /** Calls `released` when the leader answers a sync that the caller sends, for example for an observer's client. */
  awaitSync(released: () => void): void {
    this.syncs.push({ serial: this.nextSerial(), released })
  }

  /** Call when a session moves here. Its handshake then waits for the requests that have reached the leader through its old server. */
  awaitOlderRequests(sessionId: bigint): void {
    this.awaitSync(() => {})
    this.effects.sendSync(sessionId)
  }

  /** Handles the leader's answer to the oldest sync. Returns false if no sync is waiting. */
  releaseSync(): boolean {
    if (this.syncs.size === this.releasedCount) return false
    this.releasedCount++
    this.replyToReleased()
    return true
  }

  replyToReleased(): void {
    while (this.releasedCount > 0 && this.effects.mayReply()) {
      this.releasedCount--
      const sync = this.syncs.shift() as Request | LocalSync
      if ('released' in sync) sync.released()
      else this.effects.replyToSync(sync)
    }
  }

  // --- applying the log ------------------------------------------------------------------------

  /** Returns the write that the transaction at `start` answers, or null. That write is then the oldest, and the caller must take it. */
  applyWrite(view: DataView, start: number): Request | null {
    const { writes } = this
    let index = 0
    while (index < writes.size && this.isSkipped(view, start, writes.at(index))) index++
    if (index === writes.size) return null
    const write = writes.at(index)
    // Rule `unsent-is-unanswered`: a transaction cannot answer a write that was never sent to a leader.
    if (!txnMatchesRequest(view, start, write) || (this.state === 'detached' && write.serial > this.sentSerial)) return null
    if (txnType(view, start) === Op.error && view.getInt32(start + TXN_HEADER_SIZE) === ErrorCode.SESSION_MOVED) {
      this.doubt(write)
      return null
    }
    // The leader answers in order, so the earlier writes marked `isDoubted` really failed with SESSION_MOVED. Drop them.
    while (writes.at(0) !== write) this.dropOldest()
    if (this.state !== 'detached') return write
    // Disconnect instead of replying: the transaction may be an expiry, which also has xid 0 and may predate the pending syncs.
    if (write.op === Op.closeSession && write.xid === 0) {
      this.dropOldest()
      return null
    }
    // Release the earlier syncs, which the lost leader will never answer. It received them before this write, so this write's commit
    // satisfies them too.
    while ((this.syncs.peek()?.serial ?? write.serial) < write.serial) this.releaseSync()
    return write
  }

  /** Whether to skip this write when searching for the one that the transaction answers. */
  private isSkipped(view: DataView, start: number, write: Request): boolean {
    return this.isForgotten(write) || (write.isDoubted && !txnMatchesRequest(view, start, write))
  }

  /** Removes the oldest write, because it is being answered. */
  takeOldest(): Request {
    const write = this.writes.shift() as Request
    this.effects.removed(write)
    if (this.forgottenSerials.size > 0) this.dropForgotten()
    return write
  }

  private dropOldest(): void {
    this.effects.disconnect(this.takeOldest())
  }

  /**
   * Marks a write as possibly failed (rule `doubt-session-moved`). A matching SESSION_MOVED transaction may belong to a late write from the
   * session's previous connection, or to this write if the session has moved again. A later transaction shows which, or at the latest the
   * leader's reply to a sync.
   */
  private doubt(write: Request): void {
    write.isDoubted = true
    // Send no sync if there is no leader (`attach` then handles the write), or if `doubt` has already sent one after this write.
    if (this.state === 'detached' || write.serial < this.doubtSerial) return
    const serial = this.lastSerial + 1
    this.doubtSerial = serial
    this.awaitSync(() => {
      while (this.writes.peek()?.isDoubted === true && this.writes.at(0).serial < serial) this.dropOldest()
    })
    this.effects.sendSync(write.sessionId)
  }

  /**
   * Stops matching the session's pending writes to transactions (rule `forget-at-resumption`). No transaction after a logged session
   * resumption answers an earlier write, whether its connection is open or closed. To avoid a search, each such write is removed only when
   * it reaches the head of the queue.
   */
  forgetWritesOf(sessionId: bigint): void {
    this.forgottenSerials.delete(sessionId)
    this.forgottenSerials.set(sessionId, this.lastSerial)
    this.dropForgotten()
  }

  private isForgotten({ sessionId, serial }: Request): boolean {
    return this.forgottenSerials.size > 0 && serial <= (this.forgottenSerials.get(sessionId) ?? 0)
  }

  private dropForgotten(): void {
    const { effects, forgottenSerials, writes } = this
    if (this.state !== 'leading')
      while (writes.size > 0 && this.isForgotten(writes.at(0))) effects.removed(writes.shift() as Request)
    const oldestSerial = writes.peek()?.serial ?? Number.POSITIVE_INFINITY
    for (const [sessionId, serial] of forgottenSerials) {
      if (serial >= oldestSerial) break
      forgottenSerials.delete(sessionId)
    }
  }

  // --- losing and finding a leader -------------------------------------------------------------

  /** Call when the member loses its leader. Drops internal syncs and keeps the clients' requests. */
  detach(): void {
    this.state = 'detached'
    this.sentSerial = this.lastSerial
    this.releasedCount = 0
    this.dropForgotten()
    for (const sync of takeAll(this.syncs)) if (!('released' in sync)) this.syncs.push(sync)
  }

  /**
   * The rule `sync-before-resend`: a leader may yet commit writes that it received before the link broke, but only in the same epoch. If
   * this returns true, the member must wait for the answer to a sync before `attach`.
   */
  hasWritesAt(epoch: number): boolean {
    return epoch === this.epoch && this.writes.size > 0 && this.writes.at(0).serial <= this.sentSerial
  }

  /**
   * Resends the pending requests of open connections, in order (rule `resend-after-history`). Call it after applying the leader's history,
   * which answers the writes that it contains and closes the connections of moved sessions. Resending is safe, because the first attempts
   * of the remaining writes can never commit.
   */
  attach(state: Exclude<RequestsState, 'detached'>, epoch: number): void {
    this.state = state
    this.epoch = epoch
    const requests = [...takeAll(this.writes), ...takeAll(this.syncs)] as Request[]
    for (const request of requests.sort((a, b) => a.serial - b.serial)) {
      // The session of an open connection has not moved, so a SESSION_MOVED transaction belonged to an older connection.
      request.isDoubted = false
      if (request.connection.isOpen) this.effects.sendAgain(request)
    }
  }
}

function takeAll<T extends object>(ring: Ring<T>): T[] {
  return Array.from({ length: ring.size }, () => ring.shift() as T)
}

/** True if the transaction at `start` matches the request's session, xid and type. */
function txnMatchesRequest(view: DataView, start: number, request: UnansweredRequest): boolean {
  if (txnCxid(view, start) !== request.xid || txnSessionId(view, start) !== request.sessionId) return false
  const type = txnType(view, start)
  return (type !== Op.createSession && type !== Op.closeSession) || type === request.op
}
