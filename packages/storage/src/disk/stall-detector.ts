// Detects a hung disk by tracking the file operations in progress. A hung disk reports no error, so only their age reveals it.
//
// The main thread checks the operations that run in Node's thread pool. It cannot check its own blocking operations, so a
// watchdog thread does: it logs a warning, and kills the process if that is trying to exit. The thread needs about 10 MB, so an
// idle server does not start it.
//
// `process.exit` waits for the thread pool, so a process with a hung operation can only end by a signal. That is as safe as a
// crash.

import { readFileSync } from 'node:fs'
import { setInterval, setTimeout } from 'node:timers'
import type { MessagePort } from 'node:worker_threads'
import { DISK_HANG_THRESHOLD_MS, type PendingOperation } from './disk.ts'

/** The watchdog thread starts only after this many blocking writes, so that an idle server does not spend memory on it. */
const WRITES_BEFORE_WATCHDOG = 8
const READ_TIMEOUT_MS = 500
/** The maximum number of hung reads. Each one occupies a thread of Node's pool, which the transaction log also needs. */
const HUNG_READS_MAX = 2
const WATCHDOG_START_MS = 2000
/** If an operation has been pending this long, `process.exit` would probably hang. */
const EXIT_TIMEOUT_MS = 1000
/** By default a thread reserves 512 MB for code, which counts towards `ulimit -d` and `ulimit -v`. */
const WATCHDOG_LIMITS = { codeRangeSizeMb: 8, maxYoungGenerationSizeMb: 1, stackSizeMb: 1 }
const PATH_BYTES_MAX = 1024

/** The cells in shared memory. `blocked` is the serial number of the main thread's blocking operation, or 0. */
const Cell = { blocked: 0, pathLength: 1, isEnding: 2, isReady: 3, answerCount: 4 } as const

/**
 * The watchdog's source. It is a string because a single-file program has no separate script, and loading the whole program would
 * triple the thread's memory.
 */
const WATCHDOG = `
const fs = process.getBuiltinModule('node:fs')
const { cells, pathBytes, port, log } = process.getBuiltinModule('node:worker_threads').workerData
let serial = 0, seconds = 0, isWriting = false
function warn(text) {
  if (log === null || isWriting) return
  const now = new Date()
  const time = new Date(now - now.getTimezoneOffset() * 60000).toISOString().slice(0, -1).replace('T', ' ').replace('.', ',')
  const path = Buffer.from(pathBytes.slice(0, cells[${Cell.pathLength}]))
  isWriting = true
  const message = 'The disk hangs: an operation on ' + path + ' has blocked the server for ' + seconds + ' s. ' + text
  const line = 'prefix' in log ? time + log.prefix + message : JSON.stringify({ time: now, ...log.members, message })
  fs.write(log.descriptor, line + '\\n', () => { isWriting = false })
}
setInterval(() => {
  const current = Atomics.load(cells, ${Cell.blocked})
  seconds = current !== 0 && current === serial ? seconds + 1 : 0
  serial = current
  if (seconds < ${DISK_HANG_THRESHOLD_MS / 1000}) return
  if (Atomics.load(cells, ${Cell.isEnding}) === 1) {
    warn('The process ends without waiting for it')
    setTimeout(() => process.kill(process.pid, 'SIGKILL'), 200)
  } else if (seconds % 30 === ${DISK_HANG_THRESHOLD_MS / 1000}) warn('Until it returns, the server answers nobody and only SIGKILL stops it: see TskeeperDiskHangs in docs/operating/runbook.md')
}, 1000)
port.on('message', (path) => fs.readFile(path, (error, bytes) => {
  port.postMessage({ path, bytes, error: error && { code: error.code, message: error.message } })
  Atomics.add(cells, ${Cell.answerCount}, 1)
  Atomics.notify(cells, ${Cell.answerCount})
}))
Atomics.store(cells, ${Cell.isReady}, 1)
Atomics.notify(cells, ${Cell.isReady})
`

/** The output between the time and the message of a warning: text, or the members of a JSON object. */
export type WatchdogWarningFormat = { readonly prefix: string } | { readonly members: object }

/** Where and how the watchdog writes its warnings. */
export type WatchdogLogTarget = WatchdogWarningFormat & { readonly descriptor: number }

interface ReadAnswer {
  readonly path: string
  readonly bytes: Uint8Array
  readonly error: { readonly code: string; readonly message: string } | null
}

// Bound at load time, because tests replace the global clock.
const nowMs = performance.now.bind(performance)

class Pending implements PendingOperation {
  readonly operation: string
  readonly path: string
  private readonly sinceMs = nowMs()

  constructor(operation: string, path: string) {
    this.operation = operation
    this.path = path
  }

  get durationMs(): number {
    return nowMs() - this.sinceMs
  }
}

export class DiskStallDetector {
  /** The operations in progress, oldest first. */
  readonly pending: PendingOperation[] = []
  private readonly cells = new Int32Array(new SharedArrayBuffer(4 * Object.keys(Cell).length))
  private readonly pathBytes = Buffer.from(new SharedArrayBuffer(PATH_BYTES_MAX))
  private path = ''
  private serial = 0
  private writeCount = 0
  /** Null until `allowWatchdog` is called, and after the thread failed. */
  private permit: { readonly log: WatchdogLogTarget | null } | null = null
  private port: MessagePort | null = null
  private readyByMs = 0
  private readonly reads = new Map<string, PendingOperation>()

  /** Records the start of an operation in the thread pool. */
  begin(operation: string, path: string): PendingOperation {
    const pending = new Pending(operation, path)
    this.pending.push(pending)
    return pending
  }

  end(pending: PendingOperation): void {
    // The usual case avoids `splice`, which allocates an array.
    if (this.pending.at(-1) === pending) this.pending.pop()
    else this.pending.splice(this.pending.indexOf(pending), 1)
  }

  /** Records the start of a blocking operation. */
  enter(path: string): void {
    if (path !== this.path) {
      this.path = path
      this.cells[Cell.pathLength] = this.pathBytes.write(path)
    }
    this.serial = (this.serial % 0x3fffffff) + 1
    this.cells[Cell.blocked] = this.serial
  }

  countWrite(): void {
    if (this.port === null && this.permit !== null && ++this.writeCount >= WRITES_BEFORE_WATCHDOG) this.startWatchdog()
  }

  leave(): void {
    this.cells[Cell.blocked] = 0
  }

  /**
   * Call this only in a dedicated server process. Has no effect on Bun and Deno, whose workers lack features that the watchdog
   * needs.
   */
  allowWatchdog(log: WatchdogLogTarget | null): void {
    if (!('bun' in process.versions || 'deno' in process.versions)) this.permit = { log }
  }

  private startWatchdog(): void {
    if (this.port !== null || this.permit === null) return
    const { MessageChannel, Worker } = process.getBuiltinModule('node:worker_threads')
    const { port1, port2 } = new MessageChannel()
    const workerData = { cells: this.cells, pathBytes: this.pathBytes, port: port2, log: this.permit.log }
    const doWithout = (): void => {
      this.permit = null
      this.port = null
    }
    try {
      const options = { eval: true, execArgv: [], stdout: true, stderr: true, workerData, transferList: [port2] }
      new Worker(WATCHDOG, { ...options, resourceLimits: WATCHDOG_LIMITS }).on('error', doWithout).unref()
      this.port = port1.on('message', (answer: ReadAnswer) => this.answered(answer))
      port1.unref()
      this.readyByMs = nowMs() + WATCHDOG_START_MS
    } catch {
      // Node's permission model or a resource limit forbids threads.
      doWithout()
    }
  }

  /** Reads a file synchronously, but throws ETIMEDOUT if its file system does not respond. */
  readOrTimeOut(path: string): Uint8Array {
    this.startWatchdog()
    const { port, cells, reads } = this
    if (port === null || Atomics.wait(cells, Cell.isReady, 0, this.readyByMs - nowMs()) === 'timed-out') return readFileSync(path)
    if (!reads.has(path) && reads.size < HUNG_READS_MAX) {
      const read = this.begin('read', path)
      reads.set(path, read)
      port.postMessage(path)
      const answer = this.awaitAnswer(port, read)
      if (answer?.error === null) return answer.bytes
      if (answer !== null) throw Object.assign(new Error(), answer.error)
    }
    throw Object.assign(new Error('ETIMEDOUT: the file system does not answer'), { code: 'ETIMEDOUT' })
  }

  private awaitAnswer(port: MessagePort, read: PendingOperation): ReadAnswer | null {
    const { receiveMessageOnPort } = process.getBuiltinModule('node:worker_threads')
    for (;;) {
      const answerCount = Atomics.load(this.cells, Cell.answerCount)
      const answer: ReadAnswer | undefined = receiveMessageOnPort(port)?.message
      if (answer !== undefined) {
        this.answered(answer)
        if (answer.path === read.path) return answer
      } else if (read.durationMs >= READ_TIMEOUT_MS) return null
      else Atomics.wait(this.cells, Cell.answerCount, answerCount, READ_TIMEOUT_MS - read.durationMs)
    }
  }

  private answered({ path }: ReadAnswer): void {
    const read = this.reads.get(path)
    if (read !== undefined) this.end(read)
    this.reads.delete(path)
  }

  /** Starts the shutdown: from now on a hung operation kills the process. `report` is called shortly before the kill. */
  beginExit(report: (hung: PendingOperation) => void = () => {}): void {
    if (Atomics.exchange(this.cells, Cell.isEnding, 1) === 1) return
    this.startWatchdog()
    // An operation counts as hung only if two checks in a row find it pending. After a pause of the process, this timer runs
    // before the callbacks of operations that have already completed.
    let seen: PendingOperation | undefined
    setInterval(() => {
      const [oldest] = this.pending
      if (oldest !== undefined && oldest === seen && oldest.durationMs >= DISK_HANG_THRESHOLD_MS) {
        report(oldest)
        setTimeout(kill, 200)
      }
      seen = oldest
    }, 1000).unref()
  }

  /** Resolves when no operation is pending, so that `process.exit` cannot hang. */
  async whenIdle(): Promise<void> {
    while (this.pending.length > 0) await new Promise((resolve) => setTimeout(resolve, 2))
  }

  /** Ends the process without another turn of the event loop. */
  exit(code: number): never {
    if ((this.pending[0]?.durationMs ?? 0) >= EXIT_TIMEOUT_MS) kill()
    process.exit(code)
  }
}

function kill(): void {
  process.kill(process.pid, 'SIGKILL')
  // Reached only as process 1 of a container, which cannot send itself SIGKILL.
  process.abort()
}

/** A singleton, because a process has one thread pool and one main thread. */
export const diskStallDetector: DiskStallDetector = new DiskStallDetector()
