// The callbacks that free space when a disk is full.

import { DiskError, errorCodeOf } from './disk.ts'

/** The error codes for a full file system and an exceeded quota. */
const FULL = new Set(['ENOSPC', 'EDQUOT'])

export function isDiskFullError(error: unknown): boolean {
  return FULL.has(errorCodeOf(error))
}

export class FullDisk {
  /** How often space has been freed. */
  freedCount = 0
  private readonly callbacks = new Map<string, () => boolean>()
  private isFreeingSpace = false

  whenFull(directory: string, freeSpace: () => boolean): void {
    this.callbacks.set(directory, freeSpace)
  }

  /**
   * Tries to free space after an operation on `path` failed with `error`. Returns true if the operation should be retried. Background
   * operations can fail together, so each passes the `freedCount` of its start, and only the first one deletes files.
   */
  makeRoomFor(path: string, error: unknown, freedCount: number = this.freedCount): boolean {
    // A callback may itself run out of space; do not recurse.
    if (!isDiskFullError(error) || this.isFreeingSpace) return false
    if (freedCount !== this.freedCount) return true
    this.isFreeingSpace = true
    try {
      const isFreed = [...this.callbacks].some(([directory, freeSpace]) => path.startsWith(`${directory}/`) && freeSpace())
      if (isFreed) this.freedCount++
      return isFreed
    } catch (failure) {
      // Swallow disk errors: the caller reports the full disk, and throwing in a background write's callback would end the process.
      if (failure instanceof DiskError) return false
      throw failure
    } finally {
      this.isFreeingSpace = false
    }
  }
}
