// Chooses the ACLs of a copy. By default, a copy opens nothing: neither the source's data, nor a protected part of the target.

import type { OperationOptions, ZooKeeper } from '@tskeeper/client'
import { hasNewReaders } from '@tskeeper/history/acl-comparison'
import { type Acl, formatAcl, hasMaskedPasswordHash, isOpenAcl, withoutTemporaryEntries } from '@tskeeper/protocol'
import { ShellError } from '../command/shell-error.ts'
import { maskPasswordHash } from '../text/acl-text.ts'
import { ignoreErrorCodes } from './tree-walk.ts'

/**
 * `protective` copies restrictive ACLs, but an open node keeps the target's ACL or inherits one (`acl.inherit`). `exact` gives every node
 * the source's ACL, and `none` ignores the source's ACLs.
 */
export type AclCopyPolicy = 'protective' | 'exact' | 'none'

/**
 * The `protective` ACL for overwriting the node at `path`, or null to keep its own. Throws if its own would expose the new data, because
 * replacing it could lock out the node's users.
 */
export async function aclForExistingNode(
  { client, operation }: { readonly client: ZooKeeper; readonly operation: OperationOptions },
  path: string,
  wanted: readonly Acl[] | null,
): Promise<readonly Acl[] | null> {
  if (wanted === null || isOpenAcl(wanted)) return null
  const found = await client.getAcl(path, operation).catch(ignoreErrorCodes('NO_AUTH'))
  if (found !== undefined) {
    const own = withoutTemporaryEntries(found.acl)
    const isMasked = own.some(hasMaskedPasswordHash)
    // An interrupted copy leaves the wanted ACL, which may forbid writing until the command grants itself access.
    if (own.length === 0 || isOpenAcl(own) || (!isMasked && aclKey(own) === aclKey(wanted))) return wanted
    if (!hasNewReaders(isMasked ? wanted.map(maskPasswordHash) : wanted, own)) return null
  }
  const message = `Nothing was changed: the ACL of ${path} ${found === undefined ? 'is unreadable, and may admit' : 'admits'} readers that the source's does not`
  throw new ShellError(message, {
    code: 'INVALID_ACL',
    path,
    remedy: "Add -a to replace the target's ACLs, or -noacl to keep them",
  })
}

function aclKey(acl: readonly Acl[]): string {
  return acl.map(formatAcl).sort().join()
}
