// An in-memory disk that can fail and crash. It tracks two states: the visible one, and the durable one that survives a power
// failure. A file sync makes bytes durable, and a directory sync makes names durable. The test chooses how much of the rest
// survives a crash.

import { DirectoryGuards } from './directory-guards.ts'
import { type Disk, DiskError, type DiskFile, type Done, type LockAttempt, type Pin } from './disk.ts'
import { type CrashOptions, discardUnsyncedWrites } from './disk-crash.ts'
import { DiskFaults, type Fault, simulatedDiskError } from './disk-faults.ts'
import { invokeMethodByName } from './disk-job.ts'
import { directoryOf } from './file-names.ts'
import { FullDisk } from './full-disk.ts'
import { MemoryFile } from './memory-file.ts'
import { type DiskChange, Inode, newWriteChange } from './memory-inode.ts'

interface NameChange {
  readonly directory: string
  readonly name: string
  readonly inode: Inode | null
}

export class MemoryDisk implements Disk {
  /** The capacity for all files together. A write that exceeds it fills the disk and then fails with ENOSPC. */
  capacityBytes: number = Number.POSITIVE_INFINITY
  /** Number of writes and of syncs so far. */
  writeCount = 0
  syncCount = 0
  /** If set, decides when each asynchronous sync completes by calling `done`. If null, `completeSyncs` completes them. */
  scheduleSync: ((done: () => void) => void) | null = null
  /** Like `scheduleSync`, for all other asynchronous calls. If null, writes complete like syncs, and other calls at once. */
  scheduleCall: ((done: () => void) => void) | null = null
  /** Called before each modifying operation, so that a test can crash the disk at that point. */
  onChange: (operation: string, path: string) => void = () => {}
  private names = new Map<string, Inode>()
  private durableNames = new Map<string, Inode>()
  private nameChanges: NameChange[] = []
  private readonly directories = new Set<string>(['/', '.'])
  /** How often each directory has been removed. The count distinguishes a directory from an earlier one at the same path. */
  private readonly removals = new Map<string, number>()
  private guards = new DirectoryGuards()
  /** Directories whose own entry is not durable yet. */
  private readonly newDirectories = new Set<string>()
  private readonly unwritable = new Set<string>()
  private readonly syncsInFlight: { readonly done: () => void }[] = []
  private sequence = 0
  /** The scheduled faults. */
  readonly faults: DiskFaults = new DiskFaults()
  readonly full: FullDisk = new FullDisk()
  /** Incremented by each crash, which invalidates all open files. */
  generation = 0
  /** The holder of each locked path. Locks are not stored in files, so they do not survive a crash. */
  private readonly locks = new Map<string, { readonly about: string }>()

  // --- Test controls

  failNext(fault: Fault): void {
    this.faults.add(fault)
  }

  /** Cancels all scheduled faults. */
  clearFaults(): void {
    this.faults.clear()
  }

  makeUnwritable(directory: string): void {
    this.unwritable.add(directory)
  }

  /** Durably replaces the content of a file, also under a process that has it open. Null deletes the file. */
  damage(path: string, bytes: Uint8Array | null): void {
    const inode = this.inodeAt('damage', path)
    if (bytes === null) {
      this.names.delete(path)
      this.durableNames.delete(path)
      this.nameChanges = this.nameChanges.filter((change) => change.inode !== inode)
      return
    }
    this.change(inode, { kind: 'truncate', length: bytes.length })
    this.change(inode, newWriteChange(0, bytes))
    inode.makeDurable(this.sequence)
  }

  /** Runs `change` as another process would, without the guards and `onChange`. */
  asOtherProcess(change: () => void): void {
    const { guards, onChange } = this
    Object.assign(this, { guards: new DirectoryGuards(), onChange: () => {} })
    change()
    Object.assign(this, { guards, onChange })
  }

  /** Completes all pending asynchronous syncs in order, including those that their callbacks start. */
  completeSyncs(): void {
    for (let sync = this.syncsInFlight.shift(); sync !== undefined; sync = this.syncsInFlight.shift()) sync.done()
  }

  /** Simulates the exit of the process, which ends its locks and guards. */
  processEnded(): void {
    this.locks.clear()
    this.guards = new DirectoryGuards()
  }

  /** Simulates a power failure. */
  crash(options: CrashOptions = {}): void {
    this.generation++
    this.processEnded()
    this.syncsInFlight.length = 0
    this.faults.clear()
    this.keepNames(options.survivingNameChanges ?? 0)
    discardUnsyncedWrites(this.names, options)
  }

  /** Copies the whole state, so that a test can try several crashes from the same point. */
  clone(): MemoryDisk {
    const copy = new MemoryDisk()
    const inodes = new Map<Inode, Inode>()
    const copyInode = (inode: Inode): Inode => {
      let twin = inodes.get(inode)
      if (twin === undefined) {
        twin = new Inode()
        twin.current = inode.current.copy()
        twin.durable = inode.durable.copy()
        twin.pending = inode.pending.slice()
        inodes.set(inode, twin)
      }
      return twin
    }
    for (const [path, inode] of this.names) copy.names.set(path, copyInode(inode))
    for (const [path, inode] of this.durableNames) copy.durableNames.set(path, copyInode(inode))
    copy.nameChanges = this.nameChanges.map((change) => ({
      ...change,
      inode: change.inode === null ? null : copyInode(change.inode),
    }))
    for (const directory of this.directories) copy.directories.add(directory)
    for (const directory of this.newDirectories) copy.newDirectories.add(directory)
    copy.sequence = this.sequence
    return copy
  }

  /**
   * Returns a read-only view of the disk after a crash that keeps only durable data. The view shares bytes with this disk, so
   * neither may be modified while the view is in use.
   */
  lookAfterCrash(): MemoryDisk {
    const left = new MemoryDisk()
    const twins = new Map<Inode, Inode>()
    const lost = [...this.newDirectories]
    for (const directory of this.directories) if (!lost.some((one) => isWithin(directory, one))) left.directories.add(directory)
    for (const [path, inode] of this.durableNames) {
      if (lost.some((one) => path.startsWith(`${one}/`))) continue
      const twin = twins.get(inode) ?? inode.afterCrash()
      twins.set(inode, twin)
      left.names.set(path, twin)
    }
    return left
  }

  /** Bytes that a crash could lose, over all files. */
  unsyncedBytes(): number {
    let count = 0
    for (const inode of this.allInodes())
      for (const { change } of inode.pending) if (change.kind === 'write') count += change.bytes.length
    return count
  }

  unsyncedNameChanges(): number {
    return this.nameChanges.length
  }

  /** The durable content of a file; null if the file would not survive a power failure. */
  readDurable(path: string): Uint8Array | null {
    const durable = this.durableNames.get(path)?.durable
    if (durable === undefined) return null
    const bytes = new Uint8Array(durable.length)
    durable.read(bytes, 0, bytes.length, 0)
    return bytes
  }

  // --- Disk -------------------------------------------------------------------------------------

  later(method: string, args: readonly unknown[], done: Done): void {
    this.beginCall(() => invokeMethodByName(this, method, args), done)
  }

  makeDirectory(path: string): void {
    this.onChange('makeDirectory', path)
    for (let directory = path; !this.directories.has(directory); directory = directoryOf(directory)) {
      this.directories.add(directory)
      this.newDirectories.add(directory)
    }
  }

  list(path: string): string[] {
    if (!this.directories.has(path)) throw simulatedDiskError('list', path, 'ENOENT')
    this.faults.check('list', path)
    const prefix = `${path}/`
    return [...this.names.keys(), ...this.directories]
      .filter((name) => name !== path && directoryOf(name) === path)
      .map((name) => name.slice(prefix.length))
  }

  exists(path: string): boolean {
    return this.names.has(path) || this.directories.has(path)
  }

  isWritable(path: string): boolean {
    return this.exists(path) && !this.unwritable.has(path)
  }

  size(path: string): number {
    return this.inodeAt('stat', path).current.length
  }

  allocatedBytes(path: string): number {
    return this.inodeAt('stat', path).current.allocated
  }

  linkCount(path: string): number {
    const inode = this.inodeAt('stat', path)
    return [...this.names.values()].filter((each) => each === inode).length
  }

  /** All directories share one file system. */
  freeBytes(): number {
    return this.capacityBytes === Number.POSITIVE_INFINITY ? this.capacityBytes : this.capacityBytes - this.usedBytes()
  }

  totalBytes(): number {
    return this.capacityBytes
  }

  readFile(path: string): Uint8Array {
    const { current } = this.inodeAt('read', path)
    const bytes = new Uint8Array(current.length)
    current.read(bytes, 0, bytes.length, 0)
    return bytes
  }

  writeFile(path: string, bytes: Uint8Array): void {
    const file = this.open(path, 'create')
    file.write(bytes, 0, bytes.length, 0)
    file.close()
  }

  remove(path: string): void {
    this.guards.check(path)
    this.onChange('remove', path)
    this.faults.check('remove', path)
    if (this.directories.has(path)) {
      this.removeDirectory(path)
      return
    }
    this.inodeAt('remove', path)
    this.names.delete(path)
    this.nameChanges.push({ directory: directoryOf(path), name: path, inode: null })
  }

  /**
   * Removes a directory, and makes the removal durable at once. On a real disk a crash could bring the directory back, but an
   * empty directory is harmless.
   */
  private removeDirectory(path: string): void {
    if (this.list(path).length > 0) throw simulatedDiskError('remove', path, 'ENOTEMPTY')
    this.syncDirectory(path)
    this.directories.delete(path)
    this.newDirectories.delete(path)
    this.removals.set(path, (this.removals.get(path) ?? 0) + 1)
  }

  rename(from: string, to: string): void {
    this.guards.check(from, to)
    this.onChange('rename', from)
    this.faults.check('rename', from)
    const inode = this.inodeAt('rename', from)
    if (!this.directories.has(directoryOf(to))) throw simulatedDiskError('rename', from, 'ENOENT')
    this.names.delete(from)
    this.names.set(to, inode)
    // A rename is one atomic change, so a crash cannot lose both names.
    this.nameChanges.push({ directory: directoryOf(to), name: `${from}\0${to}`, inode })
  }

  syncDirectory(path: string): void {
    this.onChange('syncDirectory', path)
    this.faults.check('sync', path)
    for (const directory of this.newDirectories) if (directoryOf(directory) === path) this.newDirectories.delete(directory)
    const rest: NameChange[] = []
    for (const change of this.nameChanges) {
      if (change.directory === path) this.applyNameChange(change)
      else rest.push(change)
    }
    this.nameChanges = rest
  }

  syncDirectoryLater(path: string, done: (error: Error | null) => void): void {
    this.onChange('syncDirectory', path)
    const begun = new Set(this.nameChanges.filter((change) => change.directory === path))
    const directories = [...this.newDirectories].filter((directory) => directoryOf(directory) === path)
    const { generation } = this
    this.beginSync(() => {
      if (generation !== this.generation) return
      const fault = this.faults.take('sync', path)
      if (fault === null) {
        for (const directory of directories) this.newDirectories.delete(directory)
        for (const change of this.nameChanges) if (begun.has(change)) this.applyNameChange(change)
        this.nameChanges = this.nameChanges.filter((change) => !begun.has(change))
      }
      done(fault === null ? null : simulatedDiskError('sync', path, fault.code))
    })
  }

  open(path: string, mode: 'read' | 'create' | 'update'): DiskFile {
    if (mode !== 'read') this.guards.check(path)
    if (mode === 'create') this.onChange('create', path)
    this.faults.check('open', path)
    let inode = this.names.get(path)
    if (mode === 'create') {
      if (!this.directories.has(directoryOf(path))) throw simulatedDiskError('open', path, 'ENOENT')
      if (inode === undefined) {
        inode = new Inode()
        this.names.set(path, inode)
        this.nameChanges.push({ directory: directoryOf(path), name: path, inode })
      } else {
        this.change(inode, { kind: 'truncate', length: 0 })
      }
    }
    if (inode === undefined) throw simulatedDiskError('open', path, 'ENOENT')
    return new MemoryFile(this, path, inode)
  }

  lock(paths: readonly string[], about: string): LockAttempt {
    for (const path of paths) {
      const other = this.locks.get(path)
      if (other !== undefined) return { isHeld: false, path, holder: other.about }
    }
    const owner = { about }
    for (const path of paths) this.locks.set(path, owner)
    const release = (): void => {
      for (const path of paths) if (this.locks.get(path) === owner) this.locks.delete(path)
    }
    return { isHeld: true, doubt: null, release }
  }

  pin(path: string): Pin {
    const identity = (): unknown => this.names.get(path) ?? this.removals.get(path)
    const held = identity()
    let isHeld = this.exists(path)
    const release = (): void => {
      isHeld = false
    }
    const pin = { isReplaced: () => isHeld && this.exists(path) && identity() !== held, release }
    return { ...pin, later: (method, args, done) => this.beginCall(() => invokeMethodByName(pin, method, args), done) }
  }

  guard(directory: string, mayChange: () => boolean): () => void {
    return this.guards.add(directory, mayChange)
  }

  whenFull(directory: string, freeSpace: () => boolean): void {
    this.full.whenFull(directory, freeSpace)
  }

  // --- for MemoryFile ---------------------------------------------------------------------------

  change(inode: Inode, change: DiskChange): void {
    inode.apply(inode.current, change)
    inode.pending.push({ sequence: ++this.sequence, change })
  }

  /** The total size of all files in bytes. */
  usedBytes(): number {
    let used = 0
    for (const inode of this.names.values()) used += inode.current.allocated
    return used
  }

  lastSequence(): number {
    return this.sequence
  }

  /** Simulates an asynchronous disk call. `work` runs when the call completes, and never if the power fails first. */
  beginCall(work: () => unknown, done: Done, isWrite = false): void {
    const { generation } = this
    const complete = (): void => {
      if (generation !== this.generation) return
      let result: unknown
      try {
        result = work()
      } catch (error) {
        if (!(error instanceof DiskError)) throw error
        return done(error)
      }
      done(null, result)
    }
    if (this.scheduleCall !== null) this.scheduleCall(complete)
    else if (isWrite) this.beginSync(complete)
    else complete()
  }

  beginSync(done: () => void): void {
    if (this.scheduleSync !== null) this.scheduleSync(done)
    else this.syncsInFlight.push({ done })
  }

  // --- crash ------------------------------------------------------------------------------------

  private keepNames(survivors: number): void {
    for (const change of this.nameChanges.slice(0, survivors)) this.applyNameChange(change)
    this.nameChanges = []
    for (const directory of this.newDirectories) this.loseDirectory(directory)
    this.newDirectories.clear()
    this.names = new Map(this.durableNames)
  }

  private loseDirectory(lost: string): void {
    for (const directory of this.directories) if (isWithin(directory, lost)) this.directories.delete(directory)
    for (const path of this.durableNames.keys()) if (path.startsWith(`${lost}/`)) this.durableNames.delete(path)
  }

  private applyNameChange(change: NameChange): void {
    const [first, second] = change.name.split('\0')
    if (second !== undefined && change.inode !== null) {
      this.durableNames.delete(first ?? '')
      this.durableNames.set(second, change.inode)
    } else if (change.inode === null) this.durableNames.delete(change.name)
    else this.durableNames.set(change.name, change.inode)
  }

  private allInodes(): Set<Inode> {
    return new Set([...this.names.values(), ...this.durableNames.values()])
  }

  private inodeAt(operation: string, path: string): Inode {
    const inode = this.names.get(path)
    if (inode === undefined) throw simulatedDiskError(operation, path, 'ENOENT')
    return inode
  }
}

function isWithin(path: string, directory: string): boolean {
  return path === directory || path.startsWith(`${directory}/`)
}
