// Detects missing transactions where the logs cross from one epoch to the next.
//
// Within an epoch, consecutive zxids prove that nothing is missing, but a new epoch can follow any zxid. Apache's server keeps
// appending to its old log after it receives a leader's snapshot, so the transactions in between exist only in that snapshot.
//
// Such a snapshot has a zxid between the two log entries. So does the harmless snapshot that a leader writes at the start of its
// epoch. The digest section tells them apart, because it contains the zxid of the last transaction in the tree.
//
// A log that has lost its end leaves no such trace. Only the disk's record shows it.

import { epochOf, isEpochStart } from '@tskeeper/protocol/basics'
import type { Disk } from '../disk/disk.ts'
import { type DiskJob } from '../disk/disk-job.ts'
import { listStoredFiles, SNAPSHOT_PREFIX, type StoredFile } from '../disk/file-names.ts'
import { isPlausibleSnapshotJob } from '../snapshot/snapshot-format.ts'
import { snapshotDigestZxidJob } from '../snapshot/snapshot-tail.ts'

/** `sound`: no transaction is missing. `gap`: some are missing. `unknown`: the snapshots give no evidence. */
export type GapVerdict = 'sound' | 'gap' | 'unknown'

export class EpochGapDetector {
  private readonly disk: Disk
  private readonly snapshots: readonly StoredFile[]
  private readonly loggedZxids: readonly number[]

  /** `loggedZxids` are transactions that the server is known to have had. Without `snapshots`, lists the directory synchronously. */
  constructor(disk: Disk, snapshotDirectory: string, loggedZxids: readonly number[] = [], snapshots?: readonly StoredFile[]) {
    this.loggedZxids = loggedZxids
    this.disk = disk
    this.snapshots = snapshots ?? listStoredFiles(disk, snapshotDirectory, SNAPSHOT_PREFIX)
  }

  /** Checks for missing transactions between two adjacent log entries. */
  *between(previous: number, next: number): DiskJob<GapVerdict> {
    if (epochOf(previous) === epochOf(next)) return 'sound'
    if (this.loggedZxids.some((zxid) => previous < zxid && zxid < next)) return 'gap'
    let verdict: GapVerdict = 'sound'
    for (const snapshot of this.snapshots) {
      if (snapshot.zxid <= previous || snapshot.zxid >= next || !(yield* isPlausibleSnapshotJob(this.disk, snapshot))) continue
      const found = yield* this.before(previous, snapshot)
      if (found === 'gap') return 'gap'
      if (found === 'unknown') verdict = 'unknown'
    }
    return verdict
  }

  /** Whether two adjacent log entries are proven to have no gap, such as the lost end of an epoch, between them. */
  *areJoined(previous: number, next: number, isNewFile: boolean): DiskJob<boolean> {
    if (isNewFile && epochOf(previous) !== epochOf(next) && !(yield* this.isKnownEnd(previous, next))) return false
    return (yield* this.between(previous, next)) === 'sound'
  }

  /** Whether `previous` is known to be the last transaction before the epoch of `next`, so that a log may end with it. */
  private *isKnownEnd(previous: number, next: number): DiskJob<boolean> {
    if ((previous === 0 && epochOf(next) === 1) || this.loggedZxids.includes(previous)) return true
    for (const file of this.snapshots)
      if (previous < file.zxid && file.zxid < next && (yield* snapshotDigestZxidJob(this.disk, file)) === previous) return true
    return false
  }

  /** Checks whether the snapshot contains a transaction after `previous`. */
  private *before(previous: number, snapshot: StoredFile): DiskJob<GapVerdict> {
    if (!isEpochStart(snapshot.zxid)) return 'gap'
    const last = yield* snapshotDigestZxidJob(this.disk, snapshot)
    if (last === null) return 'unknown'
    // Some of our releases wrote the epoch's start into the digest section, instead of the last transaction. That is not a gap,
    // because those releases removed the older logs when they received a leader's snapshot.
    if (last >= snapshot.zxid || last === previous) return 'sound'
    // If `previous` is the start of an epoch, an older last transaction means that nothing was written in between.
    return last < previous && isEpochStart(previous) ? 'sound' : 'gap'
  }
}
