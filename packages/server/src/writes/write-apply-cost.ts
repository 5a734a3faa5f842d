// Estimates the work of applying a write, called its load. The unit is one change of a node. The total load in process is
// limited, because a single turn of the event loop may have to apply all of it.

import { Op } from '@tskeeper/protocol/server'

/**
 * The load of creating or closing a session. It is higher than that of other writes, because the server also answers or closes a
 * connection, and writes to the journal.
 */
export const SESSION_APPLY_COST = 8
const ACL_ENTRIES_PER_LOAD = 8

/**
 * The load of the ACL entries that result from expanding the `auth` scheme. A request of 500 bytes can produce 30,000 entries.
 */
export function aclApplyCostOf(expandedEntries: number): number {
  return Math.floor(expandedEntries / ACL_ENTRIES_PER_LOAD)
}

/** The load of a write. `changeCount` is the number of ops of a multi, or of ephemeral nodes of a closing session. */
export function writeApplyCostOf(op: number, changeCount: number): number {
  return changeCount + (op === Op.createSession || op === Op.closeSession ? SESSION_APPLY_COST : 1)
}
