import { until } from '../../support/waiting.ts'
import { check } from './findings.ts'

/** The maximum time until a holder learns that it has lost the lock. A disconnected client relies on its own clock. */
const TOLD_MS = 30_000

/** The result of a holder's write. */
export type Verdict = 'accepted' | 'refused'

/**
 * The resource behind a lock or an election. It knows only the fencing tokens, and accepts a write if its token is not below the
 * largest one so far. Any storage can do that, and it must be enough.
 */
export class GuardedResource {
  #largest = 0n
  /** The current holder; null for none. */
  #inside: { readonly token: bigint; readonly signal: AbortSignal } | null = null
  accepted = 0
  refused = 0
  /** The number of holders that started while an earlier holder, which had lost the lock, was still working. */
  overtaken = 0

  /**
   * One access by a holder. The resource must accept a valid holder, and no other holder may be valid at the same time. From then
   * on the resource rejects smaller tokens.
   */
  async visit(token: bigint, signal: AbortSignal, work: () => Promise<void>): Promise<void> {
    const first = this.#write(token)
    check(first === 'accepted' || signal.aborted, `a valid holder has the stale token ${token}, after ${this.#largest}`)
    const other = this.#inside
    if (other !== null && first === 'accepted') {
      check(other.token < token, `${token} was granted while the larger ${other.token} was held`)
      this.overtaken += 1
    }
    const own = { token, signal }
    if (first === 'accepted') this.#inside = own
    await work()
    const last = this.#write(token)
    check(last === 'accepted' || this.#largest > token, `a write with the largest token ${token} was refused`)
    if (this.#inside === own) this.#inside = null
    // An overtaken holder must be notified, because it lost the lock before the next holder acquired it.
    if (last === 'refused')
      await until(
        () => signal.aborted,
        () => `the holder of ${token} was overtaken but was not notified`,
        TOLD_MS,
      )
  }

  #write(token: bigint): Verdict {
    if (token < this.#largest) {
      this.refused += 1
      return 'refused'
    }
    this.#largest = token
    this.accepted += 1
    return 'accepted'
  }
}
