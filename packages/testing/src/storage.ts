// The storage of test servers: in memory, in a directory, or on a `Disk` that the test passes. Data survives restarts of a
// server.

import { mkdtempSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, posix } from 'node:path'
import { setImmediate } from 'node:timers'
import { type Disk, nodeRuntime } from '@tskeeper/server'
import { MemoryDisk } from '@tskeeper/server/internal/memory-disk'

/** The data of one server. */
export interface ServerStorage {
  readonly disk: Disk
  /** The value of `dataDir` in the configuration. */
  readonly dataDirectory: string
  /** If false, syncs do nothing. The data then survives a restart, but perhaps not a power failure. */
  readonly isSynced: boolean
}

/** The data of all servers of a test. */
export interface Storage {
  /** Null when the data is in memory. */
  readonly directory: string | null
  of(name: string): ServerStorage
  /** Removes the data, unless the caller named the directory or the disk. */
  dispose(): Promise<void>
}

export interface StorageOptions {
  /**
   * `memory` (the default) writes no files. `files` uses a temporary directory, which is removed on disposal. With both, a sync
   * only takes one event loop turn. You can also pass your own `Disk`, for example a slow or failing one.
   */
  readonly disk?: 'memory' | 'files' | Disk
  /** A directory in which the data is synced and kept after the test. With a custom `Disk` the default is `/data`. */
  readonly directory?: string
}

export function openStorage({ disk = 'memory', directory }: StorageOptions): Storage {
  if (typeof disk === 'object') return new FileStorage(disk, directory ?? '/data', false)
  if (directory !== undefined) return new FileStorage(nodeRuntime().disk, directory, false)
  if (disk === 'files') return new FileStorage(nodeRuntime().disk, mkdtempSync(join(tmpdir(), 'tskeeper-testing-')), true)
  return new MemoryStorage()
}

class MemoryStorage implements Storage {
  readonly directory = null

  of(): ServerStorage {
    const disk = new MemoryDisk()
    disk.scheduleSync = (done) => setImmediate(done)
    disk.makeDirectory('/data')
    return { disk, dataDirectory: '/data', isSynced: true }
  }

  async dispose(): Promise<void> {}
}

class FileStorage implements Storage {
  readonly directory: string
  readonly #disk: Disk
  readonly #isTemporary: boolean

  constructor(disk: Disk, directory: string, isTemporary: boolean) {
    this.#disk = disk
    this.directory = directory
    this.#isTemporary = isTemporary
  }

  of(name: string): ServerStorage {
    // An in-memory disk uses forward slashes, also on Windows.
    const dataDirectory = this.directory.startsWith('/') ? posix.join(this.directory, name) : join(this.directory, name)
    this.#disk.makeDirectory(dataDirectory)
    return { disk: this.#disk, dataDirectory, isSynced: !this.#isTemporary }
  }

  async dispose(): Promise<void> {
    // Windows cannot remove the directory until the last background write has finished.
    if (this.#isTemporary)
      await rm(this.directory, { recursive: true, force: true, maxRetries: process.platform === 'win32' ? 10 : 0 })
  }
}
