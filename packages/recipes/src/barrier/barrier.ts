import { type Acl, afterChange, type DataInput, isZooKeeperError, type ZooKeeper } from '@tskeeper/client'
import * as checks from '@tskeeper/client/internal/argument-checks'
import { pinAdvice } from '@tskeeper/client/internal/calls/pin-refusals'
import {
  ACL_OPTIONS_RULE,
  checkRecipeArguments,
  copiedDataRule,
  rules,
  WAIT_METHOD_SIGNATURE,
  WAIT_OPTIONS_RULE,
} from '../argument-rules.ts'
import { type AccessOptions, aclFromOptions } from '../nodes/acl-options.ts'
import { isContainer, pinContainer, pinOrWarn, validateRecipePath } from '../nodes/directory.ts'
import { writeUnlessNodeReplaced } from '../nodes/guarded-write.ts'
import { createAtMostOnce } from '../nodes/lost-write.ts'
import { createPersistentAtMostOnce, hasNeverHadData } from '../nodes/persistent.ts'
import { Cancellation, unlessAborted, type WaitOptions, withRecipeTimeout } from '../session/cancellation.ts'
import { isSessionExpiredError, retryAcrossSessions, untilConnected } from '../session/retry.ts'
import { watchNode } from '../session/shared-watch.ts'
import { WriteOutcomeTracker } from '../session/write-outcome-tracker.ts'

/**
 * A gate that blocks all waiting clients until it is opened.
 *
 * **Guarantees.** `wait` resolves only after the client has seen, since the call, that the gate's node is missing. Opening the
 * gate wakes all waiting clients. The gate does not belong to a session: it stays closed when the client that closed it dies.
 *
 * **Failure modes.** `wait` continues after a lost connection, and in the next session if there is one. Another client may close
 * the gate again before a waiter has returned. The gate stays closed until a client opens it, so use a deadline.
 * After a lost reply, `shut` and `open` never undo a later call of another client. If they cannot rule that out, they reject with
 * `mayHaveBeenApplied`.
 *
 * Both first read the gate, which takes one round trip that the client's later requests wait for. If another client opens and
 * shuts the gate before that read is answered, for example during an outage, `open` opens the new gate.
 *
 * **Layout**, that of Curator's DistributedBarrier: the gate is closed while the persistent node `<path>` exists. If `<path>`
 * is a container, `shut` adds the persistent child `_tskeeper_pin`, because servers would delete it with its last child.
 *
 * ```ts
 * const barrier = new Barrier(zk, '/migration')
 * await barrier.shut()
 * await migrate()
 * await barrier.open() // others: await barrier.wait()
 * ```
 */
export class Barrier {
  readonly path: string
  readonly #zk: ZooKeeper
  readonly #acl: readonly Acl[]

  static {
    checks.checkMethods(
      Barrier.prototype,
      'Barrier.',
      {
        shut: { rejects: { data: rules.optional(copiedDataRule), options: WAIT_OPTIONS_RULE } },
        open: WAIT_METHOD_SIGNATURE,
        wait: WAIT_METHOD_SIGNATURE,
      },
      (self) => self.#zk,
    )
  }

  constructor(zk: ZooKeeper, path: string, options: AccessOptions = {}) {
    ;[options = {}] = checkRecipeArguments('Barrier', { options: ACL_OPTIONS_RULE }, [zk, path, options])
    this.path = validateRecipePath(path)
    this.#zk = zk
    this.#acl = aclFromOptions(options)
  }

  /** Closes the gate, unless it is already closed. `data` is only informational. */
  shut(data: DataInput = '', options?: WaitOptions): Promise<void> {
    return withRecipeTimeout(this.#zk, `shutting ${this.path}`, options, (signal) =>
      WriteOutcomeTracker.reported(this.path, (changes) => this.#shut(data, changes, signal)),
    )
  }

  async #shut(data: DataInput, changes: WriteOutcomeTracker, signal: AbortSignal): Promise<void> {
    const zk = this.#zk
    const { path } = this
    const acl = this.#acl
    const createPin = (pin: string): Promise<unknown> =>
      createAtMostOnce(zk, pin, signal, (once) => changes.track(zk.create(pin, '', { ...once, acl })))
    for (;;) {
      const created = await createPersistentAtMostOnce(zk, { path, data, acl, changes, readsFirst: true }, signal)
      if (created === true) return
      try {
        const stat = await retryAcrossSessions(zk, signal, () => zk.exists(path))
        if (stat !== null) {
          const reply = await isContainer(zk, path, signal)
          const needsPin = reply ?? (hasNeverHadData(stat) && stat.cversion !== 0)
          return needsPin ? await (reply ? pinContainer : pinOrWarn)(zk, path, acl, createPin) : undefined
        }
      } catch (error) {
        // Without read permission we cannot tell whether the barrier node is a container, so do not add the child that keeps it alive.
        if (isZooKeeperError(error, 'NO_AUTH') && error.path === path) return
        if (isZooKeeperError(error, 'NO_AUTH') || isZooKeeperError(error, 'QUOTA_EXCEEDED')) {
          const risk = "the gate is shut, but without this pin it opens with the container's last child"
          throw afterChange(error, `${risk}: ${pinAdvice(error)}, and shut it again`)
        }
        if (!isZooKeeperError(error, 'NO_NODE')) throw error
      }
      if (created !== false) throw created.error()
    }
  }

  /** Opens the gate, unless it is already open. */
  open(options?: WaitOptions): Promise<void> {
    return withRecipeTimeout(this.#zk, `opening ${this.path}`, options, (signal) =>
      WriteOutcomeTracker.reported(this.path, (changes) => this.#open(changes, signal)),
    )
  }

  async #open(changes: WriteOutcomeTracker, signal: AbortSignal): Promise<void> {
    const zk = this.#zk
    const { path } = this
    try {
      await writeUnlessNodeReplaced(zk, path, signal, (once) => changes.track(zk.delete(path, { ...once, missingOk: true })))
    } catch (error) {
      // Ignore NO_NODE (the barrier is already open) and BAD_VERSION (it has been shut again).
      if (!isZooKeeperError(error, 'NO_NODE') && !isZooKeeperError(error, 'BAD_VERSION')) throw error
    }
  }

  /** Waits until the gate is open. Resolves immediately if it already is. */
  async wait(options?: WaitOptions): Promise<void> {
    using cancellation = new Cancellation(this.#zk, `waiting at ${this.path}`, options)
    const { signal } = cancellation
    for (;;) {
      try {
        const gate = await watchNode(this.#zk, this.path, signal)
        if (gate === null) return
        await unlessAborted(signal, gate.changed)
      } catch (error) {
        if (!isSessionExpiredError(error)) throw error
        await untilConnected(this.#zk, signal)
      }
    }
  }
}
