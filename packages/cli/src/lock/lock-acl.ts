// Chooses the ACL of the nodes of `tskeeper lock`, so that they are no more open than the node above them.

import { type Acl, type ClientOptions, isZooKeeperError, type OperationOptions, type ZooKeeper } from '@tskeeper/client'
import {
  childPath,
  formatAcl,
  hasMaskedPasswordHash,
  isOpenAcl,
  Perm,
  parentPath,
  withoutTemporaryEntries,
} from '@tskeeper/protocol'
import { hexText, shellQuote, shownText } from '@tskeeper/protocol/basics'
import { CommandError } from '../command/command-error.ts'
import { ignoreErrorCodes } from '../subtree/tree-walk.ts'

/**
 * Returns the ACL of `path`, which is the lock's path or its nearest existing ancestor. Without the admin permission there, the
 * server masks the password hashes or withholds the list. The caller can stand in only for its own entries, so this throws if
 * the lock's nodes would shut others out.
 */
export async function lockAcl(
  client: ZooKeeper,
  lockPath: string,
  logins: NonNullable<ClientOptions['auth']>,
  options: OperationOptions,
  path: string = lockPath,
): Promise<{ readonly acl?: readonly Acl[] }> {
  try {
    const shown = await client.getAcl(path, options).catch(ignoreErrorCodes('NO_AUTH'))
    const acl = shown && withoutTemporaryEntries(shown.acl)
    if (acl !== undefined && !acl.some(hasMaskedPasswordHash)) return { acl }
    if (await isInherited(client, path, options)) return {}
    if (acl === undefined) throw hiddenAclError(lockPath, path, null)
    const users = logins.filter(({ scheme }) => scheme === 'digest').map(({ auth }) => Buffer.from(auth).toString().split(':')[0])
    const own = acl.filter((entry) => hasMaskedPasswordHash(entry) && users.some((user) => entry.id === `${user}:x`))
    const known = acl.filter((entry) => !hasMaskedPasswordHash(entry))
    const publicPerms = known.reduce((all, { scheme, perms }) => (scheme === 'world' ? all | perms : all), 0)
    const isShutOut = (entry: Acl): boolean => !own.includes(entry) && (entry.perms & ~Perm.admin & ~publicPerms) !== 0
    if (acl.filter(hasMaskedPasswordHash).some(isShutOut)) throw hiddenAclError(lockPath, path, acl)
    return { acl: [...known, ...own.map(({ perms }) => ({ scheme: 'auth', id: '', perms }))] }
  } catch (error) {
    if (isZooKeeperError(error, 'CONNECTION_LOSS')) return lockAcl(client, lockPath, logins, options, path)
    if (!isZooKeeperError(error, 'NO_NODE')) throw error
    // Only a chroot can be missing at the top, which the lock itself reports.
    return path === '/' ? {} : lockAcl(client, lockPath, logins, options, parentPath(path))
  }
}

function hiddenAclError(lockPath: string, path: string, acl: readonly Acl[] | null): CommandError {
  const entries = acl?.map((entry) => {
    const id = hasMaskedPasswordHash(entry) ? entry.id.replace(/x$/, 'HASH') : entry.id
    return formatAcl({ ...entry, id, perms: entry.scheme !== 'world' && entry.perms & Perm.create ? Perm.all : entry.perms })
  })
  const command = path === lockPath ? `shell setAcl -R ${shellQuote(lockPath)}` : `create -p ${shellQuote(lockPath)} ''`
  return new CommandError(
    `The lock was not taken: you may not read the whole ACL of ${shownText(path)}, so the lock's nodes would shut out its other users.\n` +
      `Its administrator can give the lock's users all permissions on the lock's directory, with the hashes from tskeeper getAcl ${shellQuote(path)}:\n` +
      `  tskeeper ${command} ${shellQuote(entries?.join() ?? 'digest:USER:HASH:cdrwa,digest:ADMINISTRATOR:HASH:cdrwa')}\n` +
      'Or the servers can pass the ACL on, with acl.inherit',
  )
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
