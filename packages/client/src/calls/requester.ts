import { invalidPathErrorOrNull } from '../argument-values.ts'
import { isExpectingErrors, withCallerFrames } from '../caller-stack.ts'
import type { Chroot } from '../chroot.ts'
import type { Operation } from '../operations/operation.ts'
import type { OperationOptions, WatchOptions } from '../options.ts'
import { retries } from '../retry.ts'
import type { Session } from '../session/session.ts'
import { type EventPathMapper, identityPathMapper } from '../watch/event-path-mapper.ts'
import { type RetryContext, retryPolicyOf, withRetries } from './retry-loop.ts'

/** Turns API calls into requests: validates the path, prepends the chroot, and retries according to the call's options. */
export class Requester {
  readonly #session: Session
  readonly #chroot: Chroot
  readonly #context: RetryContext
  readonly #mapPaths: EventPathMapper
  /** Whether the client's default policy retries. */
  readonly #hasRetries: boolean

  constructor(session: Session, chroot: Chroot, context: RetryContext, mapPaths: EventPathMapper = identityPathMapper) {
    this.#mapPaths = mapPaths
    this.#session = session
    this.#chroot = chroot
    this.#context = context
    this.#hasRetries = context.retry !== retries.none
  }

  /** Sends a read for a path. This is the hot path: without retries it returns the request's own promise. */
  read<Result>(operation: Operation<undefined, Result>, path: string, options: WatchOptions | undefined): Promise<Result> {
    const problem = invalidPathErrorOrNull(path)
    if (problem !== null) return Promise.reject(problem)
    const serverPath = this.#chroot.toServer(path)
    const watch = options?.watch === undefined ? null : this.#mapPaths(options.watch)
    if (!this.#isRetried(options))
      return this.#session.request(operation, path, serverPath, undefined, watch, options, !isExpectingErrors)
    return withCallerFrames(
      this.repeat(true, options, (limits) => this.#session.request(operation, path, serverPath, undefined, watch, limits)),
      this.#session.errors.rethrow,
    )
  }

  /** Sends a write for a path. Rejects with the error of `makeBody` if the call's arguments are invalid. */
  write<Body, Result>(
    operation: Operation<Body, Result>,
    path: string,
    options: OperationOptions,
    makeBody: () => Body,
  ): Promise<Result> {
    const problem = invalidPathErrorOrNull(path)
    if (problem !== null) return Promise.reject(problem)
    let body: Body
    try {
      body = makeBody()
    } catch (error) {
      return Promise.reject(error)
    }
    const serverPath = this.#chroot.toServer(path)
    if (!this.#isRetried(options))
      return this.#session.request(operation, path, serverPath, body, null, options, !isExpectingErrors)
    return withCallerFrames(
      this.repeat(false, options, (limits) => this.#session.request(operation, path, serverPath, body, null, limits)),
      this.#session.errors.rethrow,
    )
  }

  /** Sends a read that has no path. */
  request<Body, Result>(operation: Operation<Body, Result>, body: Body, options: OperationOptions | undefined): Promise<Result> {
    return this.repeat(true, options, (limits) => this.#session.request(operation, null, '', body, null, limits))
  }

  /** Calls `attempt` until it succeeds, the retry policy gives up, or the deadline passes. */
  repeat<Result>(
    isIdempotent: boolean,
    options: OperationOptions | undefined,
    attempt: (limits: OperationOptions) => Promise<Result>,
  ): Promise<Result> {
    return this.#isRetried(options) ? withRetries(this.#context, isIdempotent, options, attempt) : attempt(options ?? {})
  }

  #isRetried(options: OperationOptions | undefined): boolean {
    if (options?.retry === undefined) return this.#hasRetries
    return retryPolicyOf(this.#context, options) !== retries.none
  }
}
