/** Calls that have reserved a position in the order of requests, but have not made their request yet. They must not throw. */
export class DeferredCalls {
  readonly #calls = new Set<() => void>()

  /** Returns a function that withdraws the call. */
  add(call: () => void): () => void {
    this.#calls.add(call)
    return () => void this.#calls.delete(call)
  }

  /** Runs the calls in order. */
  run(): void {
    const calls = [...this.#calls]
    this.#calls.clear()
    for (const call of calls) call()
  }

  /** Runs the calls until none is left, including those that are deferred meanwhile. */
  drain(): void {
    while (this.#calls.size > 0) this.run()
  }
}
