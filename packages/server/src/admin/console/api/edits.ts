// Requests that change the tree.

import type { AclEntryView } from './tree.ts'

export interface CreateNodeRequest {
  readonly path: string
  /** Base64. */
  readonly data: string
  /** The server appends a sequence number to the name. */
  readonly isSequential: boolean
}

export interface CreateNodeReply {
  readonly path: string
}

/** The node that the operator saw. */
interface SeenNode {
  readonly path: string
  /** The creation zxid, which distinguishes the node from a recreated one with the same versions. */
  readonly czxid?: number
}

export interface SetDataRequest extends SeenNode {
  /** Base64. */
  readonly data: string
  /** The data version that the operator saw. */
  readonly version: number
}

export interface SetAclRequest extends SeenNode {
  readonly acl: readonly AclEntryRequest[]
  /** The ACL version (`aversion`) that the operator saw. */
  readonly version: number
}

export interface SetAclReply {
  /** Set if the node is a container whose pin was refused, so that its ACL will not last. */
  readonly warning?: string
}

export interface AclEntryRequest extends AclEntryView {
  /** The password of a new `digest` entry. If it is set, `id` is only the user name. */
  readonly password: string | null
}

/** The nodes that deleting a subtree would remove. */
export interface DeletionReply {
  /** The node itself and all its descendants. */
  readonly count: number
  /** How many of these nodes are ephemeral. */
  readonly ephemeralCount: number
}

export interface DeleteNodeRequest extends SeenNode {
  /** The count that the operator confirmed. The server refuses the deletion if the subtree now has another size. */
  readonly count: number
  readonly version: number
}
