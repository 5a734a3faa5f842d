// Bugs in transactions and events that are processed in slices.

import { type Database, DeferredEvents, EphemeralDeletion, LongTransaction } from '@tskeeper/core'
import { ClientConnection, IoThreads, ReadHandler, WriteQueue } from '@tskeeper/server/internals'
import { isUnpipelinedRace } from '../race/thread-race.ts'
import { type Mutant, masked, methodMutant } from './mutant.ts'

interface ThreadsFields {
  readonly database: Database | null
  readonly version: { end(lastZxid: number): void }
}

const IN_RACES: readonly Mutant[] = [
  methodMutant(
    'reads-half-a-multi',
    'reads of the nodes of a long transaction do not wait for its end',
    ['reads are committed'],
    LongTransaction,
    'touches',
    () => () => false,
  ),
  methodMutant(
    'reply-behind-event',
    'after a watch event from a long transaction, a client still reads the state before that transaction',
    ['watch before data'],
    LongTransaction,
    'hasNotified',
    () => () => false,
  ),
  methodMutant(
    'reply-passes-deferred-event',
    'a read is answered before a deferred event has reached its client',
    ['watch before data'],
    ReadHandler,
    'sendOwedEvents',
    () => () => {},
  ),
  methodMutant(
    'thread-reads-between-slices',
    'threads read the tree while a transaction or an event is half done',
    ['reads are committed', 'watch before data'],
    IoThreads,
    'endChange',
    (original) =>
      function (this: ThreadsFields): void {
        original.call(this)
        if (this.database !== null) this.version.end(this.database.lastZxid)
      },
  ),
]

export const TIME_SLICING_MUTANTS: readonly Mutant[] = [
  ...IN_RACES.map((one) => ({ ...one, needsRace: true })),
  {
    ...methodMutant(
      'read-passes-sliced-reply',
      'a thread answers reads while events wait behind a sliced reply',
      ['watch before data'],
      ClientConnection,
      'reserveSlot',
      (original) =>
        function (this: ClientConnection): unknown {
          const { isBlocked } = this
          const slot = original.call(this)
          if (!isBlocked) this.socket.holdReads?.(false)
          return slot
        },
    ),
    needsRace: true,
    fitsSeed: isUnpipelinedRace,
  },
  masked(
    ['equal digests', 'tools tell the truth'],
    methodMutant(
      'session-end-skips-a-node',
      'the end of a session skips a node when it resumes after a pause',
      ['ephemerals go with their session', /^trees equal the model: .* has \/e-.* instead of null/],
      EphemeralDeletion,
      'advance',
      (original) =>
        function (this: { position: number }, workMax: never): unknown {
          if (this.position > 0) this.position++
          return original.call(this, workMax)
        },
    ),
  ),
  methodMutant(
    'deferred-event-forgotten',
    'a watcher that catches up skips the deferred events',
    ['watch before data', 'watches miss nothing'],
    DeferredEvents,
    'catchUp',
    () =>
      function (this: { readonly firedCount: number; readonly count: number }, holder: { deferredEventCount: number }): void {
        holder.deferredEventCount = this.firedCount + this.count
      },
  ),
  methodMutant(
    'long-write-not-alone',
    'a long write is prepared while earlier ones are in progress',
    // The assertion stops the server before a client can see any harm.
    [/^a transaction must not be applied while a long transaction is in progress/],
    WriteQueue,
    'next',
    (original) =>
      function (this: WriteQueue): unknown {
        const { load } = this
        this.load = 0
        const write = original.call(this)
        this.load = load
        return write
      },
  ),
]
