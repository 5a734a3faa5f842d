import { type Acl, OPEN_ACL, ZooKeeperError } from '@tskeeper/client'

/** Access control of the nodes that a recipe creates. */
export interface AccessOptions {
  /**
   * The access control list of every node that the recipe creates, including its directory and missing parents. Existing nodes
   * are not changed. Open to everyone by default.
   *
   * Each member of a recipe needs the permissions `read`, `write`, `create` and `delete`; observers and caches need only `read`.
   * `CREATOR_ALL_ACL` allows one identity, so all clients must log in with the same one. A client without an identity gets
   * `INVALID_ACL`.
   */
  readonly acl?: readonly Acl[]
}

/** Returns the ACL for new nodes. Throws for an empty one, so that the error surfaces in the recipe's constructor. */
export function aclFromOptions(options: AccessOptions): readonly Acl[] {
  const { acl = OPEN_ACL } = options
  if (acl.length > 0) return acl
  throw new ZooKeeperError('BAD_ARGUMENTS', 'the access control list is empty; the recipe could not use its own nodes')
}
