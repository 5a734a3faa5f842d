import { type Acl, type DataInput, isZooKeeperError, retries, type Stat, type ZooKeeper } from '@tskeeper/client'
import { retryInSession } from '../session/retry.ts'
import { createInDirectory, parentPathOf } from './directory.ts'

/** An ephemeral node with a given name. */
export interface EphemeralNodeSpec {
  readonly path: string
  readonly data: DataInput
  readonly acl: readonly Acl[]
}

/**
 * Creates an ephemeral node in the current session, and its directory if needed. Returns its Stat, even if an earlier attempt
 * created it and the reply was lost. Returns null if another session owns the node.
 */
export async function createEphemeral(
  zk: ZooKeeper,
  create: EphemeralNodeSpec,
  signal: AbortSignal | null,
): Promise<Stat | null> {
  const { path, data, acl } = create
  // Disable the client's retries. They would ignore the signal, and could create the node after the caller has cleaned up.
  const options = { mode: 'ephemeral', acl, retry: retries.none } as const
  for (;;) {
    try {
      const created = await createInDirectory(zk, parentPathOf(path), acl, signal, () =>
        retryInSession(zk, signal, () => zk.createWithStat(path, data, options)),
      )
      return created.stat
    } catch (error) {
      if (!isZooKeeperError(error, 'NODE_EXISTS')) throw error
      const stat = await retryInSession(zk, signal, () => zk.exists(path))
      if (stat !== null) return stat.ephemeralOwner === zk.sessionId ? stat : null
    }
  }
}
