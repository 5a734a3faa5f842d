// Pauses a queue for all workers. A pause is the node `<queue>/_tskeeper_paused` (see `queue-setting.ts`), or a `TimedPause`.

import { type Acl, isZooKeeperError, READ_ACL, type ZooKeeper } from '@tskeeper/client'
import { warn } from '@tskeeper/client/internal/warning-logger'
import { writeUnlessNodeReplaced } from '../nodes/guarded-write.ts'
import { createAtMostOnce } from '../nodes/lost-write.ts'
import { createPersistentAtMostOnce } from '../nodes/persistent.ts'
import { settlesWithin, unlessAborted } from '../session/cancellation.ts'
import { retryAcrossSessions } from '../session/retry.ts'
import { WriteOutcomeTracker } from '../session/write-outcome-tracker.ts'
import type { QueueHome } from './queue-home.ts'
import { missingQueueError, type SettingWatch, settingAcl, watchSetting } from './queue-setting.ts'
import { withFreedQuota } from './quota-reserve.ts'
import { TimedPause } from './timed-pause.ts'

export class QueuePause {
  readonly #zk: ZooKeeper
  readonly #home: QueueHome
  readonly #queue: string
  readonly #path: string
  readonly #acl: readonly Acl[]
  readonly #timed: TimedPause

  constructor(home: QueueHome, acl: readonly Acl[]) {
    this.#zk = home.zk
    this.#home = home
    this.#queue = home.paths.queue
    this.#path = home.paths.pause
    this.#acl = acl
    this.#timed = new TimedPause(home, acl)
  }

  async begin(durationMs: number | null, signal: AbortSignal): Promise<void> {
    if (durationMs !== null && durationMs <= 0) return
    await WriteOutcomeTracker.reported(durationMs === null ? this.#path : this.#timed.path, (changes) =>
      withFreedQuota(this.#zk, this.#queue, 'store its pause', { signal }, () =>
        durationMs === null ? this.#create(changes, signal) : this.#timed.extend(Math.ceil(durationMs), changes, signal),
      ),
    )
  }

  async end(signal: AbortSignal): Promise<void> {
    await WriteOutcomeTracker.reported(this.#path, async (changes) => {
      for (const path of [this.#path, this.#timed.path]) {
        // A retry after a lost reply must not end a newer pause.
        await writeUnlessNodeReplaced(this.#zk, path, signal, (once) => changes.track(this.#zk.delete(path, once))).catch(
          (error: unknown) => {
            if (!isZooKeeperError(error, 'NO_NODE') && !isZooKeeperError(error, 'BAD_VERSION')) throw error
          },
        )
      }
    })
  }

  /** Asks the servers. */
  async read(signal: AbortSignal): Promise<boolean> {
    const stat = await retryAcrossSessions(this.#zk, signal, () => this.#zk.exists(this.#path, { linearizable: true }))
    return stat !== null || (await this.#timed.read(signal))
  }

  /** Whether workers must not claim jobs. Usually needs no request. */
  async isInEffect(signal: AbortSignal): Promise<boolean> {
    return (await this.#restMs(this.#watch(), this.#timed.watch(), signal)) > 0
  }

  async untilOver(signal: AbortSignal): Promise<void> {
    for (;;) {
      const lasting = this.#watch()
      const timed = this.#timed.watch()
      const restMs = await this.#restMs(lasting, timed, signal)
      if (restMs <= 0) return
      await settlesWithin(this.#zk, restMs, [lasting.ended, timed.ended], signal)
    }
  }

  async #restMs(lasting: SettingWatch<true>, timed: SettingWatch<number | null>, signal: AbortSignal): Promise<number> {
    const [isPaused, endMs] = await unlessAborted(signal, Promise.all([lasting.value, timed.value]))
    return isPaused ? Number.POSITIVE_INFINITY : endMs === null ? 0 : endMs - this.#zk.runtime.clock.monotonicMs()
  }

  #watch(): SettingWatch<true> {
    // Servers refuse a read only if the node exists.
    const ifUnreadable = (): true => {
      warn(
        `this client may not read ${this.#path}, so it notices the end of the pause late: give it the permission read`,
        this.#zk,
      )
      return true
    }
    return watchSetting(this.#home, this.#path, () => true, ifUnreadable)
  }

  async #create(changes: WriteOutcomeTracker, signal: AbortSignal): Promise<void> {
    const zk = this.#zk
    const path = this.#path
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
