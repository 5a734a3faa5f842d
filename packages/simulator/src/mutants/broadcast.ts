// Bugs in the proposal, commit and application of transactions.

import { Database, Leader } from '@tskeeper/core'
import { LearnerPipeline, ProposingPipeline } from '@tskeeper/server/internals'
import type { OriginalMethod } from '../probe/patch-method.ts'
import { type Mutant, methodMutant } from './mutant.ts'

interface LeaderFields {
  readonly committed: { readonly voters: ReadonlySet<number> }
  readonly state: string
  readonly broadcast: { acknowledge(sid: number, zxid: number): void } | null
}

interface PipelineFields {
  readonly syncs: { readonly appendedZxid: number; syncedZxid: number }
  readonly isStopped: boolean
  readonly deps: { readonly onSynced?: (zxid: number) => void }
  readonly replication?: { readonly isAlone: boolean; synced(zxid: number): void }
}

export const BROADCAST_MUTANTS: readonly Mutant[] = [
  methodMutant(
    'commit-without-quorum',
    'a leader commits a transaction as soon as its own log has it',
    ['agreement', 'leader completeness'],
    Leader,
    'selfSynced',
    (original) =>
      function (this: object & LeaderFields, zxid: number): void {
        for (const sid of this.committed.voters) if (this.state === 'leading') this.broadcast?.acknowledge(sid, zxid)
        original.call(this, zxid)
      },
  ),
  methodMutant(
    'follower-acks-unsynced',
    'a follower acknowledges proposals before they are synced',
    ['durable acknowledgements', 'agreement'],
    LearnerPipeline,
    'sync',
    (original) => acknowledgeAtOnce(original),
  ),
  methodMutant(
    'leader-acks-unsynced',
    'a leader counts its own acknowledgement before its log is synced',
    ['agreement'],
    ProposingPipeline,
    'sync',
    (original) => acknowledgeAtOnce(original),
  ),
  methodMutant(
    'leader-stays',
    'a leader keeps leading after it has lost its quorum',
    ['a lone leader resigns'],
    Leader,
    'beatQuorum',
    () => () => {},
  ),
  methodMutant(
    'learner-forgets-logged',
    'a learner drops its logged, uncommitted transactions when its role ends',
    ['leader completeness', 'total order'],
    LearnerPipeline,
    'unapplied',
    withoutTransactions,
  ),
  methodMutant(
    'leader-forgets-logged',
    'a leader drops its uncommitted proposals when its role ends',
    ['leader completeness', 'total order'],
    ProposingPipeline,
    'unapplied',
    withoutTransactions,
  ),
  methodMutant(
    'out-of-order',
    'two transactions are sometimes applied in the wrong order',
    ['total order'],
    Database,
    'apply',
    (original) => outOfOrder(original),
  ),
]

function withoutTransactions(original: OriginalMethod): () => unknown {
  return function (this: object): unknown {
    return (original.call(this) as { upTo(zxid: number): unknown }).upTo(0)
  }
}

function acknowledgeAtOnce(original: OriginalMethod): (...args: never[]) => unknown {
  return function (this: object & PipelineFields): void {
    original.call(this)
    const { syncs, deps, replication } = this
    if (this.isStopped || replication?.isAlone === true) return
    // Also fake `syncedZxid` to bypass the pipeline's assertion, so that the simulator's own checks must find the bug.
    syncs.syncedZxid = syncs.appendedZxid
    replication?.synced(syncs.appendedZxid)
    deps.onSynced?.(syncs.appendedZxid)
  }
}

function outOfOrder(original: OriginalMethod): (...args: never[]) => unknown {
  type Call = [bytes: Uint8Array, view: DataView, start: number, end: number, ...rest: unknown[]]
  const held = new WeakMap<Database, Call>()
  return function (this: Database, ...call: Call): void {
    const before = held.get(this)
    if (before === undefined && this.lastZxid % 13 === 7) {
      const bytes = call[0].slice(call[2], call[3])
      held.set(this, [bytes, new DataView(bytes.buffer), 0, bytes.length])
      return
    }
    original.apply(this, call)
    if (before === undefined) return
    held.delete(this)
    original.apply(this, before)
  }
}
