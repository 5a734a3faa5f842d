// Pauses a queue for all consumers. A pause is the node `<queue>/_tskeeper_paused`: see `queue-setting.ts`.

import { type Acl, isZooKeeperError, READ_ACL, type ZooKeeper } from '@tskeeper/client'
import { checks, layouts } from '../client-internals.ts'
import { writeUnlessNodeReplaced } from '../nodes/guarded-write.ts'
import { createAtMostOnce } from '../nodes/lost-write.ts'
import { createPersistentAtMostOnce } from '../nodes/persistent.ts'
import { unlessAborted } from '../session/cancellation.ts'
import { retryAcrossSessions } from '../session/retry.ts'
import { WriteOutcomeTracker } from '../session/write-outcome-tracker.ts'
import { missingQueueError, type SettingWatch, settingAcl, watchSetting } from './queue-setting.ts'
import { withFreedQuota } from './quota-reserve.ts'

export class QueuePause {
  readonly #zk: ZooKeeper
  readonly #queue: string
  readonly #path: string
  readonly #acl: readonly Acl[]

  constructor(zk: ZooKeeper, queue: string, acl: readonly Acl[]) {
    this.#zk = zk
    this.#queue = queue
    this.#path = `${queue}/${layouts.PAUSE_NODE}`
    this.#acl = acl
  }

  async begin(signal: AbortSignal): Promise<void> {
    await WriteOutcomeTracker.reported(this.#path, (changes) =>
      withFreedQuota(this.#zk, this.#queue, 'store its pause', { signal }, () => this.#create(changes, signal)),
    )
  }

  async end(signal: AbortSignal): Promise<void> {
    await WriteOutcomeTracker.reported(this.#path, (changes) =>
      // A retry after a lost reply must not end a newer pause.
      writeUnlessNodeReplaced(this.#zk, this.#path, signal, (once) => changes.track(this.#zk.delete(this.#path, once))).catch(
        (error: unknown) => {
          if (!isZooKeeperError(error, 'NO_NODE') && !isZooKeeperError(error, 'BAD_VERSION')) throw error
        },
      ),
    )
  }

  /** Asks the servers. */
  async read(signal: AbortSignal): Promise<boolean> {
    return (await retryAcrossSessions(this.#zk, signal, () => this.#zk.exists(this.#path, { linearizable: true }))) !== null
  }

  /** Whether consumers must not claim entries. Usually needs no request. */
  async isInEffect(signal: AbortSignal): Promise<boolean> {
    return (await unlessAborted(signal, this.#watch().value)) !== null
  }

  async untilOver(signal: AbortSignal): Promise<void> {
    for (let watch = this.#watch(); await unlessAborted(signal, watch.value); watch = this.#watch())
      await unlessAborted(signal, watch.ended)
  }

  #watch(): SettingWatch<true> {
    // Servers refuse a read only if the node exists.
    const ifUnreadable = (): true => {
      checks.warn(
        `this client may not read ${this.#path}, so it notices the end of the pause late: give it the permission read`,
        this.#zk,
      )
      return true
    }
    return watchSetting(this.#zk, this.#path, () => true, ifUnreadable)
  }

  async #create(changes: WriteOutcomeTracker, signal: AbortSignal): Promise<void> {
    const [zk, path] = [this.#zk, this.#path]
    const acl = await settingAcl(zk, this.#queue, this.#acl, signal)
    if (acl !== null)
      return void (await createPersistentAtMostOnce(zk, { path, data: '', acl, changes, readsFirst: true }, signal))
    try {
      await createAtMostOnce(zk, path, signal, (once) => changes.track(zk.create(path, '', { ...once, acl: READ_ACL })))
    } catch (error) {
      throw isZooKeeperError(error, 'NO_NODE') ? missingQueueError(this.#queue) : error
    }
  }
}
