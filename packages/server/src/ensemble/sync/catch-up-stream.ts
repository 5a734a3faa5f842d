// Streams the committed transactions that follow DIFF, TRUNC or a snapshot, until so few remain that they can be sent at once.
//
// They come from the log on disk or from the window, as fast as the learner reads. A learner that reads more slowly than clients
// write stays in this phase. That costs the sender no memory, and the learner catches up without a new snapshot once the load drops.

import type { LearnerSync } from '@tskeeper/core'
import { messageOf } from '@tskeeper/protocol/basics'
import type { ByteWriter } from '@tskeeper/protocol/server'
import { runNonBlocking } from '@tskeeper/storage/disk/disk-job'
import { LogTail, type LogTailOptions } from '@tskeeper/storage/log/log-tail'
import type { Timers } from '../../runtime/runtime.ts'
import type { QuorumLink } from '../link/quorum-link.ts'

/** The polling interval for a new log file, which becomes visible only when its first sync renames it. */
const POLL_INTERVAL_MS = 20
/** Chunks sent per turn of the event loop. A learner catches up only if it gets more per turn than the leader commits. */
const CHUNKS_PER_TURN = 32
/** The bytes of the log in one chunk, rounded up to a whole entry. */
const CHUNK_BYTES = 128 * 1024
/** The most bytes of the log that are skipped in one turn, because the learner has their transactions. */
const SKIPPED_BYTES_MAX = 1024 * 1024

export interface CatchUpStreamDeps {
  readonly log: LogTailOptions
  readonly timers: Timers
  readonly link: QuorumLink
  readonly sync: LearnerSync
  /** Redirects the packets of the synchronisation to this writer. */
  readonly writeTo: (out: ByteWriter) => void
  /** Called after each chunk. */
  readonly onProgress: () => void
  /**
   * Called when the remaining transactions are few, and in the window. They are guaranteed to stay there only for the current
   * turn of the event loop.
   */
  readonly onCaughtUp: () => void
  readonly onFailed: (reason: string) => void
}

export class CatchUpStream {
  private readonly deps: CatchUpStreamDeps
  private tail: LogTail | null = null

  constructor(deps: CatchUpStreamDeps) {
    this.deps = deps
  }

  /** Streams the next part. No other packets may be written to the link until `onCaughtUp`. */
  proceed(): void {
    const { link, sync, onCaughtUp } = this.deps
    if (!link.isOpen) {
      this.close()
      return
    }
    if (sync.isCaughtUp) {
      this.close()
      onCaughtUp()
      return
    }
    if (this.needsLoad) return this.load()
    link.stream(
      (out) => this.writeChunk(out),
      () => this.close(),
      CHUNKS_PER_TURN,
    )
  }

  /**
   * Returns true to end the current stream. `proceed` then runs in a later turn, because the link calls this method while it
   * flushes.
   */
  private writeChunk(out: ByteWriter): boolean {
    const { sync, timers, writeTo, onProgress } = this.deps
    writeTo(out)
    try {
      if (sync.isBehindWindow) this.sendFromLog()
      else sync.sendChunk()
      onProgress()
      if (!sync.isCaughtUp && !this.needsLoad) return false
      timers.soon(() => this.proceed())
    } catch (error) {
      timers.soon(() => this.fail(error))
    }
    return true
  }

  private get needsLoad(): boolean {
    return this.deps.sync.isBehindWindow && (this.tail?.entry ?? null) === null
  }

  private load(): void {
    const { log, sync, timers, link } = this.deps
    // Flush the buffered DIFF or TRUNC packet without waiting for the log to be read.
    link.flushLater()
    this.tail ??= new LogTail(log, sync.lastQueued)
    runNonBlocking(this.tail.load(), (error, entry) => {
      if (error !== null) timers.soon(() => this.fail(error))
      else if (entry === null) timers.after(POLL_INTERVAL_MS, () => this.proceed())
      else this.proceed()
    })
  }

  private sendFromLog(): void {
    const { tail } = this
    const { sync } = this.deps
    // Stop once the in-memory window has the remaining transactions. If it evicts them before they are sent, log reading resumes.
    for (let share = 0; tail?.entry && sync.isBehindWindow && share < 1; tail.advance()) {
      const { zxid, buffer, start, end } = tail.entry
      share += (end - start) / (zxid > sync.lastQueued ? CHUNK_BYTES : SKIPPED_BYTES_MAX)
      if (!sync.offerFollowing(zxid, buffer.bytes, start, end)) throw new Error(`the log has a gap before 0x${zxid.toString(16)}`)
    }
  }

  private fail(error: unknown): void {
    this.close()
    if (this.deps.link.isOpen) this.deps.onFailed(`its missing transactions cannot be read: ${messageOf(error)}`)
  }

  private close(): void {
    this.tail?.close()
    this.tail = null
  }
}
