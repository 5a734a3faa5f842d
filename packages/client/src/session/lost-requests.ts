// With `retryWrites`, the requests that were in flight when a connection was lost continue on the next one. The session sends no new
// request until the following steps are done, which keeps the order of its writes:
//
//   1. The client sends a fence: a write without effect. Once that is answered, each lost write is either applied on this server or can
//      never be applied, because the leader refuses writes from a session's old connections.
//   2. It asks for the outcomes of its writes, and settles the calls that have one.
//   3. It sends the reads again, and the writes after the last outcome if the server's records have no gap there.

import { ByteReader } from '@tskeeper/protocol'
import type { ZooKeeperError } from '../errors.ts'
import { askOutcomes, fenceWrite, type Outcomes } from '../operations/session-operations.ts'
import type { Connection, Unanswered } from './connection.ts'
import { type AnyRequest, type Operation, ownRequest, RequestStatus } from './request.ts'

/**
 * How often the same request is sent again while it is the oldest unanswered one. The request itself may be what ends the
 * connections, for example by being larger than the server's limit.
 */
const REPEATS_MAX = 5

export class LostRequests {
  readonly #onRecovered: (repeated: AnyRequest[]) => void
  /** In the order of the calls. */
  #lost: Unanswered[] = []
  /** The writes in doubt that have no outcome yet, by xid and in the order of the calls. */
  readonly #doubts = new Map<number, AnyRequest>()
  /** Each write in doubt that was applied has a higher zxid than this. Null if the client knows no such zxid. */
  #sinceZxid: bigint | null = null
  /** Why the connection was lost. */
  #cause: Error | null = null
  #oldest: AnyRequest | null = null
  #oldestLossCount = 0
  /** Whether the client has already left a server that had no records of the writes in doubt. */
  #hasLeftServer = false

  /** `onRecovered` gets the requests to send again. */
  constructor(onRecovered: (repeated: AnyRequest[]) => void) {
    this.#onRecovered = onRecovered
  }

  get isEmpty(): boolean {
    return this.#lost.length === 0
  }

  /**
   * Takes over the requests of a connection that has closed. `isInherited` says that another program may have used the session
   * before, perhaps with the same xids.
   */
  takeFrom(connection: Connection, cause: Error, isInherited: boolean): void {
    const lost = connection.takeUnanswered(cause)
    if (lost.length === 0) return
    this.#lost = lost
    this.#cause = cause
    this.#hasLeftServer = false
    for (const { request, isInDoubt } of lost) if (isInDoubt) this.#doubts.set(request.xid, request)
    const [firstDoubt] = this.#doubts.values()
    const since = Math.max(firstDoubt?.sentAfterZxid ?? 0, connection.lastWriteZxid)
    this.#sinceZxid = since === 0 && isInherited ? null : BigInt(since)
    const oldest = lost.find(({ request }) => request.status !== RequestStatus.settled)?.request ?? null
    this.#oldestLossCount = oldest === this.#oldest ? this.#oldestLossCount + 1 : 1
    this.#oldest = oldest
  }

  /** Begins the steps on a connection that has resumed the session. If it closes, too, the next one begins them again. */
  recover(connection: Connection): void {
    if (this.isEmpty) return
    const since = this.#sinceZxid
    if (this.#doubts.size === 0) this.#finish(true)
    else if (since === null) this.#finish(false)
    else this.#send(connection, fenceWrite, undefined, () => this.#ask(connection, since, false))
  }

  /** Rejects all requests as a client without `retryWrites` does. */
  abandon(): void {
    for (const { request, isInDoubt } of this.#lost.splice(0)) this.#reject(request, isInDoubt)
    this.#doubts.clear()
  }

  /** `hadGap` says that the server lacks records from after the last write that had an outcome. */
  #ask(connection: Connection, since: bigint, hadGap: boolean): void {
    this.#send(connection, askOutcomes, since, (outcomes) => {
      if (outcomes === null) return this.#finish(false)
      // A member that has just loaded a snapshot lacks records that the other members still have.
      if (!this.#hasLeftServer && this.#isFirstDoubtInGap(outcomes)) {
        this.#hasLeftServer = true
        return connection.fail('the server does not have the results of the unanswered writes', this.#cause)
      }
      const hasGap = this.#settle(connection, outcomes, hadGap || !outcomes.isComplete)
      if (outcomes.restAfter === null) this.#finish(!hasGap)
      else this.#ask(connection, outcomes.restAfter, hasGap)
    })
  }

  #isFirstDoubtInGap({ isComplete, list }: Outcomes): boolean {
    const [first] = this.#doubts.keys()
    return !isComplete && first !== undefined && !list.some(({ xid }) => xid === first)
  }

  /** Settles the writes that have outcomes. Returns whether a gap remains after the last of them. */
  #settle(connection: Connection, { list }: Outcomes, hasGapBefore: boolean): boolean {
    let hasGap = hasGapBefore
    const doubts = this.#doubts.values()
    for (const { xid, wireCode, body } of list) {
      const request = this.#doubts.get(xid)
      if (request === undefined) continue
      // An earlier write without an outcome is in the gap, or a server refused it. To send it again would change the order.
      for (let earlier = doubts.next().value; earlier !== undefined && earlier !== request; earlier = doubts.next().value) {
        this.#doubts.delete(earlier.xid)
        this.#reject(earlier, hasGap)
      }
      this.#doubts.delete(xid)
      hasGap = false
      if (body === null) this.#reject(request, true)
      else connection.deliver(request, wireCode, new ByteReader(body))
    }
    return hasGap
  }

  /** `areUnapplied` says that none of the remaining writes was applied. If that is unknown, no write is sent again. */
  #finish(areUnapplied: boolean): void {
    const repeated: AnyRequest[] = []
    const isGivenUp = this.#oldestLossCount > REPEATS_MAX && this.#oldest?.status !== RequestStatus.settled
    for (const { request, isInDoubt } of this.#lost.splice(0)) {
      if (request.status === RequestStatus.settled) continue
      if (isGivenUp || (request.operation.isWrite && !areUnapplied)) this.#reject(request, isInDoubt && !areUnapplied)
      else {
        request.status = RequestStatus.waiting
        repeated.push(request)
      }
    }
    this.#doubts.clear()
    this.#onRecovered(repeated)
  }

  #send<Body, Result>(
    connection: Connection,
    operation: Operation<Body, Result>,
    body: Body,
    done: (result: Result) => void,
  ): void {
    const failed = (error: ZooKeeperError): void => {
      if (!connection.isOpen || this.isEmpty) return
      // An earlier attempt to connect has arrived late at another server, and has taken the session there.
      if (error.code === 'SESSION_MOVED') connection.fail('the session has moved to another server', error)
      else this.#finish(false)
    }
    connection.send(ownRequest(operation, body, done, failed))
  }

  #reject(request: AnyRequest, mayHaveBeenApplied: boolean): void {
    if (request.status !== RequestStatus.settled) request.abandon('CONNECTION_LOSS', mayHaveBeenApplied, this.#cause)
  }
}
