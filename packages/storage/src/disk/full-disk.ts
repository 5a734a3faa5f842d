// The callbacks that free space when a disk is full.

import { errorCodeOf } from './disk.ts'

/** The error codes for a full file system and an exceeded quota. */
const FULL = new Set(['ENOSPC', 'EDQUOT'])

export function isFullDisk(error: unknown): boolean {
  return FULL.has(errorCodeOf(error))
}

export class FullDisk {
  private readonly callbacks = new Map<string, () => boolean>()
  private isMakingRoom = false

  whenFull(directory: string, makeRoom: () => boolean): void {
    this.callbacks.set(directory, makeRoom)
  }

  /** Tries to free space after an operation on `path` failed with `error`. Returns true if the operation should be retried. */
  makeRoomFor(path: string, error: unknown): boolean {
    // A callback may itself run out of space; do not recurse.
    if (!isFullDisk(error) || this.isMakingRoom) return false
    this.isMakingRoom = true
    try {
      for (const [directory, makeRoom] of this.callbacks) if (path.startsWith(`${directory}/`) && makeRoom()) return true
      return false
    } finally {
      this.isMakingRoom = false
    }
  }
}
