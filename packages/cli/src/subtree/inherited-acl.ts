import { type Acl, isZooKeeperError, type OperationOptions, type ZooKeeper } from '@tskeeper/client'
import { hasMaskedPasswordHash, parentPath, withoutTemporaryEntries } from '@tskeeper/protocol'

/**
 * Returns the ACL of `path` or its nearest existing ancestor, so that a restricted parent also protects a recipe's nodes. Without the admin
 * permission on that node, the server masks or withholds the ACL, and the recipe uses its default open ACL.
 */
export async function inheritedAcl(
  client: ZooKeeper,
  path: string,
  options: OperationOptions,
): Promise<{ readonly acl?: readonly Acl[] }> {
  try {
    const { acl } = await client.getAcl(path, options)
    return acl.some(hasMaskedPasswordHash) ? {} : { acl: withoutTemporaryEntries(acl) }
  } catch (error) {
    if (isZooKeeperError(error, 'CONNECTION_LOSS')) return inheritedAcl(client, path, options)
    if (isZooKeeperError(error, 'NO_NODE') && path !== '/') return inheritedAcl(client, parentPath(path), options)
    if (isZooKeeperError(error, 'NO_AUTH') || isZooKeeperError(error, 'NO_NODE')) return {}
    throw error
  }
}
