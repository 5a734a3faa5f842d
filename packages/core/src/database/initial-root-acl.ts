// A cluster starts with one of two trees. In the default tree, everybody has all permissions on `/`. In that of `tskeeper init`, only the
// super user may change the system nodes. No transaction records which it was, and digests do not cover ACLs. So members with equal
// zxids must also compare their roots.

import { type FirstRoot, Perm, ReservedPath, utf8Bytes } from '@tskeeper/protocol/server'
import { OPEN_ACL_ID } from '../acl/acl-table.ts'
import { byteAreaOf } from '../lib/byte-area.ts'
import { ACL_ID, AVERSION } from '../nodes/node-fields.ts'
import type { Database } from './database.ts'

/** Whether the root started with the open or the restricted ACL. Undefined once a transaction has set the root's ACL. */
export function initialRootAclOf({ tree: { nodes, root } }: Database): FirstRoot | undefined {
  if (nodes.getInt(root, AVERSION) !== 0) return undefined
  return nodes.getInt(root, ACL_ID) === OPEN_ACL_ID ? 'open' : 'closed'
}

/** Gives a tree without any transaction the ACLs of `tskeeper init`. */
export function restrictInitialRootAcl({ acls, changes }: Database): void {
  for (const path of ['/', ReservedPath.zookeeper, ReservedPath.quota]) {
    const aclId = acls.idFor([{ perms: path === ReservedPath.quota ? 0 : Perm.read, scheme: 'world', id: 'anyone' }])
    changes.setAcl(byteAreaOf(utf8Bytes(path)), 0, path.length, aclId, 0)
  }
}
