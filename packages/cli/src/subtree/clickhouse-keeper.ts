// Special handling for copies from ClickHouse Keeper.

import type { OperationOptions } from '@tskeeper/client'
import type { ReadOnlyTreeClient } from './read-only-tree-client.ts'
import { ignoreErrorCodes } from './tree-walk.ts'

/** Keeper's own nodes. If they were copied, ClickHouse would send operations that only Keeper supports. */
export const CLICKHOUSE_KEEPER_PATH = '/keeper'
/** These children distinguish Keeper's `/keeper` from an application's node of the same name. */
export const CLICKHOUSE_KEEPER_CHILDREN: readonly string[] = ['/keeper/api_version', '/keeper/feature_flags']

export const CLICKHOUSE_KEEPER_WARNING =
  'ClickHouse Keeper does not show its sequence counters. They are estimated from the children and the Stat, so the copy may skip numbers'

/**
 * Looks for Keeper's own nodes. Returns `original` if the server is Keeper, which shows in that no transaction created these
 * nodes. Returns `copy` if they were copied from Keeper to this server.
 */
export async function detectClickHouseKeeperNodes(
  client: ReadOnlyTreeClient,
  operation: OperationOptions,
): Promise<'original' | 'copy' | 'none'> {
  const stats = await Promise.all(
    CLICKHOUSE_KEEPER_CHILDREN.map((path) => client.exists(path, operation).catch(ignoreErrorCodes('NO_AUTH'))),
  )
  const stat = stats.find((each) => each != null)
  if (stat === undefined) return 'none'
  return stat.czxid === 0n ? 'original' : 'copy'
}

/**
 * For a client whose chroot hides Keeper's nodes. Keeper numbers its sessions from 1, whereas other servers put their start time into the
 * id.
 */
export function isClickHouseKeeperSession(sessionId: bigint): boolean {
  return sessionId > 0n && sessionId < 1n << 32n
}
