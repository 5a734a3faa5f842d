import { type Acl, isZooKeeperError, retries, type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import * as checks from '@tskeeper/client/internal/argument-checks'
import { expectingErrors } from '@tskeeper/client/internal/caller-stack'
import {
  ACL_OPTIONS_RULE,
  checkRecipeArguments,
  copiedDataRule,
  namePrefixRule,
  rules,
  WAIT_METHOD_SIGNATURE,
  WAIT_OPTIONS_RULE,
} from '../argument-rules.ts'
import { type AccessOptions, aclFromOptions } from '../nodes/acl-options.ts'
import {
  childPath,
  isContainer,
  listDirectory,
  nodeNameOf,
  pinContainer,
  pinOrWarn,
  validateRecipePath,
} from '../nodes/directory.ts'
import { createPersistent } from '../nodes/persistent.ts'
import { createProtected, deleteGuaranteed } from '../nodes/protected-create.ts'
import { Cancellation, unlessAborted, type WaitOptions, withDefaultDeadline, withRecipeTimeout } from '../session/cancellation.ts'
import { retryAcrossSessions } from '../session/retry.ts'
import { WriteOutcomeTracker } from '../session/write-outcome-tracker.ts'

/** The name of a temporary child that is created and deleted in one transaction to obtain a zxid. */
const SCRATCH = '_tskeeper_number'
/** The error codes which mean that the temporary child cannot be created, although the node itself may be writable. */
const NO_SCRATCH: readonly string[] = ['NO_AUTH', 'NO_CHILDREN_FOR_EPHEMERALS', 'QUOTA_EXCEEDED']
/** The number that servers repeat once a directory's sequence counter is exhausted. */
const LAST_SEQUENCE = '2147483647'

/**
 * Numbers and names that are unique among all clients.
 *
 * **Guarantees.** Numbers are the zxids of writes at one path: unique in the whole life of the ensemble, growing in the order in
 * which the servers saw the requests, with gaps. They leave no nodes behind, and a lost answer only skips a number. Names are
 * those of sequential nodes: each name exists as a node, created once, until a client deletes it.
 *
 * **Failure modes.** The calls continue after lost connections and expired sessions. An ensemble that is restored from an old
 * backup gives numbers a second time. A directory can give 2^31 - 1 names; then `nextName` rejects with `BAD_ARGUMENTS`.
 *
 * **Layout**: `<path>`, persistent and empty, is written for numbers; `<path>/_c_<uuid>-<prefix><number>` are the names' nodes.
 * If `<path>` is a container, `nextName` adds the persistent child `_tskeeper_pin`, because servers would delete it with its last child.
 * If `<path>` has data, `nextNumber` creates and deletes a child in one transaction instead. If it may not, it writes the same
 * data again, which raises their version.
 *
 * ```ts
 * const ids = new UniqueIds(zk, '/ids')
 * const order = await ids.nextNumber()
 * const { name } = await ids.nextName('order-', 'made by host-7') // order-0000000012
 * ```
 */
export class UniqueIds {
  readonly path: string
  readonly #zk: ZooKeeper
  readonly #acl: readonly Acl[]
  /** Settles when the directory is persistent; null before the first name, and after a failure. */
  #directory: Promise<void> | null = null

  static {
    checks.checkMethods(
      UniqueIds.prototype,
      'UniqueIds.',
      {
        nextNumber: WAIT_METHOD_SIGNATURE,
        nextName: { rejects: { prefix: namePrefixRule, data: rules.optional(copiedDataRule), options: WAIT_OPTIONS_RULE } },
      },
      (self) => self.#zk,
    )
  }

  constructor(zk: ZooKeeper, path: string, options: AccessOptions = {}) {
    ;[options = {}] = checkRecipeArguments('UniqueIds', { options: ACL_OPTIONS_RULE }, [zk, path, options])
    this.path = validateRecipePath(path)
    this.#zk = zk
    this.#acl = aclFromOptions(options)
  }

  /** Returns a number below 2^63 that is larger than all earlier ones. */
  async nextNumber(options?: WaitOptions): Promise<bigint> {
    using cancellation = new Cancellation(this.#zk, `asking ${this.path} for a number`, withDefaultDeadline(this.#zk, options))
    const { signal } = cancellation
    for (;;) {
      try {
        return await retryAcrossSessions(this.#zk, signal, () => this.#write(signal))
      } catch (error) {
        if (!isZooKeeperError(error, 'NO_NODE')) throw error
        await createPersistent(this.#zk, { path: this.path, data: '', acl: this.#acl }, signal)
      }
    }
  }

  /** Makes a write that leaves the node's data unchanged, and returns its zxid. */
  async #write(signal: AbortSignal): Promise<bigint> {
    const zk = this.#zk
    const stat = await zk.exists(this.path).catch((error: unknown) => {
      // Without read permission, assume that the node has no data.
      if (isZooKeeperError(error, 'NO_AUTH')) return null
      throw error
    })
    signal.throwIfAborted()
    // Write without a version check, because a check would make concurrent calls fail and lose their order.
    // Each retry must read the node again, because another client may have stored a value.
    if (stat === null || stat.dataLength === 0)
      return (await expectingErrors(() => zk.set(this.path, '', { retry: retries.none }))).mzxid
    const scratch = childPath(this.path, SCRATCH)
    try {
      const [, written] = await zk.transaction().create(scratch, '').set(scratch, '').delete(scratch).commit()
      if (written?.type !== 'set') throw new ZooKeeperError('MARSHALLING_ERROR', `the server gave no Stat for ${scratch}`)
      return written.stat.mzxid
    } catch (error) {
      if (!isZooKeeperError(error) || !NO_SCRATCH.includes(error.code)) throw error
    }
    return await this.#rewrite(signal)
  }

  /** Writes the node's data back, which needs no permission on children. The version check protects a concurrent new value. */
  async #rewrite(signal: AbortSignal): Promise<bigint> {
    for (;;) {
      const { data, isNull, stat } = await this.#zk.get(this.path)
      signal.throwIfAborted()
      try {
        return (await expectingErrors(() => this.#zk.set(this.path, isNull ? null : data, { version: stat.version }))).mzxid
      } catch (error) {
        if (!isZooKeeperError(error, 'BAD_VERSION')) throw error
      }
    }
  }

  /**
   * A name that is unique under this path: the prefix and a number. `path` is the node that was created for it. After a cancelled
   * call (signal, deadline) the client deletes the node if the server still creates it.
   */
  async nextName(prefix: string, data = '', options?: WaitOptions): Promise<{ readonly name: string; readonly path: string }> {
    const create = { directory: this.path, kind: prefix, data, acl: this.#acl, mode: 'persistent-sequential' } as const
    const { path } = await withRecipeTimeout(this.#zk, `asking ${this.path} for a name`, options, (signal) =>
      WriteOutcomeTracker.reported(this.path, async (changes) => {
        signal.throwIfAborted()
        this.#directory ??= this.#keepDirectory()
        await unlessAborted(signal, this.#directory)
        const creating = createProtected(this.#zk, { ...create, changes })
        try {
          const created = await unlessAborted(signal, creating)
          if (created.path.endsWith(`-${prefix}${LAST_SEQUENCE}`)) {
            const message = `${this.path} has run out of sequential names: its counter has reached ${LAST_SEQUENCE}; use another path`
            throw new ZooKeeperError('BAD_ARGUMENTS', message, { path: this.path })
          }
          return created
        } catch (error) {
          creating.then((late) => deleteGuaranteed(this.#zk, late.path)).catch(() => undefined)
          throw error
        }
      }),
    )
    const nodeName = nodeNameOf(path)
    // Skip the protected prefix: `_c_`, a UUID of 36 characters and a dash.
    return { name: nodeName.slice(nodeName.indexOf(prefix, '_c_'.length + 36 + 1)), path }
  }

  /**
   * Makes the directory permanent. It holds the sequence counter, so names would repeat if servers deleted it as an empty
   * container.
   */
  async #keepDirectory(): Promise<void> {
    const zk = this.#zk
    try {
      const stat = await retryAcrossSessions(zk, null, () => zk.exists(this.path))
      if (stat === null && (await createPersistent(zk, { path: this.path, data: '', acl: this.#acl }, null))) return
      const reply = await isContainer(zk, this.path, null)
      if (reply ?? (await listDirectory(zk, this.path, null)).some((name) => !name.startsWith('_c_')))
        await (reply ? pinContainer : pinOrWarn)(zk, this.path, this.#acl)
    } catch (error) {
      // Start again if the servers have deleted the empty container meanwhile.
      if (isZooKeeperError(error, 'NO_NODE') && error.path?.startsWith(this.path) === true) return await this.#keepDirectory()
      // Without read permission the node's type is unknown, so add no `_tskeeper_pin` child. `nextName` needs only create permission.
      if (isZooKeeperError(error, 'NO_AUTH')) return
      this.#directory = null
      throw error
    }
  }
}
