// With `retryWrites`, the requests that were in flight when a connection was lost continue on the next one. The session sends no new
// request until the following steps are done, which keeps the order of its writes:
//
//   1. The client sends a fence: a write without effect. Once that is answered, each lost write is either applied on this server or can
//      never be applied, because the leader refuses writes from a session's old connections.
//   2. It asks for the outcomes of its writes, and settles the calls that have one.
//   3. It sends the writes after the last outcome again, if the server's records have no gap there. It also sends the reads again,
//      except those whose result a later write may have changed: they would see that write, although the program made it after them.
//
// Step 1 does not hold if the old connection was to one of Apache's followers. A handshake that arrives late
// makes such a follower the session's server again, and it then forwards the old connection's writes. Those servers answer the
// query without a body. So the client asks once on every connection before it sends a call, and sends a lost write again only if
// the server of the lost connection had answered with outcomes.
//
// The answer also has the server's request limit. A client without `retryWrites` asks only for that, before its first large write.

import { ByteReader, ErrorCode, Op } from '@tskeeper/protocol'
import { formatHost, type HostPort } from '../connect-string.ts'
import type { Connection, InterruptedRequest } from '../connection/connection.ts'
import { type AnyRequest, internalRequest, overtakenReadError, RequestStatus } from '../connection/request.ts'
import type { ZooKeeperError } from '../errors.ts'
import type { LastZxid } from '../last-zxid.ts'
import type { MultiOp } from '../operations/multi-operations.ts'
import type { Operation } from '../operations/operation.ts'
import {
  noOpWriteOperation,
  queryWriteOutcomes,
  type ServerReport,
  type WriteOutcomesReply,
} from '../operations/session-operations.ts'
import { isRefusedByHost } from '../servers/connect-errors.ts'
import { dependenciesOf, effectsOf } from './read-dependencies.ts'

/**
 * The maximum number of retries of the oldest unanswered request. The request itself may be causing the disconnects, for example by
 * exceeding the server's size limit.
 */
const REPEATS_MAX = 5
/** Servers with a lower limit are useless, so shorter writes need not wait for the server to report its own. */
const SMALL_WRITE_BYTES = 1024

export class RequestRecovery {
  /** Whether the last server that answered a query has reported its request limit. It outlasts the connection. */
  knowsRequestLimit = false
  readonly #lastZxid: LastZxid
  readonly #mayFindOther: (tried: readonly HostPort[]) => boolean
  readonly #onRecovered: (repeated: AnyRequest[]) => void
  /** The requests that the connection loss interrupted, in call order. */
  #lost: InterruptedRequest[] = []
  /** The in-doubt writes (sent, but with an unknown outcome), by xid and in call order. */
  readonly #doubts = new Map<number, AnyRequest>()
  /** The former in-doubt writes that are known to have changed nothing. */
  readonly #ineffective = new Set<AnyRequest>()
  /** The zxid after which to query outcomes. Any in-doubt write that was applied has a higher zxid. */
  #sinceZxid = 0n
  /** Why the connection was lost. */
  #cause: Error | null = null
  #oldest: AnyRequest | null = null
  #oldestLossCount = 0
  /** The servers that had no record of the in-doubt writes. A server appears once for each such reply. */
  #serversWithGap: HostPort[] = []
  /** Whether calls must wait for the reply to a query for write outcomes. */
  #isQuerying = false
  /** Whether a query for write outcomes must precede the next call on the current connection. */
  #isQueryDue = true
  /** Whether the current server supports the query for write outcomes, which it shows by replying with outcomes. */
  #canFenceCurrent = false
  /** Whether the lost connection's server supported outcome queries. If not, its writes may still be applied after a fence. */
  #canFenceLost = false
  /** Like `#canFenceCurrent`, but for the last server that answered a query. Only such a server is left early when it goes silent. */
  #movesEarly = false
  /** Whether the client itself has left the lost connection, because the host was unreachable. */
  #hasLeftUnreachable = false
  /** The servers that seem to have stopped, by address. */
  readonly #stoppedServers = new Map<string, HostPort>()

  /**
   * `mayFindOther` says whether another server is listed, and there is still time to reach it. `onRecovered` is called when calls can be
   * sent again. It receives the interrupted requests, which must be resent before any new call.
   */
  constructor(
    lastZxid: LastZxid,
    mayFindOther: (tried: readonly HostPort[]) => boolean,
    onRecovered: (repeated: AnyRequest[]) => void,
  ) {
    this.#lastZxid = lastZxid
    this.#mayFindOther = mayFindOther
    this.#onRecovered = onRecovered
  }

  get isQuerying(): boolean {
    return this.#isQuerying
  }

  get movesEarly(): boolean {
    return this.#movesEarly
  }

  /** The oldest call that waits for its recovery. */
  get oldestLost(): AnyRequest | undefined {
    return this.#lost.find(({ request }) => request.status !== RequestStatus.settled)?.request
  }

  isSettingWatch(serverPath: string): boolean {
    return this.#lost.some(({ request }) => request.status !== RequestStatus.settled && request.isSettingWatch(serverPath))
  }

  /**
   * Returns whether the request may be sent now, and sends the query for write outcomes if it is due. An idle connection does not ask,
   * because a server that requires authentication would close it before the program has called `addAuth`.
   */
  admit(connection: Connection, request: AnyRequest): boolean {
    if (this.#isQueryDue && !this.#isQuerying && request.isRepeatable) this.#probe(connection, request)
    else if (this.#isQueryDue && !this.#isQuerying && isLargeWrite(request)) this.#probe(connection, request, null)
    if (this.#isQuerying) return false
    // After sending a repeatedly lost request, hold back the others until a new outcome query is answered. Otherwise an unreliable link
    // could keep breaking under a long pipeline of requests before the first reply arrives.
    if (request === this.#oldest && this.#oldestLossCount > 1) this.#isQueryDue = true
    return true
  }

  /** Takes over the requests of a connection that has closed. */
  takeFrom(connection: Connection, cause: Error): void {
    const lost = connection.takeUnanswered(cause)
    if (lost.length === 0) return
    this.#lost = lost
    this.#cause = cause
    this.#serversWithGap = []
    this.#canFenceLost = this.#canFenceCurrent
    this.#stoppedServers.clear()
    this.#hasLeftUnreachable = connection.isUnreachable
    for (const { request, isInDoubt } of lost) if (isInDoubt) this.#doubts.set(request.xid, request)
    const [firstDoubt] = this.#doubts.values()
    this.#sinceZxid = BigInt(Math.max(firstDoubt?.sentAfterZxid ?? 0, connection.lastWriteZxid))
    const oldest = this.oldestLost ?? null
    this.#oldestLossCount = oldest === this.#oldest ? this.#oldestLossCount + 1 : 1
    this.#oldest = oldest
  }

  /** Begins the recovery steps on a new connection. If it closes, too, the next one begins them again. */
  recover(connection: Connection): void {
    this.#isQuerying = false
    this.#isQueryDue = true
    this.#canFenceCurrent = false
    if (this.#doubts.size > 0)
      this.#send(connection, noOpWriteOperation, undefined, () => this.#queryOutcomes(connection, this.#sinceZxid, false))
    // Even an idle client asks then, or it would not notice early that its new server has failed, too.
    else if (this.#lost.length > 0 || this.#movesEarly) this.#probe(connection, null)
  }

  /**
   * Waiting for a stopped server would only delay a client whose other servers report no outcomes. But the cause of an early move may end
   * soon: a partition, during which the member turns clients away, or the host's silence.
   */
  onAttemptFailed({ server, wasTurnedAway }: Connection, error: Error): void {
    const isStopped = this.#hasLeftUnreachable ? isRefusedByHost(error) : !wasTurnedAway
    if (isStopped && this.#doubts.size > 0) this.#stoppedServers.set(formatHost(server), server)
  }

  /**
   * Rejects all requests. After `expiry`, they fail with its code, so that no retry carries them into the next session. An in-doubt
   * write always fails with CONNECTION_LOSS, by which its caller knows to look for its effect.
   */
  abandon(expiry: Error | null = null): void {
    this.#isQuerying = false
    for (const { request, isInDoubt } of this.#lost.splice(0)) {
      if (request.status === RequestStatus.settled) continue
      request.abandon(expiry === null || isInDoubt ? 'CONNECTION_LOSS' : 'SESSION_EXPIRED', isInDoubt, expiry ?? this.#cause)
    }
    this.#doubts.clear()
    this.#ineffective.clear()
  }

  /** Queries the write outcomes only to detect support, and ignores them. `first` is the call that waits for the answer. */
  #probe(connection: Connection, first: AnyRequest | null, since: bigint | null = this.#lastZxid.value): void {
    this.#isQueryDue = false
    const onReply = (report: ServerReport): void => {
      this.#recordSupport(connection, report)
      this.#finish(true)
    }
    this.#send(connection, queryWriteOutcomes, since, onReply, first)
  }

  /** Fetches write outcomes page by page. `hadGap` is true if earlier pages showed missing records after the last settled write. */
  #queryOutcomes(connection: Connection, since: bigint, hadGap: boolean): void {
    this.#send(connection, queryWriteOutcomes, since, (report) => {
      const { outcomes } = report
      this.#isQueryDue = false
      this.#recordSupport(connection, report)
      // An early move must not fail a write that waiting would have completed. Apache's ensembles are spared the search.
      const mayOtherKnow = outcomes === null ? this.#canFenceLost : this.#isFirstDoubtInGap(outcomes)
      if (mayOtherKnow && this.#shouldLeave(connection.server, outcomes === null ? this.#stoppedServers.values() : []))
        return connection.fail('the server does not have the results of the unanswered writes', this.#cause)
      if (outcomes === null) return this.#finish(false)
      const hasGap = this.#settle(connection, outcomes, hadGap || !outcomes.isComplete)
      if (outcomes.restAfter === null) this.#finish(!hasGap && (this.#canFenceLost || this.#doubts.size === 0))
      else this.#queryOutcomes(connection, outcomes.restAfter, hasGap)
    })
  }

  #recordSupport(connection: Connection, { outcomes, requestBytesMax }: ServerReport): void {
    connection.serverBytesMax = requestBytesMax ?? Number.POSITIVE_INFINITY
    this.knowsRequestLimit = requestBytesMax !== null
    this.#canFenceCurrent = outcomes !== null
    this.#movesEarly = outcomes !== null
    if (this.#movesEarly) connection.allowProbes()
  }

  #isFirstDoubtInGap({ isComplete, list }: WriteOutcomesReply): boolean {
    const [first] = this.#doubts.keys()
    return !isComplete && first !== undefined && !list.some(({ xid }) => xid === first)
  }

  /**
   * Whether to try another server for missing write outcomes, which a member lacks after loading a snapshot, or never reports. Only
   * servers that replied count as tried. The first call always returns true, because one address may stand for several members.
   */
  #shouldLeave(server: HostPort, skipped: Iterable<HostPort>): boolean {
    this.#serversWithGap.push(server)
    return this.#serversWithGap.length === 1 || this.#mayFindOther([...this.#serversWithGap, ...skipped])
  }

  /** Settles the writes that have outcomes. Returns whether the server may lack records after the last settled write. */
  #settle(connection: Connection, { list }: WriteOutcomesReply, hasGapBefore: boolean): boolean {
    let hasGap = hasGapBefore
    const doubts = this.#doubts.values()
    for (const { xid, wireCode, body } of list) {
      const request = this.#doubts.get(xid)
      if (request === undefined) continue
      // Reject earlier writes that have no outcome (unrecorded or refused), because resending them would reorder the writes.
      for (let earlier = doubts.next().value; earlier !== undefined && earlier !== request; earlier = doubts.next().value) {
        this.#doubts.delete(earlier.xid)
        const mayHaveBeenApplied = hasGap || !this.#canFenceLost
        if (!mayHaveBeenApplied) this.#ineffective.add(earlier)
        this.#reject(earlier, mayHaveBeenApplied)
      }
      this.#doubts.delete(xid)
      hasGap = false
      if (isRefusal(request, wireCode, body === null ? null : new ByteReader(body))) this.#ineffective.add(request)
      if (body === null) this.#reject(request, true)
      else connection.deliver(request, wireCode, new ByteReader(body))
    }
    return hasGap
  }

  /** Resends or rejects the remaining requests. Writes are resent only if `areUnapplied`: none of them can have been applied. */
  #finish(areUnapplied: boolean): void {
    const repeated: AnyRequest[] = []
    const isGivenUp = this.#oldestLossCount > REPEATS_MAX && this.#oldest?.status !== RequestStatus.settled
    const overtaken = this.#overtakenReads(areUnapplied)
    for (const { request, isInDoubt } of this.#lost.splice(0)) {
      if (request.status === RequestStatus.settled) continue
      if (overtaken.has(request)) request.fail(overtakenReadError(request, this.#cause))
      else if (isGivenUp || (request.operation.isWrite && !areUnapplied)) this.#reject(request, isInDoubt && !areUnapplied)
      else {
        request.status = RequestStatus.waiting
        repeated.push(request)
      }
    }
    this.#doubts.clear()
    this.#ineffective.clear()
    this.#isQuerying = false
    this.#onRecovered(repeated)
  }

  /** The lost reads that could see a later write. The writes that are still in doubt do not count if `areUnapplied`. */
  #overtakenReads(areUnapplied: boolean): Set<AnyRequest> {
    const overtaken = new Set<AnyRequest>()
    const laterEffects = new Set<string>()
    for (const { request, isInDoubt } of [...this.#lost].reverse()) {
      if (!request.operation.isWrite) {
        if (dependenciesOf(request).some((key) => laterEffects.has(key))) overtaken.add(request)
      } else if (isInDoubt && !this.#ineffective.has(request) && !(areUnapplied && this.#doubts.has(request.xid)))
        for (const key of effectsOf(request)) laterEffects.add(key)
    }
    return overtaken
  }

  #send<Body, Result>(
    connection: Connection,
    operation: Operation<Body, Result>,
    body: Body,
    done: (result: Result) => void,
    first: AnyRequest | null = null,
  ): void {
    this.#isQuerying = true
    const failed = (error: ZooKeeperError): void => {
      if (!connection.isOpen || !this.#isQuerying) return
      // The waiting call would have failed with the same authentication error. Pass it on, so the caller sees why the session ends.
      if (error.wireCode === ErrorCode.SESSION_CLOSED_REQUIRE_SASL_AUTH && first !== null)
        return connection.deliver(first, error.wireCode, new ByteReader(new Uint8Array(0)))
      // A delayed earlier connect request has reached another server, and moved the session to that server.
      if (error.code === 'SESSION_MOVED') connection.fail('the session has moved to another server', error)
      else this.#finish(false)
    }
    connection.send(internalRequest(operation, body, done, failed))
  }

  #reject(request: AnyRequest, mayHaveBeenApplied: boolean): void {
    if (request.status !== RequestStatus.settled) request.abandon('CONNECTION_LOSS', mayHaveBeenApplied, this.#cause)
  }
}

/**
 * Judges by paths and data, because encoding each write twice would be slow. A reconfig is left out: it is not repeatable with
 * `retryWrites` either.
 */
function isLargeWrite({ operation, serverPath, body }: AnyRequest): boolean {
  if (!operation.isWrite || operation.endsWithConnection === true) return false
  const dataSize = (part: unknown): number => Object(part).data?.length ?? Object(part).create?.data?.length ?? 0
  const size =
    operation.op === Op.multi
      ? (body as readonly MultiOp[]).reduce((sum, part) => sum + part.serverPath.length + dataSize(part), 0)
      : serverPath.length + dataSize(body)
  return size > SMALL_WRITE_BYTES
}

/** Whether a reply or an outcome says that the write failed. A multi that fails has the code OK, and errors as its results. */
export function isRefusal({ operation }: AnyRequest, wireCode: number, body: ByteReader | null): boolean {
  if (wireCode !== ErrorCode.OK) return true
  return operation.op === Op.multi && body !== null && body.remaining() >= 4 && body.view.getInt32(body.position) === Op.error
}
