// Bugs in the synchronisation of a learner with its leader.

import { type LearnerHistory, LearnerSync } from '@tskeeper/core'
import { LeaderRole, LearnerRole, LearnerSyncSender, MemoryGuard, Replica, SnapshotService } from '@tskeeper/server/internals'
import { type Mutant, masked, methodMutant } from './mutant.ts'

interface LearnerRoleFields {
  readonly deps: {
    readonly metrics: { readonly stateObserver: { adopted(epoch: number, zxid: number): void } | null }
    readonly epochs: { storeNow(name: string, epoch: number): void }
    readonly runtime: { readonly timers: { soon(callback: () => void): void } }
  }
  readonly learner: { logFlushed(): void; snapshotWritten(): void; readonly leaderEpoch: number }
  readonly historyEnd: number
  isDatabaseBroken: boolean
  releaseUnlessWaiting(): void
}

interface ReplicaFields {
  readonly database: { lastZxid: number }
  reload(): Promise<unknown>
}

export const LEARNER_SYNC_MUTANTS: readonly Mutant[] = [
  methodMutant(
    'failed-snapshot-ends',
    'a periodic snapshot that does not fit ends the server',
    [/^recovery: .* exited for a side job/],
    SnapshotService,
    'retryLater',
    () =>
      function (this: { fail(error: unknown): void }, error: unknown): void {
        this.fail(error)
      },
  ),
  methodMutant(
    'failed-snapshot-counts',
    'a learner acknowledges a leader’s snapshot for which its disk had no room',
    ['durable acknowledgements'],
    Replica,
    'storeLeaderSnapshot',
    (original) =>
      function (this: Pick<LearnerRoleFields, 'deps'>, done: () => void): void {
        original.call(this, done, () => this.deps.runtime.timers.soon(done))
      },
  ),
  methodMutant(
    'no-truncate',
    'a learner ignores TRUNC',
    ['total order', 'trees equal the model', 'reads are committed'],
    Replica,
    'truncate',
    () =>
      async function (this: ReplicaFields, zxid: number): Promise<boolean> {
        await this.reload()
        this.database.lastZxid = Math.max(this.database.lastZxid, zxid)
        return true
      },
  ),
  masked(
    ['tools tell the truth'],
    methodMutant(
      'diff-one-short',
      'the last transaction of a DIFF is left out',
      ['total order'],
      LearnerSyncSender,
      'committed',
      (original) => {
        type Call = readonly [zxid: number, bytes: Uint8Array, start: number, end: number]
        return function (this: object & { readonly window: { readonly maxCommitted: number | null } }, ...call: Call): void {
          if (call[0] !== this.window.maxCommitted) original.apply(this, call)
        }
      },
    ),
  ),
  methodMutant(
    'epoch-before-history',
    'a learner adopts the epoch before its log is synced',
    ['durable acknowledgements'],
    LearnerRole,
    'flushLog',
    (original) =>
      function (this: LearnerRoleFields): void {
        this.deps.metrics.stateObserver?.adopted(this.learner.leaderEpoch, this.historyEnd)
        this.deps.epochs.storeNow('currentEpoch', this.learner.leaderEpoch)
        original.call(this)
      },
  ),
  methodMutant(
    'history-not-synced',
    'a learner acknowledges NEWLEADER without syncing its log',
    ['durable acknowledgements'],
    LearnerRole,
    'flushLog',
    () =>
      function (this: LearnerRoleFields): void {
        this.deps.runtime.timers.soon(() => {
          this.learner.logFlushed()
          this.releaseUnlessWaiting()
        })
      },
  ),
  methodMutant(
    'snapshot-not-written',
    'a learner acknowledges a snapshot that is in memory only',
    ['durable acknowledgements'],
    LearnerRole,
    'writeSnapshot',
    () =>
      function (this: LearnerRoleFields): void {
        this.deps.runtime.timers.soon(() => {
          // Also clear the flag that the role checks, so that the simulator's own checks must find the bug.
          this.isDatabaseBroken = false
          this.learner.snapshotWritten()
          this.releaseUnlessWaiting()
        })
      },
  ),
  methodMutant(
    'diff-at-once',
    'a leader copies the whole difference into its link',
    [/^catching up fits into memory: one write/],
    LearnerSync,
    'endOfChunk',
    () =>
      function (this: { readonly window: { readonly committedCount: number } }): number {
        return this.window.committedCount
      },
  ),
  methodMutant(
    'holds-whole-diff',
    'a learner keeps the whole difference in memory',
    [/^catching up fits into memory: the window/],
    LearnerRole,
    'backlogBytesMax',
    () => () => Number.POSITIVE_INFINITY,
  ),
  methodMutant(
    'window-ignores-limit',
    'the window does not count as memory',
    [/^catching up fits into memory: the window/],
    MemoryGuard,
    'windowCapacity',
    () => () => Number.POSITIVE_INFINITY,
  ),
  methodMutant(
    'roots-not-compared',
    'a leader assumes that each learner began with the open root',
    ['equal trees'],
    LeaderRole,
    'synchronise',
    (original) =>
      function (this: object, link: object, learner: LearnerHistory): void {
        original.call(this, link, { ...learner, firstRoot: 'open' })
      },
  ),
]
