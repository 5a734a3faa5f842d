// Backup and restore of the server's data, as the admin server sees them.

import type { EphemeralChecksums, RestoreRequest, Steps } from '@tskeeper/core'
import { DiskError } from '@tskeeper/storage/disk/disk'

/** An open snapshot file. The caller must close it or read it. */
export interface OpenSnapshotFile {
  readonly zxid: number
  readonly sizeBytes: number
  /** Yields the file's bytes. Closes the file at the end, or when the consumer stops early. */
  read(): AsyncIterable<Uint8Array>
  close(): void
}

/** The current data, which a restore would replace. */
export interface RestoreTargetInfo {
  /** The sessions of the whole ensemble. */
  readonly sessionIds: readonly bigint[]
  /** The zxid at which the data was restored from a backup; 0 if it never was. */
  readonly restoredAt: number
  /** Whether the tree has ever held clients' data, or was restored. */
  readonly wasUsed: boolean
  /** Nodes whose ACL was missing from that backup and has not been set since. */
  readonly pathsWithoutAcl: readonly string[]
}

export interface RestoreOptions extends RestoreRequest {
  /** Restores the backup even if it was just restored through another member. */
  readonly isAnew: boolean
}

export interface BackupControl {
  describe(): RestoreTargetInfo
  ephemeralMarks(): Steps<EphemeralChecksums>
  /**
   * Writes a backup: the exact state at one zxid, including every transaction applied so far. Requests are served meanwhile.
   * The file stays in the data directory unless `isRetained` is false.
   */
  takeSnapshot(isRetained?: boolean): Promise<OpenSnapshotFile>
  /**
   * Reads and verifies a whole snapshot, then replaces the data of this server and of its ensemble with it. Resolves with the
   * snapshot's zxid once this server serves the new data.
   *
   * If several members are sent the same backup, the ensemble restores it only once, unless `isAnew` is set. Throws
   * `UnusableSnapshotError` or `RestoreRefusedError` and leaves the data unchanged.
   */
  restore(chunks: AsyncIterable<Uint8Array>, options: RestoreOptions): Promise<number>
}

/** The data cannot be replaced at the moment. */
export class RestoreRefusedError extends Error {
  /**
   * The HTTP status: 403 if the caller has lost its permission, 409 if the operator must act first, 503 if a retry may succeed.
   */
  readonly status: number

  constructor(status: 403 | 409 | 503, message: string) {
    super(message)
    this.name = 'RestoreRefusedError'
    this.status = status
  }
}

/** Refuses a restore unless the data directories can take a new log and a snapshot of at least `bytesMin`. */
export function checkSpaceToRestore(snapshots: { checkDisk(rollsLog: boolean, bytes: number): void }, bytesMin: number): void {
  try {
    snapshots.checkDisk(true, bytesMin)
  } catch (error) {
    throw error instanceof DiskError ? new RestoreRefusedError(409, `${error.message}: nothing was changed`) : error
  }
}
