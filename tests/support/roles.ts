// Users with passwords, and nodes on which one of them has only some permissions.

import { createHash } from 'node:crypto'
import { type Acl, CREATOR_ALL_ACL, connect, Perm, silentLogger, type ZooKeeper } from '@tskeeper/client'

const PERMISSIONS: Readonly<Record<string, number>> = { c: Perm.create, d: Perm.delete, r: Perm.read, w: Perm.write }

export function logIn(server: { readonly connectString: string }, user: string): Promise<ZooKeeper> {
  return connect(server.connectString, { auth: [{ scheme: 'digest', auth: `${user}:secret` }], logger: silentLogger })
}

/** The entry of an ACL that gives `user` the permissions of `letters`, such as `cdr`. */
export function entryForRole(user: string, letters: string): Acl {
  const perms = letters.split('').reduce((all, letter) => all | (PERMISSIONS[letter] ?? 0), 0)
  const id = `${user}:${createHash('sha1').update(`${user}:secret`).digest('base64')}`
  return { perms, scheme: 'digest', id }
}

/** Creates a node that gives `owner` all permissions, and `user` those of `letters`. */
export async function createForRole(owner: ZooKeeper, path: string, user: string, letters: string): Promise<void> {
  await owner.create(path, '', { acl: [...CREATOR_ALL_ACL, entryForRole(user, letters)] })
}
