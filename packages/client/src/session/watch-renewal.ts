import { encodeResumePoint, RESUMPTION_BYTES_MAX } from '@tskeeper/protocol'
import type { Connection } from '../connection/connection.ts'
import { internalRequest } from '../connection/request.ts'
import type { SessionSettings } from '../connection/session-settings.ts'
import type { ZooKeeperError } from '../errors.ts'
import { setWatches, setWatches2 } from '../operations/session-operations.ts'
import type { TimerHandle } from '../runtime/runtime.ts'
import type { MissedEvents } from '../watch/missed-events.ts'
import type { ResumePoint } from '../watch/resume-point-tracker.ts'
import type { WatchDispatcher } from '../watch/watch-dispatcher.ts'
import type { SetWatchesBatch } from '../watch/watch-table.ts'

/** Delay before resending watches that a busy server has refused. */
const AGAIN_MS = 1_000

/**
 * Restores a session's watches on a new connection, in batches that fit in a frame.
 *
 * The server fires one-shot watches for the changes since `relativeZxid`. A tskeeper server also replays the events that
 * persistent watches missed. If it cannot, they get a `gap` event after all watches are set, so that a listener that re-reads its
 * nodes then misses nothing.
 */
export class WatchRestorer {
  readonly #watches: WatchDispatcher
  readonly #settings: SessionSettings
  readonly #relativeZxid: bigint
  /** Whether the server is read-only. Such a server has no quorum, so it may show transactions that are never committed. */
  readonly #isReadOnly: boolean
  #tellsGap = false
  /** Whether the server has permanently refused a batch. */
  #isIncomplete = false
  /** The number of batches still pending. */
  #openCount = 0
  /** The number of batches of one-shot watches that the server has not confirmed. */
  #unsetOneShotCount = 0
  readonly #pauses: TimerHandle[] = []

  constructor(watches: WatchDispatcher, settings: SessionSettings, isReadOnly: boolean) {
    this.#watches = watches
    this.#settings = settings
    this.#relativeZxid = watches.oneShotZxid ?? 0n
    this.#isReadOnly = isReadOnly
  }

  /** Sends all watches to the server. */
  start(connection: Connection): void {
    const { table, position } = this.#watches
    if (this.#isReadOnly || !table.hasPersistent || this.#settings.maxReplyBytes < RESUMPTION_BYTES_MAX) position.lose()
    const { point } = position
    const batches = table.batches(this.#settings.maxPacketBytes)
    this.#openCount = batches.length
    this.#unsetOneShotCount = batches.filter((batch) => !isPersistent(batch)).length
    if (this.#unsetOneShotCount === 0) this.#watches.oneShotZxid = null
    if (batches.length === 0) this.#finish()
    for (const batch of batches) {
      if (isPersistent(batch)) this.#resume(connection, batch, point)
      else this.#send(connection, batch)
    }
  }

  /** Cancels the retries when the connection has closed. */
  stop(): void {
    for (const pause of this.#pauses) pause.cancel()
  }

  #send(connection: Connection, batch: SetWatchesBatch): void {
    const failed = (error: ZooKeeperError): void => this.#failed(connection, batch, error)
    const body = { relativeZxid: this.#relativeZxid, batch }
    const onReply = (): void => {
      if (!isPersistent(batch) && --this.#unsetOneShotCount === 0) this.#watches.oneShotZxid = null
      this.#settled()
    }
    connection.send(internalRequest(isPersistent(batch) ? setWatches2 : setWatches, body, onReply, failed))
  }

  #resume(connection: Connection, batch: SetWatchesBatch, point: ResumePoint | null): void {
    const watches = this.#watches
    const watchers = watches.pause(batch)
    const onReply = (missed: MissedEvents | null): void => {
      watches.unpause(watchers)
      // Until the last batch is set, some watches are ahead of others, so there is no common resume point.
      watches.position.lose()
      // Report a gap if the missed events are unknown. Also report one if the server has not yet applied the transaction of the
      // client's last event, because it would later send some events a second time.
      if (point === null || missed === null || (point.delivered.length > 0 && missed.until <= point.since)) this.#tellsGap = true
      else watches.replay(watchers, missed, point)
      this.#settled()
    }
    const failed = (error: ZooKeeperError): void => {
      watches.unpause(watchers)
      this.#failed(connection, batch, error)
    }
    const relativeZxid = point === null ? this.#relativeZxid : encodeResumePoint(point.since)
    connection.send(internalRequest(setWatches2, { relativeZxid, batch }, onReply, failed))
  }

  #failed(connection: Connection, batch: SetWatchesBatch, error: ZooKeeperError): void {
    // The next connection restores all watches again.
    if (!connection.isOpen) return
    this.#watches.position.lose()
    this.#tellsGap = true
    if (error.category === 'session') return
    if (error.isRetryable) {
      this.#pauses.push(this.#settings.runtime.timers.after(AGAIN_MS, () => this.#send(connection, batch)))
      return
    }
    this.#settings.logger.error('could not restore the watches', { error })
    this.#isIncomplete = true
    this.#settled()
  }

  #settled(): void {
    this.#openCount -= 1
    if (this.#openCount === 0) this.#finish()
  }

  #finish(): void {
    if (this.#tellsGap) this.#watches.notifyGap()
    if (!this.#isReadOnly && !this.#isIncomplete) this.#watches.position.follow()
  }
}

function isPersistent(batch: SetWatchesBatch): boolean {
  return batch.persistent.length + batch['persistent-recursive'].length > 0
}
