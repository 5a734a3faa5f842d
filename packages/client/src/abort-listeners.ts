import { callCatchingErrors, messageOf } from './callback-errors.ts'
import { warn } from './warning-logger.ts'

/** The listeners of each signal. The keys are weak, so an entry lives no longer than the caller's signal. */
const waiting = new WeakMap<AbortSignal, AbortListeners>()

/** All callbacks of one signal, behind a single listener. */
class AbortListeners {
  readonly #signal: AbortSignal
  readonly #callbacks = new Set<() => void>()

  constructor(signal: AbortSignal) {
    this.#signal = signal
  }

  add(callback: () => void): void {
    if (this.#callbacks.size === 0) this.#signal.addEventListener('abort', this.#onAbort)
    this.#callbacks.add(callback)
  }

  delete(callback: () => void): void {
    if (!this.#callbacks.delete(callback) || this.#callbacks.size > 0) return
    this.#signal.removeEventListener('abort', this.#onAbort)
    waiting.delete(this.#signal)
  }

  readonly #onAbort = (): void => {
    // A callback may remove other callbacks while this loop runs. Removed callbacks are not called.
    for (const callback of this.#callbacks) {
      this.delete(callback)
      callCatchingErrors(callback, (error) => warn(`a callback of whenAborted failed: ${messageOf(error)}`, null))
    }
  }
}

/**
 * Calls `callback` once when the signal is aborted. If the signal is already aborted, the callback is never called, so callers
 * must check that first. Returns a function that removes the callback.
 *
 * One signal may cancel thousands of operations. With one listener per operation, platforms would warn of a leak, and removing a
 * listener would be slow. So all callbacks of a signal share one listener.
 */
export function whenAborted(signal: AbortSignal | undefined, callback: () => void): () => void {
  if (signal === undefined || signal.aborted) return () => undefined
  // The wrapper lets the same callback be registered twice.
  const wrapper = (): void => callback()
  const listeners = waiting.get(signal) ?? new AbortListeners(signal)
  waiting.set(signal, listeners)
  listeners.add(wrapper)
  return () => listeners.delete(wrapper)
}
