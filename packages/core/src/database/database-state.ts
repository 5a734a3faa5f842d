import type { ByteWriter } from '@tskeeper/protocol/server'
import type { DataTree } from '../tree/data-tree.ts'
import type { WatchTable } from '../watch/watch-table.ts'
import type { MultiApplier } from './multi-applier.ts'
import type { RecentChanges } from './recent-changes.ts'
import type { TreeMutator } from './tree-mutator.ts'

/** The members of `Database` that its helpers use while a transaction is applied. They are documented there. */
export interface DatabaseState {
  readonly tree: DataTree
  readonly changes: TreeMutator
  readonly recent: RecentChanges
  readonly watches: WatchTable
  readonly sessions: Map<bigint, number>
  readonly multi: MultiApplier
  readonly lastZxid: number
  readonly exactAfter: number
  readonly appliedZxid: number
  readonly sessionId: bigint
  readonly type: number
  readonly code: number
  writeResult(op: number, out: ByteWriter): void
}
