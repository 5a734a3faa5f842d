import { closeSync, fdatasyncSync, fsyncSync, openSync, rmSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { LatencyHistogram, type LatencySummary } from '../load/histogram.ts'

/** `append`: the file grows with each write. `preallocated`: the file is filled with zeros in advance, like a transaction log. */
export type DiskBaselineMode = 'append' | 'preallocated'

export const BASELINE_WRITE_BYTES: number = 1024
export const PREALLOCATED_BYTES: number = 32 * 1024 * 1024
const FILL_BYTES = 1024 * 1024

/**
 * Measures the latency of a durable write by repeatedly writing and fsyncing `bytes` bytes. This is the lower bound for any server
 * that fsyncs before it acknowledges.
 */
export function measureDiskBaseline(
  directory: string,
  mode: DiskBaselineMode,
  durationMs: number,
  bytes: number = BASELINE_WRITE_BYTES,
): LatencySummary {
  const path = join(directory, `disk-floor-${mode}`)
  const file = openSync(path, 'w')
  const histogram = new LatencyHistogram()
  try {
    if (mode === 'preallocated') fillWithZeros(file)
    fsyncSync(file)
    const block = Buffer.alloc(bytes, 7)
    const endMs = performance.now() + durationMs
    let startedMs = performance.now()
    for (let at = 0; startedMs < endMs && at + bytes <= PREALLOCATED_BYTES; at += bytes) {
      writeSync(file, block, 0, bytes, at)
      fdatasyncSync(file)
      const doneMs = performance.now()
      histogram.record((doneMs - startedMs) * 1000)
      startedMs = doneMs
    }
  } finally {
    closeSync(file)
    rmSync(path)
  }
  return histogram.summary()
}

/** Writes `PREALLOCATED_BYTES` zeros into a new file. */
export function fillWithZeros(file: number): void {
  const zeros = Buffer.alloc(FILL_BYTES)
  for (let at = 0; at < PREALLOCATED_BYTES; at += FILL_BYTES) writeSync(file, zeros, 0, FILL_BYTES, at)
}
