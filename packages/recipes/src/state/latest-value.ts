import { whenAborted } from '@tskeeper/client'

/** Holds the latest of a series of values. A slow reader skips values but always gets the last, so no queue builds up. */
export class LatestValue<T> {
  #value: T
  #revision = 0
  #isEnded = false
  #failure: { readonly error: unknown } | null = null
  readonly #waiting = new Set<() => void>()

  constructor(value: T) {
    this.#value = value
  }

  get value(): T {
    return this.#value
  }

  get isEnded(): boolean {
    return this.#isEnded
  }

  set(value: T): void {
    if (this.#isEnded) return
    this.#value = value
    this.#revision += 1
    this.#wake()
  }

  /** Ends the series. Readers get the last value and then finish. */
  end(): void {
    this.#isEnded = true
    this.#wake()
  }

  /** Ends the series with an error. Readers get the last value and then the error. */
  fail(error: unknown): void {
    if (this.#isEnded) return
    this.#failure = { error }
    this.end()
  }

  /** Yields the current value, and the latest one after each change. Ends when the signal is aborted or the series ends. */
  async *values(signal?: AbortSignal): AsyncGenerator<T, void, undefined> {
    let seen = -1
    while (signal?.aborted !== true) {
      if (seen !== this.#revision) {
        seen = this.#revision
        yield this.#value
      } else if (this.#isEnded) {
        if (this.#failure !== null) throw this.#failure.error
        return
      } else {
        await this.#next(signal)
      }
    }
  }

  #next(signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        this.#waiting.delete(wake)
        stopListening()
        resolve()
      }
      this.#waiting.add(wake)
      const stopListening = whenAborted(signal, wake)
    })
  }

  #wake(): void {
    for (const wake of [...this.#waiting]) wake()
  }
}
