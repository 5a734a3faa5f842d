// tskeeper's extension by which a server asks a client to pin a container that has just got its first value.
//
// Our client takes its xids from a reserved range, so every member can tell its writes from those of other clients. If such a write gives
// data to a container that has none, the reply has a suffix, in its recorded outcome too:
//
//   reply of the setData or multi | int index of each operation whose container needs a pin, to the end of the body (0 for a setData)
//
// Until the pin exists, the replies to later values repeat the request, because the first reply may have been lost.
//
// A container also needs a pin for its ACL. No server asks for that one, because the new ACL may forbid the writer to create it afterwards.

import { isOpenAcl } from './acl.ts'
import type { Acl } from './generated/common-records.ts'
import { KEPT_XID_MAX, KEPT_XID_MIN } from './write-outcomes.ts'

/** The xids of our client if it needs no outcomes. They follow the kept xids, and end below the Unix time in seconds. */
export const UNKEPT_XID_MIN: number = KEPT_XID_MAX + 1
export const UNKEPT_XID_MAX = 0x4fffffff

/** Whether the client that sent this xid pins containers on request. */
export function isPinningXid(xid: number): boolean {
  return xid >= KEPT_XID_MIN && xid <= UNKEPT_XID_MAX
}

/**
 * Whether a container needs a pin before it gets this ACL. Servers delete an empty container with its ACL, and its successor would be open
 * again. Nothing is lost if the ACL gives everybody all permissions.
 */
export function aclNeedsPin(acl: readonly Acl[]): boolean {
  return !acl.some((entry) => isOpenAcl([entry]))
}

/**
 * A version that no node has. Servers check the ACL and the permission before the version, so a `setACL` with this version that fails with
 * BAD_VERSION shows that the real one would be accepted.
 */
export const UNUSED_VERSION = 0x7fffffff

/** The warning about an ACL that is set although the pin of its container was refused for this reason. */
export function unpinnedAclWarning(path: string, reason: string): string {
  return `${path} is a container, and the servers refuse its pin (${reason}), so they will delete it with its ACL once it has no children`
}
