// Chooses the ACL of the nodes of `tskeeper lock`, so that they are no more open than the node above them.

import {
  type Acl,
  type ClientOptions,
  CREATOR_ALL_ACL,
  isZooKeeperError,
  type OperationOptions,
  type ZooKeeper,
} from '@tskeeper/client'
import { childPath, isOpenAcl, parentPath, withoutTemporaryEntries } from '@tskeeper/protocol'
import { hexText } from '@tskeeper/protocol/basics'
import { ignoreErrorCodes } from '../subtree/tree-walk.ts'
import { hasMaskedPasswordHash } from '../text/acl-text.ts'

/**
 * Returns the ACL of `path` or its nearest existing ancestor. Without the admin permission there, the server masks the password
 * hashes or withholds the list, and the caller's own identities stand in for what it hides.
 */
export async function lockAcl(
  client: ZooKeeper,
  path: string,
  logins: NonNullable<ClientOptions['auth']>,
  options: OperationOptions,
): Promise<{ readonly acl?: readonly Acl[] }> {
  try {
    const shown = await client.getAcl(path, options).catch(ignoreErrorCodes('NO_AUTH'))
    const acl = shown && withoutTemporaryEntries(shown.acl)
    if (acl !== undefined && !acl.some(hasMaskedPasswordHash)) return { acl }
    if (await isInherited(client, path, options)) return {}
    if (acl === undefined) return { acl: CREATOR_ALL_ACL }
    const users = logins.filter(({ scheme }) => scheme === 'digest').map(({ auth }) => Buffer.from(auth).toString().split(':')[0])
    const own = acl.filter((entry) => hasMaskedPasswordHash(entry) && users.some((user) => entry.id === `${user}:x`))
    const known = acl.filter((entry) => !hasMaskedPasswordHash(entry))
    return { acl: [...known, ...own.map(({ perms }) => ({ scheme: 'auth', id: '', perms }))] }
  } catch (error) {
    if (isZooKeeperError(error, 'CONNECTION_LOSS')) return lockAcl(client, path, logins, options)
    if (!isZooKeeperError(error, 'NO_NODE')) throw error
    // Only a chroot can be missing at the top, which the lock itself reports.
    return path === '/' ? {} : lockAcl(client, parentPath(path), logins, options)
  }
}

/** Whether the servers give an open child the ACL of `path`, as with `acl.inherit`. That keeps the other users' access, too. */
async function isInherited(client: ZooKeeper, path: string, options: OperationOptions): Promise<boolean> {
  const probe = childPath(path, `_tskeeper_command_${hexText(client.sessionId)}`)
  await client.create(probe, '', { ...options, mode: 'ephemeral' }).catch(ignoreErrorCodes('NODE_EXISTS'))
  const shown = await client.getAcl(probe, options).catch(ignoreErrorCodes('NO_AUTH'))
  // Without the permission to delete it, the node ends with the session.
  await client.delete(probe, options).catch(ignoreErrorCodes('NO_AUTH', 'NO_NODE'))
  return shown === undefined || !isOpenAcl(shown.acl)
}
