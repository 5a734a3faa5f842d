// Detects when a running server's directories or files are replaced. A pin is an open descriptor that identifies the original. An operator
// may mount a volume or restore a copy before restarting the server, and a repair must not mistake those files for the server's own corrupt
// ones.
//
// Only a directory counts as foreign. A file that is replaced within the server's own directory counts only as lost, so that running
// `rsync` or copying files back does not stop the server.

import { type Disk, DiskError, type Pin } from '../disk/disk.ts'
import { type DiskJob, io, runNonBlocking } from '../disk/disk-job.ts'
import { directoryOf, LOG_PREFIX, listStoredFiles, SNAPSHOT_PREFIX } from '../disk/file-names.ts'
import type { DataDirectories } from './data-directories.ts'

/** Limits the pins, because each holds a file descriptor. A server needs more files than this only while its snapshots fail. */
const PINNED_FILES_MAX = 32
const FORMER_DIRECTORIES_MAX = 4

const UNPINNED: Pin = { isReplaced: () => false, release: () => {} }

export class PinnedFiles {
  /** Called before a write to a directory that has replaced the server's own. The write fails unless the callback moves the data out. */
  onForeign: () => void = () => {}
  /** Called when the server adopts a replacement directory as its own. */
  onAdopted: () => void = () => {}
  private readonly disk: Disk
  private readonly directories = new Map<string, Pin>()
  /** Directories that were the server's own before. A volume may be unmounted and come back. */
  private readonly former: { readonly directory: string; readonly pin: Pin }[] = []
  private readonly files = new Map<string, Pin>()
  private readonly guardEnds: (() => void)[] = []
  private isUnguarded = false

  /** Pins the directories that are currently at these paths as the server's own. */
  constructor(disk: Disk, { snapshotDirectory, logDirectory }: DataDirectories) {
    this.disk = disk
    for (const directory of new Set([snapshotDirectory, logDirectory])) {
      this.directories.set(directory, this.pin(directory))
      if (disk.guard !== undefined)
        this.guardEnds.push(
          disk.guard(
            directory,
            () => this.mayChange(directory),
            () => this.directories.get(directory),
          ),
        )
    }
  }

  private pin(path: string): Pin {
    return this.disk.pin?.(path) ?? UNPINNED
  }

  /** Pins the file that is currently at the path, which the server has loaded or written. */
  *add(path: string): DiskJob {
    const awaited = { ...UNPINNED }
    this.forget(path)
    this.files.set(path, awaited)
    this.unpin([...this.files.keys()].at(-PINNED_FILES_MAX - 1) ?? '')
    const pin = (yield* io(this.disk, 'pin', path)) ?? UNPINNED
    if (this.files.get(path) === awaited) this.files.set(path, pin)
    else yield* io(pin, 'release')
  }

  /** Releases the pin but keeps tracking the path, so that any file there counts as the server's own from now on. */
  unpin(path: string): void {
    const pin = this.files.get(path)
    if (pin === undefined) return
    this.files.set(path, UNPINNED)
    runNonBlocking(io(pin, 'release'), () => {})
  }

  forget(path: string): void {
    this.unpin(path)
    this.files.delete(path)
  }

  /** Whether the pinned file or directory at this path has been replaced by another. */
  isReplaced(path: string): DiskJob<boolean> {
    return io(this.files.get(path) ?? this.directories.get(path) ?? UNPINNED, 'isReplaced')
  }

  forgetAll(): void {
    for (const pin of this.files.values()) pin.release()
    this.files.clear()
  }

  /** Whether the path is tracked, and its file has not been replaced since `add`. */
  has(path: string): boolean {
    return this.files.get(path)?.isReplaced() === false
  }

  /** The paths at which another directory with data has taken the place of the server's own. */
  foreignDirectories(): string[] {
    return [...this.directories.keys()].filter((directory) => this.isForeign(directory))
  }

  /**
   * Whether another directory has replaced the server's own. Adopts the replacement instead if it has no data, was the server's own before,
   * or holds the pinned files, as after a remount.
   */
  private isForeign(directory: string): boolean {
    const pin = this.directories.get(directory)
    if (this.isUnguarded || pin?.isReplaced() !== true) return false
    const pinned = [...this.files.keys()].filter((path) => directoryOf(path) === directory)
    const hasOwnFiles = pinned.length > 0 && pinned.every((path) => this.disk.exists(path) && this.has(path))
    const wasOwn = this.former.some((each) => each.directory === directory && !each.pin.isReplaced())
    if (!hasOwnFiles && !wasOwn && this.hasData(directory)) return true
    if (this.former.push({ directory, pin }) > FORMER_DIRECTORIES_MAX) this.former.shift()?.pin.release()
    this.directories.set(directory, this.pin(directory))
    this.onAdopted()
    return false
  }

  private hasData(directory: string): boolean {
    try {
      return [SNAPSHOT_PREFIX, LOG_PREFIX].some((prefix) => listStoredFiles(this.disk, directory, prefix).length > 0)
    } catch (error) {
      // Assume that an unreadable directory has data: it may be a copy that root has made.
      return !(error instanceof DiskError && error.code === 'ENOENT')
    }
  }

  private mayChange(directory: string): boolean {
    if (!this.isForeign(directory)) return true
    this.onForeign()
    return !this.isForeign(directory)
  }

  /** Runs `change` with the foreign-directory check disabled, so that it can move the files in such directories. */
  unguarded(change: () => void): void {
    this.isUnguarded = true
    try {
      change()
    } finally {
      this.isUnguarded = false
    }
  }

  /** Releases all pins and directory guards. Call it when the server has closed. */
  release(): void {
    this.forgetAll()
    for (const pin of [...this.directories.values(), ...this.former.map((each) => each.pin)]) pin.release()
    for (const end of this.guardEnds.splice(0)) end()
  }
}
