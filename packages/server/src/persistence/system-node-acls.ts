// Checks the ACLs of the built-in nodes for the security checklist, and restricts them again if the initial snapshot was lost.

import { byteAreaOf, type Database, NodeField, TreeWalk } from '@tskeeper/core'
import { Perm, utf8Bytes } from '@tskeeper/protocol/server'
import type { UnprotectedSystemNodes } from '../status/server-view.ts'

const QUOTA_PATH = '/zookeeper/quota'
const CHANGING_PERMS = Perm.all & ~Perm.read
/** Bounds the walk, which runs in a single turn of the event loop. */
const QUOTA_NODES_MAX = 10_000

export function findUnprotectedSystemNodes(database: Database): UnprotectedSystemNodes {
  const { tree } = database
  const changeable = ['/', '/zookeeper', '/zookeeper/config'].filter((path) => isChangeable(database, tree.findPath(path)))
  return {
    isRootAdministered: everybodysPerms(database, tree.root) === Perm.all,
    changeable: hasOpenQuota(database) ? [...changeable, QUOTA_PATH] : changeable,
  }
}

/** Gives an empty tree the ACLs of the first snapshot of `tskeeper init`. */
export function restrictSystemNodeAcls({ acls, changes }: Database): void {
  for (const path of ['/', '/zookeeper', QUOTA_PATH]) {
    const aclId = acls.idFor([{ perms: path === QUOTA_PATH ? 0 : Perm.read, scheme: 'world', id: 'anyone' }])
    changes.setAcl(byteAreaOf(utf8Bytes(path)), 0, path.length, aclId, 0)
  }
}

/**
 * Checks every quota node, because ACLs are not inherited. A single unprotected quota node lets anyone block writes to a subtree,
 * or read the subtree's size.
 */
function hasOpenQuota(database: Database): boolean {
  const walk = new TreeWalk(database.tree, database.tree.findPath(QUOTA_PATH))
  try {
    for (let count = 0; walk.next !== 0 && count < QUOTA_NODES_MAX; count++, walk.advance()) {
      if (everybodysPerms(database, walk.next) !== 0) return true
    }
    return false
  } finally {
    walk.close()
  }
}

function isChangeable(database: Database, node: number): boolean {
  return node !== 0 && (everybodysPerms(database, node) & CHANGING_PERMS) !== 0
}

function everybodysPerms({ tree, acls }: Database, node: number): number {
  const list = acls.list(tree.nodes.getInt(node, NodeField.ACL_ID))
  if (list.length === 0) return Perm.all
  return list
    .filter(({ scheme, id }) => scheme === 'world' || (scheme === 'ip' && id.endsWith('/0')))
    .reduce((perms, entry) => perms | (entry.perms & Perm.all), 0)
}
