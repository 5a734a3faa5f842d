// A command changes a subtree in two stages: it reads and plans, and then `applyPlan` writes. This file has the form of a plan, and
// the rules for its order and its transactions.

import type { Stat } from '@tskeeper/client'
import { type Acl, parentPath } from '@tskeeper/protocol'
import type { ShellError } from '../command/shell-error.ts'
import type { CounterRaise } from './sequence-counters.ts'

export type CreateModeOptions = { readonly mode: 'container' | 'persistent' } | { readonly mode: 'ttl'; readonly ttlMs: number }

/**
 * A step with `seen` applies only if the node still matches that Stat; without `seen` it applies to any node at the path. A null ACL lets
 * the servers choose (`create`) or keeps the current one (`set`). The ACL of a `set` protects the new data from the start.
 */
export type PlanStep = { readonly path: string; readonly seen?: Stat } & (
  | {
      readonly type: 'create'
      readonly data: Uint8Array | null
      readonly acl: readonly Acl[] | null
      readonly kind?: CreateModeOptions
    }
  | { readonly type: 'set'; readonly data: Uint8Array | null; readonly acl: readonly Acl[] | null; readonly oldLength: number }
  /** With `isNamed`, the user has named this node, so a container is pinned first. */
  | { readonly type: 'set-acl'; readonly acl: readonly Acl[]; readonly version?: number; readonly isNamed?: boolean }
  /** With `cversion`, the node is deleted only if it has that cversion after the planned deletions of its children. */
  | { readonly type: 'delete'; readonly cversion?: number }
)

export interface ChangePlan {
  /** Creations have parents first, and deletions have parents last. */
  readonly steps: readonly PlanStep[]
  readonly raises?: ReadonlyMap<string, CounterRaise>
  /** Whether a new node with the open ACL may inherit its parent's (`acl.inherit`). Otherwise it is kept open where that is permitted. */
  readonly inheritsAcls?: boolean
  /** The most steps in one transaction. */
  readonly batchSize?: number
  /** If another client has changed a node, skip that node and the steps that depend on it, instead of failing the command. */
  readonly skipsChanged?: boolean
  /** If set, a rejected transaction does not stop the remaining ones, and the command fails with this error at the end. */
  readonly refusal?: ShellError
  /** If a deletion fails with NO_AUTH, add a temporary ACL entry for this session to the parent nodes in the plan. */
  readonly mayOpenParents?: boolean
  /** The progress report of an unfinished command. It may be empty if the command has changed nothing. */
  report(stop: { readonly done: ReadonlySet<string>; readonly isUnknown: boolean; readonly hasConflict: boolean }): string[]
  /** Advice that is printed after the report of a failure, as "To finish, <nextStep>". */
  readonly nextStep?: string
}

/** The smallest unit of a transaction: a plan step, or creating and deleting a child to raise its parent's sequence counter. */
export type BatchItem =
  | Exclude<PlanStep, { readonly type: 'set-acl' }>
  | { readonly type: 'raise'; readonly path: string; readonly to: number; readonly seen?: never }

export const BATCH_SIZE = 1000
/** The limit on the paths, data and ACLs in one transaction, well below the servers' maximum packet size. */
export const BATCH_BYTES_MAX = 400_000

/**
 * Yields the plan's steps and sequence counter increases. Counters are raised as early as possible, so that no sequential name is reused
 * after an interrupted command. A node that may be a container gets a child first, because servers delete an empty container once its
 * counter is above 0.
 */
export function* batchItemsOf({ steps, raises = new Map() }: ChangePlan): Generator<BatchItem> {
  if (raises.size === 0) return yield* steps.filter((step) => step.type !== 'set-acl')
  const parents = new Set(steps.flatMap(({ type, path }) => (type === 'create' ? [parentPath(path)] : [])))
  const waiting = new Map<string, CounterRaise>(raises)
  function* raise(path: string, createdCount: number): Generator<BatchItem> {
    const { from = 0, to = 0, canJump = false } = waiting.get(path) ?? {}
    waiting.delete(path)
    for (let next = canJump ? to : from + 1; next <= to; next++) yield { type: 'raise', path, to: next + createdCount }
  }
  const created = new Set(steps.flatMap(({ type, path }) => (type === 'create' ? [path] : [])))
  for (const path of raises.keys()) if (!created.has(path) && !parents.has(path)) yield* raise(path, 0)
  for (const step of steps) {
    if (step.type !== 'set-acl') yield step
    if (step.type !== 'create') continue
    yield* raise(parentPath(step.path), 1)
    if (step.kind?.mode !== 'container' || !parents.has(step.path)) yield* raise(step.path, 0)
  }
}

/** Splits the items into transactions, in order. An oversized item gets its own. */
export function* batchesOf(units: Iterable<BatchItem>, batchSize: number = BATCH_SIZE): Generator<BatchItem[]> {
  let batch: BatchItem[] = []
  let byteCount = 0
  for (const unit of units) {
    // Count the path twice, because an item may become two operations.
    let bytes = 2 * Buffer.byteLength(unit.path)
    if ('data' in unit) {
      bytes += unit.data?.length ?? 0
      for (const { scheme, id } of unit.acl ?? []) bytes += scheme.length + Buffer.byteLength(id)
    }
    if (batch.length > 0 && (batch.length >= batchSize || byteCount + bytes > BATCH_BYTES_MAX)) {
      yield batch
      batch = []
      byteCount = 0
    }
    batch.push(unit)
    byteCount += bytes
  }
  if (batch.length > 0) yield batch
}
