import { constants, fdatasync, read, type Stats, type StatsFs, write, writeSync } from 'node:fs'
import type { DirectoryGuards } from './directory-guards.ts'
import { DiskError, type DiskFile, type Done, type PendingOperation } from './disk.ts'
import { type DiskJob, nullOnError, runBlocking, runNonBlocking } from './disk-job.ts'
import type { FullDisk } from './full-disk.ts'
import { openSameFile } from './node-file-identity.ts'
import { fsCall, runJobByName, withDiskErrorHandling } from './node-fs-calls.ts'
import { diskStallDetector } from './stall-detector.ts'

/** The type that `statfs` reports for all FUSE file systems, including virtiofs. */
const FUSE_SUPER_MAGIC = 0x65735546

/** An open file of the real disk. */
export class NodeDiskFile implements DiskFile {
  path: string
  /** -1 after closing, because the system reuses descriptor numbers. */
  private openDescriptor: number
  /** Descriptors with no sync in progress. Linux reports a lost write once per descriptor, so concurrent syncs need one each. */
  private readonly idleDescriptors: number[]
  /** Syncs that wait for a descriptor. Each gets a newly opened one, or inherits the descriptor and error of the next sync to finish. */
  private readonly waitingSyncs: ((descriptor: number, earlier: Error | null) => void)[] = []
  /** Opened with `O_DSYNC`. */
  private durableDescriptor: number | null = null
  /** Use `O_DSYNC` only on Linux. On macOS it does not flush the drive's cache, and Windows may lack it. */
  private mayOpenDurable = process.platform === 'linux' && constants.O_DSYNC > 0
  /** The number of calls in progress. */
  private inFlight = 0
  private isClosed = false
  private readonly isReadOnly: boolean
  private readonly full: FullDisk
  private readonly guards: DirectoryGuards

  constructor(path: string, descriptor: number, isReadOnly: boolean, full: FullDisk, guards: DirectoryGuards) {
    this.isReadOnly = isReadOnly
    this.path = path
    this.full = full
    this.guards = guards
    this.openDescriptor = descriptor
    this.idleDescriptors = [descriptor]
  }

  private get descriptor(): number {
    if (this.openDescriptor >= 0) return this.openDescriptor
    throw closedError()
  }

  later(method: string, args: readonly unknown[], done: Done): void {
    runJobByName(this.jobs, method, args, done)
  }

  private readonly jobs = {
    rename: (path: string) => this.renaming(path),
    size: () => this.sizing(),
    read: (...args: Parameters<DiskFile['read']>) => this.call<number>('read', 'read', ...args),
    truncate: (length: number) => this.call<void>('truncate', 'ftruncate', length),
    close: () => this.closing(),
  }

  /** Calls a `node:fs` function on the descriptor, and defers any `close` until the call returns. */
  private *call<T>(operation: string, name: Parameters<typeof fsCall>[0], ...args: readonly unknown[]): DiskJob<T> {
    this.inFlight++
    try {
      return yield* withDiskErrorHandling(operation, this.path, () => fsCall<T>(name, this.path, this.descriptor, ...args))
    } finally {
      this.landed()
    }
  }

  rename(path: string): void {
    runBlocking(this.renaming(path))
  }

  private *renaming(path: string): DiskJob {
    yield* this.guards.checking(this.path, path)
    yield* withDiskErrorHandling('rename', this.path, () => fsCall('rename', this.path, this.path, path))
    this.path = path
  }

  size(): number {
    return runBlocking(this.sizing())
  }

  private *sizing(): DiskJob<number> {
    return (yield* this.call<Stats>('stat', 'fstat')).size
  }

  read(bytes: Uint8Array, offset: number, length: number, position: number): number {
    return runBlocking(this.jobs.read(bytes, offset, length, position))
  }

  prefetch(position: number, length: number, done: () => void): void {
    const { descriptor } = this
    const pending = this.beginOperation('read')
    read(descriptor, Buffer.allocUnsafe(length), 0, length, position, () => {
      this.endOperation(pending)
      done()
    })
  }

  write(bytes: Uint8Array, offset: number, length: number, position: number): void {
    try {
      diskStallDetector.countWrite()
      diskStallDetector.enter(this.path)
      let done = 0
      // A write may be short, usually because the disk is filling up. The next call then reports the error.
      while (done < length) done += writeSync(this.descriptor, bytes, offset + done, length - done, position + done)
    } catch (error) {
      if (!this.full.makeRoomFor(this.path, error)) throw new DiskError('write', this.path, error)
      // Retry the whole write; repeating the part that succeeded is harmless.
      this.write(bytes, offset, length, position)
    } finally {
      diskStallDetector.leave()
    }
  }

  writeLater(bytes: Uint8Array, offset: number, length: number, position: number, done: (error: Error | null) => void): void {
    this.writeAll(this.descriptor, bytes, offset, length, position, done)
  }

  writeDurably(
    bytes: Uint8Array,
    offset: number,
    length: number,
    position: number,
    done: (error: Error | null) => void,
  ): boolean {
    // Decline if the application has overridden `writeLater` or `datasync`, so that the overrides are still called.
    const { prototype } = NodeDiskFile
    if (this.isClosed || this.writeLater !== prototype.writeLater || this.datasync !== prototype.datasync) return false
    if (this.mayOpenDurable) this.openDurable()
    if (this.durableDescriptor === null) return false
    this.writeAll(this.durableDescriptor, bytes, offset, length, position, done)
    return true
  }

  private openDurable(): void {
    this.mayOpenDurable = false
    this.inFlight++
    runNonBlocking(openForDurableWrites(this.openDescriptor, this.path), (_error, opened) => {
      this.durableDescriptor = opened ?? null
      this.landed()
    })
  }

  private writeAll(
    descriptor: number,
    bytes: Uint8Array,
    offset: number,
    length: number,
    position: number,
    done: Done<void>,
  ): void {
    const operation = descriptor === this.durableDescriptor ? 'sync' : 'write'
    const fail = (cause: Error): void => done(new DiskError(operation, this.path, cause))
    const writeFrom = (start: number): void => {
      const { freedCount } = this.full
      const pending = this.beginOperation(operation)
      write(descriptor, bytes, offset + start, length - start, position + start, (error, written) => {
        this.endOperation(pending)
        // Retry from the first byte, because a failed sync may have dropped the page that a short write ended in.
        if (error !== null && !this.isClosed && this.full.makeRoomFor(this.path, error, freedCount)) writeFrom(0)
        else if (error !== null) fail(error)
        else if (start + written === length) done(null)
        else if (this.isClosed) fail(new Error('the file was closed before all was written'))
        else writeFrom(start + written)
      })
    }
    writeFrom(0)
  }

  truncate(length: number): void {
    runBlocking(this.jobs.truncate(length))
  }

  datasync(done: (error: Error | null) => void): void {
    if (this.openDescriptor < 0) throw new DiskError('sync', this.path, closedError())
    const idle = this.idleDescriptors.pop()
    const pending = this.beginOperation('sync')
    const sync = (descriptor: number, earlier: Error | null): void =>
      fdatasync(descriptor, (own) => {
        const error = earlier ?? own
        this.handOn(descriptor, error)
        this.endOperation(pending)
        done(error === null ? null : new DiskError('sync', this.path, error))
      })
    if (idle !== undefined) return sync(idle, null)
    this.waitingSyncs.push(sync)
    this.inFlight++
    runNonBlocking(openSameFile(this.openDescriptor, this.path), (_error, opened) => {
      if (typeof opened === 'number') this.handOn(opened, null)
      this.landed()
    })
  }

  private handOn(descriptor: number, error: Error | null): void {
    const next = this.waitingSyncs.shift()
    if (next === undefined) this.idleDescriptors.push(descriptor)
    else next(descriptor, error)
  }

  datasyncNow(): void {
    if (this.isReadOnly && process.platform === 'win32')
      runBlocking(withDiskErrorHandling('sync', this.path, () => syncOnWindows(this.path)))
    else runBlocking(this.call('sync', 'fdatasync'))
  }

  close(): void {
    runBlocking(this.closing())
  }

  private *closing(): DiskJob {
    this.isClosed = true
    // Wait for pending calls. Otherwise the descriptor could be reused, and they would act on the wrong file.
    if (this.inFlight > 0) return
    this.openDescriptor = -1
    if (this.durableDescriptor !== null) this.idleDescriptors.push(this.durableDescriptor)
    this.durableDescriptor = null
    for (const each of this.idleDescriptors.splice(0))
      yield* withDiskErrorHandling('close', this.path, () => fsCall('close', this.path, each))
  }

  private beginOperation(operation: string): PendingOperation {
    this.inFlight++
    return diskStallDetector.begin(operation, this.path)
  }

  private endOperation(pending: PendingOperation): void {
    diskStallDetector.end(pending)
    this.landed()
  }

  private landed(): void {
    // Errors are ignored: the caller of `close` has already returned, and has synced what it needs.
    if (--this.inFlight === 0 && this.isClosed) runNonBlocking(this.closing(), () => {})
  }
}

/**
 * Returns null on FUSE, or if `statfs` fails. With `direct_io`, Linux sends a FUSE daemon no sync after an `O_DSYNC` write, but
 * it does pass on `fdatasync`.
 */
function* openForDurableWrites(descriptor: number, path: string): DiskJob<number | null> {
  const fileSystem = yield* nullOnError(fsCall<StatsFs>('statfs', path))
  if (fileSystem === null || fileSystem.type === FUSE_SUPER_MAGIC) return null
  return yield* openSameFile(descriptor, path, constants.O_RDWR | constants.O_DSYNC)
}

/** Windows syncs only files that are open for writing. A write-protected file is skipped. */
function* syncOnWindows(path: string): DiskJob {
  if (!(yield* isWritable(path))) return
  const descriptor = yield* fsCall<number>('open', path, path, 'r+')
  try {
    yield* fsCall('fdatasync', path, descriptor)
  } finally {
    yield* fsCall('close', path, descriptor)
  }
}

export function* isWritable(path: string): DiskJob<boolean> {
  return (yield* nullOnError(fsCall('access', path, path, constants.W_OK))) !== null
}

function closedError(): Error {
  return Object.assign(new Error('EBADF: the file is closed'), { code: 'EBADF' })
}
