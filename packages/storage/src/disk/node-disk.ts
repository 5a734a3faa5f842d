import {
  accessSync,
  close,
  closeSync,
  constants,
  existsSync,
  fdatasync,
  fdatasyncSync,
  fstatSync,
  fsync,
  fsyncSync,
  ftruncateSync,
  lstatSync,
  mkdirSync,
  open,
  openSync,
  read,
  readdirSync,
  readFileSync,
  readSync,
  renameSync,
  rmdirSync,
  type StatsFs,
  statfsSync,
  statSync,
  unlinkSync,
  utimes,
  write,
  writeFileSync,
  writeSync,
} from 'node:fs'
import { dirname } from 'node:path'
import { setImmediate } from 'node:timers'
import { DirectoryGuards } from './directory-guards.ts'
import {
  type Disk,
  DiskError,
  type DiskFile,
  errorCodeOf,
  type FileAccess,
  type LockAttempt,
  type PendingOperation,
  type Pin,
} from './disk.ts'
import { unfinishedName } from './file-names.ts'
import { FullDisk } from './full-disk.ts'
import { copyDirectoryAccess, createFile } from './node-file-access.ts'
import { openSameFile, pinPath } from './node-file-identity.ts'
import { lockFiles } from './node-file-lock.ts'
import { stalls } from './stalls.ts'

const OPEN_FLAGS = { read: 'r', create: 'w+', update: 'r+' } as const

/** The real file system, through `node:fs`. */
export class NodeDisk implements Disk {
  readonly pending: readonly PendingOperation[] = stalls.pending
  private readonly full = new FullDisk()
  private readonly guards = new DirectoryGuards()

  makeDirectory(path: string, like?: string): void {
    runWithRoom(this.full, 'create the directory', path, () => makeWithParents(path))
    if (like !== undefined) run('set the mode of', path, () => copyDirectoryAccess(path, like))
  }

  list(path: string): string[] {
    return run('list', path, () => readdirSync(path))
  }

  listFiles(path: string): string[] {
    return run('list', path, () =>
      readdirSync(path, { withFileTypes: true })
        .filter((entry) => entry.isFile() || (!entry.isDirectory() && isFileAt(`${path}/${entry.name}`)))
        .map((entry) => entry.name),
    )
  }

  exists(path: string): boolean {
    return run('look at', path, () => existsSync(path))
  }

  isWritable(path: string): boolean {
    return isWritable(path)
  }

  size(path: string): number {
    return run('look at', path, () => statSync(path).size)
  }

  allocatedBytes(path: string): number {
    const { blocks, size } = run('look at', path, () => statSync(path))
    // The unit is 512 bytes, whatever the block size. Some file systems report no blocks.
    return blocks > 0 ? blocks * 512 : size
  }

  freeBytes(path: string): number {
    const room = roomOf(path)
    return room.bavail * room.blockBytes
  }

  totalBytes(path: string): number {
    const room = roomOf(path)
    return room.blocks * room.blockBytes
  }

  inodes(path: string): { readonly free: number; readonly total: number } | null {
    const { ffree, files } = roomOf(path)
    // Some file systems always report that no inode is free.
    return files === 0 || (ffree === 0 && canCreateFileIn(path)) ? null : { free: ffree, total: files }
  }

  readFileOrTimeOut(path: string): Uint8Array {
    return run('read', path, () => stalls.readOrTimeOut(path))
  }

  touchLater(path: string, done: () => void): void {
    const pending = stalls.begin('write', path)
    const now = new Date()
    utimes(path, now, now, () => {
      stalls.end(pending)
      done()
    })
  }

  readFile(path: string): Uint8Array {
    return run('read', path, () => readFileSync(path))
  }

  writeFile(path: string, bytes: Uint8Array): void {
    this.guards.check(path)
    runWithRoom(this.full, 'write', path, () => writeFileSync(path, bytes))
  }

  remove(path: string): void {
    this.guards.check(path)
    run('remove', path, () => {
      if (lstatSync(path).isDirectory()) rmdirSync(path)
      else unlinkSync(path)
    })
  }

  rename(from: string, to: string): void {
    this.guards.check(from, to)
    runWithRoom(this.full, 'rename', from, () => renameSync(from, to))
  }

  syncDirectory(path: string): void {
    // Windows cannot sync a directory, and makes its entries durable by itself.
    if (process.platform === 'win32') return
    run('sync the directory', path, () => {
      const descriptor = openSync(path, 'r')
      try {
        fsyncSync(descriptor)
      } catch (error) {
        if (!isWithoutDirectorySync(error)) throw error
      } finally {
        closeSync(descriptor)
      }
    })
  }

  syncDirectoryLater(path: string, done: (error: Error | null) => void): void {
    if (process.platform === 'win32') {
      setImmediate(done, null)
      return
    }
    const pending = stalls.begin('sync', path)
    const finish = (error: Error | null): void => {
      stalls.end(pending)
      done(error === null ? null : new DiskError('sync the directory', path, error))
    }
    open(path, 'r', (openError, descriptor) => {
      if (openError !== null) {
        finish(openError)
        return
      }
      fsync(descriptor, (syncError) => {
        close(descriptor, (closeError) => {
          finish((isWithoutDirectorySync(syncError) ? null : syncError) ?? closeError ?? null)
        })
      })
    })
  }

  open(path: string, mode: 'read' | 'create' | 'update', access?: FileAccess): DiskFile {
    if (mode !== 'read') this.guards.check(path)
    return new NodeDiskFile(
      path,
      runWithRoom(this.full, 'open', path, () =>
        mode === 'create' && access !== undefined ? createFile(path, access) : openSync(path, OPEN_FLAGS[mode]),
      ),
      mode === 'read',
      this.full,
      this.guards,
    )
  }

  whenFull(directory: string, makeRoom: () => boolean): void {
    this.full.whenFull(directory, makeRoom)
  }

  lock(paths: readonly string[], about: string): LockAttempt {
    const lock = lockFiles(paths, about)
    return lock.isHeld ? { ...lock, release: () => run('remove', paths.join(' and '), () => lock.release()) } : lock
  }

  pin(path: string): Pin {
    return pinPath(path)
  }

  guard(directory: string, mayChange: () => boolean): () => void {
    return this.guards.add(directory, mayChange)
  }
}

class NodeDiskFile implements DiskFile {
  path: string
  /** -1 after closing, because the system reuses descriptor numbers. */
  private openDescriptor: number
  /** Descriptors with no sync in progress. Linux reports a lost write once per descriptor, so concurrent syncs need one each. */
  private readonly idleDescriptors: number[]
  /** Syncs that got no descriptor of their own. Each is called with that of the next sync to end, and with its error. */
  private readonly waitingSyncs: ((descriptor: number, earlier: Error | null) => void)[] = []
  /** The number of asynchronous syncs and writes in progress. */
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

  rename(path: string): void {
    this.guards.check(this.path, path)
    run('rename', this.path, () => renameSync(this.path, path))
    this.path = path
  }

  size(): number {
    return run('look at', this.path, () => fstatSync(this.descriptor).size)
  }

  read(bytes: Uint8Array, offset: number, length: number, position: number): number {
    try {
      stalls.enter(this.path)
      return readSync(this.descriptor, bytes, offset, length, position)
    } catch (error) {
      throw new DiskError('read', this.path, error)
    } finally {
      stalls.leave()
    }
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
      stalls.enterWrite(this.path)
      let done = 0
      // A write may be short, usually because the disk is filling up. The next call then reports the error.
      while (done < length) done += writeSync(this.descriptor, bytes, offset + done, length - done, position + done)
    } catch (error) {
      if (!this.full.makeRoomFor(this.path, error)) throw new DiskError('write', this.path, error)
      // Retry the whole write; repeating the part that succeeded is harmless.
      this.write(bytes, offset, length, position)
    } finally {
      stalls.leave()
    }
  }

  writeLater(bytes: Uint8Array, offset: number, length: number, position: number, done: (error: Error | null) => void): void {
    const { descriptor } = this
    const pending = this.beginOperation('write')
    write(descriptor, bytes, offset, length, position, (error, written) => {
      this.endOperation(pending)
      if (error !== null && !this.isClosed && this.full.makeRoomFor(this.path, error)) {
        this.writeLater(bytes, offset, length, position, done)
      } else if (error !== null) done(new DiskError('write', this.path, error))
      else if (written === length) done(null)
      else if (this.isClosed) done(new DiskError('write', this.path, new Error('the file was closed before all was written')))
      else this.writeLater(bytes, offset + written, length - written, position + written, done)
    })
  }

  truncate(length: number): void {
    run('truncate', this.path, () => ftruncateSync(this.descriptor, length))
  }

  datasync(done: (error: Error | null) => void): void {
    if (this.openDescriptor < 0) throw new DiskError('sync', this.path, closedError())
    const idle = this.idleDescriptors.pop() ?? openSameFile(this.openDescriptor, this.path)
    const pending = this.beginOperation('sync')
    const sync = (descriptor: number, earlier: Error | null): void =>
      fdatasync(descriptor, (own) => {
        const error = earlier ?? own
        const next = this.waitingSyncs.shift()
        if (next === undefined) this.idleDescriptors.push(descriptor)
        else next(descriptor, error)
        this.endOperation(pending)
        done(error === null ? null : new DiskError('sync', this.path, error))
      })
    if (idle === null) this.waitingSyncs.push(sync)
    else sync(idle, null)
  }

  datasyncNow(): void {
    run('sync', this.path, () => {
      if (this.isReadOnly && process.platform === 'win32') syncOnWindows(this.path)
      else fdatasyncSync(this.descriptor)
    })
  }

  close(): void {
    if (this.isClosed) return
    this.isClosed = true
    // Wait for pending syncs and writes. Otherwise the descriptor could be reused, and they would act on the wrong file.
    if (this.inFlight === 0) this.closeDescriptors()
  }

  private beginOperation(operation: string): PendingOperation {
    this.inFlight++
    return stalls.begin(operation, this.path)
  }

  private endOperation(pending: PendingOperation): void {
    stalls.end(pending)
    this.inFlight--
    if (this.isClosed && this.inFlight === 0) this.closeDescriptors()
  }

  private closeDescriptors(): void {
    this.openDescriptor = -1
    for (const descriptor of this.idleDescriptors.splice(0)) run('close', this.path, () => closeSync(descriptor))
  }
}

/**
 * Whether the error means that the file system cannot sync directories, as with some shared folders and network mounts. We ignore
 * it, because there is no other way to make the names durable.
 */
function isWithoutDirectorySync(error: unknown): boolean {
  return ['EINVAL', 'ENOTSUP', 'EOPNOTSUPP', 'ENOSYS', 'EBADF'].includes(errorCodeOf(error))
}

/** Windows syncs only files that are open for writing. A write-protected file is skipped. */
function syncOnWindows(path: string): void {
  if (!isWritable(path)) return
  const descriptor = openSync(path, OPEN_FLAGS.update)
  try {
    fdatasyncSync(descriptor)
  } finally {
    closeSync(descriptor)
  }
}

function isWritable(path: string): boolean {
  try {
    accessSync(path, constants.W_OK)
    return true
  } catch {
    // The cause does not matter here. The caller reports the path and its purpose.
    return false
  }
}

/** Blocks are counted in `frsize`, which older versions of Node do not report. On virtiofs, `bsize` is 256 times as large. */
function roomOf(path: string): Pick<StatsFs, 'bavail' | 'blocks' | 'ffree' | 'files'> & { readonly blockBytes: number } {
  const room: StatsFs & { readonly frsize?: number } = run('look at the room of', path, () => statfsSync(path))
  const { bavail, blocks, ffree, files } = room
  return { bavail, blocks, ffree, files, blockBytes: room.frsize || room.bsize }
}

function canCreateFileIn(directory: string): boolean {
  const path = `${directory}/${unfinishedName('probe')}`
  try {
    run('create', path, () => {
      writeFileSync(path, '')
      unlinkSync(path)
    })
    return true
  } catch {
    return false
  }
}

function isFileAt(path: string): boolean {
  try {
    return statSync(path).isFile()
  } catch {
    // A broken or circular link.
    return false
  }
}

function closedError(): Error {
  return Object.assign(new Error('EBADF: the file is closed'), { code: 'EBADF' })
}

function run<T>(operation: string, path: string, work: () => T): T {
  try {
    stalls.enter(path)
    return work()
  } catch (error) {
    throw new DiskError(operation, path, error)
  } finally {
    stalls.leave()
  }
}

/** Like `run`, but frees space and retries if the disk is full. */
function runWithRoom<T>(full: FullDisk, operation: string, path: string, work: () => T): T {
  for (;;) {
    try {
      stalls.enter(path)
      return work()
    } catch (error) {
      if (!full.makeRoomFor(path, error)) throw new DiskError(operation, path, error)
    } finally {
      stalls.leave()
    }
  }
}

/** Creates one directory at a time. Node's recursive mkdir never returns if an existing parent answers ENOENT, as in /proc. */
function makeWithParents(path: string): void {
  if (statSync(path, { throwIfNoEntry: false })?.isDirectory() === true) return
  const parent = dirname(path)
  if (parent !== path) makeWithParents(parent)
  try {
    mkdirSync(path)
  } catch (error) {
    // Another process may have created the directory in the meantime.
    if (statSync(path, { throwIfNoEntry: false })?.isDirectory() !== true) throw error
  }
}
