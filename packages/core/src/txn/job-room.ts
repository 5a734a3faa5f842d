// Lets a queue drain although its hard quota or the memory is full. A worker must create a node before it can delete one, and a job's end
// may create the next job. Apache's checks refuse both, so a full pipeline would stay full.
//
// These rules apply only to a write that the ordinary checks have refused. They grant no permission, and the transaction is an ordinary
// one, so every member can apply it.
//
//   write                                                      may use
//   any write of a job's end                                   the node and the bytes of that job, under the same quota or in memory
//   an empty container of a job's end                          exempt nodes
//   an empty container of `WORKER_DIRECTORIES`                 exempt nodes, or the memory's reserve
//   an empty claim in a queue without one, and its attempt     exempt nodes; the claim also the memory's reserve
//   an empty node of a group, in a queue with one claim        exempt nodes, or the memory's reserve
//
// A job's end is a multi whose first two deletes are those of <queue>/taken/<job> and <queue>/entries/<job>.
//
// Usage stays bounded, whatever a client sends. Reusing a job adds nothing. Exempt nodes have no data, and stop at `EXEMPT_NODES_MAX` above
// the limit. The claim's deletion gives no credit: the claim may be exempt, so each job could become two without end.

import { Ring } from '@tskeeper/protocol/basics'
import {
  ATTEMPT_NODE,
  CLAIMS_DIRECTORY,
  DEAD_LETTER_DIRECTORY,
  ENTRIES_DIRECTORY,
  GROUPS_DIRECTORY,
  parseJobName,
} from '@tskeeper/protocol/layouts'
import { ErrorCode, utf8Bytes, utf8Read } from '@tskeeper/protocol/server'
import type { Database } from '../database/database.ts'
import { byteAreaOf } from '../lib/byte-area.ts'
import { CHILD_COUNT, RECORD_BYTES } from '../nodes/node-fields.ts'
import type { QuotaViolation } from '../tree/quota-table.ts'
import type { PendingTreeView } from './pending-view.ts'

/** How far exempt nodes may raise a quota's usage above its limit, pending writes included. */
const EXEMPT_NODES_MAX = 64
/** Directories outlast their jobs, so they leave the last exempt nodes to a claim, its group and its attempt. */
const EXEMPT_DIRECTORIES_MAX = EXEMPT_NODES_MAX - 3
/** The directories for the successors of jobs stop earlier still. Otherwise no worker could create the one that it needs to claim them. */
const EXEMPT_END_DIRECTORIES_MAX = 48

/** How much longer than the job's own path that of its successor may be at no charge. The names of retries and failed jobs are longer. */
const PATH_SLACK_BYTES = 128

/** The directories that a worker creates to claim, fail or requeue a job. It needs one only while the node `whileUsed` has children. */
const WORKER_DIRECTORIES = [
  { suffix: `/${CLAIMS_DIRECTORY}`, whileUsed: `/${ENTRIES_DIRECTORY}` },
  { suffix: `/${GROUPS_DIRECTORY}`, whileUsed: `/${ENTRIES_DIRECTORY}` },
  { suffix: `/${DEAD_LETTER_DIRECTORY}`, whileUsed: `/${CLAIMS_DIRECTORY}` },
  { suffix: `/${DEAD_LETTER_DIRECTORY}/${ENTRIES_DIRECTORY}`, whileUsed: `/${CLAIMS_DIRECTORY}` },
  { suffix: `/${ENTRIES_DIRECTORY}`, whileUsed: `/${DEAD_LETTER_DIRECTORY}/${CLAIMS_DIRECTORY}` },
]

/** What a write does to its path. `other` is the create of a persistent or a TTL node. */
export type WriteKind = 'set' | 'ephemeral' | 'container' | 'other'

/** A write that a hard quota has refused. */
export interface RefusedWrite {
  readonly kind: WriteKind
  readonly path: string
  readonly addedBytes: number
  readonly excess: QuotaViolation
}

/** What is left of the job that a transaction has deleted. */
interface Credit {
  nodes: number
  bytes: number
}

interface EndedJob {
  /** The path of the job's quota, or null. */
  readonly quota: string | null
  /** The same for its claim. */
  readonly claimQuota: string | null
  readonly quotaCredit: Credit
  readonly memoryCredit: Credit
}

export class JobRoom {
  private readonly database: Database
  private readonly view: PendingTreeView
  /** The creates under quotas that may not be applied yet, oldest first. Those of a multi that has failed count, too, which is safe. */
  private readonly pendingCreates = new Ring<{ readonly quota: string; readonly zxid: number }>()
  private readonly pendingCounts = new Map<string, number>()

  // The following fields describe the transaction that is being prepared. The paths of its first two deletes are kept as positions in the
  // request, because few transactions ever need them.
  private zxid = 0
  private deleteCount = 0
  private claimStart = 0
  private claimEnd = 0
  private jobStart = 0
  private jobEnd = 0
  private jobBytes = 0
  /** Null until a refused write has found the transaction to be a job's end. */
  private ended: EndedJob | null = null
  /** The path of the job that has got an exempt claim, or null. */
  private claimedJob: string | null = null

  constructor(database: Database, view: PendingTreeView) {
    this.database = database
    this.view = view
  }

  begin(zxid: number): void {
    this.zxid = zxid
    this.deleteCount = 0
    this.ended = null
    this.claimedJob = null
  }

  /** The transaction has deleted a node with this much data. The path lies between `start` and `end` in the request. */
  noteDelete(start: number, end: number, dataLength: number): void {
    this.deleteCount++
    if (this.deleteCount === 1) {
      this.claimStart = start
      this.claimEnd = end
    } else if (this.deleteCount === 2) {
      this.jobStart = start
      this.jobEnd = end
      this.jobBytes = dataLength
    }
  }

  /** A create has passed the ordinary check of its quota. */
  noteCreate(path: string): void {
    const quota = this.database.tree.quotas.deepestPrefix(path)
    if (quota === null) return
    this.forgetApplied()
    this.pendingCreates.push({ quota, zxid: this.zxid })
    this.pendingCounts.set(quota, (this.pendingCounts.get(quota) ?? 0) + 1)
  }

  /** Whether the write may pass its quota after all. `request` has the bytes of the transaction's request. */
  takeQuota(request: Uint8Array, write: RefusedWrite): boolean {
    return this.takeExemptNode(request, write) || this.takeQuotaCredit(request, write)
  }

  /** Whether the transaction is a job's end that has freed as much memory as this write needs. */
  takeMemoryCredit(request: Uint8Array, pathLength: number, dataLength: number): boolean {
    const credit = this.endedJob(request)?.memoryCredit
    if (credit === undefined) return false
    const coveredPathLength = this.jobEnd - this.jobStart + PATH_SLACK_BYTES
    const nodeBytes = credit.nodes > 0 ? Math.max(pathLength - coveredPathLength, 0) : RECORD_BYTES + pathLength
    const bytes = nodeBytes + dataLength
    if (bytes > credit.bytes) return false
    credit.nodes = 0
    credit.bytes -= bytes
    return true
  }

  /** Whether this is the first claim in its queue, the node of that claim's group, or a directory that a worker needs. */
  isNeededToDrain(kind: WriteKind, path: string): boolean {
    if (kind === 'container') return this.isNeededByWorker(path)
    return this.jobOfFirstClaim(path) !== null || (kind === 'ephemeral' && this.isGroupOfFirstClaim(path))
  }

  private takeExemptNode(request: Uint8Array, { kind, path, addedBytes, excess }: RefusedWrite): boolean {
    if (kind === 'set' || addedBytes > 0) return false
    const claimedJob = kind === 'ephemeral' ? this.jobOfFirstClaim(path) : null
    const isAttempt = this.claimedJob !== null && path === `${this.claimedJob}/${ATTEMPT_NODE}`
    const isGroup = kind === 'ephemeral' && this.isGroupOfFirstClaim(path)
    const claimExcessMax = claimedJob !== null || isGroup || isAttempt ? EXEMPT_NODES_MAX : 0
    const excessMax = kind === 'container' ? this.excessMaxOfDirectory(request, path) : claimExcessMax
    if (excessMax === 0) return false
    this.forgetApplied()
    // A job's end has deleted its claim by now. That only makes room for another exempt node.
    const deletedCount = this.endedJob(request)?.claimQuota === excess.path ? 1 : 0
    const usage = excess.usage + (this.pendingCounts.get(excess.path) ?? 0) - deletedCount
    if (usage > excess.limit + excessMax) return false
    if (!isGroup) this.claimedJob = claimedJob
    this.noteCreate(path)
    return true
  }

  /** How far this container may raise the usage above the limit. 0 if it is not exempt. */
  private excessMaxOfDirectory(request: Uint8Array, path: string): number {
    if (this.isNeededByWorker(path)) return EXEMPT_DIRECTORIES_MAX
    return this.endedJob(request) === null ? 0 : EXEMPT_END_DIRECTORIES_MAX
  }

  private takeQuotaCredit(request: Uint8Array, { kind, path, addedBytes, excess }: RefusedWrite): boolean {
    const job = this.endedJob(request)
    if (job?.quota !== excess.path) return false
    const credit = job.quotaCredit
    const addedNodes = kind === 'set' ? 0 : 1
    const uncoveredNodes = Math.max(addedNodes - credit.nodes, 0)
    const uncoveredBytes = Math.max(addedBytes - credit.bytes, 0)
    if (this.database.tree.quotas.check(path, uncoveredBytes, uncoveredNodes).code !== ErrorCode.OK) return false
    credit.nodes -= addedNodes - uncoveredNodes
    credit.bytes -= addedBytes - uncoveredBytes
    if (uncoveredNodes > 0) this.noteCreate(path)
    return true
  }

  /** Null unless the transaction is a job's end. */
  private endedJob(request: Uint8Array): EndedJob | null {
    if (this.ended !== null || this.deleteCount < 2) return this.ended
    const path = utf8Read(request, this.jobStart, this.jobEnd)
    const claimPath = utf8Read(request, this.claimStart, this.claimEnd)
    if (claimOf(claimPath)?.job !== path) return null
    const { quotas } = this.database.tree
    this.ended = {
      quota: quotas.deepestPrefix(path),
      claimQuota: quotas.deepestPrefix(claimPath),
      quotaCredit: { nodes: 1, bytes: this.jobBytes },
      memoryCredit: { nodes: 1, bytes: this.jobBytes },
    }
    return this.ended
  }

  /** If `path` claims an existing job in a queue without other claims, returns the job's path. */
  private jobOfFirstClaim(path: string): string | null {
    const claim = claimOf(path)
    if (claim === null || this.childCountOf(claim.directory) > 0) return null
    return this.find(claim.job) === 0 ? null : claim.job
  }

  /** Whether `path` can be the node of the group of a queue's only claim, which precedes it in its transaction. */
  private isGroupOfFirstClaim(path: string): boolean {
    const directory = path.slice(0, path.lastIndexOf('/'))
    if (!directory.endsWith(`/${GROUPS_DIRECTORY}`)) return false
    return this.childCountOf(directory.slice(0, -GROUPS_DIRECTORY.length) + CLAIMS_DIRECTORY) === 1
  }

  private isNeededByWorker(path: string): boolean {
    return WORKER_DIRECTORIES.some(
      ({ suffix, whileUsed }) => path.endsWith(suffix) && this.childCountOf(path.slice(0, -suffix.length) + whileUsed) > 0,
    )
  }

  private childCountOf(path: string): number {
    const node = this.find(path)
    return node === 0 ? 0 : this.database.tree.nodes.getInt(node, CHILD_COUNT)
  }

  private find(path: string): number {
    const { bytes, view } = byteAreaOf(utf8Bytes(path))
    return this.view.find(this.database.tree.hashOf(view, 0, bytes.length), view, 0, bytes.length)
  }

  private forgetApplied(): void {
    const { pendingCreates, pendingCounts } = this
    for (;;) {
      const oldest = pendingCreates.peek()
      if (oldest === null || oldest.zxid > this.database.lastZxid) return
      pendingCreates.shift()
      const count = (pendingCounts.get(oldest.quota) ?? 0) - 1
      if (count > 0) pendingCounts.set(oldest.quota, count)
      else pendingCounts.delete(oldest.quota)
    }
  }
}

/** The paths of a claim's directory and of its job. Null if `path` is not that of a claim. */
function claimOf(path: string): { readonly directory: string; readonly job: string } | null {
  const slash = path.lastIndexOf('/')
  const directory = path.slice(0, slash)
  const name = path.slice(slash + 1)
  if (!directory.endsWith(`/${CLAIMS_DIRECTORY}`) || parseJobName(name) === null) return null
  return { directory, job: `${directory.slice(0, -CLAIMS_DIRECTORY.length)}${ENTRIES_DIRECTORY}/${name}` }
}
