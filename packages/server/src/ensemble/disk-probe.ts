// The test write before an operator's leader transfer or reconfiguration. A member exits if it cannot store an epoch or a member list,
// and members tend to have equally full disks, so the leader tries its own first. It never blocks: a hung disk is a usual reason for
// these commands.

import { TEMPORARY_FILE_SUFFIX, writeSyncAndClose } from '@tskeeper/storage/disk/atomic-file'
import { type Disk, DiskError } from '@tskeeper/storage/disk/disk'
import { type DiskJob, io, nullOnError, runNonBlocking } from '@tskeeper/storage/disk/disk-job'
import type { Runtime, TimerHandle } from '../runtime/runtime.ts'

/** How long a command waits for the test write if the command can succeed without this disk. */
export const DISK_PROBE_TIMEOUT_MS = 1000

export class DiskProbe {
  /** Why the latest test write has failed, or null. */
  problem: string | null = null
  /** The probe in progress has missed a deadline. */
  isOverdue = false
  private readonly runtime: Runtime
  private readonly path: string
  private readonly configDirectory: string | null
  private readonly waiters = new Map<() => void, TimerHandle>()
  private jobCount = 0
  private beganMs = 0

  constructor(runtime: Runtime, directory: string, configDirectory: string | null) {
    this.runtime = runtime
    this.path = `${directory}/probe${TEMPORARY_FILE_SUFFIX}`
    this.configDirectory = configDirectory
  }

  /**
   * Calls `done` when the disk has answered, or `limitMs` after the probe began. Callers share a probe in progress, so repeated commands
   * on a hung disk neither wait again nor fill the thread pool.
   */
  run(limitMs: number, done: () => void): void {
    const { clock, timers, disk } = this.runtime
    if (this.jobCount === 0) this.beganMs = clock.monotonicMs()
    const timer = timers.after(Math.max(0, this.beganMs + limitMs - clock.monotonicMs()), () => {
      this.isOverdue = true
      this.waiters.delete(done)
      done()
    })
    this.waiters.set(done, timer)
    if (this.jobCount > 0) return
    const jobs = [this.write(disk)]
    // Probe the configuration directory only for hangs: after a write error there, member lists are stored in the data directory.
    if (this.configDirectory !== null) jobs.push(io(disk, 'syncDirectory', this.configDirectory))
    this.jobCount = jobs.length
    for (const job of jobs) runNonBlocking(job, () => this.jobEnded())
  }

  private *write(disk: Disk): DiskJob {
    this.problem = null
    try {
      // Some disks report ENOSPC only at the sync.
      yield* writeSyncAndClose(yield* io(disk, 'open', this.path, 'create'), new Uint8Array(1))
    } catch (error) {
      this.problem = `the leader cannot write to its dataDir (${error instanceof DiskError ? error.code : String(error)})`
    }
    yield* nullOnError(io(disk, 'remove', this.path))
  }

  private jobEnded(): void {
    if (--this.jobCount > 0) return
    this.isOverdue = false
    for (const [done, timer] of [...this.waiters]) {
      this.waiters.delete(done)
      timer.cancel()
      done()
    }
  }
}
