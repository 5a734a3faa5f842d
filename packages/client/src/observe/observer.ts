import { whenAborted } from '../abort-listeners.ts'
import { rethrowWithCallerFrames } from '../caller-stack.ts'
import type { PersistentWatches } from '../calls/persistent-watches.ts'
import { abortableSleep } from '../calls/retry-loop.ts'
import { isZooKeeperError } from '../errors.ts'
import type { IterationOptions } from '../options.ts'
import { THROWS_IF_TOO_LARGE_OPTION } from '../recipe-hooks.ts'
import type { Session } from '../session/session.ts'
import { isFinalState } from '../state.ts'
import type { MissedValueFn } from '../watch/missed-events.ts'
import type { PersistentWatchMode, WatchEvent, WatchFn, WatchHandle } from '../watch/watch-event.ts'
import { sessionEndedError } from './stream.ts'

/** Delay before a failed read is retried. */
const READ_AGAIN_MS = 100

/** The state that an `Observer` watches and rereads, such as the data of a node. */
export interface ObservedSubject<T> {
  readonly path: string
  readonly serverPath: string
  readonly mode: PersistentWatchMode
  /** Handles a watch event. Returns whether the subject must be read again. */
  onEvent(event: WatchEvent): boolean
  /** Receives the values missed while disconnected. Undefined if this subject does not deliver them. */
  readonly onMissedValue?: MissedValueFn
  /** Whether the last `refresh` returned a missed value. Newer values may then follow without an event. */
  readonly isBehind?: boolean
  /**
   * Reads the subject and returns the next value, or null if nothing has changed. Throws a `ZooKeeperError` on failure. If
   * `oneShot` is not null, there is no persistent watch, and every read must set `oneShot` as its watch.
   */
  refresh(oneShot: WatchFn | null): Promise<T | null>
}

/** Servers before 3.6 close the connection when asked for a persistent watch, so each session tries only once. */
const sessionsWithoutPersistentWatches = new WeakSet<Session>()

/**
 * The iterator behind `observe`, `observeChildren` and `observeTree`. A persistent watch marks the subject as changed, and the
 * subject is read when the consumer asks for the next value. So a slow consumer skips values and builds no queue.
 *
 * `#mustRefresh` is cleared before a read begins. An event during the read triggers another read, so the last change is never
 * missed. With servers before 3.6, the reads set one-shot watches instead.
 */
export class Observer<T> implements AsyncIterableIterator<T> {
  readonly #session: Session
  readonly #watches: PersistentWatches
  readonly #subject: ObservedSubject<T>
  #handle: WatchHandle | null = null
  #oneShot: WatchFn | null = null
  #mustRefresh = true
  #isEnded = false
  readonly #throwsIfTooLarge: boolean
  #hasValue = false
  /** Ends the wait after a reply above `maxReplyBytes`. Null once a read has succeeded. */
  #tooLargeWait: AbortController | null = null
  #wake: (() => void) | null = null
  /** Ends the wait for a read, which without a connection can take a session timeout. */
  #abandonRefresh: (() => void) | null = null
  /** Serializes concurrent calls of `next`. */
  #steps: Promise<unknown> = Promise.resolve()
  #stopListening: () => void = () => undefined

  constructor(session: Session, watches: PersistentWatches, subject: ObservedSubject<T>, options: IterationOptions) {
    const { signal } = options
    this.#throwsIfTooLarge = THROWS_IF_TOO_LARGE_OPTION in options
    this.#session = session
    this.#watches = watches
    this.#subject = subject
    this.#stopListening = whenAborted(signal, () => void this.return())
    if (signal?.aborted === true) void this.return()
  }

  next(): Promise<IteratorResult<T>> {
    const step = this.#steps.then(() => this.#step())
    this.#steps = step.catch(() => undefined)
    const result: typeof step = step.catch((error: unknown) => {
      try {
        return rethrowWithCallerFrames(error)
      } finally {
        // An abandoned step must not end the process. This handler comes last, because V8 traces only promises that have a single one.
        result.catch(() => undefined)
      }
    })
    return result
  }

  async return(): Promise<IteratorResult<T>> {
    this.#end()
    this.#abandonRefresh?.()
    return { done: true, value: undefined }
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  async #step(): Promise<IteratorResult<T>> {
    while (!this.#isEnded) {
      if (!this.#mustRefresh) await new Promise<void>((resolve) => (this.#wake = resolve))
      if (this.#isEnded) break
      this.#mustRefresh = false
      const value = await new Promise<T | null>((resolve, reject) => {
        this.#abandonRefresh = () => resolve(null)
        this.#tryRefresh().then(resolve, reject)
      })
      if (this.#subject.isBehind === true) this.#mustRefresh = true
      if (value !== null && !this.#isEnded) return { done: false, value }
    }
    return { done: true, value: undefined }
  }

  /** Reads the subject. After a retryable error it returns null, and the caller tries again. */
  async #tryRefresh(): Promise<T | null> {
    try {
      if (this.#handle === null && this.#oneShot === null) await this.#begin()
      const value = await this.#subject.refresh(this.#oneShot)
      this.#hasValue = true
      this.#tooLargeWait = null
      return value
    } catch (error) {
      this.#mustRefresh = true
      if (this.#isEnded) return null
      const { state } = this.#session
      const isOver = isZooKeeperError(error) && error.category === 'session' && isFinalState(state)
      if (isOver && state === 'closed') this.#end()
      else if (isOver) this.#fail(sessionEndedError(state, this.#subject.path))
      else if (isZooKeeperError(error, 'REPLY_TOO_LARGE') && this.#hasValue && !this.#throwsIfTooLarge) await this.#pause(error)
      else if (!isZooKeeperError(error) || (!error.isRetryable && error.category !== 'session')) this.#fail(error)
      else await abortableSleep(this.#session.settings.runtime, READ_AGAIN_MS)
      return null
    } finally {
      if (this.#isEnded) this.#forgetOneShots()
    }
  }

  /** Waits after a reply above `maxReplyBytes`. Each such read costs the connection, so a change does not end the wait. */
  async #pause(error: unknown): Promise<void> {
    const { settings, negotiatedTimeoutMs } = this.#session
    if (this.#tooLargeWait === null) settings.logger.error(`observing ${this.#subject.path} has paused`, { error })
    const wait = (this.#tooLargeWait = new AbortController())
    const delayMs = Math.max(READ_AGAIN_MS, negotiatedTimeoutMs / 3)
    await abortableSleep(settings.runtime, delayMs, wait.signal).catch(() => undefined)
  }

  #fail(error: unknown): never {
    this.#end()
    throw error
  }

  async #begin(): Promise<void> {
    const { path, serverPath, mode, onMissedValue } = this.#subject
    if (sessionsWithoutPersistentWatches.has(this.#session)) {
      this.#oneShot = this.#watches.mapPaths((event) => this.#onOneShotEvent(event))
      return
    }
    try {
      const handle = await this.#watches.add(path, serverPath, mode, (event) => this.#onEvent(event), undefined, onMissedValue)
      this.#handle = handle
      if (this.#isEnded) await handle.remove()
    } catch (error) {
      if (!isZooKeeperError(error, 'UNIMPLEMENTED')) throw error
      sessionsWithoutPersistentWatches.add(this.#session)
      await this.#begin()
    }
  }

  /** Schedules a read after every event, because only a read sets the one-shot watch again. */
  #onOneShotEvent(event: WatchEvent): void {
    if (event.type === 'none') this.#tooLargeWait?.abort()
    this.#subject.onEvent(event.type === 'none' ? { ...event, type: 'gap' } : event)
    this.#mustRefresh = true
    this.#wakeUp()
  }

  /** ZooKeeper 3.4 cannot remove watches. Remove the callback locally, so that it does not keep this observer alive. */
  #forgetOneShots(): void {
    if (this.#oneShot !== null) this.#session.watches.table.removeOneShot(this.#oneShot)
  }

  #onEvent(event: WatchEvent): void {
    if (event.type === 'none' || event.type === 'persistent-watch-removed') {
      this.#handle = null
      this.#tooLargeWait?.abort()
      // Report a gap, because changes cause no events until the watch is set again.
      this.#subject.onEvent({ ...event, type: 'gap' })
    } else if (!this.#subject.onEvent(event)) return
    this.#mustRefresh = true
    this.#wakeUp()
  }

  #wakeUp(): void {
    const wake = this.#wake
    this.#wake = null
    wake?.()
  }

  #end(): void {
    if (this.#isEnded) return
    this.#isEnded = true
    this.#stopListening()
    this.#tooLargeWait?.abort()
    this.#wakeUp()
    this.#forgetOneShots()
    const handle = this.#handle
    this.#handle = null
    // A failure is harmless: the server drops the watch with the connection.
    void handle?.remove().catch(() => undefined)
  }
}
