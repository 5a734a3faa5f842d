// Rewrites a multi of the queue extension into ordinary operations: see the protocol's `queue-extension.ts`. The result is prepared like
// any request, with the caller's rights.
//
// It must choose by the pending view. Otherwise a job that was just released would be overtaken, although its slot is free again. The
// index has only applied changes, so the prepared ones are kept beside it, and end with the leader's role.

import { type MultiContext, NodeField } from '@tskeeper/core'
import { ADMISSIONS_NODE, ATTEMPT_NODE, keyPrefixOf, LIMITS_NODE, TIMED_PAUSE_NODE } from '@tskeeper/protocol/layouts'
import {
  CLAIM_REQUEST_NAME,
  chooseJobs,
  encodeRateLog,
  endsWithQueueMarker,
  JobIndex,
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

export class QueueRewriter {
  private readonly queues: QueueIndexes
  private readonly prepared = new WeakMap<ServedQueue, Prepared>()

  constructor(queues: QueueIndexes) {
    this.queues = queues
  }

  /** Returns `input` unless the multi uses the extension. */
  readonly rewrite = (input: ByteReader, changes: MultiContext): ByteReader => {
    if (!endsWithQueueMarker(input)) return input
    const begin = input.position
    let parts: MultiPart[]
    try {
      parts = readMultiRequest(input, Op.multi)
    } catch {
      // The bytes may only look like a marker, in a multi with operations of another extension.
      parts = []
    }
    input.position = begin
    const markers = parts.filter(({ op, request }) => op === Op.check && request.version === QUEUE_MARKER)
    if (markers.length === 0 || markers.length > MARKERS_MAX) return input
    for (const marker of markers) parts = this.rewriteFor(marker, parts, changes)
    const out = new ByteWriter(input.remaining() + CLAIM_BYTES * parts.length)
    writeMultiRequest(out, parts)
    return new ByteReader(out.written())
  }

  private rewriteFor(marker: MultiPart, parts: readonly MultiPart[], changes: MultiContext): MultiPart[] {
    const path = marker.request.path ?? ''
    if (!isEntriesPath(path)) return [...parts]
    const claimsPath = claimsPathOf(path)
    const claimPath = `${claimsPath}/${CLAIM_REQUEST_NAME}`
    const claim = parts.find(({ op, request }) => op === Op.create && request.path === claimPath)
    // The reply shows names, so the caller must be allowed to list them. A plain check gives the right error.
    const unreadable = [path, ...(claim === undefined ? [] : [claimsPath])].find((each) => !mayRead(changes, each))
    const queue = unreadable === undefined ? this.queues.open(path) : null
    const version = queue === 'building' ? CHECK_STAT_PROBE_VERSION : queue === 'refused' ? QUEUE_MARKER : -1
    const ending = checkOf(unreadable ?? path, version)
    if (queue === null || typeof queue === 'string')
      return parts.flatMap((part) => (part === marker ? ending : part === claim ? [] : part))
    const prepared = this.prepared.getOrInsertComputed(queue, () => new Prepared())
    prepared.catchUp(queue, changes, this.queues.database.lastZxid)
    // A claim stands alone: the choice does not know what other operations of its multi would change.
    if (claim !== undefined && parts.length > 2) return [checkOf(path, CHECK_STAT_PROBE_VERSION)]
    const [deleted, added] = [new Set<string | null>(), new Set<string>()]
    return parts.flatMap((part): MultiPart | MultiPart[] => {
      if (part === marker) return ending
      if (part.op === Op.delete) deleted.add(part.request.path)
      if (part.op !== Op.create) return part
      if (part === claim) return this.claims(queue, prepared, part.request, changes) ?? checkOf(path, CHECK_STAT_PROBE_VERSION)
      const key = part.request.path?.startsWith(`${path}/`) ? keyPrefixOf(part.request.path.slice(path.length)) : null
      if (key === null) return part
      // A job may put its own key in the transaction that finishes it.
      const stays = ({ name }: { readonly name: string }): boolean => !deleted.has(`${path}/${name}`)
      const isDuplicate =
        added.has(key) ||
        Iterator.from(prepared.index.withKey(key)).some(stays) ||
        Iterator.from(queue.index.withKey(key)).some((entry) => !prepared.names.has(entry.name) && stays(entry))
      added.add(key)
      return isDuplicate ? checkOf(path, -1) : part
    })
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
