// The reads that an I/O thread may answer for one connection. Only the main thread evaluates ACLs. A grant never becomes stale:
// an ACL id keeps its meaning as long as the tree lives, and a connection never loses identities.

import { OPEN_ACL_ID } from '@tskeeper/core'

/** The most ACL grants cached per connection. Most clients encounter only a few ACLs. */
const GRANTS_MAX = 64

export class IoThreadReadPermit {
  /** Whether the I/O thread may answer reads: the client has a session, and the main thread is not delaying watch events for it. */
  isGiven = false
  /** The end of the session's lease, on the threads' clock. Later requests go to the main thread, which renews the lease first. */
  leaseEndMs: number = Number.NEGATIVE_INFINITY
  private aclIds: Set<number> | null = null

  covers(aclId: number): boolean {
    return aclId === OPEN_ACL_ID || this.aclIds?.has(aclId) === true
  }

  grant(aclId: number): void {
    if (this.aclIds === null || this.aclIds.size === GRANTS_MAX) this.aclIds = new Set()
    this.aclIds.add(aclId)
  }

  revoke(): void {
    this.isGiven = false
    this.aclIds = null
  }
}
