// Users with passwords, and nodes on which one of them has only some permissions.

import { createHash } from 'node:crypto'
import { CREATOR_ALL_ACL, connect, Perm, silentLogger, type ZooKeeper } from '@tskeeper/client'

const PERMISSIONS: Readonly<Record<string, number>> = { c: Perm.create, d: Perm.delete, r: Perm.read, w: Perm.write }

export function logIn(server: { readonly connectString: string }, user: string): Promise<ZooKeeper> {
  return connect(server.connectString, { auth: [{ scheme: 'digest', auth: `${user}:secret` }], logger: silentLogger })
}

/** Creates a node that gives `owner` all permissions, and `user` those of `letters`, such as `cdr`. */
export async function createForRole(owner: ZooKeeper, path: string, user: string, letters: string): Promise<void> {
  const perms = letters.split('').reduce((all, letter) => all | (PERMISSIONS[letter] ?? 0), 0)
  const id = `${user}:${createHash('sha1').update(`${user}:secret`).digest('base64')}`
  await owner.create(path, '', { acl: [...CREATOR_ALL_ACL, { perms, scheme: 'digest', id }] })
}
