// Rewrites a multi of the queue extension into ordinary operations: see the protocol's `queue-extension.ts`. The result is prepared like
// any request, with the caller's rights.
//
// It must choose by the pending view. Otherwise a job that was just released would be overtaken, although its slot is free again. The
// index has only applied changes, so the prepared ones are kept beside it, and end with the leader's role.

import { estimateMultiOps, type MultiContext, NodeField } from '@tskeeper/core'
import {
  ADMISSIONS_NODE,
  ATTEMPT_NODE,
  type EntryName,
  keyPrefixOf,
  LIMITS_NODE,
  TIMED_PAUSE_NODE,
} from '@tskeeper/protocol/layouts'
import {
  CLAIM_REQUEST_NAME,
  chooseJobs,
  encodeRateLog,
  endsWithQueueMarker,
  JobIndex,
  MARKED_OPS_MAX,
  MARKERS_MAX,
  parseClaimRequest,
  QUEUE_BYTES_MAX,
  QUEUE_MARKER,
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
import type { QueueIndexes } from './queue-indexes.ts'
import { claimsPathOf, isEntriesPath, type ServedQueue } from './served-queue.ts'

/** The size limit of a batch of claims, far below that of a transaction, and a claim's bytes besides its paths, ACL and data. */
const CLAIMS_BYTES_MAX = 32 * 1024
const CLAIM_BYTES = 160
/** A transaction can exceed a count quota. So it uses only a share of the rest, and leaves the reserve that draining needs. */
const QUOTA_SHARES = 16
const QUOTA_RESERVE = 8
const NO_DATA = new Uint8Array(0)

/** What has been prepared for a queue, and may not be applied yet. */
class Prepared {
  /** The zxid of each entry's last change, and those of the entries that will be free, or have a key. */
  readonly names = new Map<string, number>()
  readonly index = new JobIndex()
  /** The last write of the admissions that a rewrite has made. The pending view has no data. */
  log: (NonNullable<QueueSettings['log']> & { readonly zxid: number }) | null = null
  private seenZxid = 0

  catchUp(queue: ServedQueue, changes: MultiContext, appliedZxid: number): void {
    const { names } = this
    const changed = new Set<string>()
    for (const [name, zxid] of names) if (zxid <= appliedZxid && names.delete(name)) this.update(name, false, false)
    changes.view.visitChanges(Math.max(this.seenZxid, appliedZxid), (node, zxid) => {
      const directory = DIRECTORIES.find((each) => queue.tree.nodes.startsWith(node, queue.prefixes[each]))
      const name = directory === undefined ? '/' : queue.nameOf(directory, node)
      if (name.includes('/')) return
      names.set(name, Math.max(zxid, names.get(name) ?? 0))
      changed.add(name)
    })
    for (const name of changed) {
      const isClaimed = queue.find(changes, 'claims', name) !== 0
      const isNeeded = (!isClaimed || keyPrefixOf(name) !== null) && queue.find(changes, 'entries', name) !== 0
      this.update(name, isNeeded, isNeeded && isClaimed)
    }
    this.seenZxid = changes.zxid - 1
  }

  private update(name: string, isKept: boolean, isClaimed: boolean): void {
    if (!isKept) this.index.delete(name)
    this.index.setClaim(name, isClaimed)
    if (isKept) this.index.add(name)
  }
}

const DIRECTORIES = ['entries', 'claims'] as const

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
    const out = new ByteWriter(input.remaining() + CLAIM_BYTES * rewritten.length)
    writeMultiRequest(out, rewritten)
    return new ByteReader(out.written())
  }

  /** Whether a multi can be rewritten in one step. Counting is much cheaper than decoding, and gives 0 for a malformed multi. */
  private isShort(input: ByteReader): boolean {
    const count = estimateMultiOps(input)
    return count > 0 && count <= MARKED_OPS_MAX
  }

  /** Adds the replacements for the operations of one queue. `path` is its directory of entries. */
  private replaceFor(path: string, parts: readonly MultiPart[], changes: MultiContext, replacements: Replacements): void {
    const claimsPath = claimsPathOf(path)
    const claimPath = `${claimsPath}/${CLAIM_REQUEST_NAME}`
    const claim = parts.find((part) => part.op === Op.create && part.request.path === claimPath)
    // The reply shows names, so the caller must be allowed to list them. A plain check gives the right error.
    const unreadable = [path, ...(claim === undefined ? [] : [claimsPath])].find((each) => !mayRead(changes, each))
    const queue = unreadable === undefined ? this.queues.open(path) : null
    const version = queue === 'building' ? CHECK_STAT_PROBE_VERSION : queue === 'refused' ? QUEUE_MARKER : -1
    const ending = checkOf(unreadable ?? path, version)
    for (const part of parts) if (isMarker(part) && part.request.path === path) replacements.set(part, [ending])
    if (claim !== undefined) replacements.set(claim, [])
    if (queue === null || typeof queue === 'string') return
    const prepared = this.prepared.getOrInsertComputed(queue, () => new Prepared())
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
    while (count > 1 && tree.quotas.check(`${paths.claims}/`, 0, QUOTA_SHARES * count + QUOTA_RESERVE).code !== ErrorCode.OK)
      count >>= 1
    const mark = utf8Bytes(request.text)
    const ownBytes = (acl ?? []).reduce((sum, { id }) => sum + 32 + (id?.length ?? 0), CLAIM_BYTES + mark.length)
    const parts: MultiPart[] = []
    let [claimCount, claimBytes, dataBytes] = [0, 0, 0]
    for (const { name } of chooseJobs(queue.known(changes, prepared), { count }, request.terms).jobs) {
      const [path, entry] = [`${paths.entries}/${name}`, queue.find(changes, 'entries', name)]
      // A wrong index must not stop the server.
      if (entry === 0) continue
      claimBytes += ownBytes + 3 * path.length
      // One reply should carry all entries.
      dataBytes += tree.nodes.getInt(entry, NodeField.DATA_LENGTH) + CLAIM_BYTES + name.length
      if (claimCount > 0 && (claimBytes > CLAIMS_BYTES_MAX || dataBytes > QUEUE_BYTES_MAX)) break
      claimCount++
      parts.push({ op: Op.create, request: { path: `${paths.claims}/${name}`, data: mark, acl, flags: CreateMode.ephemeral } })
      const child = `${path}/${ATTEMPT_NODE}`
      if (!changes.isAllowed(entry, Perm.create) || !changes.isAllowed(entry, Perm.delete)) parts.push(checkOf(path, -1))
      else
        parts.push(
          { op: Op.create, request: { path: child, data: NO_DATA, acl: OPEN_ACL, flags: CreateMode.persistent } },
          { op: Op.delete, request: { path: child, version: -1 } },
        )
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
  return op === Op.check && request.version === QUEUE_MARKER
}

function pathOf({ request }: MultiPart): string {
  return request.path ?? ''
}

/** The creates of jobs whose keys are taken, by a job in the queue or by an earlier create of the multi. */
function duplicatePuts(queue: ServedQueue, prepared: Prepared, parts: readonly MultiPart[]): MultiPart[] {
  const prefix = `${queue.paths.entries}/`
  const deletedNames = new Set<string>()
  const addedKeys = new Set<string>()
  const duplicates: MultiPart[] = []
  // A job may put its own key in the transaction that finishes it.
  const stays = ({ name }: EntryName): boolean => !deletedNames.has(name)
  const isTaken = (key: string): boolean =>
    addedKeys.has(key) ||
    Iterator.from(prepared.index.withKey(key)).some(stays) ||
    Iterator.from(queue.index.withKey(key)).some((entry) => !prepared.names.has(entry.name) && stays(entry))
  for (const part of parts) {
    if (!pathOf(part).startsWith(prefix)) continue
    const name = pathOf(part).slice(prefix.length)
    if (part.op === Op.delete) deletedNames.add(name)
    const key = part.op === Op.create ? keyPrefixOf(name) : null
    if (key === null) continue
    if (isTaken(key)) duplicates.push(part)
    addedKeys.add(key)
  }
  return duplicates
}

/** The node of a pause that is over would keep the empty queue from being deleted. It stays if the worker may not delete it. */
function deletionOfPause(queue: ServedQueue, changes: MultiContext): MultiPart[] {
  const { view, bytes } = queue.prefixes.queue
  const hasChildren = queue.tree.nodes.getInt(queue.find(changes, 'queue', TIMED_PAUSE_NODE), NodeField.CHILD_COUNT) > 0
  if (hasChildren || !changes.isAllowed(changes.findNode(view, 0, bytes.length - 1), Perm.delete)) return []
  return [{ op: Op.delete, request: { path: `${queue.paths.queue}/${TIMED_PAUSE_NODE}`, version: -1 } }]
}

function checkOf(path: string, version: number): MultiPart {
  return { op: Op.check, request: { path, version } }
}

function mayRead(changes: MultiContext, path: string): boolean {
  const bytes = utf8Bytes(path)
  const node = changes.findNode(new DataView(bytes.buffer, bytes.byteOffset), 0, bytes.length)
  return node !== 0 && changes.isAllowed(node, Perm.read)
}
