// Checks that all followers of a leader can read its proposals. Each server has its own limit on the length of transactions, and
// an Apache follower that gets a longer one leaves the ensemble for good.

import { hexText } from '@tskeeper/protocol/basics'
import type { TransactionBytes } from '../probe/probe.ts'
import { Violation } from './violation.ts'

export class ProposalSizeChecker {
  /** The limits by server, in bytes; empty if all have the default. */
  private readonly limits: ReadonlyMap<string, number>
  /** The epoch in which each server serves. */
  private readonly epochs = new Map<string, number>()

  /** `requestBytesMax` maps each server to its request size limit. A server's transaction size limit is twice that. */
  constructor(requestBytesMax: ReadonlyMap<string, number>) {
    this.limits = new Map([...requestBytesMax].map(([server, bytes]) => [server, 2 * bytes]))
  }

  serving(server: string, epoch: number): void {
    this.epochs.set(server, epoch)
  }

  ended(server: string): void {
    this.epochs.delete(server)
  }

  proposed(epoch: number, { zxid, start, end }: TransactionBytes): void {
    for (const [server, limit] of this.limits) {
      if (this.epochs.get(server) !== epoch || end - start <= limit) continue
      throw new Violation(
        'members can read what is proposed',
        `${hexText(zxid)} has ${end - start} bytes, but ${server} accepts at most ${limit}`,
      )
    }
  }
}
