import type { Logger } from '@tskeeper/protocol/basics'
import type { ServerConfig } from '../../config/server-config.ts'
import type { Clock, TimerHandle, Timers } from '../../runtime/runtime.ts'
import type { Summary } from './summary.ts'

type PauseDetectorSettings = Pick<ServerConfig, 'pauseMonitorSleepTimeMs' | 'pauseInfoThresholdMs' | 'pauseWarnThresholdMs'>

/**
 * Detects event loop stalls, caused by garbage collection, long computations or CPU starvation, by measuring how late a timer
 * fires. Clients see a stall as latency, and one close to the session timeout makes sessions expire.
 */
export class PauseDetector {
  private readonly config: PauseDetectorSettings
  private readonly clock: Clock
  private readonly timers: Timers
  private readonly logger: Logger
  private readonly pauses: Summary
  private timer: TimerHandle | null = null

  constructor(config: PauseDetectorSettings, clock: Clock, timers: Timers, logger: Logger, pauses: Summary) {
    this.config = config
    this.clock = clock
    this.timers = timers
    this.logger = logger
    this.pauses = pauses
  }

  start(): void {
    const dueMs = this.clock.monotonicMs() + this.config.pauseMonitorSleepTimeMs
    this.timer = this.timers.after(this.config.pauseMonitorSleepTimeMs, () => {
      this.report(this.clock.monotonicMs() - dueMs)
      this.start()
    })
  }

  stop(): void {
    this.timer?.cancel()
    this.timer = null
  }

  private report(pauseMs: number): void {
    if (pauseMs < this.config.pauseInfoThresholdMs) return
    this.pauses.record(pauseMs)
    const message = `The server was held up for about ${Math.round(pauseMs)} ms and served nobody in that time`
    if (pauseMs >= this.config.pauseWarnThresholdMs) this.logger.warn(message)
    else this.logger.info(message)
  }
}
