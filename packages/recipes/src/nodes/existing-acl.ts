// Reads the ACLs of existing nodes, for new nodes that must be as protected as those.

import { type Acl, isZooKeeperError, type ZooKeeper } from '@tskeeper/client'
import { hasMaskedPasswordHash, withoutTemporaryEntries } from '@tskeeper/protocol'
import { parentPathOf } from './directory.ts'

/** The ACL of a node, without its temporary entries. */
export async function lastingAcl(zk: ZooKeeper, path: string): Promise<readonly Acl[]> {
  return withoutTemporaryEntries((await zk.getAcl(path)).acl)
}

/** The ACL of a node, or of its nearest existing ancestor. */
export async function nearestAcl(zk: ZooKeeper, path: string): Promise<readonly Acl[]> {
  try {
    return await lastingAcl(zk, path || '/')
  } catch (error) {
    if (path === '' || !isZooKeeperError(error, 'NO_NODE')) throw error
    return await nearestAcl(zk, parentPathOf(path))
  }
}

/** Whether an ACL cannot be copied: servers hide the hashes of passwords from clients without the permission `admin`. */
export function hasHiddenPasswords(acl: readonly Acl[]): boolean {
  return acl.some(hasMaskedPasswordHash)
}
