// Pauses a queue for all consumers. A pause is the persistent node `<queue>/_tskeeper_paused`, which also keeps the queue's container alive.
//
// A client reads that node before its first claim, and watches it. It checks the result after it has listed the queue. Servers send
// events before later replies, so the result is as new as that listing, without a request for each job.

import { type Acl, isZooKeeperError, OPEN_ACL, READ_ACL, type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import { checks, layouts } from '../argument-rules.ts'
import { rootClientOf } from '../nodes/directory.ts'
import { hasHiddenPasswords, nearestAcl } from '../nodes/existing-acl.ts'
import { writeUnlessNodeReplaced } from '../nodes/guarded-write.ts'
import { createAtMostOnce } from '../nodes/lost-write.ts'
import { createPersistentAtMostOnce } from '../nodes/persistent.ts'
import { recheckIntervalMs, sleepWhileOpen } from '../session/background-loop.ts'
import { unlessAborted } from '../session/cancellation.ts'
import { backOffUntilConnected, retryAcrossSessions } from '../session/retry.ts'
import { WriteOutcomeTracker } from '../session/write-outcome-tracker.ts'
import { reclaimQuota, withQuotaAdvice } from './quota-reserve.ts'

/** At a count quota, claims come and go in the last free nodes. So `pause` tries this often, for about a second. */
const REFUSALS_MAX = 7

/** What a client knows about the pause of one queue. */
interface PauseWatch {
  readonly isPaused: Promise<boolean>
  /** Resolves when `isPaused` may be outdated. Never rejects. */
  readonly ended: Promise<void>
}

/** By client and by path on the server, because a program may create a queue object for each call. */
const watchesOfClient = new WeakMap<ZooKeeper, Map<string, PauseWatch>>()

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
    await WriteOutcomeTracker.reported(this.#path, async (changes) => {
      for (let refusals = 1; ; refusals += 1) {
        try {
          return await this.#create(changes, signal)
        } catch (error) {
          if (!isZooKeeperError(error, 'QUOTA_EXCEEDED') || refusals === REFUSALS_MAX)
            throw withQuotaAdvice(error, this.#queue, 'store its pause')
          await backOffUntilConnected(this.#zk, signal, refusals)
          await unlessAborted(signal, reclaimQuota(this.#zk, this.#queue, 0))
        }
      }
    })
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
  isInEffect(signal: AbortSignal): Promise<boolean> {
    return unlessAborted(signal, this.#watch().isPaused)
  }

  async untilOver(signal: AbortSignal): Promise<void> {
    for (let watch = this.#watch(); await unlessAborted(signal, watch.isPaused); watch = this.#watch())
      await unlessAborted(signal, watch.ended)
  }

  /**
   * Returns the client's watch, or sets one. A watch ends with its event or its session, and at the latest after `recheckIntervalMs`. That
   * frees the watches of queues that are no longer used, and covers the events that servers drop because of an ACL.
   */
  #watch(): PauseWatch {
    const [zk, path] = [this.#zk, this.#path]
    const watches = watchesOfClient.get(rootClientOf(zk)) ?? new Map<string, PauseWatch>()
    const key = zk.chroot + path
    const known = watches.get(key)
    if (known !== undefined) return known
    const fired = new AbortController()
    const forget = (): void => void (watches.get(key) === made && watches.delete(key))
    const watch = (): void => {
      forget()
      fired.abort()
    }
    const isPaused = retryAcrossSessions(zk, null, () => zk.exists(path, { watch })).then(
      (stat) => stat !== null,
      (error: unknown) => {
        if (!isZooKeeperError(error, 'NO_AUTH')) throw error
        checks.warn(`this client may not read ${path}, so it ignores the pause: give it the permission read`, zk)
        return false
      },
    )
    const expire = async (): Promise<void> => {
      await sleepWhileOpen(zk, recheckIntervalMs(zk), fired.signal)
      forget()
      if (!fired.signal.aborted) checks.hooksOf(zk)?.forgetWatch(path, watch)
    }
    const made: PauseWatch = { isPaused, ended: isPaused.then(expire, forget) }
    watchesOfClient.set(rootClientOf(zk), watches.set(key, made))
    return made
  }

  async #create(changes: WriteOutcomeTracker, signal: AbortSignal): Promise<void> {
    const [zk, path] = [this.#zk, this.#path]
    const acl = this.#acl === OPEN_ACL ? await this.#copyAcl(signal) : this.#acl
    if (acl !== null)
      return void (await createPersistentAtMostOnce(zk, { path, data: '', acl, changes, readsFirst: true }, signal))
    try {
      // Every consumer can read this node and nobody can change it. The ACL of the queue's node still decides who may delete it.
      await createAtMostOnce(zk, path, signal, (once) => changes.track(zk.create(path, '', { ...once, acl: READ_ACL })))
    } catch (error) {
      if (!isZooKeeperError(error, 'NO_NODE')) throw error
      const message = `${this.#queue} does not exist, and copying its parent's ACL needs the permission admin: give the queue the option acl`
      throw new ZooKeeperError('NO_AUTH', message, { path: this.#queue })
    }
  }

  /**
   * The ACL of the queue's node, or of its nearest ancestor if the servers have deleted the empty queue. Null if it is hidden. With an open
   * ACL, any client could hide the pause from consumers, or block `resume` with a child.
   */
  async #copyAcl(signal: AbortSignal): Promise<readonly Acl[] | null> {
    try {
      const acl = await retryAcrossSessions(this.#zk, signal, () => nearestAcl(this.#zk, this.#queue))
      return hasHiddenPasswords(acl) ? null : acl
    } catch (error) {
      if (isZooKeeperError(error, 'NO_AUTH')) return null
      // The client's root is missing.
      if (isZooKeeperError(error, 'NO_NODE')) return OPEN_ACL
      throw error
    }
  }
}
