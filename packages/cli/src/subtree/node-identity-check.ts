// Checks inside a transaction that a node is still the one that a command has read. A version cannot show that, because a node that
// is deleted and created again begins at version 0.
//
// Our leaders support the check through any member, but Apache's do not. Ask `supportsNodeIdentityChecks` before the first use. If an
// Apache leader takes over, a transaction with such a check fails as a whole with MARSHALLING_ERROR, as one that is too long does: ask
// again.

import { type OperationOptions, TransactionError, type TransactionOperation, type ZooKeeper } from '@tskeeper/client'
import { CHECK_STAT_PROBE_VERSION, EXPECTED_STAT, type ExpectedStat } from '@tskeeper/protocol'

/** Fails with BAD_VERSION if a given field differs. Like an ordinary check, it needs READ on the node. It adds 68 bytes to a request. */
export function nodeIdentityCheck(path: string, stat: ExpectedStat, version: number = -1): TransactionOperation {
  const check = { type: 'check', path, version, [EXPECTED_STAT]: stat } as const
  return check
}

/** Probes whether the current leader supports `nodeIdentityCheck`. The probe needs no permission, and changes nothing. */
export async function supportsNodeIdentityChecks(client: Pick<ZooKeeper, 'multi'>, options?: OperationOptions): Promise<boolean> {
  try {
    await client.multi([{ type: 'check', path: '/', version: CHECK_STAT_PROBE_VERSION }], options)
    return false
  } catch (error) {
    if (!(error instanceof TransactionError)) throw error
    return error.code === 'BAD_ARGUMENTS'
  }
}
