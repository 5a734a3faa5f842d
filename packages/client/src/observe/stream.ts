import { whenAborted } from '../abort-listeners.ts'
import { asError } from '../callback-errors.ts'
import { rejectWithCallerFrames } from '../caller-stack.ts'
import { EXPIRY_REMEDY } from '../connection/request.ts'
import { isZooKeeperError, ZooKeeperError } from '../errors.ts'
import type { Session } from '../session/session.ts'
import type { WatchEvent, WatchFn, WatchHandle } from '../watch/watch-event.ts'

/** The most values queued for a slow consumer. */
const WAITING_MAX = 10_000

/** The callbacks of a pending `next`. */
interface Taker<T> {
  readonly resolve: (result: IteratorResult<T>) => void
  readonly reject: (error: Error) => void
}

/**
 * A queue that a producer pushes to and a `for await` loop reads from. When the queue is full, its contents are replaced by the
 * result of `overflow`.
 */
export class Stream<T> implements AsyncIterableIterator<T> {
  readonly #overflow: (waiting: readonly T[]) => T[]
  readonly #onEnd: () => void
  #values: T[] = []
  #takers: Taker<T>[] = []
  #error: Error | null = null
  #isEnded = false
  #stopListening: () => void = () => undefined

  constructor(overflow: (waiting: readonly T[]) => T[], onEnd: () => void) {
    this.#overflow = overflow
    this.#onEnd = onEnd
  }

  get isEnded(): boolean {
    return this.#isEnded
  }

  push(value: T): void {
    if (this.#isEnded) return
    const taker = this.#takers.shift()
    if (taker !== undefined) return taker.resolve({ done: false, value })
    this.#values.push(value)
    if (this.#values.length > WAITING_MAX) this.#values = this.#overflow(this.#values)
  }

  /** Ends the stream. The consumer still gets the queued values, and then `error` if there is one. */
  end(error: Error | null = null): void {
    if (this.#isEnded) return
    this.#isEnded = true
    this.#error = error
    this.#stopListening()
    for (const taker of this.#takers.splice(0)) this.#deliverEnd(taker)
    this.#onEnd()
  }

  /** Ends the stream without an error when the signal is aborted. */
  endOn(signal: AbortSignal | undefined): this {
    if (signal === undefined) return this
    this.#stopListening = whenAborted(signal, () => void this.return())
    if (signal.aborted) void this.return()
    if (this.#isEnded) this.#stopListening()
    return this
  }

  /** Not wrapped in `withCallerFrames`, whose microtask would let more results overtake an event. */
  next(): Promise<IteratorResult<T>> {
    const value = this.#values.shift()
    if (value !== undefined) return Promise.resolve({ done: false, value })
    return new Promise((resolve, reject) => {
      if (this.#isEnded) this.#deliverEnd({ resolve, reject })
      else this.#takers.push({ resolve, reject })
    })
  }

  /** Called when the consumer leaves the loop. Drops the queued values. */
  return(): Promise<IteratorResult<T>> {
    this.#values = []
    this.end()
    return Promise.resolve({ done: true, value: undefined })
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  /** The error is delivered only once. Later calls of `next` report the end of the iteration. */
  #deliverEnd({ resolve, reject }: Taker<T>): void {
    const error = this.#error
    this.#error = null
    if (error === null) resolve({ done: true, value: undefined })
    else if (isZooKeeperError(error)) rejectWithCallerFrames(resolve, reject, error)
    else reject(error)
  }
}

/** Creates the error that ends an iteration because the session has ended. */
export function sessionEndedError(state: string, path: string): ZooKeeperError {
  const code = state === 'expired' ? 'SESSION_EXPIRED' : state === 'auth-failed' ? 'AUTH_FAILED' : 'CLOSED'
  return new ZooKeeperError(
    code,
    `watching ${path} has ended: the client is ${state}${state === 'expired' ? EXPIRY_REMEDY : ''} (${code})`,
    { path },
  )
}

/**
 * Iterates over the events of a persistent watch. `addWatch` sets the watch, and the end of the iteration removes it.
 *
 * The iteration rejects when the session expires. It ends when the client is closed or the watch is removed. If the consumer is
 * too slow, one `gap` event replaces the queued events.
 */
export function watchStream(
  session: Session,
  path: string,
  signal: AbortSignal | undefined,
  addWatch: (listener: WatchFn) => Promise<WatchHandle>,
): AsyncIterable<WatchEvent> {
  let handle: WatchHandle | null = null
  const stream = new Stream<WatchEvent>(
    () => [{ type: 'gap', path, zxid: null, state: session.state }],
    () => void handle?.remove(),
  )
  const listener = (event: WatchEvent): void => {
    if (event.type !== 'none') stream.push(event)
    else stream.end(event.state === 'closed' ? null : sessionEndedError(event.state, path))
    // End the stream, because a removed watch gets no further event, not even at session expiry.
    if (event.type === 'persistent-watch-removed') stream.end()
  }
  addWatch(listener).then(
    (added) => {
      handle = added
      if (stream.isEnded) void added.remove()
    },
    (error: unknown) => {
      if (isZooKeeperError(error, 'CLOSED')) stream.end()
      else stream.end(asError(error))
    },
  )
  return stream.endOn(signal)
}
