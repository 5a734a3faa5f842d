// Compares the readers of two ACLs, so that past data is not written where more users can read them.

import { type Acl, Perm } from '@tskeeper/protocol/server'

/** Whether `acl` certainly grants READ to every client that the entry matches. */
export function grantsRead(acl: readonly Acl[], { scheme, id }: Acl): boolean {
  return acl.some(
    (each) => (each.perms & Perm.read) !== 0 && (each.scheme === 'world' || (each.scheme === scheme && each.id === id)),
  )
}

/** Whether the ACL `now` grants READ to an identity that the ACL `then` did not. */
export function hasNewReaders(then: readonly Acl[], now: readonly Acl[]): boolean {
  return now.some((entry) => (entry.perms & Perm.read) !== 0 && !grantsRead(then, entry))
}
