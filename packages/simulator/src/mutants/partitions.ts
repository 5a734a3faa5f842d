// Bugs of servers that are partitioned from the quorum, and of their clients.

import type { TransportHandler, TransportTarget } from '@tskeeper/client'
import { Broadcast, LeadershipConfirmationRounds, PartitionDetector } from '@tskeeper/core'
import { IoConnectionProxy, SessionLeases } from '@tskeeper/server/internals'
import { patchMethod } from '../probe/patch-method.ts'
import { SessionHolder } from '../workload/session-holder.ts'
import { type Mutant, masked, methodMutant } from './mutant.ts'

/** Both show that a server has answered for a session that it could not vouch for: before the expiry, or after it. */
export const BROKEN_LEASE: Mutant['breaks'] = ['sessions last their timeout', 'no two connected owners']

const LATE_MOVE: Mutant['breaks'] = ['clients leave a silent server']
const NEEDLESS_MOVE: Mutant['breaks'] = ['clients move only if they must']

/** Replaces the answer to some of the probes that a connected client sends. */
function probeMutant(
  name: string,
  description: string,
  breaks: Mutant['breaks'],
  whose: 'own' | 'other',
  isOpen: boolean,
): Mutant {
  return methodMutant(
    name,
    description,
    breaks,
    SessionHolder,
    'connect',
    (original) =>
      function (this: SessionHolder, target: TransportTarget, handler: TransportHandler) {
        if (this.server === null || (target.host === `zk${this.server}`) !== (whose === 'own'))
          return original.call(this, target, handler)
        if (isOpen) this.machine.after(1, () => handler.onOpen())
        return { destroy() {} }
      },
  )
}

export const PARTITION_MUTANTS: readonly Mutant[] = [
  probeMutant('stays-with-dead-host', 'a client takes a dead host for a paused server', LATE_MOVE, 'own', true),
  probeMutant('leaves-paused-server', "a client ignores that its server's kernel answers", NEEDLESS_MOVE, 'own', false),
  probeMutant('leaves-without-witness', 'a client blames its server for its own link', NEEDLESS_MOVE, 'other', true),
  methodMutant(
    'partition-holds-writers',
    'a partitioned member releases no client',
    LATE_MOVE,
    PartitionDetector,
    'shouldRelease',
    () => () => false,
  ),
  masked(
    ['connections are kept'],
    methodMutant(
      'partition-releases-all',
      'a partitioned member also releases clients without retryWrites',
      NEEDLESS_MOVE,
      PartitionDetector,
      'shouldRelease',
      (original) =>
        function (this: object, { session, isWaitingForServer }: Record<string, unknown>) {
          return original.call(this, { session, isWaitingForServer, canRecoverWrites: true }, () => false)
        },
    ),
  ),
  methodMutant(
    'partition-ends-with-role',
    'a partitioned member waits anew when it leaves its leader',
    LATE_MOVE,
    PartitionDetector,
    'roleEnded',
    () =>
      function (this: PartitionDetector) {
        this.stop()
      },
  ),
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
