import type { ZooKeeper } from '@tskeeper/client'
import * as checks from '@tskeeper/client/internal/argument-checks'
import {
  ACL_OPTION_RULES,
  CLEANUP_METHOD_SIGNATURE,
  checkRecipeArguments,
  rules,
  WAIT_METHOD_SIGNATURE,
  WAIT_OPTIONS_RULE,
  waitOptionsRule,
} from '../argument-rules.ts'
import type { AccessOptions } from '../nodes/acl-options.ts'
import { type CleanupOptions, type WaitOptions, withRecipeTimeout } from '../session/cancellation.ts'
import { AtomicValue } from './atomic-value.ts'
import { integerCodec, integerRule } from './codec.ts'
import { CombinedAdds } from './combined-adds.ts'

const OPTIONS = rules.options({
  initial: integerRule,
  ...ACL_OPTION_RULES,
})
const BY_ONE = waitOptionsRule({}, { 'by amount delta step': 'use add(difference)' })

/**
 * A counter that many clients share: a whole number of any size.
 *
 * **Guarantees and failure modes** are those of `AtomicValue`: an increment takes place exactly once or, when the call rejects,
 * at most once. The result is the value right after the call's own change.
 *
 * **Cost.** Adds that wait in the same object share one write, so use one object for each counter. They apply in call order, and each
 * gets its own result. If one is cancelled or refused, the others go on. A cancelled add has `mayHaveBeenApplied` only if its write
 * was already sent.
 *
 * **Layout**: as `AtomicValue`, the number as decimal text, like kazoo's Counter.
 *
 * ```ts
 * const counter = new AtomicCounter(zk, '/visits')
 * await counter.add(1n)
 * ```
 */
export class AtomicCounter implements AsyncDisposable {
  readonly path: string
  readonly #zk: ZooKeeper
  readonly #value: AtomicValue<bigint>
  readonly #adds: CombinedAdds

  static {
    checks.checkMethods(
      AtomicCounter.prototype,
      'AtomicCounter.',
      {
        get: WAIT_METHOD_SIGNATURE,
        add: { rejects: { difference: integerRule, options: WAIT_OPTIONS_RULE } },
        increment: { rejects: { options: BY_ONE } },
        decrement: { rejects: { options: BY_ONE } },
        compareAndSet: { rejects: { expected: integerRule, value: integerRule, options: WAIT_OPTIONS_RULE } },
        close: CLEANUP_METHOD_SIGNATURE,
      },
      (self) => self.#zk,
    )
  }

  constructor(zk: ZooKeeper, path: string, options: AccessOptions & { readonly initial?: bigint } = {}) {
    ;[options = {}] = checkRecipeArguments('AtomicCounter', { options: OPTIONS }, [zk, path, options])
    this.#value = new AtomicValue(zk, path, { ...options, codec: integerCodec, initial: options.initial ?? 0n })
    this.#adds = new CombinedAdds(zk, this.#value)
    this.path = path
    this.#zk = zk
  }

  async get(options?: WaitOptions): Promise<bigint> {
    return (await this.#value.get(options)).value
  }

  /** Adds a number, which may be negative, and returns the new value. */
  async add(difference: bigint, options?: WaitOptions): Promise<bigint> {
    return await this.#adds.add(difference, options)
  }

  increment(options?: WaitOptions): Promise<bigint> {
    return this.add(1n, options)
  }

  decrement(options?: WaitOptions): Promise<bigint> {
    return this.add(-1n, options)
  }

  /** Sets the counter to `value` if it currently equals `expected`. Returns whether it did. */
  compareAndSet(expected: bigint, value: bigint, options?: WaitOptions): Promise<boolean> {
    return withRecipeTimeout(this.#zk, `changing ${this.path}`, options, async (signal) => {
      for (;;) {
        const now = await this.#value.get({ signal })
        if (now.value !== expected) return false
        if ((await this.#value.compareAndSet(now.version, value, { signal })) !== null) return true
      }
    })
  }

  /** See `AtomicValue.close`. */
  close(options?: CleanupOptions): Promise<void> {
    return this.#value.close(options)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}
