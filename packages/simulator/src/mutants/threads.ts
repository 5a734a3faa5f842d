// Bugs in the coordination of the main thread and the I/O threads. Thread races find them.

import { type ByteArea, byteAreaOf, CrossThreadTreeReader, type MemoryLayoutChange } from '@tskeeper/core'
import { Xid } from '@tskeeper/protocol'
import type { Timers } from '@tskeeper/server'
import { ClientConnection, IoConnection, IoThread, IoThreadReadPermit, TreeSeqlockReader } from '@tskeeper/server/internals'
import { seedUsesSmallSlabChunks } from '../run/small-limits.ts'
import { type Mutant, methodMutant } from './mutant.ts'

interface ConnectionFields {
  readonly unansweredCount: number
}

interface IoThreadFields {
  readonly deps: { readonly timers: Timers }
  carryOut: (id: number, kind: number, batch: ByteArea, start: number, end: number) => void
}

export const THREAD_MUTANTS: readonly Mutant[] = [
  methodMutant(
    'thread-reads-early',
    'a thread answers reads while the main thread has earlier requests of the client',
    ['session order'],
    IoConnection,
    'isInTurn',
    (original) =>
      function (this: ConnectionFields): unknown {
        return this.unansweredCount > 0 || original.call(this)
      },
  ),
  methodMutant(
    'thread-event-late',
    'a thread reads the changed tree before it has received the events of the change',
    ['watch before data'],
    IoThread,
    'catchUp',
    (original) =>
      function (this: IoThreadFields): void {
        const { carryOut } = this
        const late: Parameters<typeof carryOut>[] = []
        this.carryOut = (id, kind, batch, start, end) => {
          if (isOneEvent(batch, start, end)) late.push([id, kind, byteAreaOf(batch.bytes.slice(start, end)), 0, end - start])
          else carryOut.call(this, id, kind, batch, start, end)
        }
        original.call(this)
        this.carryOut = carryOut
        this.deps.timers.soon(() => {
          for (const record of late) carryOut.apply(this, record)
        })
      },
  ),
  methodMutant(
    'thread-passes-held-events',
    'a thread answers while the main thread holds events back',
    ['watch before data'],
    ClientConnection,
    'block',
    (original) =>
      function (this: ClientConnection, reason: never): void {
        original.call(this, reason)
        this.socket.holdReads?.(false)
      },
  ),
  methodMutant(
    'thread-memory-reused',
    'a thread trusts memory that the main thread has reused during the read',
    ['reads are committed'],
    TreeSeqlockReader,
    'isUnchangedSince',
    () => () => true,
  ),
  {
    ...methodMutant(
      'thread-keeps-moved-page',
      'a thread goes on reading a page of records that compaction has moved',
      ['reads are committed'],
      CrossThreadTreeReader,
      'adopt',
      (original) =>
        function (this: CrossThreadTreeReader, change: MemoryLayoutChange): void {
          if (change.part !== 'nodes' || this.nodes.records.views[change.number] === undefined) original.call(this, change)
        },
    ),
    fitsSeed: seedUsesSmallSlabChunks,
  },
  methodMutant(
    'thread-grant-too-wide',
    'a cached permission for one ACL is also used for the next',
    [/^reads are committed: .* not "error -102"/],
    IoThreadReadPermit,
    'grant',
    (original) =>
      function (this: object, aclId: number): void {
        original.call(this, aclId)
        original.call(this, aclId + 1)
      },
  ),
].map((one) => ({ ...one, needsRace: true }))

/** Whether a record is the frame of one watch event. Delaying a reply would break the order of replies instead. */
function isOneEvent({ view }: ByteArea, start: number, end: number): boolean {
  return end - start > 8 && view.getInt32(start) === end - start - 4 && view.getInt32(start + 4) === Xid.notification
}
