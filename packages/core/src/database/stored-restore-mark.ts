// What a restore records in the tree. `zab/restore-epoch-rules.ts` has the rules that follow from it.
//
// The mark is stored in the Stat of `/zookeeper/config`, which has no children and is excluded from the digest. Every snapshot
// therefore preserves it, even one that Apache's server writes.

import { epochOf } from '@tskeeper/protocol/basics'
import { CHILD_COUNT, CTIME, MZXID, PERSISTED_CVERSION, PZXID } from '../nodes/node-fields.ts'
import { CONFIG_PATH } from '../tree/reserved-paths.ts'
import type { Database } from './database.ts'

/**
 * Flags stored with the restore's epoch in the config node's cversion. An older release's restore sets only the pzxid, so the epoch in the
 * cversion then differs from that of the pzxid, and the flags are ignored.
 */
const ENDS_SESSIONS = 1
const SKIPS_EPOCHS = 2
const FLAGS_END = 4

export interface RestoreMark {
  /** See `Database.restoredAt`. */
  readonly zxid: number
  /** Transactions between this zxid and `zxid` are lost (the lost range). 0 if the servers continued the backup's history. */
  readonly backupZxid: number
  /** Whether a session expires if its client reconnects with a zxid from the lost range. */
  readonly endsSessions: boolean
  /** Whether the ensemble must reach a higher epoch than that of `zxid` before it serves clients. */
  readonly skipsEpochs: boolean
}

/** Marks a backup that is about to replace the present data. */
export function markRestored(database: Database, { zxid, backupZxid, endsSessions, skipsEpochs }: RestoreMark): void {
  database.markRestored(zxid)
  const { nodes } = database.tree
  const node = database.find(CONFIG_PATH)
  const flags = (endsSessions ? ENDS_SESSIONS : 0) | (skipsEpochs ? SKIPS_EPOCHS : 0)
  nodes.setNumber(node, CTIME, backupZxid)
  nodes.setChildren(
    node,
    flags === 0 && backupZxid === 0 ? 0 : epochOf(zxid) * FLAGS_END + flags,
    nodes.getInt(node, CHILD_COUNT),
  )
}

/**
 * Whether the tree has never been restored, and has never held clients' data. The last zxid cannot tell, because servers commit
 * transactions of their own. The root's pzxid outlasts the deletion of its children.
 */
export function isNeverUsedTree({ restoredAt, tree: { nodes, root } }: Database): boolean {
  return restoredAt === 0 && nodes.getNumber(root, PZXID) === 0 && nodes.getNumber(root, MZXID) === 0
}

export function restoreMarkOf(database: Database): RestoreMark {
  const { nodes } = database.tree
  const zxid = database.restoredAt
  const node = database.find(CONFIG_PATH)
  const word = zxid === 0 ? -1 : nodes.getInt(node, PERSISTED_CVERSION)
  if (Math.floor(word / FLAGS_END) !== epochOf(zxid)) return { zxid, backupZxid: 0, endsSessions: false, skipsEpochs: false }
  const backupZxid = nodes.getNumber(node, CTIME)
  return { zxid, backupZxid, endsSessions: (word & ENDS_SESSIONS) !== 0, skipsEpochs: (word & SKIPS_EPOCHS) !== 0 }
}
