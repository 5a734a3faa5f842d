import { isZooKeeperError, whenAborted } from '@tskeeper/client'
import { checks } from '../arguments.ts'

/**
 * An abort signal that reports the loss of a lease.
 *
 * After a process pause (a long computation, a debugger, system sleep), the holder's code continues before any timer or event
 * runs. So `aborted`, `reason` and `throwIfAborted` check for a loss themselves. Listeners, and signals derived with
 * `AbortSignal.any`, are otherwise notified when the timers run.
 */
export class LossSignal {
  readonly #controller = new AbortController()
  readonly #look: () => void
  #isAborted = false

  /** `look` checks for a loss and calls `abort` if it finds one. */
  constructor(look: () => void) {
    this.#look = look
    const { signal } = this.#controller
    const native = AbortSignal.prototype
    const ask = (name: 'aborted' | 'reason'): PropertyDescriptor => ({
      configurable: true,
      get: () => {
        this.#lookUnlessAborted()
        return Reflect.get(native, name, signal)
      },
    })
    const throwIfAborted = (): void => {
      this.#lookUnlessAborted()
      native.throwIfAborted.call(signal)
    }
    Object.defineProperties(signal, {
      aborted: ask('aborted'),
      reason: ask('reason'),
      throwIfAborted: { configurable: true, value: throwIfAborted },
    })
  }

  get signal(): AbortSignal {
    return this.#controller.signal
  }

  /** Only the first call has an effect. */
  abort(reason: unknown): void {
    if (this.#isAborted) return
    this.#isAborted = true
    this.#controller.abort(reason)
  }

  #lookUnlessAborted(): void {
    if (!this.#isAborted) this.#look()
  }
}

/**
 * Like `AbortSignal.any` for two signals, but reading it also triggers their loss checks. Dispose of it to remove its listeners.
 */
export function eitherSignal(one: AbortSignal, other: AbortSignal): Disposable & { readonly signal: AbortSignal } {
  const both = [one, other]
  const look = (): void => {
    const aborted = both.find((signal) => signal.aborted)
    if (aborted !== undefined) loss.abort(aborted.reason)
  }
  const loss = new LossSignal(look)
  const stops = both.map((signal) => whenAborted(signal, look))
  look()
  return {
    signal: loss.signal,
    [Symbol.dispose]: () => {
      for (const stop of stops) stop()
    },
  }
}

/** Whether an error was probably caused by the aborted signal, and not by a bug. */
export function isConsequence(error: unknown, signal: AbortSignal): boolean {
  if (!signal.aborted) return false
  if (error === signal.reason || isZooKeeperError(error)) return true
  return checks.inspected(() => error instanceof Error && (error.name === 'AbortError' || error.cause === signal.reason), false)
}
