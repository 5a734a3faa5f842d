// Computes the digest of a whole tree from its definition, without the server's code.

import { readFileSync } from 'node:fs'
import { nodeDigest } from '../../packages/core/test/tree/tree-model.ts'
import { readLogFiles, TransactionType } from '../faults/transaction-log.ts'
import type { DumpedNode } from '../support/tree.ts'

/** The stored owners of nodes whose owner is not a session, by path. Clients see 0 for them. */
export type StoredOwners = ReadonlyMap<string, bigint>

const TXN_DIGEST_BYTES = 12

/** The sum of all nodes' digests, as an unsigned 64-bit number. */
export function digestOfTree(nodes: readonly DumpedNode[], owners: StoredOwners): bigint {
  let sum = 0n
  for (const node of nodes) {
    if (!node.path.startsWith('/zookeeper/')) sum += BigInt(digestOfNode(node, owners))
  }
  return BigInt.asUintN(64, sum)
}

function digestOfNode({ path, data, stat }: DumpedNode, owners: StoredOwners): number {
  // Clients see the sum of created and deleted children. The stored number counts only the created ones.
  const cversion = (stat.cversion + stat.numChildren) / 2
  const owner = BigInt.asIntN(64, owners.get(path) ?? stat.ephemeralOwner)
  return nodeDigest(path, { ...stat, data: Buffer.from(data ?? '', 'hex'), cversion, owner })
}

/** The digest after each transaction in the logs of a folder, by zxid; null for a refused request, which has none. */
export function loggedDigests(folder: string): Map<number, bigint | null> {
  const digests = new Map<number, bigint | null>()
  for (const file of readLogFiles(folder)) {
    const bytes = readFileSync(file.path)
    for (const entry of file.entries) {
      if (entry.type === TransactionType.error) {
        digests.set(entry.zxid, null)
        continue
      }
      // The last byte of an entry is its end mark.
      const at = entry.end - 1 - TXN_DIGEST_BYTES
      if (bytes.readInt32BE(at) !== 2) throw new Error(`the transaction 0x${entry.zxid.toString(16)} has no digest of version 2`)
      digests.set(entry.zxid, bytes.readBigUInt64BE(at + 4))
    }
  }
  return digests
}
