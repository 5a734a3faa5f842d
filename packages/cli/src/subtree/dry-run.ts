// Dry runs: requests that are built to fail, and whose errors show whether the servers would accept a change.

import {
  isZooKeeperError,
  TransactionError,
  type TransactionOperation,
  type ZooKeeper,
  type ZooKeeperError,
} from '@tskeeper/client'
import { type Acl, UNUSED_VERSION } from '@tskeeper/protocol'
import { BATCH_BYTES_MAX, type BatchItem } from './change-plan.ts'
import { WITHOUT_PIN } from './pin-options.ts'

/** Dry-runs the operations in a transaction that always fails. Returns the error of the first refused operation, or null. */
export async function dryRun(client: ZooKeeper, operations: readonly TransactionOperation[]): Promise<TransactionError | null> {
  try {
    await client.multi([...operations, { type: 'check', path: '/', version: 0 }, { type: 'check', path: '/', version: 1 }])
  } catch (error) {
    if (!(error instanceof TransactionError)) throw error
    if (error.failedIndex < operations.length) return error
  }
  return null
}

/**
 * Whether the `refused` items may fit the quota once the `freeing` items are applied. The session may be unable to read the quota, so this
 * dry-runs the refused items with their data shortened by the freed bytes.
 */
export async function mayFitQuotaAfterFreeing(
  client: ZooKeeper,
  freeing: readonly BatchItem[],
  refused: readonly BatchItem[],
  operationsOf: (unit: BatchItem) => TransactionOperation[],
): Promise<boolean> {
  const freedBytes = freeing.reduce((sum, unit) => sum - growthOf(unit), 0)
  const isRefusedWithout = async (bytes: number): Promise<boolean> => {
    const trials = refused.flatMap((unit): TransactionOperation[] => {
      if (unit.type !== 'create' && (unit.type !== 'set' || growthOf(unit) <= bytes)) return []
      const data = new Uint8Array(Math.max((unit.data?.length ?? 0) - bytes, 0))
      // Leave large nodes out of the dry run, which could otherwise exceed the request size limit.
      if (data.length > BATCH_BYTES_MAX) return []
      return unit.type === 'set' ? [{ type: 'set', path: unit.path, data }] : operationsOf({ ...unit, data })
    })
    return (await dryRun(client, trials))?.code === 'QUOTA_EXCEEDED'
  }
  if (!(await isRefusedWithout(freedBytes))) return true
  // If even empty nodes are refused, the quota limits the node count, so deleting nodes may help.
  return freeing.some(({ type }) => type === 'delete') && isRefusedWithout(Number.POSITIVE_INFINITY)
}

function growthOf(unit: BatchItem): number {
  return unit.type === 'set' ? (unit.data?.length ?? 0) - unit.oldLength : -(unit.seen?.dataLength ?? 0)
}

/** Dry-runs `setAcl`. Servers check the ACL and the permission before the version. */
export async function dryRunSetAcl(client: ZooKeeper, path: string, acl: readonly Acl[]): Promise<ZooKeeperError | null> {
  try {
    await client.setAcl(path, acl, { ...WITHOUT_PIN, version: UNUSED_VERSION })
  } catch (error) {
    if (!isZooKeeperError(error) || error.category !== 'server') throw error
    if (error.code !== 'BAD_VERSION') return error
  }
  return null
}
