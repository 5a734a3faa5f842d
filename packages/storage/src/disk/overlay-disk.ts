// A copy-on-write disk: it reads from a base disk and keeps all changes in memory. This allows a dry run of server startup, which repairs
// and moves files, without changing the originals.

import type { Disk, DiskFile } from './disk.ts'
import { directoryOf, listRegularFiles } from './file-names.ts'
import { MemoryDisk } from './memory-disk.ts'

export class OverlayDisk implements Disk {
  private readonly base: Disk
  private readonly memory = new MemoryDisk()
  /** The path on `base` of each file that has another name here. Null if only `memory` may have the file. */
  private readonly origins = new Map<string, string | null>()

  constructor(base: Disk) {
    this.base = base
  }

  /** Shows the other disk's file `origin` at `path`. */
  link(origin: string, path: string): void {
    this.claim(path).writeFile(path, new Uint8Array(0))
    this.origins.set(path, origin)
  }

  private locate(path: string): [Disk, string] {
    const origin = this.origins.get(path)
    return origin === null ? [this.memory, path] : [this.base, origin ?? path]
  }

  private isOnBase(path: string): boolean {
    return !this.origins.has(path) && this.base.exists(path)
  }

  private claim(path: string): MemoryDisk {
    this.origins.set(path, null)
    this.memory.makeDirectory(directoryOf(path))
    return this.memory
  }

  list(path: string): string[] {
    return this.names(path, (disk) => disk.list(path))
  }

  listFiles(path: string): string[] {
    return this.names(path, (disk) => listRegularFiles(disk, path))
  }

  private names(path: string, namesOn: (disk: Disk) => string[]): string[] {
    const own = this.memory.exists(path) ? namesOn(this.memory) : null
    const others = own === null || this.isOnBase(path) ? namesOn(this.base) : []
    return [...new Set([...(own ?? []), ...others.filter((name) => !this.origins.has(`${path}/${name}`))])]
  }

  exists(path: string): boolean {
    return this.memory.exists(path) || this.isOnBase(path)
  }

  size(path: string): number {
    const [disk, origin] = this.locate(path)
    return disk.size(origin)
  }

  readFile(path: string): Uint8Array {
    const [disk, origin] = this.locate(path)
    return disk.readFile(origin)
  }

  open(path: string, mode: 'read' | 'create' | 'update'): DiskFile {
    const [disk, origin] = this.locate(path)
    // Skip syncs, which would flush a running server's pages and can fail on a read-only file system.
    if (mode === 'read') return Object.assign(disk.open(origin, 'read'), { datasyncNow: () => {} })
    if (mode === 'update' && disk === this.base) this.writeFile(path, disk.readFile(origin))
    return this.claim(path).open(path, mode)
  }

  writeFile(path: string, bytes: Uint8Array): void {
    this.claim(path).writeFile(path, bytes)
  }

  makeDirectory(path: string): void {
    this.memory.makeDirectory(path)
  }

  remove(path: string): void {
    if (this.claim(path).exists(path)) this.memory.remove(path)
  }

  rename(from: string, to: string): void {
    const [disk, origin] = this.locate(from)
    if (disk === this.base) this.link(origin, to)
    else this.claim(to).rename(from, to)
    this.remove(from)
  }

  isWritable(): boolean {
    return true
  }

  freeBytes(): number {
    return Number.POSITIVE_INFINITY
  }

  syncDirectory(): void {}

  syncDirectoryLater(_path: string, done: (error: null) => void): void {
    void Promise.resolve(null).then(done)
  }
}
