import { isZooKeeperError, whenAborted, ZooKeeperError } from '@tskeeper/client'
import { inspected } from '@tskeeper/client/internal/callback-errors'
import { withoutFrames } from '@tskeeper/client/internal/errors'

const CHECK_LOSS = Symbol('look')

type LossCheckingSignal = AbortSignal & { [CHECK_LOSS](): void }

function lossCheckingGetter(name: 'aborted' | 'reason'): PropertyDescriptor {
  return {
    configurable: true,
    get(this: LossCheckingSignal): unknown {
      this[CHECK_LOSS]()
      return Reflect.get(AbortSignal.prototype, name, this)
    },
  }
}

/** All signals inherit these getters, because defining them on each signal would cost more than creating it. */
const LOSS_CHECKING_PROTOTYPE: object = Object.create(AbortSignal.prototype, {
  aborted: lossCheckingGetter('aborted'),
  reason: lossCheckingGetter('reason'),
  throwIfAborted: {
    configurable: true,
    // Bound, so that a program can pass it on as a callback.
    get(this: LossCheckingSignal): () => void {
      return () => {
        if (this.aborted) throw this.reason
      }
    },
  },
})

/**
 * An abort signal that reports the loss of a lease.
 *
 * After a process pause (a long computation, a debugger, system sleep), the holder's code continues before any timer or event
 * runs. So `aborted`, `reason` and `throwIfAborted` check for a loss themselves. Listeners, and signals derived with
 * `AbortSignal.any`, are otherwise notified when the timers run.
 */
export class LeaseLossSignal {
  readonly #checkLoss: () => void
  /** Created when the signal is first read. A signal and its reason cost more than a request, and many holders read neither. */
  #controller: AbortController | null = null
  #makeReason: (() => unknown) | null = null

  /** `checkLoss` checks for a loss and calls `abort` if it finds one. */
  constructor(checkLoss: () => void) {
    this.#checkLoss = checkLoss
  }

  get signal(): AbortSignal {
    this.#controller ??= this.#makeController()
    return this.#controller.signal
  }

  /** The same as `signal.aborted`. */
  get isAborted(): boolean {
    this.#checkUnlessAborted()
    return this.#makeReason !== null
  }

  /** Like `isAborted`, without a check for a loss. */
  get hasEnded(): boolean {
    return this.#makeReason !== null
  }

  /** Aborts the signal. Only the first call has an effect. */
  abort(reason: unknown): void {
    this.#abort(() => reason)
  }

  /** Aborts with the reason that the lease at `path` was released. */
  release(path: string): void {
    // A stack trace would cost more than the release.
    this.#abort(() => withoutFrames(() => new ZooKeeperError('ABORTED', `${path} was released`, { path })))
  }

  #abort(makeReason: () => unknown): void {
    if (this.#makeReason !== null) return
    this.#makeReason = makeReason
    this.#controller?.abort(makeReason())
  }

  #makeController(): AbortController {
    const controller = new AbortController()
    if (this.#makeReason !== null) controller.abort(this.#makeReason())
    else Object.setPrototypeOf(controller.signal, LOSS_CHECKING_PROTOTYPE)[CHECK_LOSS] = () => this.#checkUnlessAborted()
    return controller
  }

  #checkUnlessAborted(): void {
    if (this.#makeReason === null) this.#checkLoss()
  }
}

/**
 * Like `AbortSignal.any` for two signals, but reading it also triggers their loss checks. Dispose of it to remove its listeners.
 */
export function combineAbortSignals(one: AbortSignal, other: AbortSignal): Disposable & { readonly signal: AbortSignal } {
  const both = [one, other]
  const checkLoss = (): void => {
    const aborted = both.find((signal) => signal.aborted)
    if (aborted !== undefined) loss.abort(aborted.reason)
  }
  const loss = new LeaseLossSignal(checkLoss)
  const stops = both.map((signal) => whenAborted(signal, checkLoss))
  checkLoss()
  return {
    signal: loss.signal,
    [Symbol.dispose]: () => {
      for (const stop of stops) stop()
    },
  }
}

/** Whether an error was probably caused by the aborted signal, and not by a bug. */
export function isCausedByAbort(error: unknown, signal: AbortSignal): boolean {
  if (!signal.aborted) return false
  if (error === signal.reason || isZooKeeperError(error)) return true
  return inspected(() => error instanceof Error && (error.name === 'AbortError' || error.cause === signal.reason), false)
}
