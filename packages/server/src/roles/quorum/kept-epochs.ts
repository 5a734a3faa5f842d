import { assert, type Epochs, remainingEpoch } from '@tskeeper/core'
import { hasServedAlone } from '@tskeeper/storage/directory/disk-owner'
import {
  ACCEPTED_EPOCH_FILE,
  CURRENT_EPOCH_FILE,
  loadEpochs,
  raiseEpochs,
  writeEpochFile,
} from '@tskeeper/storage/directory/epoch-files'
import { type Disk, DiskError } from '@tskeeper/storage/disk/disk'
import type { RecordKeeper } from '../../serving/record-keeper.ts'

/** The accepted and current epoch of a member. Each change is durable when the method returns. */
export class KeptEpochs {
  accepted = 0
  current = 0
  private readonly disk: Disk
  private readonly directory: string
  private readonly record: RecordKeeper

  /** Throws a `StartupError` if the files cannot belong to this server. */
  constructor(disk: Disk, directory: string, lastZxid: number, record: RecordKeeper) {
    this.disk = disk
    this.directory = directory
    this.record = record
    if (hasServedAlone(disk, directory)) raiseEpochs(disk, directory, lastZxid)
    this.load(lastZxid)
    if (record.current?.isUnlogged !== true) return
    if (remainingEpoch(lastZxid) < this.current) this.adopt(remainingEpoch(lastZxid))
    record.setUnlogged(false)
  }

  private load(lastZxid: number): void {
    const epochs = loadEpochs(this.disk, this.directory, lastZxid)
    this.change(epochs, () => {})
    this.accepted = epochs.acceptedEpoch
    this.current = epochs.currentEpoch
  }

  /**
   * Reloads the epochs after the data was set aside. The current epoch was set aside with the data. The accepted epoch remains,
   * because this server has promised not to follow a leader of an earlier epoch.
   */
  forgetHistory(): void {
    this.load(0)
  }

  private change(epochs: Epochs, write: () => void): void {
    this.record.epochsChanging(epochs)
    write()
    this.record.epochsChanged(epochs)
  }

  accept(epoch: number): void {
    this.change({ acceptedEpoch: epoch, currentEpoch: this.current }, () =>
      writeEpochFile(this.disk, this.directory, ACCEPTED_EPOCH_FILE, epoch),
    )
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
    this.change({ acceptedEpoch: this.accepted, currentEpoch: epoch }, () =>
      writeEpochFile(this.disk, this.directory, CURRENT_EPOCH_FILE, epoch),
    )
    this.current = epoch
  }
}
