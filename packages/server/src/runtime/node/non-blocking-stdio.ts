// Writes to standard output or standard error without waiting for the reader. Pipes, sockets and terminals use non-blocking
// writes. Files have no such mode, so the thread pool writes them. Lines are buffered up to a limit; further lines are dropped
// and counted.

import { constants, fstatSync, openSync, write, writeSync } from 'node:fs'
import { setTimeout } from 'node:timers'
import { diskStallDetector } from '@tskeeper/storage/disk/stall-detector'

/** The most characters to buffer. Further lines are dropped. */
const WAITING_LENGTH_MAX = 4 * 1024 * 1024
const RETRY_MS = 10
/** How long a slow reader may delay the end of the process. */
const EXIT_WAIT_MS = 2000
const EMPTY_BATCH = Buffer.alloc(0)

export class NonBlockingStdio {
  readonly descriptor: number
  /** Receives the number of dropped lines once the output works again. */
  onLost: (lineCount: number) => void = () => {}
  private readonly name: string
  private readonly mayBlock: boolean
  /** False during startup, when writes to a file are synchronous so that the lines survive a crash during recovery. */
  private isInBackground = false
  private waiting: string[] = []
  private waitingLength = 0
  /** The unwritten bytes of the current batch. `batchLineCount` is the number of lines in that batch. */
  private batch: Buffer = EMPTY_BATCH
  private batchLineCount = 0
  private isInPool = false
  private isRetryScheduled = false
  private lostLineCount = 0

  constructor(descriptor: number) {
    const nonBlockingDescriptor = withoutBlocking(descriptor)
    this.descriptor = nonBlockingDescriptor ?? descriptor
    this.mayBlock = nonBlockingDescriptor === null
    this.name = descriptor === 2 ? 'standard error' : 'standard output'
  }

  /** `line` must include its line break. Never throws. */
  write(line: string): void {
    if (this.waitingLength >= WAITING_LENGTH_MAX) this.lostLineCount++
    else {
      this.waiting.push(line)
      this.waitingLength += line.length
      this.flush()
    }
  }

  /** Called after startup. From then on, the thread pool writes to files. */
  goToBackground(): void {
    this.isInBackground = this.mayBlock
  }

  /** Synchronously writes all buffered lines before the process exits, unless the reader takes too long. */
  finish(): void {
    this.isInBackground = false
    if (this.isInPool) {
      // The thread pool is writing a batch. Waiting briefly for it keeps the lines in order.
      sleep(5 * RETRY_MS)
      this.batch = EMPTY_BATCH
      this.isInPool = false
    }
    const endMs = performance.now() + EXIT_WAIT_MS
    for (this.flush(); this.batch.length > 0 && performance.now() < endMs; this.flush()) sleep(RETRY_MS)
  }

  private flush(): void {
    while (!this.isInPool && this.hasBatch()) {
      if (this.isInBackground) this.writeInPool()
      else if (!this.writeNow()) return
    }
  }

  private hasBatch(): boolean {
    if (this.batch.length > 0) return true
    if (this.waiting.length === 0) return false
    this.batch = Buffer.from(this.waiting.join(''))
    this.batchLineCount = this.waiting.length
    this.waiting = []
    this.waitingLength = 0
    return true
  }

  private writeInPool(): void {
    const pending = diskStallDetector.begin('write', this.name)
    this.isInPool = true
    write(this.descriptor, this.batch, (error, count) => {
      diskStallDetector.end(pending)
      if (!this.isInPool) return
      this.isInPool = false
      if (this.written(error, count)) this.flush()
    })
  }

  private writeNow(): boolean {
    let count: number
    try {
      diskStallDetector.enter(this.name)
      count = writeSync(this.descriptor, this.batch)
    } catch (error) {
      return this.written(error as NodeJS.ErrnoException, 0)
    } finally {
      diskStallDetector.leave()
    }
    return this.written(null, count)
  }

  /** Handles the result of a write. Returns false if the output is full for now. */
  private written(error: NodeJS.ErrnoException | null, count: number): boolean {
    if (error?.code === 'EAGAIN') {
      this.retryLater()
      return false
    }
    // Any other error means that the reader is gone or the disk is full. Drop this batch, but still try to write later lines.
    this.batch = error === null ? this.batch.subarray(count) : EMPTY_BATCH
    if (error !== null) this.lostLineCount += this.batchLineCount
    else if (this.lostLineCount > 0 && this.batch.length === 0 && this.waitingLength < WAITING_LENGTH_MAX) {
      const { lostLineCount } = this
      this.lostLineCount = 0
      this.onLost(lostLineCount)
    }
    return true
  }

  private retryLater(): void {
    if (this.isRetryScheduled) return
    this.isRetryScheduled = true
    setTimeout(() => {
      this.isRetryScheduled = false
      this.flush()
    }, RETRY_MS).unref()
  }
}

/** A descriptor for the same output whose writes fail with EAGAIN instead of blocking; null if there is none. */
function withoutBlocking(descriptor: number): number | null {
  const stats = fstatSync(descriptor)
  const isPipe = stats.isFIFO() || stats.isSocket()
  if (!isPipe && !(stats.isCharacterDevice() && process.getBuiltinModule('node:tty').isatty(descriptor))) return null
  try {
    // Reopen the file to get a private descriptor. Making the inherited one non-blocking would affect other processes that share
    // it.
    return openSync(`/proc/self/fd/${descriptor}`, constants.O_WRONLY | constants.O_NONBLOCK | constants.O_NOCTTY)
  } catch {
    // Reopening fails for a socket, for another user's pipe, and on systems other than Linux. Use Node's stream instead: creating
    // it makes a pipe non-blocking.
    return isPipe && process.platform !== 'win32' ? (descriptor === 2 ? process.stderr : process.stdout).fd : null
  }
}

function sleep(durationMs: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, durationMs)
}
