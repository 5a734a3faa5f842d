// Checks that a server stores `acceptedEpoch` and `currentEpoch` durably before it acknowledges them.

import type { MemoryDisk } from '@tskeeper/server/internal/memory-disk'
import { Violation } from './violation.ts'

const DIRECTORY = '/data/version-2'

export type EpochFile = 'acceptedEpoch' | 'currentEpoch'

export class EpochDurabilityChecker {
  /** The last epoch that each server has accepted during the run, with its present disk. */
  readonly lastPromises: Map<string, number> = new Map()
  private readonly accepted = new Map<string, number>()
  private readonly current = new Map<string, number>()

  /** The server is about to acknowledge `epoch` as accepted, after which it may follow no leader of an earlier epoch. */
  promised(server: string, disk: MemoryDisk, epoch: number): void {
    this.poll(server, disk)
    this.lastPromises.set(server, epoch)
    const accepted = this.accepted.get(server) ?? 0
    if (accepted !== epoch) {
      throw new Violation(
        'epoch promises',
        `${server} promises epoch ${epoch}, but its acceptedEpoch would be ${accepted} after a crash`,
      )
    }
  }

  /** The server is about to acknowledge that it has the history of the leader of `epoch`. */
  adopted(server: string, disk: MemoryDisk, epoch: number): void {
    this.poll(server, disk)
    const current = this.current.get(server) ?? 0
    if (current !== epoch) {
      throw new Violation(
        'epoch promises',
        `${server} follows in epoch ${epoch}, but its currentEpoch would be ${current} after a crash`,
      )
    }
  }

  /** The server has a new disk, so the epochs that it has accepted no longer count. */
  forget(server: string): void {
    this.lastPromises.delete(server)
    this.accepted.delete(server)
    this.current.delete(server)
  }

  /** Allows `currentEpoch` to decrease once. A server without a log must return to the epoch of its disk before it votes. */
  mayFallBack(server: string): void {
    this.current.delete(server)
  }

  /** Checks that neither `acceptedEpoch` nor `currentEpoch` decreases, and that `currentEpoch` never exceeds `acceptedEpoch`. */
  poll(server: string, disk: MemoryDisk): void {
    const accepted = this.read(server, disk, 'acceptedEpoch', this.accepted)
    const current = this.read(server, disk, 'currentEpoch', this.current)
    if (current > accepted) {
      throw new Violation('epoch promises', `${server} has adopted epoch ${current}, but its accepted epoch is only ${accepted}`)
    }
  }

  private read(server: string, disk: MemoryDisk, name: EpochFile, known: Map<string, number>): number {
    const epoch = durableEpochIn(disk, name)
    const before = known.get(server) ?? 0
    if (epoch < before) throw new Violation('epoch promises', `${name} of ${server} goes back from ${before} to ${epoch}`)
    known.set(server, epoch)
    return epoch
  }
}

/** The epoch in the file `name` as it would be after a power failure; 0 if the file would be missing. */
export function durableEpochIn(disk: MemoryDisk, name: EpochFile): number {
  const bytes = disk.readDurable(`${DIRECTORY}/${name}`)
  return bytes === null ? 0 : Number(Buffer.from(bytes).toString('latin1'))
}
