// Rebuilds the tree as it was after a transaction, from the nearest earlier snapshot and the logs.
//
// A snapshot is fuzzy: it contains some changes made after the zxid in its name. It is therefore usable only for moments from the
// last transaction applied while it was written. Its digest section has that zxid. Snapshots from before Apache's 3.6 have no
// such section, but each was complete before the next one began.
//
// Within an epoch, zxids reveal a missing transaction. At the end of an epoch, only the digests logged in the next epoch do.

import { Database, DatabaseRestorer, NodeField } from '@tskeeper/core'
import { epochOf, hexText } from '@tskeeper/protocol/basics'
import { type Acl, ByteReader, ByteWriter, ownerTtlMs } from '@tskeeper/protocol/server'
import type { Disk } from '@tskeeper/storage/disk/disk'
import { listStoredFiles, SNAPSHOT_PREFIX, type StoredFile } from '@tskeeper/storage/disk/file-names'
import { nativeCrc32 } from '@tskeeper/storage/disk/native-crc32'
import { CorruptSnapshotError } from '@tskeeper/storage/snapshot/corrupt-snapshot-error'
import { isPlausibleSnapshot, snapshotFormatOfFileName } from '@tskeeper/storage/snapshot/snapshot-format'
import type { SnapshotSummary } from '@tskeeper/storage/snapshot/snapshot-parser'
import { loadSnapshot } from '@tskeeper/storage/snapshot/snapshot-reader'
import { snapshotDigestZxidOf } from '@tskeeper/storage/snapshot/snapshot-tail'
import { type HistorySegment, historySegments } from './history-segments.ts'
import { HistoryError, type HistorySource } from './history-source.ts'
import { logRangeOf, replayLogRange } from './log-replay.ts'
import type { CreatedKind } from './node-change.ts'
import { OutOfReachError } from './out-of-reach-error.ts'
import type { Moment, ResolvedMoment } from './point-in-time.ts'
import { firstLoggedTransaction, resolveMoment, resolveQueryMoment } from './time-to-zxid.ts'

/** Error transactions have no digest, so up to this many transactions of an epoch are searched for one. */
const LOOK_AHEAD_COUNT = 1000

/** A node at a past moment. */
export interface PastNode {
  readonly kind: CreatedKind
  /** Time to live of a TTL node, else null. */
  readonly ttlMs: number | null
  /** Null if the node had no data. */
  readonly data: Uint8Array | null
  readonly acl: readonly Acl[]
  readonly stat: PastStat
  /** The names of the children, sorted. */
  readonly children: readonly string[]
}

/** The node's Stat, as clients saw it. */
export interface PastStat {
  readonly czxid: bigint
  readonly mzxid: bigint
  readonly ctime: number
  readonly mtime: number
  readonly version: number
  readonly cversion: number
  readonly aversion: number
  readonly ephemeralOwner: bigint
  readonly dataLength: number
  readonly numChildren: number
  readonly pzxid: bigint
}

export class PastTree {
  readonly database: Database
  private readonly source: HistorySource
  private readonly segment: HistorySegment
  /** The number of transactions replayed onto the snapshot. */
  replayedCount = 0
  private lastZxid: number
  private readonly isSnapshotExact: boolean
  private hasOtherDigest = false

  private constructor(source: HistorySource, { segment, file, database, isExact }: LoadedSnapshot) {
    this.source = source
    this.segment = segment
    this.database = database
    this.isSnapshotExact = isExact
    this.lastZxid = file.zxid
    database.onDigestMismatch = (zxid) => {
      this.hasOtherDigest ||= epochOf(zxid) > epochOf(file.zxid)
    }
  }

  /**
   * Builds the tree at a moment, or the newest tree for null. Throws `HistoryError` or `CorruptLogError`. The digest is
   * expensive, so it is computed only with `hasDigest` or if a later epoch follows the snapshot.
   */
  static async open(
    source: HistorySource,
    moment: Moment | null,
    { hasDigest = false }: { readonly hasDigest?: boolean } = {},
  ): Promise<PastTree> {
    const wanted = zxidAtMoment(source, moment)
    const tree = new PastTree(source, await loadBefore(source, wanted, hasDigest))
    tree.replay(wanted)
    if (wanted > tree.zxid && moment !== null) throw unreached(source, wanted, tree.zxid)
    return tree
  }

  /** Like `open`, but also returns the resolved moment (see `resolveQueryMoment`). */
  static async at(
    source: HistorySource,
    moment: Moment | null,
    options: { readonly hasDigest?: boolean } = {},
  ): Promise<{ readonly tree: PastTree; readonly moment: ResolvedMoment | null }> {
    const settled = await resolveTreeMoment(source, moment)
    return { tree: await PastTree.open(source, moment && settled, options), moment: settled }
  }

  /** The oldest tree that can be built; null without a snapshot. After a purge, the logs may begin before this tree. */
  static async earliest(source: HistorySource): Promise<PastTree | null> {
    const { disk, snapshotDirectory } = source
    const files = listStoredFiles(disk, snapshotDirectory, SNAPSHOT_PREFIX).filter((file) => isPlausibleSnapshot(disk, file))
    const moments = files.map((file) => ({ zxid: Math.max(file.zxid, snapshotDigestZxidOf(disk, file) ?? 0) }))
    for (const moment of [...moments, null]) {
      try {
        return await PastTree.open(source, moment)
      } catch (error) {
        if (!(error instanceof HistoryError)) throw error
      }
    }
    return null
  }

  /**
   * Detects transactions missing after `zxid`, when it is the last logged one of its epoch, by checking the digests of the next
   * epoch.
   */
  static async endsEarly(source: HistorySource, zxid: number): Promise<boolean> {
    const next = historySegments(source)
      .flatMap(({ logs }) => logs)
      .find((log) => log.zxid > zxid)
    if (next === undefined || epochOf(next.zxid) === epochOf(zxid)) return false
    if (resolveMoment(source, { zxid: next.zxid - 1 }).zxid !== zxid) return false
    const tree = await PastTree.open(source, { zxid })
    // Skip the check for an inexact tree, which is reported as such anyway, and at a segment's end, whose last zxid is recorded.
    if (!tree.isExact || next.zxid > tree.segment.lastZxid) return false
    tree.replay(next.zxid)
    if (tree.database.code !== 0) tree.replay(Math.min(next.zxid + LOOK_AHEAD_COUNT, tree.segment.lastZxid))
    return tree.hasOtherDigest
  }

  /**
   * False if the snapshot may contain later changes because its end is unknown, or if the digests in the logs contradict the
   * tree.
   */
  get isExact(): boolean {
    return this.isSnapshotExact && !this.hasOtherDigest
  }

  /** The last transaction applied to the tree. */
  get zxid(): number {
    return this.lastZxid
  }

  /** Advances the tree to a later moment. Throws a `HistoryError` for an earlier one. */
  advance(moment: Moment | null): void {
    const wanted = zxidAtMoment(this.source, moment)
    if (wanted < this.zxid) {
      throw new HistoryError(
        `The second moment must not be before the first: ${hexText(wanted)} comes before ${hexText(this.zxid)}`,
      )
    }
    this.replay(wanted)
    if (moment === null || wanted === this.zxid) return
    // Stopping short of `wanted` is an error only if logs are missing, because no transaction has the zxid of an epoch's start.
    if (resolveMoment(this.source, moment).missing !== null) throw unreached(this.source, wanted, this.zxid)
  }

  /** The node at `path`, or null if it did not exist. */
  node(path: string): PastNode | null {
    const { tree, acls } = this.database
    const node = this.database.find(path)
    if (node === 0) return null
    const { nodes } = tree
    const number = (field: number): number => nodes.getNumber(node, field)
    const kind = KINDS[nodes.kind(node)] ?? 'persistent'
    return {
      kind,
      ttlMs: kind === 'ttl' ? ownerTtlMs(nodes.getLong(node, NodeField.STORED_OWNER)) : null,
      data: tree.data(node),
      acl: acls.list(nodes.getInt(node, NodeField.ACL_ID)),
      children: this.childrenOf(node),
      stat: {
        czxid: BigInt(number(NodeField.CZXID)),
        mzxid: BigInt(number(NodeField.MZXID)),
        ctime: number(NodeField.CTIME),
        mtime: number(NodeField.MTIME),
        version: nodes.getInt(node, NodeField.VERSION),
        cversion: nodes.getInt(node, NodeField.CVERSION),
        aversion: nodes.getInt(node, NodeField.AVERSION),
        ephemeralOwner: nodes.kind(node) === NodeField.KIND_EPHEMERAL ? nodes.getLong(node, NodeField.OWNER) : 0n,
        dataLength: nodes.getInt(node, NodeField.DATA_LENGTH),
        numChildren: nodes.getInt(node, NodeField.CHILD_COUNT),
        pzxid: BigInt(number(NodeField.PZXID)),
      },
    }
  }

  /** The ACL of the node at `path`, or null if it did not exist. */
  acl(path: string): readonly Acl[] | null {
    const { tree, acls } = this.database
    const node = this.database.find(path)
    return node === 0 ? null : acls.list(tree.nodes.getInt(node, NodeField.ACL_ID))
  }

  private childrenOf(node: number): string[] {
    const out = new ByteWriter()
    this.database.tree.writeChildNames(node, out)
    const reader = new ByteReader(out.toBytes())
    return Array.from({ length: reader.readInt() }, () => reader.readString() ?? '').sort()
  }

  private replay(untilZxid: number): void {
    const { database } = this
    if (untilZxid > this.segment.lastZxid) throw gapAfter(this.segment.lastZxid)
    const { lastZxid, entryCount } = replayLogRange(logRangeOf(this.segment, this.lastZxid, untilZxid), database)
    database.tree.quotas.finishCounts()
    this.lastZxid = lastZxid
    this.replayedCount += entryCount
  }
}

const KINDS: Readonly<Record<number, CreatedKind>> = {
  [NodeField.KIND_EPHEMERAL]: 'ephemeral',
  [NodeField.KIND_CONTAINER]: 'container',
  [NodeField.KIND_TTL]: 'ttl',
}

/**
 * Like `resolveQueryMoment`, but throws `HistoryError` for a time whose tree cannot be built. A zxid is checked later, when the tree is
 * built.
 */
export async function resolveTreeMoment(source: HistorySource, moment: Moment | null): Promise<ResolvedMoment | null> {
  const settled = await resolveQueryMoment(source, moment)
  if (moment === null || settled === null) return settled
  if ('zxid' in moment) return settled.zxid === moment.zxid ? settled : { zxid: moment.zxid, timeMs: null, missing: null }
  const { zxid } = reached(source, settled)
  if (await PastTree.endsEarly(source, zxid)) throw gapAfter(zxid)
  return settled
}

/** The zxid of a moment; Infinity for the present. Throws `HistoryError` for a time that the logs do not cover. */
export function zxidAtMoment(source: HistorySource, moment: Moment | null): number {
  if (moment === null) return Number.POSITIVE_INFINITY
  return 'zxid' in moment ? moment.zxid : reached(source, resolveMoment(source, moment)).zxid
}

function reached(source: HistorySource, moment: ResolvedMoment): ResolvedMoment {
  if (moment.missing === 'start') throw new OutOfReachError(firstLoggedTransaction(source))
  if (moment.missing === 'gap') throw gapAfter(moment.zxid)
  return moment
}

function unreached(source: HistorySource, zxid: number, lastZxid: number): HistoryError {
  if (resolveMoment(source, { zxid }).missing === 'gap') return gapAfter(lastZxid)
  return new HistoryError(`There is no transaction ${hexText(zxid)} yet: the last one is ${hexText(lastZxid)}`)
}

function gapAfter(zxid: number): HistoryError {
  return new HistoryError(`These logs lack the transactions after ${hexText(zxid)}, which that moment needs: ask another member`)
}

interface LoadedSnapshot {
  readonly segment: HistorySegment
  readonly file: StoredFile
  readonly database: Database
  readonly isExact: boolean
}

/** Loads the newest snapshot that contains no change after `wanted`. */
async function loadBefore(source: HistorySource, wanted: number, hasDigest: boolean): Promise<LoadedSnapshot> {
  const { disk } = source
  const segment = historySegments(source).findLast(({ snapshots }) => snapshots.some(({ zxid }) => zxid <= wanted))
  if (segment === undefined) throw withoutSnapshot(source, wanted)
  if (wanted > segment.lastZxid) throw gapAfter(segment.lastZxid)
  const files = segment.snapshots.filter((file) => isPlausibleSnapshot(disk, file))
  const candidates = files.filter(({ zxid }) => zxid <= wanted).reverse()
  let doubtful: LoadedSnapshot | null = null
  let failure: CorruptSnapshotError | null = null
  for (const [index, file] of candidates.entries()) {
    // If a newer snapshot also began before `wanted`, this one was complete by then.
    const isFinished = index > 0 || wanted === Number.POSITIVE_INFINITY
    const statedEnd = snapshotFormatOfFileName(file.name) === 'plain' ? snapshotDigestZxidOf(disk, file) : null
    if (!isFinished && statedEnd !== null && statedEnd > wanted) continue
    try {
      const needsDigest = hasDigest || epochOf(segment.logs.at(-1)?.zxid ?? 0) > epochOf(file.zxid)
      const { database, digest, lastProcessedZxid } = await loadSnapshotIntoNewDatabase(disk, file, needsDigest)
      const end = Math.max(digest?.zxid ?? 0, lastProcessedZxid ?? 0)
      const loaded = { segment, file, database, isExact: isFinished || file.zxid === 0 || (end > 0 && end <= wanted) }
      if (loaded.isExact) return loaded
      if (end === 0) doubtful = loaded
    } catch (error) {
      if (!(error instanceof CorruptSnapshotError)) throw error
      failure ??= error
    }
  }
  if (doubtful !== null) return doubtful
  if (failure !== null) throw failure
  throw withoutSnapshot(source, wanted)
}

function withoutSnapshot(source: HistorySource, wanted: number): OutOfReachError {
  const begin = firstLoggedTransaction(source)
  if (begin === null || wanted < begin.zxid) return new OutOfReachError(begin)
  const oldest = historySegments(source)
    .flatMap(({ snapshots }) => snapshots)
    .find((file) => isPlausibleSnapshot(source.disk, file))
  const from =
    oldest === undefined
      ? ''
      : `. The oldest tree is that of ${hexText(Math.max(oldest.zxid, snapshotDigestZxidOf(source.disk, oldest) ?? 0))}`
  return new OutOfReachError(
    null,
    `the logs have that moment, but no snapshot from before it is left to build its tree from${from}`,
  )
}

/** Loads a snapshot into a new database. Throws like `loadSnapshot`. */
export async function loadSnapshotIntoNewDatabase(
  disk: Disk,
  file: StoredFile,
  isDigestEnabled: boolean,
): Promise<SnapshotSummary & { readonly database: Database }> {
  const database = createOfflineDatabase(isDigestEnabled)
  return { ...(await loadSnapshot(disk, file, new DatabaseRestorer(database))), database }
}

/** Creates an empty database that can load a server's snapshots and logs without knowing that server's settings. */
export function createOfflineDatabase(isDigestEnabled: boolean): Database {
  return new Database({
    hashSeed: 0,
    isDigestEnabled,
    areExtendedTypesEnabled: true,
    hasOldTtlNodes: false,
    areUnknownOwnersSessions: true,
    crc32: nativeCrc32,
  })
}
