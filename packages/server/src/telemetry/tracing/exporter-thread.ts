// Runs the trace exporter in a worker thread. It then takes no time from requests, its exceptions cannot crash the server, and
// the server can terminate it if the collector hangs.

import type { Timers } from '../../runtime/runtime.ts'
import type { Thread, Threads } from '../../runtime/threads.ts'
import type { ExporterAnswer, ExporterData, Trace } from './trace.ts'

/** The total time allowed for an export. The exporter's own timeout only detects silence, not a response that trickles in. */
const REPLY_TIMEOUT_MS = 60_000

export interface ExporterThreadDeps {
  readonly threads: Threads
  readonly timers: Timers
  /** The URL of the thread's program. */
  readonly module: string
  readonly data: ExporterData
}

/** Allows one call at a time. Each call resolves with an error message, or with null on success. */
export class ExporterThread {
  private readonly deps: ExporterThreadDeps
  private thread: Thread | null = null
  private settle: ((problem: string | null) => void) | null = null

  constructor(deps: ExporterThreadDeps) {
    this.deps = deps
  }

  async start(): Promise<string | null> {
    const { threads, module, data } = this.deps
    try {
      const thread = threads.start(module, 'traces', data, {
        message: (reply) => {
          if (this.thread === thread) this.settle?.((reply as ExporterAnswer).problem)
        },
        end: (error) => {
          if (this.thread === thread) this.stop(error?.message ?? 'the exporter has ended')
        },
      })
      this.thread = thread
    } catch (error) {
      return String(error)
    }
    return await this.answer()
  }

  /** Starts a new thread if the last one has ended. */
  async send(traces: readonly Trace[]): Promise<string | null> {
    const problem = this.thread === null ? await this.start() : null
    if (this.thread === null) return problem
    this.thread.post(traces)
    return this.answer()
  }

  /** Terminates the thread. A pending call resolves with `problem`. */
  stop(problem: string): void {
    const { thread } = this
    this.thread = null
    thread?.stop()
    this.settle?.(problem)
  }

  private answer(): Promise<string | null> {
    return new Promise((resolve) => {
      const timer = this.deps.timers.after(REPLY_TIMEOUT_MS, () => this.stop(`no answer within ${REPLY_TIMEOUT_MS} ms`))
      this.settle = (problem) => {
        timer.cancel()
        this.settle = null
        resolve(problem)
      }
    })
  }
}
