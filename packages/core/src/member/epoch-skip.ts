// Takes an ensemble past the epochs that a restore skips: see `restore-epoch-rules.ts`. The leader that finds the restored data committed
// resigns, wins the next election, and begins an epoch after the skipped ones. If another member wins, that one does the same.
// A higher accepted epoch that a voter reports late is exceeded in the same way.

import { epochEnd } from '@tskeeper/protocol/basics'
import { lastEpochSkippedByRestore } from '../zab/restore-epoch-rules.ts'
import type { MemberRuntimeState } from './member-effects.ts'

export class RestoreEpochSkipper {
  private readonly info: MemberRuntimeState
  /** The restore that this server has seen committed as the leader of `epoch`. */
  private committed: { readonly restoredAt: number; readonly epoch: number } | null = null
  private heardEpoch = 0

  constructor(info: MemberRuntimeState) {
    this.info = info
  }

  /** Call when a quorum has this leader's history. Returns true if the leader must resign instead of serving. */
  begins(epoch: number): boolean {
    const mark = this.info.restore
    this.committed = lastEpochSkippedByRestore(mark, epoch) === null ? null : { restoredAt: mark.zxid, epoch }
    return this.committed !== null
  }

  /** Call with the accepted epoch of a voter that could not follow this leader. */
  acceptedEpochReported(epoch: number): void {
    this.heardEpoch = Math.max(this.heardEpoch, epoch)
  }

  /** The epoch that this server must exceed as a leader. It is not persisted, so this server can still follow an Apache leader. */
  get epochToExceed(): number {
    const accepted = Math.max(this.info.epochs.accepted, this.heardEpoch)
    const mark = this.info.restore
    // Rule skip-after-commit: epochs are skipped only after a quorum has stored the restored data.
    return (mark.zxid === this.committed?.restoredAt ? lastEpochSkippedByRestore(mark, accepted) : null) ?? accepted
  }

  /**
   * The zxid to vote with. A leader that resigned to skip epochs votes with its epoch's highest possible zxid. That is safe because no
   * server has more of an epoch's transactions than its leader.
   */
  get votedZxid(): number {
    const { current } = this.info.epochs
    return current === this.committed?.epoch ? epochEnd(current) : this.info.replica.lastZxid
  }
}
