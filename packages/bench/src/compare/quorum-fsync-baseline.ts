import { closeSync, fdatasync, fsyncSync, openSync, rmSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { LatencyHistogram, type LatencySummary } from '../load/histogram.ts'
import { BASELINE_WRITE_BYTES, fillWithZeros, PREALLOCATED_BYTES } from './disk-baseline.ts'

/**
 * The time of one durable write to an ensemble whose members share this disk: 1 KiB goes to the log of each member, all logs sync
 * at once, and the next write starts when a majority is done. No ensemble that syncs before it acknowledges can answer sooner.
 */
export async function measureQuorumFsyncBaseline(
  directory: string,
  members: number,
  durationMs: number,
): Promise<LatencySummary> {
  const logs = Array.from({ length: members }, (_, index) => new FloorLog(join(directory, `quorum-floor-${index}`)))
  const histogram = new LatencyHistogram()
  try {
    const endMs = performance.now() + durationMs
    let startedMs = performance.now()
    for (let at = 0; startedMs < endMs && at + BASELINE_WRITE_BYTES <= PREALLOCATED_BYTES; at += BASELINE_WRITE_BYTES) {
      await majorityOf(logs.map((log) => log.append(at)))
      const doneMs = performance.now()
      histogram.record((doneMs - startedMs) * 1000)
      startedMs = doneMs
    }
    await Promise.all(logs.map((log) => log.idle))
  } finally {
    for (const log of logs) log.close()
  }
  return histogram.summary()
}

const BLOCK = Buffer.alloc(BASELINE_WRITE_BYTES, 7)

class FloorLog {
  /** Resolves when all earlier writes to this log are synced. On a lagging log, writes queue up and run one at a time. */
  idle: Promise<void> = Promise.resolve()
  private readonly path: string
  private readonly file: number

  constructor(path: string) {
    this.path = path
    this.file = openSync(path, 'w')
    fillWithZeros(this.file)
    fsyncSync(this.file)
  }

  append(at: number): Promise<void> {
    this.idle = this.idle.then(() => this.appendNow(at))
    return this.idle
  }

  private appendNow(at: number): Promise<void> {
    writeSync(this.file, BLOCK, 0, BASELINE_WRITE_BYTES, at)
    return new Promise((resolve, reject) => fdatasync(this.file, (error) => (error === null ? resolve() : reject(error))))
  }

  close(): void {
    closeSync(this.file)
    rmSync(this.path)
  }
}

/** Resolves when more than half of the promises have resolved. */
function majorityOf(promises: readonly Promise<void>[]): Promise<void> {
  return new Promise((resolve, reject) => {
    let missing = (promises.length >> 1) + 1
    for (const promise of promises) {
      promise.then(() => {
        if (--missing === 0) resolve()
      }, reject)
    }
  })
}
