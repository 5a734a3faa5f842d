import { whenAborted } from '../abort-listeners.ts'
import { messageOf } from '../callback-errors.ts'
import { rejectWithCallerFrames, resolveInOrder } from '../caller-stack.ts'
import { withoutFrames, ZooKeeperError } from '../errors.ts'
import type { Operation, RequestContent } from '../operations/operation.ts'
import type { OperationOptions, ReadOptions } from '../options.ts'
import type { WriteGuard } from '../recipe-hooks.ts'
import { afterDeadline, type DeadlineRuntime } from '../runtime/deadline.ts'
import type { WatchFn } from '../watch/watch-event.ts'

/** A guard, with its path including the chroot. */
export interface WriteGuardWithServerPath extends WriteGuard {
  readonly serverPath: string
}

/** The option that carries a guard. A symbol is not public, and survives when a subclass spreads the options. */
export const WRITE_GUARD_OPTION: unique symbol = Symbol.for('tskeeper.client.guard')

/** The option of a request that completes an earlier call, and is therefore sent while `close` waits: see `Session.holdClose`. */
export const PRECEDES_CLOSE_OPTION: unique symbol = Symbol('precedes close')

export interface RequestOptions extends ReadOptions {
  readonly [PRECEDES_CLOSE_OPTION]?: true
  readonly [WRITE_GUARD_OPTION]?: WriteGuardWithServerPath
}

/** The stages of a request. */
export const RequestStatus = {
  /** Waiting for a connection. `encoded` holds the body. */
  waiting: 0,
  /** Written to a connection's output buffer, and possibly sent. */
  written: 1,
  /** The promise is settled. A late reply is ignored. */
  settled: 2,
} as const
export type RequestStatus = (typeof RequestStatus)[keyof typeof RequestStatus]

/** A request and the callbacks of its promise. All instances have the same shape, because this is the hot path. */
export class Request<Body, Result> implements RequestContent<Body> {
  readonly operation: Operation<Body, Result>
  readonly path: string | null
  /** The path including the chroot. */
  readonly serverPath: string
  readonly body: Body
  readonly watch: WatchFn | null
  readonly #resolve: (result: Result) => void
  readonly #reject: (error: ZooKeeperError) => void
  xid = 0
  /** Who gets the outcome: the session's own callbacks, or a promise of the library or of the program. See `caller-stack.ts`. */
  recipient: 'session' | 'library' | 'program' = 'session'
  /** Gets the error before the recipient does: see `SessionErrors`. Null for the session's own requests. */
  errorObserver: { note(error: ZooKeeperError): void } | null = null
  /** Whether this is a linearizable read, which must be preceded by a `ReadFence`. */
  isLinearizable = false
  /** For a write whose node is checked before it is sent: see `WriteGuards`. */
  guard: WriteGuardWithServerPath | null = null
  /** The connection's `WriteGuards` that have cleared this write. It needs no further check on that connection. */
  passedGuards: object | null = null
  /** How many of the client's credentials were added before the call. The server gets the others after this request. */
  credentialCount = 0
  status: RequestStatus = RequestStatus.waiting
  /** Whether the request continues on the next connection if this one is lost: see `RequestRecovery`. */
  isRepeatable = false
  /** For a repeatable write: a zxid that its server had applied when the write was sent, or 0. */
  sentAfterZxid = 0
  /** When the request was handed to the transport, if it was the last of its batch. */
  sentMs: number | null = null
  /** The encoded body, while the request waits for a connection. A repeatable write keeps it until it settles. */
  encoded: Uint8Array | null = null
  /** Called once when the request settles, to remove timers and listeners. */
  onSettled: ((error: ZooKeeperError | null) => void) | null = null

  constructor(
    operation: Operation<Body, Result>,
    path: string | null,
    serverPath: string,
    body: Body,
    watch: WatchFn | null,
    resolve: (result: Result) => void,
    reject: (error: ZooKeeperError) => void,
  ) {
    this.operation = operation
    this.path = path
    this.serverPath = serverPath
    this.body = body
    this.watch = watch
    this.#resolve = resolve
    this.#reject = reject
  }

  /** The operation and its path, for messages. */
  get subject(): string {
    return this.path === null ? this.operation.name : `${this.operation.name} ${this.path}`
  }

  isSettingWatch(serverPath: string): boolean {
    return this.watch !== null && this.serverPath === serverPath
  }

  succeed(result: Result): void {
    this.status = RequestStatus.settled
    this.encoded = null
    if (this.onSettled !== null) this.onSettled(null)
    if (this.recipient !== 'session') resolveInOrder(this.#resolve, result)
    else this.#resolve(result)
  }

  fail(error: ZooKeeperError): void {
    this.status = RequestStatus.settled
    this.encoded = null
    if (this.onSettled !== null) this.onSettled(error)
    this.errorObserver?.note(error)
    if (this.recipient === 'program') rejectWithCallerFrames(this.#resolve, this.#reject, error)
    else if (this.recipient === 'library') resolveInOrder(this.#reject, error)
    else this.#reject(error)
  }

  /**
   * Fails the request because no reply will arrive. `wasSent` says whether a server may have received it, and `isInCall` whether its
   * caller is still on the stack.
   */
  abandon(code: NoReplyErrorCode, wasSent: boolean, cause: Error | null, isInCall = false): void {
    const mayHaveBeenApplied = wasSent && this.operation.isWrite
    const reason =
      ABANDON_REASONS[code] + (code === 'SESSION_EXPIRED' && cause?.message.endsWith(EXPIRY_REMEDY) ? EXPIRY_REMEDY : '')
    const message = `${this.subject}: ${reason}${this.#outcome(mayHaveBeenApplied)} (${code})`
    const details = { path: this.path, wireCode: ABANDON_WIRE_CODES[code], mayHaveBeenApplied, cause: cause ?? undefined }
    this.fail(
      isInCall ? new ZooKeeperError(code, message, details) : withoutFrames(() => new ZooKeeperError(code, message, details)),
    )
  }

  /** Returns the message suffix that says whether a write may have taken effect. Empty for reads. */
  #outcome(mayHaveBeenApplied: boolean): string {
    if (!this.operation.isWrite) return ''
    return mayHaveBeenApplied ? '; it may have been carried out' : '; it was not carried out'
  }

  /** Fails the request after a timeout or an abort. */
  giveUp(code: 'TIMEOUT' | 'ABORTED', reason: string, cause: unknown, isInCall = false): void {
    const mayHaveBeenApplied = this.status === RequestStatus.written && this.operation.isWrite
    const message = `${this.subject}: ${reason}${this.#outcome(mayHaveBeenApplied)} (${code})`
    const details = { path: this.path, mayHaveBeenApplied, cause }
    this.fail(
      isInCall ? new ZooKeeperError(code, message, details) : withoutFrames(() => new ZooKeeperError(code, message, details)),
    )
  }
}

/** A request of any operation, for queues. */
export type AnyRequest = Request<unknown, unknown>

/** Creates an internal request of the session. It has no path, and callbacks instead of a promise. */
export function internalRequest<Body, Result>(
  operation: Operation<Body, Result>,
  body: Body,
  done: (result: Result) => void,
  failed: (error: ZooKeeperError) => void,
): AnyRequest {
  return new Request(operation, null, '', body, null, done, failed) as unknown as AnyRequest
}

/** The reasons why a request gets no reply. */
export type NoReplyErrorCode = 'CONNECTION_LOSS' | 'SESSION_EXPIRED' | 'AUTH_FAILED' | 'CLOSED'

const ABANDON_REASONS = {
  CONNECTION_LOSS: 'the connection was lost',
  SESSION_EXPIRED: 'the session has expired',
  AUTH_FAILED: 'the server refused the credentials',
  CLOSED: 'the client is closed',
} as const

/** Ends the message of an expiry that the client does not recover from. */
export const EXPIRY_REMEDY = '; create a new client, or connect with { renewSession: true }'

const ABANDON_WIRE_CODES = { CONNECTION_LOSS: -4, SESSION_EXPIRED: -112, AUTH_FAILED: -115, CLOSED: null } as const

/** The error for an oversized request. It is not sent, because the server would close the connection. */
export function requestTooLargeError(request: AnyRequest, length: number, lengthMax: number, server?: string): ZooKeeperError {
  const limit = server === undefined ? `servers accept ${lengthMax}` : `the server ${server} accepts ${lengthMax}`
  return new ZooKeeperError(
    'REQUEST_TOO_LARGE',
    `${request.subject}: the request has ${length} bytes, but ${limit} (jute.maxbuffer); it was not sent`,
    { path: request.path },
  )
}

/** The error for a reply that the client refuses to receive. It is not retryable, because the next reply would be as long. */
export function replyTooLargeError({ subject, path, operation }: AnyRequest, length: number, lengthMax: number): ZooKeeperError {
  const outcome = operation.isWrite ? '; the write may have been carried out' : ''
  const message = `${subject}: the reply has ${length} bytes, but maxReplyBytes is ${lengthMax}${outcome} (REPLY_TOO_LARGE)`
  return withoutFrames(() => new ZooKeeperError('REPLY_TOO_LARGE', message, { path, mayHaveBeenApplied: operation.isWrite }))
}

/** Why a read is not sent again, and what its caller can do. */
const OVERTAKEN_READ_TEXT =
  'the read is not repeated, because a later write of this client may have changed its result; call again to read the present state'

export function overtakenReadError({ subject, path }: AnyRequest, cause: Error | null): ZooKeeperError {
  const message = `${subject}: the connection was lost; ${OVERTAKEN_READ_TEXT} (CONNECTION_LOSS)`
  const details = { path, wireCode: ABANDON_WIRE_CODES.CONNECTION_LOSS, cause: cause ?? undefined }
  return withoutFrames(() => new ZooKeeperError('CONNECTION_LOSS', message, details))
}

/** The error for arguments that cannot be encoded, which callers without TypeScript can pass. */
export function requestEncodingError(request: AnyRequest, cause: unknown): ZooKeeperError {
  const reason = messageOf(cause)
  return new ZooKeeperError('BAD_ARGUMENTS', `${request.subject}: the arguments cannot be encoded: ${reason}; it was not sent`, {
    path: request.path,
    cause,
  })
}

const ABORT_REASON = 'aborted by the caller'

/** Makes a request fail when its signal is aborted or its deadline passes. */
export function applySignalAndDeadline(
  request: AnyRequest,
  options: OperationOptions,
  deadlineMs: number | null,
  runtime: DeadlineRuntime,
): void {
  const { signal } = options
  if (signal?.aborted === true) return request.giveUp('ABORTED', ABORT_REASON, signal.reason, true)
  const timer = afterDeadline(runtime, deadlineMs, () =>
    request.giveUp('TIMEOUT', `no answer within ${Math.round(deadlineMs ?? 0)} ms`, undefined),
  )
  const onAbort = (): void => {
    if (request.status !== RequestStatus.settled) request.giveUp('ABORTED', ABORT_REASON, signal?.reason)
  }
  const stopListening = whenAborted(signal, onAbort)
  const settled = request.onSettled
  request.onSettled = (error) => {
    timer?.cancel()
    stopListening()
    settled?.(error)
  }
}
