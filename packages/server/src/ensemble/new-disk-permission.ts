// An operator's permission for a member with a new disk to count towards a quorum. The permission is the file `initialize` in the
// data directory, which `zkServer-initialize.sh` creates.

import type { Logger } from '@tskeeper/protocol/basics'
import type { DataDirectories } from '@tskeeper/storage/directory/data-directories'
import type { Disk } from '@tskeeper/storage/disk/disk'
import { type DiskJob, io, runBlocking } from '@tskeeper/storage/disk/disk-job'
import { type DiskQueue } from '@tskeeper/storage/disk/disk-queue'

/** An unused permission survives this many checks, because a script may create the file just before it stops and wipes the server. */
const UNUSED_CHECKS_MAX = 10

export class NewDiskPermission {
  private readonly disk: Disk
  private readonly paths: readonly string[]
  private readonly logger: Logger
  private isGiven: boolean
  /** Whether the last poll has found the file. */
  private isPresent = false
  private isPolling = false
  private useCount = 0
  private unusedChecks = 0

  /** `wasGiven` is true if the file existed at startup. The first snapshot may have deleted it since. */
  constructor(disk: Disk, { initializeFiles }: DataDirectories, logger: Logger, wasGiven: boolean) {
    this.disk = disk
    this.paths = initializeFiles
    this.logger = logger
    this.isGiven = wasGiven
  }

  /** Where an operator can create the file, for messages. */
  get path(): string {
    return this.paths[0] ?? 'initialize'
  }

  isGranted(): boolean {
    if (!this.isGiven && this.isPresent) {
      this.isGiven = true
      this.logger.warn(
        'An operator has allowed members with new disks to count towards a quorum. Writes that exist only on a missing member will be lost',
      )
    }
    return this.isGiven
  }

  /** Checks in the background whether the file `initialize` exists. Call once a second. */
  poll(queue: DiskQueue, isServing: () => boolean): void {
    if (this.isPolling) return
    this.isPolling = true
    queue.run(this.check(isServing), () => {
      this.isPolling = false
    })
  }

  private *check(isServing: () => boolean): DiskJob {
    const { useCount } = this
    let isFound = false
    for (const path of this.paths) isFound ||= yield* io(this.disk, 'exists', path)
    this.isPresent = isFound && useCount === this.useCount
    if (!isServing()) return
    // Delete an unused `initialize` file after a while. If created too late for one data loss, it must not approve a later one.
    this.unusedChecks = this.isPresent ? this.unusedChecks + 1 : 0
    if (this.unusedChecks !== UNUSED_CHECKS_MAX) return
    try {
      yield* this.remove()
      this.logger.warn('Removed the file initialize: this server has the data of the ensemble, and needs no permission')
    } catch (error) {
      this.logger.warn('Remove the file initialize: it would accept a later loss of data', { error })
    }
  }

  /** Consumes the permission when the member begins to serve, so that it does not apply again. Throws on disk errors. */
  use(): void {
    if (this.isGiven || this.isPresent) runBlocking(this.remove())
  }

  private *remove(): DiskJob {
    this.isGiven = false
    this.isPresent = false
    this.useCount++
    for (const path of this.paths) if (yield* io(this.disk, 'exists', path)) yield* io(this.disk, 'remove', path)
  }
}
