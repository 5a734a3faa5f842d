import { messageOf } from '@tskeeper/protocol/basics'

export type Done<T = unknown> = (error: Error | null, result?: T) => void

export interface BackgroundIo {
  /**
   * Runs a blocking method in the background and passes its result to `done`, possibly synchronously. If `later` is not implemented,
   * callers use the blocking method directly.
   */
  later?(method: string, args: readonly unknown[], done: Done): void
}

/**
 * The file system interface. Every method throws a `DiskError` that names the operation and the path.
 *
 * Methods without a callback block. Any of them can take seconds on a slow disk, so a server that serves calls them through `later`.
 */
export interface Disk extends BackgroundIo {
  /**
   * Creates the directory and its parents if they are missing. A new directory gives others no access, but its parents do. With
   * `like`, copies that directory's owner, group and mode.
   */
  makeDirectory(path: string, like?: string): void
  /** Names in the directory, in no particular order. */
  list(path: string): string[]
  /** Like `list`, but without directories and broken links. Optional: callers fall back to `list`. */
  listFiles?(path: string): string[]
  exists(path: string): boolean
  isWritable(path: string): boolean
  /** Length of the file in bytes (apparent, holes included). */
  size(path: string): number
  /** The disk space that the file takes. Logs are sparse, so that is often far below `size`. */
  allocatedBytes?(path: string): number
  /** The time of the last write, in milliseconds since 1970. */
  modifiedMs?(path: string): number | undefined
  /** The number of hard links to the file; 0 if the path is a symbolic link. */
  linkCount?(path: string): number
  /** The path without symbolic links; the path itself if it cannot be resolved. */
  realPath?(path: string): string
  /** Bytes that may still be written to the file system that holds the directory. */
  freeBytes(path: string): number
  /** The total size of the file system that holds the path. */
  totalBytes?(path: string): number
  /** The free and total inodes of the file system; null if it has no such limit. */
  inodes?(path: string): { readonly free: number; readonly total: number } | null
  readFile(path: string): Uint8Array
  /** Like `readFile`, but fails with ETIMEDOUT if the file system hangs. For files outside the data directories. */
  readFileOrTimeOut?(path: string): Uint8Array
  /** The operations that run in the background, oldest first. */
  readonly pending?: readonly PendingOperation[]
  /** Overwrites the file in place, without a sync. See `writeFileAtomically` for a durable write. */
  writeFile(path: string, bytes: Uint8Array): void
  /** Removes a file or an empty directory. */
  remove(path: string): void
  rename(from: string, to: string): void
  /** Makes the directory's entries (creations, renames, removals) durable. */
  syncDirectory(path: string): void
  /** Like `syncDirectory`, but without blocking. Covers the entries that exist now. `done` is always called asynchronously. */
  syncDirectoryLater(path: string, done: (error: Error | null) => void): void
  /**
   * Opens a file. 'read' and 'update' need an existing file; 'create' creates or truncates it, with the permissions in `access`.
   */
  open(path: string, mode: 'read' | 'create' | 'update', access?: FileAccess): DiskFile
  /**
   * Registers `makeRoom` to be called when an operation below `directory` runs out of space. If `makeRoom` returns true, the
   * operation is retried. A failed sync is never retried.
   */
  whenFull?(directory: string, makeRoom: () => boolean): void
  /**
   * Locks all of the files exclusively, or none, creating missing ones. The lock lasts until `release` or the end of the process.
   * `about` describes the holder to other servers. A disk that cannot be shared may omit this method.
   */
  lock?(paths: readonly string[], about: string): LockAttempt
  /** Remembers the identity of the file or directory at the path, so that a replacement can be detected. Never throws. */
  pin?(path: string): Pin
  /**
   * Asks `mayChange` before a file in `directory` is created, opened for writing, renamed or removed. If that returns false, the operation
   * fails with the code `FOREIGN_DIRECTORY`. `mayChange` is skipped while the directory is still the one pinned by `pinOf()`.
   * Returns a function that ends the guard.
   */
  guard?(directory: string, mayChange: () => boolean, pinOf?: () => Pin | undefined): () => void
}

export interface Pin extends BackgroundIo {
  /** Whether the path now names a different file or directory. False if the path is missing, if that is unknown, or after `release`. */
  isReplaced(): boolean
  release(): void
}

/** An operation that is pending for this long counts as hung. */
export const DISK_HANG_THRESHOLD_MS = 5000

export interface PendingOperation {
  /** The operation as a noun: `sync`, `write` or `read`. */
  readonly operation: string
  readonly path: string
  /** The time since the operation began. */
  readonly durationMs: number
}

/** The permissions of a new file. Without either field the umask applies. An in-memory disk ignores them. */
export interface FileAccess {
  /** The path of a file whose owner, group and mode are copied, if it exists. */
  readonly like?: string
  /** Makes the file readable only by its owner. */
  readonly isSecret?: boolean
}

export type LockAttempt = FileLock | LockRefusal

export interface FileLock {
  readonly isHeld: true
  /** Describes a previous holder that may still be running, if the system cannot tell. Otherwise null. */
  readonly doubt: string | null
  /** Releases the lock and removes the files. */
  release(): void
}

export interface LockRefusal {
  readonly isHeld: false
  /** The file that is already locked, and a description of its holder. */
  readonly path: string
  readonly holder: string
}

export interface DiskFile extends BackgroundIo {
  readonly path: string
  /** Renames the file, which stays open. */
  rename(path: string): void
  size(): number
  /** Reads up to `length` bytes at `position` into `bytes[offset...]`; returns how many, 0 at the end. */
  read(bytes: Uint8Array, offset: number, length: number, position: number): number
  /** Brings a range into the page cache without blocking, so that `read` need not wait for the disk. `read` reports any error. */
  prefetch?(position: number, length: number, done: () => void): void
  /** Writes all `length` bytes at `position` into the page cache. */
  write(bytes: Uint8Array, offset: number, length: number, position: number): void
  /**
   * Like `write`, but without blocking. `done` is always called asynchronously, and the bytes must not change until then.
   * Concurrent writes may complete in any order.
   */
  writeLater(bytes: Uint8Array, offset: number, length: number, position: number, done: (error: Error | null) => void): void
  /**
   * Like `writeLater`, but the bytes are durable when `done` is called. It syncs no other write. Returns false, and does nothing, if a
   * durable write would currently take more than one call.
   */
  writeDurably?(bytes: Uint8Array, offset: number, length: number, position: number, done: (error: Error | null) => void): boolean
  truncate(length: number): void
  /** Makes earlier writes durable without blocking. Syncs may overlap; if a write was lost, every sync that covers it fails. */
  datasync(done: (error: Error | null) => void): void
  /** Like `datasync`, but blocking. For startup, shutdown and small files. Also works on a file opened for reading. */
  datasyncNow(): void
  close(): void
}

/** A failed disk operation. `code` is the system's error code, for example `ENOSPC`. */
export class DiskError extends Error {
  readonly code: string
  readonly path: string

  constructor(operation: string, path: string, cause: unknown) {
    const code = errorCodeOf(cause)
    super(`cannot ${operation} ${path}: ${messageOf(cause)}`, { cause })
    this.name = 'DiskError'
    this.code = code
    this.path = path
  }

  /** Whether the medium has lost data. Other errors, such as a missing permission, say nothing about the content. */
  get isDamage(): boolean {
    return this.code === 'EIO'
  }
}

/** The system's error code, or `UNKNOWN`. */
export function errorCodeOf(cause: unknown): string {
  const code: unknown = typeof cause === 'object' && cause !== null && 'code' in cause ? cause.code : undefined
  return typeof code === 'string' ? code : 'UNKNOWN'
}
