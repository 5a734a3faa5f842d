// The size and the free space of a data directory, for metrics and commands, which must not wait for the disk.

import type { Disk } from '@tskeeper/storage/disk/disk'
import { type DiskJob, io, nullOnError, runBlocking } from '@tskeeper/storage/disk/disk-job'
import type { DiskQueue } from '@tskeeper/storage/disk/disk-queue'
import { directoryOf, LOG_PREFIX, SNAPSHOT_PREFIX } from '@tskeeper/storage/disk/file-names'

/** The minimum ticks between full size scans. The interval grows with the file count: without purging, a scan stats thousands. */
const TICKS_PER_SIZE_MIN = 10
const FILES_PER_TICK = 20

/** Caches the latest result of a disk job. Only the first run blocks. */
class Reading {
  private value: number | Error
  private readonly job: () => DiskJob<number>
  private readonly queue: DiskQueue
  private requestCount = 0

  constructor(queue: DiskQueue, job: () => DiskJob<number>) {
    this.queue = queue
    this.job = job
    this.value = runBlocking(nullOnError(job())) ?? new Error('the directory could not be read')
  }

  /** Returns the cached result and refreshes it. Calls during a refresh share one follow-up run. */
  refresh(): number | Error {
    if (this.requestCount++ > 0) return this.value
    this.queue.run(this.job(), (error, value = 0) => {
      const isOutdated = this.requestCount > 1
      this.value = error ?? value
      this.requestCount = 0
      if (isOutdated) this.refresh()
    })
    return this.value
  }

  /** Like `refresh`, but throws the error. */
  read(): number {
    const value = this.refresh()
    if (value instanceof Error) throw value
    return value
  }
}

export class DiskUsage {
  readonly size: Reading
  readonly free: Reading
  private tickCount = 0
  private fileCount = 0
  /** Cached sizes of all logs and snapshots except the newest. They rarely change, so only a full scan measures them again. */
  private readonly oldSizes = new Map<string, number>()

  constructor(disk: Disk, directory: string, queue: DiskQueue) {
    this.size = new Reading(queue, () => this.sizeOf(disk, directory))
    this.free = new Reading(queue, () => io(disk, 'freeBytes', directoryOf(directory)))
  }

  /** Call about once a second. */
  tick(): void {
    this.free.refresh()
    if (++this.tickCount < Math.max(TICKS_PER_SIZE_MIN, this.fileCount / FILES_PER_TICK)) return
    this.tickCount = 0
    this.oldSizes.clear()
    this.size.refresh()
  }

  private *sizeOf(disk: Disk, directory: string): DiskJob<number> {
    const names = yield* io(disk, 'list', directory)
    this.fileCount = names.length
    let bytes = names.reduce((sum, name) => sum + (this.oldSizes.get(name) ?? 0), 0)
    const unknown = names.filter((name) => !this.oldSizes.has(name))
    const old = new Set([LOG_PREFIX, SNAPSHOT_PREFIX].flatMap((prefix) => allButNewest(unknown, prefix)))
    for (const name of unknown) {
      const size = yield* nullOnError(io(disk, 'size', `${directory}/${name}`))
      if (size !== null && old.has(name)) this.oldSizes.set(name, size)
      bytes += size ?? 0
    }
    return bytes
  }
}

function allButNewest(names: readonly string[], prefix: string): string[] {
  // Unlike `parseFileZxid`, this accepts every name.
  const zxidOf = (name: string): number => Number.parseInt(name.slice(prefix.length + 1), 16) || 0
  return names
    .filter((name) => name.startsWith(`${prefix}.`))
    .sort((a, b) => zxidOf(a) - zxidOf(b))
    .slice(0, -1)
}
