import type { Logger } from '@tskeeper/protocol/basics'
import { DISK_HANG_THRESHOLD_MS, type PendingOperation } from '@tskeeper/storage/disk/disk'
import type { Runtime, TimerHandle } from '../runtime/runtime.ts'

const INTERVAL_MS = 1000
const REMINDER_MS = 30_000

/** Logs a warning while a disk operation hangs. */
export class DiskStallMonitor {
  private readonly runtime: Pick<Runtime, 'disk' | 'timers'>
  private readonly logger: Logger
  private timer: TimerHandle | null = null
  /**
   * The operations that were pending at the previous check. An operation is reported only if two checks see it, because after a
   * process pause, timers run before the callbacks of finished operations.
   */
  private seen: readonly PendingOperation[] = []
  /** For each file, the operation that was reported as hanging, and its age at the last report. */
  private readonly reported = new Map<string, { readonly operation: PendingOperation; readonly durationMs: number }>()

  constructor(runtime: Pick<Runtime, 'disk' | 'timers'>, logger: Logger) {
    this.runtime = runtime
    this.logger = logger
  }

  start(): void {
    const { disk, timers } = this.runtime
    if (disk.pending === undefined) return
    this.timer = timers.after(INTERVAL_MS, () => {
      this.start()
      this.poll([...(disk.pending ?? [])])
    })
  }

  stop(): void {
    this.timer?.cancel()
  }

  private poll(pending: readonly PendingOperation[]): void {
    for (const [path, { operation }] of this.reported) {
      if (pending.includes(operation)) continue
      this.reported.delete(path)
      this.logger.warn(`The disk answers again: the ${operation.operation} of ${path} has returned`)
    }
    for (const operation of pending) if (this.seen.includes(operation)) this.judge(operation)
    this.seen = pending
  }

  private judge(operation: PendingOperation): void {
    const { path, durationMs } = operation
    const last = this.reported.get(path)
    if (durationMs < (last === undefined ? DISK_HANG_THRESHOLD_MS : last.durationMs + REMINDER_MS)) return
    this.reported.set(path, { operation, durationMs })
    this.logger.warn(
      `The disk hangs: a ${operation.operation} of ${path} has been pending for ${Math.floor(durationMs / 1000)} s. See TskeeperDiskHangs in docs/operating/runbook.md`,
    )
  }
}
