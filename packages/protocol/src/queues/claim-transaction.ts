// The transaction that claims jobs. The leader builds it for a worker, and a worker builds it itself where the leader cannot.

import { ATTEMPT_NODE } from '../layouts/queue.ts'

/** The size limit of a transaction with several claims, far below the servers' request size limit. */
export const CLAIMS_BYTES_MAX: number = 32 * 1024
/** A claim's bytes in a transaction, apart from its paths, its ACL and its data. */
const CLAIM_BYTES = 160
/** The bytes of an ACL's entry, apart from its id. */
const ACL_ENTRY_BYTES = 32

/** A transaction can exceed a count quota. So its claims use only a share of the free nodes, and those of this many workers fit at once. */
export const QUOTA_SHARES = 16
/** The free nodes under a count quota that a transaction with several claims leaves for draining the queue. */
export const QUOTA_NODES_SPARED = 8

/** `claim` creates an ephemeral node with the worker's ACL and mark. `create` makes an empty node with the open ACL. */
export interface ClaimOperation {
  readonly type: 'claim' | 'create' | 'delete' | 'check'
  readonly path: string
}

/** The nodes of one job. `group` is null if it has none. */
export interface ClaimedPaths {
  readonly job: string
  readonly claim: string
  readonly group: string | null
}

/**
 * The operations that claim one job. They fail if the job is gone, or if it or another job of its group is claimed, whatever the chooser
 * has believed. With `isCounted`, a child of the job comes and goes, which counts the attempt in the job's `cversion`.
 */
export function claimOperationsOf({ job, claim, group }: ClaimedPaths, isCounted: boolean): ClaimOperation[] {
  const operations: ClaimOperation[] = [{ type: 'claim', path: claim }]
  if (group !== null) operations.push({ type: 'claim', path: group })
  const child = `${job}/${ATTEMPT_NODE}`
  if (isCounted) operations.push({ type: 'create', path: child }, { type: 'delete', path: child })
  else operations.push({ type: 'check', path: job })
  return operations
}

/** About how many bytes `claimOperationsOf` adds to a transaction, given the length of the job's full path and of the claim's data. */
export function claimBytesOf(pathLength: number, dataLength: number, acl: readonly { readonly id: string | null }[]): number {
  let bytes = CLAIM_BYTES + 3 * pathLength + dataLength
  for (const { id } of acl) bytes += ACL_ENTRY_BYTES + (id?.length ?? 0)
  return bytes
}
