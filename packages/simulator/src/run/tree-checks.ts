// The checks of the servers' trees at the end of a run.

import { NodeField } from '@tskeeper/core'
import { hexText } from '@tskeeper/protocol/basics'
import { ByteReader, readTransaction } from '@tskeeper/protocol/server'
import { OutOfReachError, openHistory, PastTree } from '@tskeeper/server/internals'
import { lastDurableZxidOn } from '../invariants/durable-log.ts'
import type { ZabHistoryMonitor } from '../invariants/replicated-history.ts'
import { Violation } from '../invariants/violation.ts'
import { databaseOf } from '../probe/state-observer.ts'
import { DATA_DIRECTORY, LOG_DIRECTORY, type ServerNode } from '../world/server-node.ts'

/**
 * Builds the tree after each committed transaction from a server's files, as `tskeeper get --at` does, and compares it with the
 * digest in the transaction. The files may lack the oldest transactions, and those for which a leader has sent a
 * snapshot. Returns the number of trees.
 */
export async function comparePastTrees(node: ServerNode, history: ZabHistoryMonitor): Promise<number> {
  const { disk } = node.disk
  const source = openHistory(disk, DATA_DIRECTORY, disk.exists(LOG_DIRECTORY) ? LOG_DIRECTORY : null)
  let count = 0
  // A member can apply the last transactions before its own log has them.
  const last = lastDurableZxidOn(disk)
  for (const zxid of history.committed.filter((each) => each <= last)) {
    const transaction = history.transactions.get(zxid)
    if (transaction === undefined || transaction.restored !== null) continue
    // A failed request changes nothing, and has no digest.
    const recorded = readTransaction(new ByteReader(transaction.bytes)).digest?.treeDigest
    if (recorded === undefined) continue
    const past = await PastTree.open(source, { zxid }, { hasDigest: true }).catch((error: unknown) => {
      if (error instanceof OutOfReachError && count === 0) return null
      if (disk.exists(`${DATA_DIRECTORY}/set-aside`) && String(error).includes('These logs lack')) return null
      throw error
    })
    if (past === null) continue
    if (past.database.tree.digest.toBigInt() !== recorded)
      throw new Violation('the past is true', `the files of ${node.machine.name} give a wrong tree at ${hexText(zxid)}`)
    count++
  }
  return count
}

/** Checks that all servers have the same ACL of the root, nodes, digests, ephemeral nodes of each session, and sessions. */
export function compareTrees(servers: readonly string[]): void {
  const [first, ...others] = servers.map((server) => ({ server, contents: describe(server) }))
  for (const other of others) {
    if (first === undefined || other.contents === first.contents) continue
    throw new Violation('equal trees', `${first.server} has ${first.contents}, but ${other.server} has ${other.contents}`)
  }
}

function describe(server: string): string {
  const database = databaseOf(server)
  if (database === null) return 'nothing'
  const { tree, sessions } = database
  const ephemerals = [...tree.ephemerals]
    .filter(([, nodes]) => nodes.size > 0)
    .map(([owner, nodes]) => `${owner.toString(16)}:${nodes.size}`)
  const ids = [...sessions].map(([id, timeoutMs]) => `${id.toString(16)}:${timeoutMs}`)
  const digest = tree.digest.toBigInt()
  const rootPerms = database.acls.list(tree.nodes.getInt(tree.root, NodeField.ACL_ID)).map(({ perms }) => perms)
  return `a root with permissions ${rootPerms.join()}, ${tree.nodeCount} nodes with digest ${digest}, ephemerals ${ephemerals.sort().join(' ')}, sessions ${ids.sort().join(' ')}`
}
