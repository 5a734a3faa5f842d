import { assert } from '@tskeeper/core'
import { epochOf } from '@tskeeper/protocol/basics'
import { hasServedAlone } from '@tskeeper/storage/directory/disk-owner'
import {
  ACCEPTED_EPOCH_FILE,
  CURRENT_EPOCH_FILE,
  loadEpochs,
  raiseEpochs,
  writeEpochFile,
} from '@tskeeper/storage/directory/epoch-files'
import { type Disk, DiskError } from '@tskeeper/storage/disk/disk'

/** The accepted and current epoch of a member. Each change is durable when the method returns. */
export class KeptEpochs {
  accepted: number
  current: number
  private readonly disk: Disk
  private readonly directory: string

  /** Throws a `StartupError` if the files cannot belong to this server. */
  constructor(disk: Disk, directory: string, lastZxid: number) {
    this.disk = disk
    this.directory = directory
    if (hasServedAlone(disk, directory)) raiseEpochs(disk, directory, lastZxid)
    const { acceptedEpoch, currentEpoch } = loadEpochs(disk, directory, lastZxid)
    this.accepted = acceptedEpoch
    this.current = currentEpoch
  }

  /**
   * Reloads the epochs after the data was set aside. The current epoch was set aside with the data. The accepted epoch remains,
   * because this server has promised not to follow a leader of an earlier epoch.
   */
  forgetHistory(): void {
    const { acceptedEpoch, currentEpoch } = loadEpochs(this.disk, this.directory, 0)
    this.accepted = acceptedEpoch
    this.current = currentEpoch
  }

  /** Rule lost-logs-forget-epoch, for a running server whose disk ends at `lastZxid`, before its tree did: see `disownDisk`. */
  fallBackTo(lastZxid: number): void {
    const epoch = Math.max(epochOf(lastZxid), 1)
    if (epoch < this.current) this.adopt(epoch)
  }

  accept(epoch: number): void {
    writeEpochFile(this.disk, this.directory, ACCEPTED_EPOCH_FILE, epoch)
    this.accepted = epoch
  }

  /**
   * Returns why the data directory takes no small file, or null. A member ends if it cannot store an epoch or a list of members,
   * and members have equal disks. So a leader tries its own before it lets an operator begin such a change.
   */
  tryWrite(): string | null {
    try {
      this.accept(this.accepted)
      return null
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      return `the leader cannot write to its dataDir (${error.code})`
    }
  }

  adopt(epoch: number): void {
    assert(epoch <= this.accepted, 'an epoch must be accepted before it is adopted')
    writeEpochFile(this.disk, this.directory, CURRENT_EPOCH_FILE, epoch)
    this.current = epoch
  }
}
