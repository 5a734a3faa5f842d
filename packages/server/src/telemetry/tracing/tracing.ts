// Exports the traces of slow requests once a second. Only one batch is in flight, and a failed batch is dropped. So the server
// holds at most two batches, even if the collector hangs.

import type { Logger } from '@tskeeper/protocol/basics'
import { StartupError } from '@tskeeper/storage/disk/startup-error'
import type { TracingSettings } from '../../config/tracing-settings.ts'
import { SERVER_VERSION } from '../../config/version.ts'
import type { Runtime, TimerHandle, Timers } from '../../runtime/runtime.ts'
import { EXPORTER_MISSING, EXPORTER_PACKAGE } from './exporter-package.ts'
import { ExporterThread } from './exporter-thread.ts'
import { SlowRequestCollector } from './slow-requests.ts'

const INTERVAL_MS = 1000
const EXIT_BAD_CONFIG = 2

export class Tracing {
  readonly requests: SlowRequestCollector
  private readonly exporter: ExporterThread
  private readonly timers: Timers
  private readonly logger: Logger
  /** Only the endpoint's origin is logged, because the rest of the URL may contain an API key. */
  private readonly origin: string
  /** Null after `stop`. */
  private timer: TimerHandle | null = null
  /** The number of traces dropped since the last successful export. */
  private droppedCount = 0

  /** Rejects with a `StartupError` if the exporter package is missing or broken. The collector need not be running. */
  static async start(settings: TracingSettings, serverId: number, runtime: Runtime, logger: Logger): Promise<Tracing> {
    const { threads, timers } = runtime
    const module = runtime.findPackage?.(EXPORTER_PACKAGE) ?? null
    if (module === null || threads === undefined) throw new StartupError(EXPORTER_MISSING, EXIT_BAD_CONFIG)
    const resource = { 'service.name': 'tskeeper', 'service.version': SERVER_VERSION, 'tskeeper.server.id': serverId }
    const exporter = new ExporterThread({ threads, timers, module, data: { endpoint: settings.endpoint, resource } })
    const problem = await exporter.start()
    if (problem !== null)
      throw new StartupError(`tracing.endpoint needs ${module}, which does not start: ${problem}`, EXIT_BAD_CONFIG)
    return new Tracing(settings, exporter, runtime, logger)
  }

  private constructor(settings: TracingSettings, exporter: ExporterThread, { clock, timers }: Runtime, logger: Logger) {
    this.requests = new SlowRequestCollector(settings, clock)
    this.exporter = exporter
    this.timers = timers
    this.logger = logger
    this.origin = new URL(settings.endpoint).origin
    logger.info(`Traces of requests that take more than ${settings.thresholdMs} ms go to ${this.origin}`)
    this.schedule()
  }

  /** Drops unsent traces, so that a slow collector cannot delay a restart. */
  stop(): void {
    this.timer?.cancel()
    this.timer = null
    this.exporter.stop('the server stops')
  }

  private schedule(): void {
    this.timer = this.timers.after(INTERVAL_MS, () => void this.send())
  }

  private async send(): Promise<void> {
    const traces = this.requests.take()
    if (traces.length > 0) {
      const problem = await this.exporter.send(traces)
      if (this.timer === null) return
      this.report(problem, traces.length)
    }
    this.schedule()
  }

  /** Logs the beginning and the end of an outage. */
  private report(problem: string | null, count: number): void {
    const { logger, origin, droppedCount } = this
    if (problem !== null && droppedCount === 0)
      logger.warn(`The collector at ${origin} (tracing.endpoint) takes no traces, so they are dropped: ${problem}`)
    if (problem === null && droppedCount > 0)
      logger.info(`The collector at ${origin} takes traces again; dropped: ${droppedCount}`)
    this.requests.problem = problem === null ? null : "The collector takes no traces. The server's log says why"
    this.droppedCount = problem === null ? 0 : droppedCount + count
  }
}
