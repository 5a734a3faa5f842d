// Bugs in the replay of a log over a fuzzy snapshot.

import { DataTree, NodeField } from '@tskeeper/core'
import { ErrorCode } from '@tskeeper/protocol/server'
import { DiskIntegrityMonitor } from '@tskeeper/server/internals'
import { patchMethod } from '../probe/patch-method.ts'
import { emptyDatabase } from '../run/fuzzy-snapshots.ts'
import { type Mutant, methodMutant } from './mutant.ts'

/** Core does not export `TreeChanges` and `QuotaTable`, so get their constructors from a database instance. */
const { changes, tree } = emptyDatabase()
const TreeChanges = changes.constructor
const QuotaTable = tree.quotas.constructor

const WRONG_TREE: Mutant['breaks'] = ['replay is exact', 'trees equal the model']

interface Changes {
  readonly tree: DataTree
}

const STALE_PZXID = methodMutant(
  'snapshot-misses-session-end',
  "a snapshot has a parent from before a session's end, and none of the children that it deletes",
  WRONG_TREE,
  DataTree,
  'beforeOwnedDeletion',
  () =>
    function (this: DataTree, parent: number): void {
      for (const cursor of this['cursors']) cursor.nodeChanging?.(parent)
    },
)

function refuseMismatches(): () => void {
  return patchMethod(
    DiskIntegrityMonitor,
    'load',
    (original) =>
      async function (this: DiskIntegrityMonitor, ...args: unknown[]): Promise<unknown> {
        const recovery = await (original.apply(this, args) as ReturnType<DiskIntegrityMonitor['load']>)
        if (this['inspected'].member === null && recovery.database.isDigestDifferent) throw new Error('the digests do not match')
        return recovery
      },
  )
}

export const REPLAY_MUTANTS: readonly Mutant[] = [
  STALE_PZXID,
  {
    name: 'mismatch-refuses-start',
    description: 'a standalone server refuses its files for the digest mismatch that a stale pzxid causes',
    breaks: [/^(untouched files start|recovery): .* the digests do not match/],
    plant() {
      const undos = [STALE_PZXID.plant(), refuseMismatches()]
      return () => {
        for (const undo of undos) undo()
      }
    },
  },
  methodMutant(
    'successor-keeps-changes',
    'the replayed changes of an ephemeral node stay on the node that has taken its path',
    WRONG_TREE,
    TreeChanges,
    'undoEarlierChanges',
    () => () => {},
  ),
  methodMutant(
    'replay-keeps-acl',
    'a replayed create leaves the ACL of a node that the snapshot has',
    WRONG_TREE,
    TreeChanges,
    'create',
    (original) =>
      function (this: object, ...call: never[]): unknown {
        return original.apply(Object.create(this, { replaceAcl: { value: () => {} }, changed: forwarded(this, 'changed') }), call)
      },
  ),
  methodMutant(
    'replay-keeps-order',
    'a replayed create does not make its node the newest child',
    WRONG_TREE,
    DataTree,
    'makeNewest',
    () => () => {},
  ),
  methodMutant(
    'replay-skips-pzxid',
    "a replayed delete of a missing node leaves the parent's pzxid",
    WRONG_TREE,
    TreeChanges,
    'delete',
    (original) =>
      function (this: Changes, ...call: [source: { readonly view: DataView }, start: number, length: number]): unknown {
        return this.tree.find(call[0].view, call[1], call[2]) === 0 ? ErrorCode.NO_NODE : original.apply(this, call)
      },
  ),
  methodMutant(
    'replay-refuses-parents',
    'a replayed delete fails on a node that has its later children in the snapshot',
    [/^replay is exact: .* a deleted node has children/],
    TreeChanges,
    'removeDescendants',
    () =>
      function (this: Changes, node: number): void {
        if (this.tree.nodes.getInt(node, NodeField.CHILD_COUNT) > 0) throw new Error('a deleted node has children')
      },
  ),
  methodMutant(
    'quotas-not-rebuilt',
    'the quotas of a loaded snapshot are not counted again',
    [/^replay is exact: .* the usage of/, /^trees equal the model: .* the usage of/],
    QuotaTable,
    'rebuild',
    () => () => {},
  ),
]

function forwarded(owner: object, name: string): PropertyDescriptor {
  return { get: () => Reflect.get(owner, name), set: (value) => Reflect.set(owner, name, value) }
}
