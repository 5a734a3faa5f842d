// Streams the committed transactions that follow DIFF, TRUNC or a snapshot, until so few remain that they can be sent at once.
//
// They come from the log on disk or from the window, as fast as the learner reads. A learner that reads more slowly than clients
// write stays in this phase. That costs the sender no memory, and the learner catches up without a new snapshot once the load drops.

import type { LearnerSync } from '@tskeeper/core'
import { messageOf } from '@tskeeper/protocol/basics'
import type { ByteWriter } from '@tskeeper/protocol/server'
import { LogTail, type LogTailOptions, type TakeEntry } from '@tskeeper/storage/log/log-tail'
import type { Timers } from '../../../runtime/runtime.ts'
import type { QuorumLink } from '../link/quorum-link.ts'

/** The polling interval for a new log file, which becomes visible only when its first sync renames it. */
const LOOK_AGAIN_MS = 20
/** A learner gains on a busy leader only if it gets more in one turn than the leader commits. */
const PIECES_PER_TURN = 32
/** The most slices of the log that are skipped in one turn, because the learner has their transactions. */
const SKIPPED_SLICES_MAX = 8

export interface FollowUpParts {
  readonly log: LogTailOptions
  readonly timers: Timers
  readonly link: QuorumLink
  readonly sync: LearnerSync
  /** Redirects the packets of the synchronisation to this writer. */
  readonly writeTo: (out: ByteWriter) => void
  /** Called after each piece. */
  readonly onProgress: () => void
  /**
   * Called when the remaining transactions are few, and in the window. They are guaranteed to stay there only for the current
   * turn of the event loop.
   */
  readonly onCaughtUp: () => void
  readonly onFailed: (reason: string) => void
}

export class FollowUp {
  private readonly parts: FollowUpParts
  private tail: LogTail | null = null

  constructor(parts: FollowUpParts) {
    this.parts = parts
  }

  /** Streams the next part. No other packets may be written to the link until `onCaughtUp`. */
  proceed(): void {
    const { link, sync, onCaughtUp } = this.parts
    if (!link.isOpen) {
      this.close()
      return
    }
    if (sync.isCaughtUp) {
      this.close()
      onCaughtUp()
      return
    }
    link.stream(
      (out) => this.writePiece(out),
      () => this.close(),
      PIECES_PER_TURN,
    )
  }

  /**
   * Returns true to end the current stream. `proceed` then runs in a later turn, because the link calls this method while it
   * flushes.
   */
  private writePiece(out: ByteWriter): boolean {
    const { sync, timers, writeTo, onProgress } = this.parts
    writeTo(out)
    try {
      let isRead = true
      if (sync.isBehindWindow) isRead = this.readLog()
      else sync.sendPiece()
      if (isRead) onProgress()
      if (isRead && !sync.isCaughtUp) return false
      if (isRead) timers.soon(() => this.proceed())
      else timers.after(LOOK_AGAIN_MS, () => this.proceed())
    } catch (error) {
      timers.soon(() => this.fail(error))
    }
    return true
  }

  /** Returns false if the log has no new entries. */
  private readLog(): boolean {
    const { log, sync } = this.parts
    this.tail ??= new LogTail(log, sync.lastQueued)
    const take: TakeEntry = (zxid, bytes, start, end) => {
      // If the window evicts the remaining transactions before they are sent, reading from the log resumes.
      if (!sync.isBehindWindow) return false
      if (sync.offerFollowing(zxid, bytes, start, end)) return true
      throw new Error(`the log has a gap before 0x${zxid.toString(16)}`)
    }
    const { lastQueued } = sync
    for (let count = 0; count < SKIPPED_SLICES_MAX && sync.lastQueued === lastQueued; count++)
      if (!this.tail.read(take)) return false
    return true
  }

  private fail(error: unknown): void {
    this.close()
    this.parts.onFailed(`its missing transactions cannot be read: ${messageOf(error)}`)
  }

  private close(): void {
    this.tail?.close()
    this.tail = null
  }
}
