import { type Dirent, type Stats, type StatsFs } from 'node:fs'
import { dirname } from 'node:path'
import { setImmediate } from 'node:timers'
import { DirectoryGuards } from './directory-guards.ts'
import {
  type Disk,
  DiskError,
  type DiskFile,
  type Done,
  errorCodeOf,
  type FileAccess,
  type LockAttempt,
  type PendingOperation,
  type Pin,
} from './disk.ts'
import { type DiskJob, invokeMethodByName, nullOnError, runBlocking } from './disk-job.ts'
import { unfinishedFileName } from './file-names.ts'
import { FullDisk } from './full-disk.ts'
import { isWritable, NodeDiskFile } from './node-file.ts'
import { copyDirectoryPermissions, createFileJob } from './node-file-access.ts'
import { pinFileIdentity } from './node-file-identity.ts'
import { lockFiles } from './node-file-lock.ts'
import { fsCall, nullIfFileMissing, runJobByName, withDiskErrorHandling } from './node-fs-calls.ts'
import { diskStallDetector } from './stall-detector.ts'

/**
 * Snapshots and logs hold closed nodes and password digests, so others get no access. The group keeps what the umask allows, which
 * containers with arbitrary user ids need. Missing parents get the usual mode, because other users' directories may follow there.
 */
const DIRECTORY_MODE = 0o770

const OPEN_FLAGS = { read: 'r', create: 'w+', update: 'r+' } as const

/** The real file system, through `node:fs`. */
export class NodeDisk implements Disk {
  readonly pending: readonly PendingOperation[] = diskStallDetector.pending
  private readonly jobs = new Jobs()

  later(method: string, args: readonly unknown[], done: Done): void {
    // If the application has overridden the method, call the override instead of running a background job.
    if (Reflect.get(this, method) === OWN_METHODS[method]?.value) runJobByName(this.jobs, method, args, done)
    else done(null, invokeMethodByName(this, method, args))
  }

  makeDirectory(path: string, like?: string): void {
    runBlocking(this.jobs.makeDirectory(path, like))
  }

  list(path: string): string[] {
    return runBlocking(this.jobs.list(path))
  }

  listFiles(path: string): string[] {
    return runBlocking(this.jobs.listFiles(path))
  }

  exists(path: string): boolean {
    return runBlocking(this.jobs.exists(path))
  }

  isWritable(path: string): boolean {
    return runBlocking(this.jobs.isWritable(path))
  }

  size(path: string): number {
    return runBlocking(this.jobs.size(path))
  }

  allocatedBytes(path: string): number {
    return runBlocking(this.jobs.allocatedBytes(path))
  }

  modifiedMs(path: string): number {
    return runBlocking(this.jobs.modifiedMs(path))
  }

  linkCount(path: string): number {
    return runBlocking(this.jobs.linkCount(path))
  }

  realPath(path: string): string {
    return runBlocking(nullOnError(fsCall<string>('realpath', path))) ?? path
  }

  freeBytes(path: string): number {
    return runBlocking(this.jobs.freeBytes(path))
  }

  totalBytes(path: string): number {
    return runBlocking(this.jobs.totalBytes(path))
  }

  inodes(path: string): { readonly free: number; readonly total: number } | null {
    return runBlocking(this.jobs.inodes(path))
  }

  readFile(path: string): Uint8Array {
    return runBlocking(this.jobs.readFile(path))
  }

  writeFile(path: string, bytes: Uint8Array): void {
    runBlocking(this.jobs.writeFile(path, bytes))
  }

  remove(path: string): void {
    runBlocking(this.jobs.remove(path))
  }

  rename(from: string, to: string): void {
    runBlocking(this.jobs.rename(from, to))
  }

  syncDirectory(path: string): void {
    runBlocking(this.jobs.syncDirectory(path))
  }

  open(path: string, mode: 'read' | 'create' | 'update', access?: FileAccess): DiskFile {
    return runBlocking(this.jobs.open(path, mode, access))
  }

  pin(path: string): Pin {
    return runBlocking(this.jobs.pin(path))
  }

  readFileOrTimeOut(path: string): Uint8Array {
    return run('read', path, () => diskStallDetector.readOrTimeOut(path))
  }

  syncDirectoryLater(path: string, done: (error: Error | null) => void): void {
    if (process.platform === 'win32') setImmediate(done, null)
    else runJobByName(this.jobs, 'syncDirectory', [path], done)
  }

  whenFull(directory: string, freeSpace: () => boolean): void {
    this.jobs.full.whenFull(directory, freeSpace)
  }

  lock(paths: readonly string[], about: string): LockAttempt {
    const lock = lockFiles(paths, about)
    return lock.isHeld ? { ...lock, release: () => run('remove', paths.join(' and '), () => lock.release()) } : lock
  }

  guard(directory: string, mayChange: () => boolean, pinOf?: () => Pin | undefined): () => void {
    return this.jobs.guards.add(directory, mayChange, pinOf)
  }
}

const OWN_METHODS = Object.getOwnPropertyDescriptors(NodeDisk.prototype)

class Jobs {
  readonly full = new FullDisk()
  readonly guards = new DirectoryGuards();

  *makeDirectory(path: string, like?: string): DiskJob {
    yield* withDiskErrorHandling('create the directory', path, () => makeWithParents(path, DIRECTORY_MODE), this.full)
    if (like !== undefined) yield* withDiskErrorHandling('set the mode of', path, () => copyDirectoryPermissions(path, like))
  }

  *list(path: string): DiskJob<string[]> {
    return yield* withDiskErrorHandling('list', path, () => fsCall<string[]>('readdir', path))
  }

  *listFiles(path: string): DiskJob<string[]> {
    const names: string[] = []
    for (const entry of yield* withDiskErrorHandling('list', path, () =>
      fsCall<Dirent[]>('readdir', path, path, { withFileTypes: true }),
    )) {
      // A link may be broken or circular.
      const target = entry.isFile() || entry.isDirectory() ? entry : yield* nullOnError(statsOf(`${path}/${entry.name}`))
      if (target?.isFile()) names.push(entry.name)
    }
    return names
  }

  *exists(path: string): DiskJob<boolean> {
    return (yield* nullOnError(fsCall('access', path))) !== null
  }

  *isWritable(path: string): DiskJob<boolean> {
    return yield* isWritable(path)
  }

  *size(path: string): DiskJob<number> {
    return (yield* statsOf(path)).size
  }

  *allocatedBytes(path: string): DiskJob<number> {
    const { blocks, size } = yield* statsOf(path)
    // The unit is 512 bytes, whatever the block size. Some file systems report no blocks.
    return blocks > 0 ? blocks * 512 : size
  }

  *modifiedMs(path: string): DiskJob<number> {
    return (yield* statsOf(path)).mtimeMs
  }

  *linkCount(path: string): DiskJob<number> {
    const stats = yield* withDiskErrorHandling('stat', path, () => fsCall<Stats>('lstat', path))
    return stats.isFile() ? stats.nlink : 0
  }

  *freeBytes(path: string): DiskJob<number> {
    const space = yield* spaceOf(path)
    return space.bavail * space.blockBytes
  }

  *totalBytes(path: string): DiskJob<number> {
    const space = yield* spaceOf(path)
    return space.blocks * space.blockBytes
  }

  *inodes(path: string): DiskJob<{ readonly free: number; readonly total: number } | null> {
    const { ffree, files } = yield* spaceOf(path)
    // Some file systems always report that no inode is free.
    return files === 0 || (ffree === 0 && (yield* nullOnError(createProbeIn(path))) !== null)
      ? null
      : { free: ffree, total: files }
  }

  *readFile(path: string): DiskJob<Uint8Array> {
    return yield* withDiskErrorHandling('read', path, () => fsCall<Uint8Array>('readFile', path))
  }

  *writeFile(path: string, bytes: Uint8Array): DiskJob {
    yield* this.guards.checking(path)
    yield* withDiskErrorHandling('write', path, () => fsCall('writeFile', path, path, bytes), this.full)
  }

  *remove(path: string): DiskJob {
    yield* this.guards.checking(path)
    const stats = yield* withDiskErrorHandling('remove', path, () => fsCall<Stats>('lstat', path))
    yield* withDiskErrorHandling('remove', path, () => fsCall(stats.isDirectory() ? 'rmdir' : 'unlink', path))
  }

  *rename(from: string, to: string): DiskJob {
    yield* this.guards.checking(from, to)
    yield* withDiskErrorHandling('rename', from, () => fsCall('rename', from, from, to), this.full)
  }

  *syncDirectory(path: string): DiskJob {
    // Windows cannot sync a directory, and makes its entries durable by itself.
    if (process.platform !== 'win32') yield* withDiskErrorHandling('sync the directory', path, () => syncEntries(path))
  }

  *open(path: string, mode: 'read' | 'create' | 'update', access?: FileAccess): DiskJob<DiskFile> {
    if (mode !== 'read') yield* this.guards.checking(path)
    const open = (): DiskJob<number> =>
      mode === 'create' && access !== undefined ? createFileJob(path, access) : fsCall('open', path, path, OPEN_FLAGS[mode])
    return new NodeDiskFile(
      path,
      yield* withDiskErrorHandling('open', path, open, this.full),
      mode === 'read',
      this.full,
      this.guards,
    )
  }

  *pin(path: string): DiskJob<Pin> {
    return yield* pinFileIdentity(path)
  }
}

function* syncEntries(path: string): DiskJob {
  const descriptor = yield* fsCall<number>('open', path, path, 'r')
  try {
    yield* fsCall('fsync', path, descriptor)
  } catch (error) {
    if (!isWithoutDirectorySync(error)) throw error
  } finally {
    yield* fsCall('close', path, descriptor)
  }
}

/**
 * Whether the error means that the file system cannot sync directories, as with some shared folders and network mounts. We ignore
 * it, because there is no other way to make the names durable.
 */
function isWithoutDirectorySync(error: unknown): boolean {
  return ['EINVAL', 'ENOTSUP', 'EOPNOTSUPP', 'ENOSYS', 'EBADF'].includes(errorCodeOf(error))
}

function statsOf(path: string): DiskJob<Stats> {
  return withDiskErrorHandling('stat', path, () => fsCall('stat', path))
}

/**
 * The file system's statistics. `blockBytes` prefers `frsize`, which other runtimes may lack, because virtiofs has a 256 times larger
 * `bsize`.
 */
function* spaceOf(path: string): DiskJob<StatsFs & { readonly blockBytes: number }> {
  const space = yield* withDiskErrorHandling('check the free space of', path, () => fsCall<StatsFs>('statfs', path))
  return Object.assign(space, { blockBytes: space.frsize || space.bsize })
}

function* createProbeIn(directory: string): DiskJob {
  const path = `${directory}/${unfinishedFileName('probe')}`
  yield* fsCall('writeFile', path, path, '')
  yield* fsCall('unlink', path)
}

function run<T>(operation: string, path: string, work: () => T): T {
  try {
    diskStallDetector.enter(path)
    return work()
  } catch (error) {
    throw new DiskError(operation, path, error)
  } finally {
    diskStallDetector.leave()
  }
}

/** Creates one directory at a time. Node's recursive mkdir never returns if an existing parent answers ENOENT, as in /proc. */
function* makeWithParents(path: string, mode?: number): DiskJob {
  if ((yield* nullIfFileMissing(fsCall<Stats>('stat', path)))?.isDirectory()) return
  const parent = dirname(path)
  if (parent !== path) yield* makeWithParents(parent)
  try {
    yield* fsCall('mkdir', path, path, mode)
  } catch (error) {
    // Another process may have created the directory in the meantime.
    if (!(yield* nullIfFileMissing(fsCall<Stats>('stat', path)))?.isDirectory()) throw error
  }
}
