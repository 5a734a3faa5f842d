import type { DiskFile, Done } from './disk.ts'
import { type DiskFaults, simulatedDiskError } from './disk-faults.ts'
import { invokeMethodByName } from './disk-job.ts'
import type { FullDisk } from './full-disk.ts'
import { type DiskChange, type Inode, newWriteChange } from './memory-inode.ts'

/** The parts of a `MemoryDisk` that its open files use. */
interface DiskOfFile {
  readonly faults: DiskFaults
  readonly full: FullDisk
  readonly generation: number
  writeCount: number
  syncCount: number
  onChange(operation: string, path: string): void
  rename(from: string, to: string): void
  change(inode: Inode, change: DiskChange): void
  freeBytes(): number
  lastSequence(): number
  beginCall(work: () => unknown, done: Done, isWrite?: boolean): void
  beginSync(done: () => void): void
}

/** An open file of a `MemoryDisk`. */
export class MemoryFile implements DiskFile {
  path: string
  private readonly disk: DiskOfFile
  private readonly inode: Inode
  private readonly generation: number
  private isClosed = false

  constructor(disk: DiskOfFile, path: string, inode: Inode) {
    this.disk = disk
    this.path = path
    this.inode = inode
    this.generation = disk.generation
  }

  rename(path: string): void {
    this.check('rename')
    this.disk.rename(this.path, path)
    this.path = path
  }

  size(): number {
    this.check('stat')
    return this.inode.current.length
  }

  read(bytes: Uint8Array, offset: number, length: number, position: number): number {
    this.check('read')
    this.disk.faults.check('read', this.path)
    return this.inode.current.read(bytes, offset, length, position)
  }

  write(bytes: Uint8Array, offset: number, length: number, position: number): void {
    this.check('write')
    this.disk.onChange('write', this.path)
    this.disk.writeCount++
    const fault = this.disk.faults.take('write', this.path)
    const space = fault === null ? this.space(length, position) : Math.min(fault.partialBytes ?? 0, length)
    if (space > 0) this.disk.change(this.inode, newWriteChange(position, bytes.slice(offset, offset + space)))
    if (space === length) return
    const error = simulatedDiskError('write', this.path, fault?.code ?? 'ENOSPC')
    if (!this.disk.full.makeRoomFor(this.path, error)) throw error
    this.write(bytes, offset, length, position)
  }

  /** The write takes effect even if the file has been closed by then. */
  writeLater(bytes: Uint8Array, offset: number, length: number, position: number, done: (error: Error | null) => void): void {
    this.check('write')
    const open = new MemoryFile(this.disk, this.path, this.inode)
    this.disk.beginCall(() => open.write(bytes, offset, length, position), done, true)
  }

  writeDurably(
    bytes: Uint8Array,
    offset: number,
    length: number,
    position: number,
    done: (error: Error | null) => void,
  ): boolean {
    this.writeLater(bytes, offset, length, position, (error) => {
      if (error !== null) done(error)
      else this.syncChanges(this.disk.lastSequence(), done)
    })
    return true
  }

  later(method: string, args: readonly unknown[], done: Done): void {
    this.disk.beginCall(() => invokeMethodByName(this, method, args), done)
  }

  truncate(length: number): void {
    this.check('truncate')
    this.disk.onChange('truncate', this.path)
    this.disk.change(this.inode, { kind: 'truncate', length })
  }

  datasync(done: (error: Error | null) => void): void {
    this.check('sync')
    this.syncChanges(0, done)
  }

  /** Syncs the changes from the sequence number `from` on. */
  private syncChanges(from: number, done: (error: Error | null) => void): void {
    this.disk.onChange('datasync', this.path)
    this.disk.syncCount++
    const upTo = this.disk.lastSequence()
    const { generation } = this.disk
    this.disk.beginSync(() => {
      if (generation !== this.disk.generation) return
      const fault = this.disk.faults.take('sync', this.path)
      if (fault === null) this.inode.makeDurable(upTo, from)
      done(fault === null ? null : simulatedDiskError('sync', this.path, fault.code))
    })
  }

  datasyncNow(): void {
    this.check('sync')
    this.disk.onChange('datasync', this.path)
    this.disk.syncCount++
    this.disk.faults.check('sync', this.path)
    this.inode.makeDurable(this.disk.lastSequence())
  }

  close(): void {
    this.isClosed = true
  }

  /** How many of `length` bytes fit on the disk. Overwriting needs no space. */
  private space(length: number, position: number): number {
    const growth = position + length - this.inode.current.allocated
    const free = this.disk.freeBytes()
    return growth <= free || length === 1 ? length : Math.max(0, length - (growth - Math.max(0, free)))
  }

  private check(operation: string): void {
    if (this.isClosed || this.generation !== this.disk.generation) throw simulatedDiskError(operation, this.path, 'EBADF')
  }
}
