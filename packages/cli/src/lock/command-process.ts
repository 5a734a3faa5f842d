// Starts the command of `tskeeper lock`, and reports how it ended.
//
// Node reports a process that a real-time signal has killed as one that exited with 0. Linux shows the true status until the
// process is reaped, which the event loop that started it does at once. A thread therefore starts the command, and blocks its
// own loop until the main thread has read the status.

import type { SpawnOptions } from 'node:child_process'
import { once } from 'node:events'
import { constants } from 'node:os'
import { Worker } from 'node:worker_threads'
import { readProcessStatus } from '../command/process-status.ts'

export interface ExitStatus {
  /** As a shell reports it: 128 + N for signal N. */
  readonly exitCode: number
  readonly isBySignal: boolean
}

/** The indexes of the shared `Atomics` cells. One thread sets each cell once, in this order, and the other thread waits for it. */
const MAY_START = 0
const PID = 1
const MAY_REAP = 2
const NO_PID = -1
const SIGNAL_MASK = 0x7f

const THREAD = `
const { parentPort, workerData: { command, options, cells } } = process.getBuiltinModule('node:worker_threads')
const { spawn } = process.getBuiltinModule('node:child_process')
const fail = ({ code, message }) => parentPort.postMessage({ error: { code, message } })
parentPort.postMessage('ready')
Atomics.wait(cells, ${MAY_START}, 0)
let child
try {
  child = spawn(command[0], command.slice(1), options).once('error', fail)
  child.once('exit', (code, signal) => parentPort.postMessage({ code, signal }))
} catch (error) {
  fail(error)
}
Atomics.store(cells, ${PID}, child?.pid ?? ${NO_PID})
Atomics.notify(cells, ${PID})
if (child?.pid !== undefined) Atomics.wait(cells, ${MAY_REAP}, 0)`

interface Report {
  readonly error?: NodeJS.ErrnoException
  readonly code: number | null
  readonly signal: NodeJS.Signals | null
}

/** The exit code with which shells report a signal. */
export function exitCodeForSignal(signal: NodeJS.Signals): number {
  return 128 + constants.signals[signal]
}

export class CommandProcess {
  private readonly cells = new Int32Array(new SharedArrayBuffer(3 * Int32Array.BYTES_PER_ELEMENT))
  private readonly thread: Worker
  /** Resolves when the worker thread has loaded. Await it before `start`, which would otherwise block. */
  readonly ready: Promise<unknown>

  constructor(command: readonly string[], options: SpawnOptions) {
    // The worker gets its own stdout below. Sharing ours would make a pipe non-blocking, for the command too.
    const workerData = { command, options, cells: this.cells }
    // Limit the worker's memory, because by default it reserves more address space than `ulimit -v` may allow.
    const resourceLimits = { codeRangeSizeMb: 4, maxYoungGenerationSizeMb: 2, stackSizeMb: 1 }
    this.thread = new Worker(THREAD, { eval: true, workerData, resourceLimits, stdout: true, stderr: true })
    this.ready = once(this.thread, 'message')
  }

  /** If the command cannot be started, `pid` is null and `ended` rejects. */
  start(): { readonly pid: number | null; readonly ended: Promise<ExitStatus> } {
    let signalNumber = 0
    process.on('SIGCHLD', () => {
      const status = readProcessStatus(`${Atomics.load(this.cells, PID)}`)
      // Ignore a SIGCHLD that only reports that the command was stopped or continued.
      if (status?.parentId === process.pid && !status.isZombie) return
      if (status?.parentId === process.pid) signalNumber = status.waitStatus & SIGNAL_MASK
      this.allow(MAY_REAP)
    })
    this.allow(MAY_START)
    Atomics.wait(this.cells, PID, 0)
    const pid = Atomics.load(this.cells, PID)
    const ended = once(this.thread, 'message').then(([report]): ExitStatus => {
      const { error, code, signal } = report as Report
      if (error !== undefined) throw error
      if (signal !== null) return { exitCode: exitCodeForSignal(signal), isBySignal: true }
      return signalNumber === 0 ? { exitCode: code ?? 0, isBySignal: false } : { exitCode: 128 + signalNumber, isBySignal: true }
    })
    return { pid: pid === NO_PID ? null : pid, ended }
  }

  private allow(cell: number): void {
    Atomics.store(this.cells, cell, 1)
    Atomics.notify(this.cells, cell)
  }
}
