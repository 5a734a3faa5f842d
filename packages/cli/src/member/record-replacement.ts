// Writes the znode that lets the members recognise a replaced machine. See `member-replacements.ts` in core for how they use it.

import { isZooKeeperError } from '@tskeeper/client'
import { Perm } from '@tskeeper/protocol'
import { addressText } from '@tskeeper/protocol/basics'
import { type Member, parseReplacement, type Replacement, replacementPath } from '@tskeeper/server/internal/tools'
import { CommandError } from '../command/command-error.ts'
import type { Connector } from '../connect/connector.ts'
import { isTransientCode, openOperatorSession, type PolledEnsemble, REQUEST_TIMEOUT_MS } from './reconfiguration.ts'

/** The ACL of the replacement record. Updates delete and recreate the node, which requires the permission to reconfigure. */
const READ_ONLY = [{ perms: Perm.read, scheme: 'world', id: 'anyone' }]

/** Records the replaced machine's addresses. Call it before the member list changes. Returns an error code if it must be retried. */
export function recordReplacedAddresses(old: Member, view: PolledEnsemble, connector: Connector): Promise<string | null> {
  const addresses = old.addresses.map(({ host, electionPort }) => addressText({ host, port: electionPort }))
  return update(old.id, view, connector, ({ formerAddresses, zxid }) => ({
    formerAddresses: [...new Set([...formerAddresses, ...addresses])],
    zxid,
  }))
}

/** Records that the replacement is complete. Call it once the new server is in sync. Returns an error code if it must be retried. */
export function recordReplacementComplete(id: number, view: PolledEnsemble, connector: Connector): Promise<string | null> {
  return update(id, view, connector, ({ formerAddresses }) =>
    formerAddresses.length === 0 ? null : { formerAddresses, zxid: view.membership.version },
  )
}

/** Updates a member's replacement record. A refusal is only a warning, because a user who may reconfigure may lack write access. */
async function update(
  id: number,
  view: PolledEnsemble,
  connector: Connector,
  change: (present: Replacement) => Replacement | null,
): Promise<string | null> {
  const path = replacementPath(id)
  const limit = { deadlineMs: REQUEST_TIMEOUT_MS }
  try {
    await using client = await openOperatorSession(id, view, connector)
    await client.sync(path, limit)
    const stat = await client.exists(path, limit)
    const next = change(parseReplacement(stat === null ? null : (await client.get(path, limit)).data))
    if (next === null) return null
    const create = { type: 'create', path, data: JSON.stringify(next), acl: READ_ONLY } as const
    await client.multi(stat === null ? [create] : [{ type: 'delete', path }, create], limit)
  } catch (error) {
    if (!isZooKeeperError(error) && !(error instanceof CommandError)) throw error
    if (isZooKeeperError(error) && isTransientCode(error.code)) return error.code
    connector.warn(
      `${path} cannot be written (${error.message}), so the members may count the old machine of server ${id} if it boots again. Make sure that it does not`,
    )
  }
  return null
}
