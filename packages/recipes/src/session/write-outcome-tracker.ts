import { afterChange, isZooKeeperError } from '@tskeeper/client'

/** The writes of one call. If the call fails after one of them may have taken effect, its error says so. */
export class WriteOutcomeTracker {
  #count = 0

  /** How many writes are under way, have succeeded, or have an unknown outcome. */
  get count(): number {
    return this.#count
  }

  /** Runs a call that passes its writes to `track`. */
  static async reported<T>(path: string, call: (changes: WriteOutcomeTracker) => Promise<T>): Promise<T> {
    const changes = new WriteOutcomeTracker()
    try {
      return await call(changes)
    } catch (error) {
      throw changes.#count > 0 ? markMaybeApplied(error, path) : error
    }
  }

  track<T>(write: Promise<T>): Promise<T> {
    this.#count += 1
    return write.catch((error: unknown) => {
      if (isZooKeeperError(error) && !error.mayHaveBeenApplied) this.#count -= 1
      throw error
    })
  }
}

/** Marks an error with `mayHaveBeenApplied`, for a call whose write may have taken effect or still may. */
export function markMaybeApplied(error: unknown, path: string): unknown {
  if (isZooKeeperError(error) && error.mayHaveBeenApplied) return error
  return afterChange(error, `the change of ${path} may still take effect`)
}
