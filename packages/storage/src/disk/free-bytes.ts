import { DISK_HANG_THRESHOLD_MS, type Disk, DiskError } from './disk.ts'

/** The free bytes on the directory's file system; null if the query fails or the disk hangs. */
export function freeBytesOf(disk: Pick<Disk, 'freeBytes' | 'pending'>, directory: string): number | null {
  // The query is synchronous, so skip it while the disk hangs.
  if (isDiskHung(disk, directory)) return null
  try {
    // An in-memory disk may report Infinity.
    return Math.min(disk.freeBytes(directory), Number.MAX_SAFE_INTEGER)
  } catch (error) {
    if (error instanceof DiskError) return null
    throw error
  }
}

export function isDiskHung(disk: Pick<Disk, 'pending'>, directory: string): boolean {
  return (
    disk.pending?.some(
      ({ path, durationMs }) => durationMs >= DISK_HANG_THRESHOLD_MS && `${path}/`.startsWith(`${directory}/`),
    ) === true
  )
}

/** The space that the removal of the file would free. */
export function allocatedBytesOf(disk: Disk, path: string): number {
  return disk.allocatedBytes?.(path) ?? disk.size(path)
}
