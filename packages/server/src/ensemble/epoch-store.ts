import { assert, type Epochs, epochAfterLogLoss } from '@tskeeper/core'
import { utf8Bytes } from '@tskeeper/protocol/server'
import { hasServedStandalone } from '@tskeeper/storage/directory/disk-owner'
import { loadEpochs, raiseEpochsToMatchLog, syncEpochFiles, writeEpochFile } from '@tskeeper/storage/directory/epoch-files'
import { writeSingleSectorFile } from '@tskeeper/storage/disk/atomic-file'
import type { Disk } from '@tskeeper/storage/disk/disk'
import { type DiskJob, runNonBlocking } from '@tskeeper/storage/disk/disk-job'
import type { DiskRecordWriter } from '../persistence/disk-record-writer.ts'

/** The accepted and current epoch of a member. The fields change when the new value is durable. */
export class EpochStore {
  accepted = 0
  current = 0
  private readonly disk: Disk
  private readonly directory: string
  private readonly record: DiskRecordWriter
  /** Set while `storeLater` waits for the disk. */
  private pending: { onIdle?: () => void } | null = null

  /** Throws a `StartupError` if the files cannot belong to this server. */
  constructor(disk: Disk, directory: string, lastZxid: number, record: DiskRecordWriter) {
    this.disk = disk
    this.directory = directory
    this.record = record
    if (hasServedStandalone(disk, directory)) raiseEpochsToMatchLog(disk, directory, lastZxid)
    this.load(lastZxid)
    if (record.current?.isUnlogged !== true) return
    if (epochAfterLogLoss(lastZxid) < this.current) this.storeNow('currentEpoch', epochAfterLogLoss(lastZxid))
    record.setUnlogged(false)
  }

  private load(lastZxid: number): void {
    const epochs = loadEpochs(this.disk, this.directory, lastZxid)
    syncEpochFiles(this.disk, this.directory)
    this.record.epochsChanging(epochs)
    this.take(epochs)
  }

  private take(epochs: Epochs): void {
    this.record.epochsChanged(epochs)
    this.accepted = epochs.acceptedEpoch
    this.current = epochs.currentEpoch
  }

  /**
   * Reloads the epochs after the data was quarantined. The current epoch was quarantined with the data. The accepted epoch remains,
   * because this server must never follow a leader of an earlier epoch.
   */
  forgetHistory(): void {
    this.load(0)
  }

  private prepare(name: keyof Epochs, epoch: number): Epochs {
    const epochs = { acceptedEpoch: this.accepted, currentEpoch: this.current, [name]: epoch }
    assert(this.pending === null, 'epochs must be stored one after the other')
    assert(epochs.currentEpoch <= epochs.acceptedEpoch, 'an epoch must be accepted before it is adopted')
    this.record.epochsChanging(epochs)
    return epochs
  }

  /** Stores an epoch durably. This blocks, so use it only for rare events. */
  storeNow(name: keyof Epochs, epoch: number): void {
    const epochs = this.prepare(name, epoch)
    writeEpochFile(this.disk, this.directory, name, epoch)
    this.take(epochs)
  }

  /** Stores an epoch durably without blocking. `onProgress` is called at the start of each file system call. */
  storeLater(name: keyof Epochs, epoch: number, onProgress: () => void, done: (error: Error | null) => void): void {
    const epochs = this.prepare(name, epoch)
    this.pending = {}
    const stored = (error: Error | null): void => {
      const onIdle = this.pending?.onIdle
      this.pending = null
      if (error === null) this.take(epochs)
      done(error)
      onIdle?.()
    }
    runNonBlocking(this.write(name, epoch), stored, (call, answer) => {
      onProgress()
      call.later(answer)
    })
  }

  private *write(name: keyof Epochs, epoch: number): DiskJob {
    yield* writeSingleSectorFile(this.disk, `${this.directory}/${name}`, utf8Bytes(`${epoch}`))
    if (name === 'currentEpoch') yield* this.record.syncAcceptedEpoch()
  }

  get isStoring(): boolean {
    return this.pending !== null
  }

  /** Calls `onIdle` once no epoch write is pending. The next vote or role must wait, or a late write could overwrite its epoch. */
  whenIdle(onIdle: () => void): void {
    if (this.pending === null) onIdle()
    else this.pending.onIdle = onIdle
  }
}
