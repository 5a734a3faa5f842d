// A server exits if it cannot open its next log or sync a directory. Its budget of descriptors covers clients, but not a limit that is
// lowered later, or all background tasks at once. So it keeps spare descriptors open, and closes them when a file call needs one.

import { closeSync, openSync } from 'node:fs'
import { devNull } from 'node:os'
import { errorCodeOf } from './disk.ts'

/** A new log, a snapshot and the disk record together need about eleven. */
const SPARE_COUNT = 16
/** The spares are opened only while this many descriptors are free, so that they never cause a shortage themselves. */
const FREE_COUNT_MIN = 4 * SPARE_COUNT
const RETRY_MS = 1000

class SpareDescriptors {
  /** How often the spares have been closed. */
  releaseCount: number = 0
  private readonly held: number[] = []
  private countFree: () => number = () => 0

  /** Call it once, in a server's main thread. `countFree` returns the number of descriptors that the process can still open. */
  keep(countFree: () => number): void {
    this.countFree = countFree
    this.acquire()
  }

  /**
   * Returns true if a call that failed with `error` should be retried. Background calls can fail together, so each passes the
   * `releaseCount` of its start.
   */
  releaseFor(error: unknown, releaseCount: number): boolean {
    if (errorCodeOf(error) !== 'EMFILE') return false
    if (this.held.length > 0) {
      for (const descriptor of this.held.splice(0)) closeSync(descriptor)
      this.releaseCount++
      this.acquireLater()
    }
    return releaseCount !== this.releaseCount
  }

  private acquire(): void {
    try {
      if (this.countFree() >= FREE_COUNT_MIN) while (this.held.length < SPARE_COUNT) this.held.push(openSync(devNull, 'r'))
    } catch {
      // Another thread has taken the free descriptors, or a sandbox hides the device.
    }
    if (this.held.length === 0) this.acquireLater()
  }

  private acquireLater(): void {
    setTimeout(() => this.acquire(), RETRY_MS).unref()
  }
}

export const spareDescriptors: SpareDescriptors = new SpareDescriptors()
