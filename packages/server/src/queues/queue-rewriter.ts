// Rewrites a multi of the queue extension into ordinary operations: see the protocol's `queue-extension.ts`. The result is prepared like
// any request, with the caller's rights.
//
// It must choose by the pending view. Otherwise a job that was just released would be overtaken, although its slot is free again. The
// index has only applied changes, so the prepared ones are kept beside it, and end with the leader's role.

import { estimateMultiOps, type MultiContext, NodeField } from '@tskeeper/core'
import { ADMISSIONS_NODE, groupPrefixOf, LIMITS_NODE, TIMED_PAUSE_NODE } from '@tskeeper/protocol/layouts'
import {
  CLAIM_REQUEST_NAME,
  CLAIMS_BYTES_MAX,
  type ClaimOperation,
  chooseJobs,
  claimBytesOf,
  claimOperationsOf,
  encodeRateLog,
  endsWithQueueMarker,
  isQueueMarker,
  MARKED_OPS_MAX,
  MARKERS_MAX,
  parseClaimRequest,
  QUEUE_BYTES_MAX,
  QUEUE_MARKER,
  QUOTA_NODES_SPARED,
  QUOTA_SHARES,
  type QueueSettings,
  roomOf,
} from '@tskeeper/protocol/queues'
import {
  ByteReader,
  ByteWriter,
  CHECK_STAT_PROBE_VERSION,
  CreateMode,
  type CreateRequest,
  ErrorCode,
  type MultiPart,
  OPEN_ACL,
  Op,
  Perm,
  readMultiRequest,
  utf8Bytes,
  utf8Read,
  writeMultiRequest,
} from '@tskeeper/protocol/server'
import { duplicatePuts, Prepared } from './prepared-jobs.ts'
import type { QueueIndexes } from './queue-indexes.ts'
import { claimsPathOf, isEntriesPath, type ServedQueue } from './served-queue.ts'

/** The bytes of an operation in a request, or of a job in a reply, apart from names and data. */
const OVERHEAD_BYTES = 160
const NO_DATA = new Uint8Array(0)

/** For each operation that does not stay as it is, the operations that take its place. */
type Replacements = Map<MultiPart, readonly MultiPart[]>

export class QueueRewriter {
  private readonly queues: QueueIndexes
  private readonly prepared = new WeakMap<ServedQueue, Prepared>()

  constructor(queues: QueueIndexes) {
    this.queues = queues
  }

  /** Returns `input` unless the multi uses the extension. */
  readonly rewrite = (input: ByteReader, changes: MultiContext): ByteReader => {
    if (!endsWithQueueMarker(input) || !this.isShort(input)) return input
    const parts = peekParts(input)
    const markers = parts.filter(isMarker)
    if (markers.length === 0 || markers.length > MARKERS_MAX) return input
    const paths = new Set(markers.map(pathOf).filter(isEntriesPath))
    const replacements: Replacements = new Map()
    for (const path of paths) this.replaceFor(path, parts, changes, replacements)
    const rewritten = parts.flatMap((part) => replacements.get(part) ?? part)
    const out = new ByteWriter(input.remaining() + OVERHEAD_BYTES * rewritten.length)
    writeMultiRequest(out, rewritten)
    return new ByteReader(out.written())
  }

  /** Whether a multi can be rewritten in one step. Counting is much cheaper than decoding, and gives 0 for a malformed multi. */
  private isShort(input: ByteReader): boolean {
    const count = estimateMultiOps(input)
    return count > 0 && count <= MARKED_OPS_MAX
  }

  /** Adds the replacements for the operations of one queue. `path` is its directory of jobs. */
  private replaceFor(path: string, parts: readonly MultiPart[], changes: MultiContext, replacements: Replacements): void {
    const claimsPath = claimsPathOf(path)
    const claimPath = `${claimsPath}/${CLAIM_REQUEST_NAME}`
    const claim = parts.find((part) => part.op === Op.create && part.request.path === claimPath)
    // The reply shows names, so the caller must be allowed to list them. A plain check gives the right error.
    const unreadable = [path, ...(claim === undefined ? [] : [claimsPath])].find((each) => !mayRead(changes, each))
    const queue = unreadable === undefined ? this.queues.open(path) : null
    // The check's version decides the caller's error: BAD_ARGUMENTS says "try again", and BAD_VERSION "use the fallback".
    const version = queue === 'building' ? CHECK_STAT_PROBE_VERSION : queue === 'refused' ? QUEUE_MARKER : -1
    const ending = checkOf(unreadable ?? path, version)
    for (const part of parts) if (isMarker(part) && part.request.path === path) replacements.set(part, [ending])
    if (claim !== undefined) replacements.set(claim, [])
    if (queue === null || typeof queue === 'string') return
    const prepared = this.prepared.getOrInsertComputed(queue, () => new Prepared(queue))
    prepared.catchUp(queue, changes, this.queues.database.lastZxid)
    if (claim?.op !== Op.create) {
      for (const put of duplicatePuts(queue, prepared, parts)) replacements.set(put, [checkOf(path, -1)])
      return
    }
    // A claim stands alone: the choice does not know what other operations of its multi would change.
    const claims = parts.length > 2 ? null : this.claims(queue, prepared, claim.request, changes)
    replacements.set(claim, claims ?? [checkOf(path, CHECK_STAT_PROBE_VERSION)])
  }

  /** The operations that a worker of any release would send for these claims. Null if the request is malformed. */
  private claims(
    queue: ServedQueue,
    prepared: Prepared,
    { data, acl }: CreateRequest,
    changes: MultiContext,
  ): MultiPart[] | null {
    const request = data && parseClaimRequest(utf8Read(data, 0, data.length))
    if (request === null) return null
    const { paths, tree } = queue
    const settings = this.settings(queue, prepared, changes)
    if (settings === null) return []
    const room = roomOf(settings)
    let count = Math.min(request.terms.count, room.count)
    while (count > 1 && tree.quotas.check(`${paths.claims}/`, 0, QUOTA_SHARES * count + QUOTA_NODES_SPARED).code !== ErrorCode.OK)
      count >>= 1
    const mark = utf8Bytes(request.text)
    const parts: MultiPart[] = []
    let claimCount = 0
    let claimBytes = 0
    let dataBytes = 0
    for (const { name } of chooseJobs(queue.known(changes, prepared), { count }, request.terms).jobs) {
      const path = `${paths.entries}/${name}`
      const entry = queue.find(changes, 'entries', name)
      // A wrong index must not stop the server.
      if (entry === 0) continue
      const group = queue.index.hasGroups ? groupPrefixOf(name) : null
      claimBytes += claimBytesOf(path.length, mark.length, acl ?? [])
      // One reply should carry all jobs.
      dataBytes += tree.nodes.getInt(entry, NodeField.DATA_LENGTH) + OVERHEAD_BYTES + name.length
      if (claimCount > 0 && (claimBytes > CLAIMS_BYTES_MAX || dataBytes > QUEUE_BYTES_MAX)) break
      claimCount++
      const isCounted = changes.isAllowed(entry, Perm.create) && changes.isAllowed(entry, Perm.delete)
      const claimed = { job: path, claim: `${paths.claims}/${name}`, group: group && `${paths.groups}/${group}` }
      for (const operation of claimOperationsOf(claimed, isCounted)) parts.push(partOf(operation, mark, acl))
    }
    const { timedPause, limits, log, nowMs } = settings
    if (timedPause !== undefined && claimCount > 0) parts.push(...deletionOfPause(queue, changes))
    // A log from the future is rewritten even without a claim. Otherwise a clock that is set back would stop the queue for as long.
    if (limits === null || (claimCount === 0 && (log?.mtimeMs ?? 0) <= nowMs)) return parts
    // The write also fences the workers that claim by themselves.
    const written = encodeRateLog(room.recent, limits.rate === null ? 0 : claimCount)
    prepared.log = { data: written, mtimeMs: nowMs, zxid: changes.zxid }
    return [{ op: Op.setData, request: { path: `${paths.queue}/${ADMISSIONS_NODE}`, data: written, version: -1 } }, ...parts]
  }

  /** Null while the data of a setting is unknown, because another write of it is pending. The worker then asks again. */
  private settings(queue: ServedQueue, { log }: Prepared, changes: MultiContext): QueueSettings | null {
    const zxidOf = (finder: ServedQueue | MultiContext, name: string): number => {
      const node = queue.find(finder, 'queue', name)
      return node === 0 ? 0 : queue.tree.nodes.getNumber(node, NodeField.MZXID)
    }
    // A pause whose node is being deleted is over, whatever its data.
    const pauseZxid = zxidOf(changes, TIMED_PAUSE_NODE)
    if (pauseZxid !== 0 && pauseZxid !== zxidOf(queue, TIMED_PAUSE_NODE)) return null
    if (zxidOf(changes, LIMITS_NODE) !== zxidOf(queue, LIMITS_NODE)) return null
    const settings = { ...queue.settings(changes, changes.timeMs), ...(pauseZxid === 0 && { timedPause: undefined }) }
    const zxid = settings.limits?.rate ? zxidOf(changes, ADMISSIONS_NODE) : null
    if (zxid === null || zxid === zxidOf(queue, ADMISSIONS_NODE)) return settings
    return zxid === log?.zxid ? { ...settings, log } : null
  }
}

/** The operations of a multi, or none if it is malformed. Does not move `input`. */
function peekParts(input: ByteReader): MultiPart[] {
  const begin = input.position
  try {
    return readMultiRequest(input, Op.multi)
  } catch {
    // The bytes may only look like a marker, in a multi with operations of another extension.
    return []
  } finally {
    input.position = begin
  }
}

function isMarker({ op, request }: MultiPart): boolean {
  return op === Op.check && isQueueMarker(request.version)
}

function pathOf({ request }: MultiPart): string {
  return request.path ?? ''
}

/** The node of a pause that is over would keep the empty queue from being deleted. It stays if the worker may not delete it. */
function deletionOfPause(queue: ServedQueue, changes: MultiContext): MultiPart[] {
  const { view, bytes } = queue.prefixes.queue
  const hasChildren = queue.tree.nodes.getInt(queue.find(changes, 'queue', TIMED_PAUSE_NODE), NodeField.CHILD_COUNT) > 0
  if (hasChildren || !changes.isAllowed(changes.findNode(view, 0, bytes.length - 1), Perm.delete)) return []
  return [{ op: Op.delete, request: { path: `${queue.paths.queue}/${TIMED_PAUSE_NODE}`, version: -1 } }]
}

function partOf({ type, path }: ClaimOperation, mark: Uint8Array, acl: CreateRequest['acl']): MultiPart {
  switch (type) {
    case 'claim':
      return { op: Op.create, request: { path, data: mark, acl, flags: CreateMode.ephemeral } }
    case 'create':
      return { op: Op.create, request: { path, data: NO_DATA, acl: OPEN_ACL, flags: CreateMode.persistent } }
    case 'delete':
      return { op: Op.delete, request: { path, version: -1 } }
    case 'check':
      return checkOf(path, -1)
  }
}

function checkOf(path: string, version: number): MultiPart {
  return { op: Op.check, request: { path, version } }
}

function mayRead(changes: MultiContext, path: string): boolean {
  const bytes = utf8Bytes(path)
  const node = changes.findNode(new DataView(bytes.buffer, bytes.byteOffset), 0, bytes.length)
  return node !== 0 && changes.isAllowed(node, Perm.read)
}
