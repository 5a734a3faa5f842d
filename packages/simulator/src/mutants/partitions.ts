// Bugs of servers that are partitioned from the quorum.

import { Broadcast, LeadershipConfirmationRounds } from '@tskeeper/core'
import { IoConnectionProxy, SessionLeases } from '@tskeeper/server/internals'
import { patchMethod } from '../probe/patch-method.ts'
import { type Mutant, masked, methodMutant } from './mutant.ts'

/** Both show that a server has answered for a session that it could not vouch for: before the expiry, or after it. */
export const BROKEN_LEASE: Mutant['breaks'] = ['sessions last their timeout', 'no two connected owners']

export const PARTITION_MUTANTS: readonly Mutant[] = [
  {
    name: 'no-session-lease',
    description: 'a server answers pings and reads even after its lease has expired',
    breaks: ['no two connected owners'],
    maskedBy: ['connections are kept', 'sessions last their timeout'],
    plant: () => {
      const undoHolds = patchMethod(SessionLeases, 'blockIfExpired', () => () => false)
      const undoClose = patchMethod(SessionLeases, 'closeUnconfirmed', () => () => {})
      return () => {
        undoClose()
        undoHolds()
      }
    },
  },
  masked(
    ['connections are kept'],
    methodMutant(
      'thread-ignores-lease',
      'an I/O thread answers after the end of the lease',
      BROKEN_LEASE,
      IoConnectionProxy,
      'leaseReads',
      (original) =>
        function (this: object): void {
          original.call(this, Number.POSITIVE_INFINITY)
        },
    ),
  ),
  methodMutant(
    'lease-without-quorum',
    'a leader grants leases without asking a quorum',
    BROKEN_LEASE,
    LeadershipConfirmationRounds,
    'request',
    () => () => 0,
  ),
  methodMutant(
    'sync-without-quorum',
    'a leader answers a sync without asking whether it still leads',
    ['linearizable sync'],
    Broadcast,
    'syncRequested',
    (original) =>
      function (this: object, ...call: never[]): void {
        const undo = patchMethod(Broadcast, 'requestRound', () => () => 0)
        original.apply(this, call)
        undo()
      },
  ),
]
