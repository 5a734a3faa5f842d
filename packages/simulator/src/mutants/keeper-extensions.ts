// Bugs in ClickHouse Keeper's extensions.

import { ClickHouseKeeperPreparer, TransactionPreparer } from '@tskeeper/core'
import type { ByteReader, ByteWriter } from '@tskeeper/protocol/server'
import { PointInTimeDataWalk, ReadHandler } from '@tskeeper/server/internals'
import { type Mutant, methodMutant } from './mutant.ts'

export const KEEPER_EXTENSION_MUTANTS: readonly Mutant[] = [
  methodMutant(
    'stat-of-committed-tree',
    'checkStat ignores pending changes of its node',
    ["Keeper's writes equal the model"],
    ClickHouseKeeperPreparer,
    'checkStat',
    (original) =>
      function (this: { readonly changes: Pick<TransactionPreparer, 'view'> }, node: number, input: ByteReader): unknown {
        return original.call(this, node === 0 ? 0 : this.changes.view.treeNodeOf(node) || node, input)
      },
  ),
  methodMutant(
    'bare-check',
    'a write without effect is logged as a check outside a multi',
    ["transactions are Apache's"],
    ClickHouseKeeperPreparer,
    'writeAlone',
    () =>
      function (this: ClickHouseKeeperPreparer, op: number, input: ByteReader, out: ByteWriter): number {
        const typeAt = out.position - 4
        const code = this.write(op, input, out)
        out.view.setInt32(typeAt, this.type)
        return code
      },
  ),
  methodMutant(
    'reply-of-logged-types',
    "a multi's reply has the types of its transaction",
    ["Keeper's writes equal the model"],
    TransactionPreparer,
    'requestedOps',
    () => () => null,
  ),
  methodMutant(
    'list-shows-later-child',
    'a sliced list shows later changes of a child',
    ['reads equal the model'],
    PointInTimeDataWalk,
    'nodeChanging',
    () => () => {},
  ),
  methodMutant(
    'parts-ignore-children',
    'a sliced multiRead does not answer a list early when a child changes',
    ['reads equal the model'],
    ReadHandler,
    'readRestLater',
    (original) =>
      function (this: ReadHandler, ...args: unknown[]): unknown {
        return Object.assign(original.apply(this, args) as object, { readsChildren: false })
      },
  ),
]
