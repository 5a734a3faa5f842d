// Sends a learner the transactions that were committed while it received a snapshot, until it reaches those that are still in
// memory.
//
// The leader does not buffer these transactions, because a large tree takes long over a slow link. It streams them from the log
// on disk, as fast as the learner reads. A learner that reads more slowly than clients write stays in this phase. That costs the
// sender no memory, and the learner catches up without a new snapshot once the load drops.

import type { LearnerSync } from '@tskeeper/core'
import type { ByteWriter } from '@tskeeper/protocol/server'
import { LogTail, type LogTailOptions } from '@tskeeper/storage/log/log-tail'
import type { Timers } from '../../../runtime/runtime.ts'
import type { QuorumLink } from '../link/quorum-link.ts'

/** The polling interval for a new log file, which becomes visible only when its first sync renames it. */
const LOOK_AGAIN_MS = 20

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
   * Called when all remaining transactions are in the in-memory window. They are guaranteed to stay there only for the current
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
    if (!sync.isBehindWindow) {
      this.close()
      onCaughtUp()
      return
    }
    this.tail ??= new LogTail(this.parts.log, sync.lastQueued)
    const { tail } = this
    link.stream(
      (out) => this.writePiece(tail, out),
      () => this.close(),
    )
  }

  /**
   * Returns true to end the current stream. `proceed` then runs in a later turn, because the link calls this method while it
   * flushes.
   */
  private writePiece(tail: LogTail, out: ByteWriter): boolean {
    const { sync, timers, writeTo, onProgress } = this.parts
    writeTo(out)
    try {
      const isRead = tail.read((zxid, bytes, start, end) => {
        // The remaining transactions are in the in-memory window. If the window evicts them before the hand-over, reading from
        // the log resumes.
        if (!sync.isBehindWindow) return false
        if (sync.offerFollowing(zxid, bytes, start, end)) return true
        throw new Error(`the log has a gap before 0x${zxid.toString(16)}`)
      })
      if (isRead) onProgress()
      if (isRead && sync.isBehindWindow) return false
      if (isRead) timers.soon(() => this.proceed())
      else timers.after(LOOK_AGAIN_MS, () => this.proceed())
    } catch (error) {
      timers.soon(() => this.fail(error))
    }
    return true
  }

  private fail(error: unknown): void {
    this.close()
    this.parts.onFailed(reasonOf(error))
  }

  private close(): void {
    this.tail?.close()
    this.tail = null
  }
}

function reasonOf(error: unknown): string {
  const what = error instanceof Error ? error.message : String(error)
  return `the transactions after its snapshot cannot be read: ${what}`
}
