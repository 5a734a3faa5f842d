// Slows down password guessing. After its third wrong password an address must wait, twice as long each time, up to a minute.

import type { Clock } from '../runtime/runtime.ts'

const FREE_ATTEMPTS = 3
const PENALTY_MS = 1000
const PENALTY_MS_MAX = 60_000
/** An address's count is reset after this long without a wrong password. */
const MEMORY_MS = 15 * 60_000
/** Beyond this number, the oldest addresses are dropped. */
const ADDRESSES_MAX = 1024

export class PasswordThrottle {
  private readonly clock: Clock
  private readonly failures = new Map<string, { readonly count: number; readonly untilMs: number }>()

  constructor(clock: Clock) {
    this.clock = clock
  }

  /**
   * Returns an error message if the address must wait, otherwise null. Do not check the password of an address that must wait.
   */
  refusalOf(address: string): string | null {
    const waitMs = (this.failures.get(address)?.untilMs ?? 0) - this.clock.monotonicMs()
    return this.failures.has(address) && waitMs > 0
      ? `Too many wrong passwords. Try again in ${Math.ceil(waitMs / 1000)} s.`
      : null
  }

  record(address: string): void {
    const nowMs = this.clock.monotonicMs()
    const last = this.failures.get(address)
    const count = last === undefined || nowMs - last.untilMs > MEMORY_MS ? 1 : last.count + 1
    const penaltyMs = count < FREE_ATTEMPTS ? 0 : Math.min(PENALTY_MS * 2 ** (count - FREE_ATTEMPTS), PENALTY_MS_MAX)
    this.failures.delete(address)
    this.failures.set(address, { count, untilMs: nowMs + penaltyMs })
    const [oldest = ''] = this.failures.keys()
    if (this.failures.size > ADDRESSES_MAX) this.failures.delete(oldest)
  }

  /**
   * Resets an address's count. Use it only where all users share one password. Otherwise an attacker could reset the count
   * between guesses by logging in with their own account.
   */
  forget(address: string): void {
    this.failures.delete(address)
  }
}
