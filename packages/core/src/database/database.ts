// The replicated state: the tree, the sessions and the last applied zxid. Live transactions and log replay both go through this
// class.

import { assert, COUNTER_EXHAUSTED, counterOf } from '@tskeeper/protocol/basics'
import {
  ByteReader,
  type ByteWriter,
  DIGEST_VERSION,
  ErrorCode,
  KeeperOp,
  Op,
  TXN_DIGEST_SIZE,
  utf8Bytes,
} from '@tskeeper/protocol/server'
import { AclTable, MISSING_ACL_ID, OPEN_ACL_ID } from '../acl/acl-table.ts'
import { byteAreaOf } from '../lib/byte-area.ts'
import { runRemainingSteps, type Steps } from '../lib/stepwise-work.ts'
import type { ChangeHints } from '../nodes/change-hints.ts'
import { type Crc32, portableCrc32 } from '../nodes/node-digest.ts'
import { ACL_ID, AVERSION, MTIME, MZXID, PZXID } from '../nodes/node-fields.ts'
import { DataTree } from '../tree/data-tree.ts'
import { NewNode } from '../tree/new-node.ts'
import { CONFIG_PATH, QUOTA_PATH } from '../tree/reserved-paths.ts'
import { WatchTable } from '../watch/watch-table.ts'
import { ChangeApplier } from './change-applier.ts'
import type { DatabaseState } from './database-state.ts'
import { isLongTransaction, LongTransaction } from './long-transaction.ts'
import { MultiApplier } from './multi-applier.ts'
import { RecentChanges } from './recent-changes.ts'
import { applyCloseSession } from './session-end.ts'
import { TreeMutator } from './tree-mutator.ts'
import { WriteOutcomes } from './write-outcomes.ts'

export interface DatabaseOptions {
  /** Seed of the path hashes, from the runtime's random numbers. */
  readonly hashSeed: number
  readonly isDigestEnabled: boolean
  /** Recognises TTL nodes. If false, their ephemeralOwner is treated as a session id, as in Apache's server. */
  readonly areExtendedTypesEnabled: boolean
  /** Also recognises TTL nodes in the encoding of Apache's release 3.5.3. */
  readonly hasOldTtlNodes: boolean
  /**
   * Treats an `ephemeralOwner` with an unknown extended type as a session id. Tools set this because they do not know the servers'
   * settings: with extended types disabled, the session ids of server 255 look like extended types.
   */
  readonly areUnknownOwnersSessions?: boolean
  readonly crc32?: Crc32 | undefined
  /** Other threads may read the tree. */
  readonly isShared?: boolean
  /** Memory for `RecentChanges`; none by default. */
  readonly recentBytesMax?: number
}

/** Sees every applied transaction. Only the simulator has one. */
export interface DatabaseObserver {
  /** `database` was at `previousZxid` and has applied the transaction in `bytes[start, end)`, which is valid during the call only. */
  applied(database: Database, previousZxid: number, bytes: Uint8Array, view: DataView, start: number, end: number): void
}

/** The tree digest at a zxid. One is recorded for each zxid that is divisible by 128. */
export interface DigestRecord {
  readonly zxid: number
  readonly digest: bigint
}

/** The fixed data version of `/zookeeper/config`. The node's mzxid identifies the configuration instead. */
export const CONFIG_NODE_VERSION = -1

const DIGEST_HISTORY_INTERVAL = 128
const DIGEST_HISTORY_COUNT_MAX = 1024
/** The number of nodes counted for quota usage per unit of `cleanUp` work. */
const COUNTED_PER_UNIT = 4
/** The number of records that compaction visits per unit of `cleanUp` work, and per byte of an applied transaction. */
const COMPACTED_PER_UNIT = 64
const COMPACTED_PER_BYTE = 2
const TWO_TO_32 = 4294967296

export class Database implements DatabaseState {
  readonly tree: DataTree
  readonly changes: TreeMutator
  readonly recent: RecentChanges
  readonly outcomes: WriteOutcomes
  readonly acls: AclTable = new AclTable()
  readonly watches: WatchTable
  readonly options: DatabaseOptions
  /** Global sessions and the timeouts that they were created with, in milliseconds. */
  readonly sessions: Map<bigint, number> = new Map()
  /** The last applied zxid, or the first zxid of a new epoch, which belongs to no transaction. */
  lastZxid = 0
  /** The zxid of the last transaction in the tree, or `lastZxid` if that is unknown. */
  lastTransactionZxid = 0
  /** The number of transactions whose digest differed from the tree's digest after they were applied. */
  digestMismatchCount = 0
  /** The last transaction whose digest was compared with the tree's. */
  comparedZxid = 0
  /** The tree's digest differed from that of the last compared transaction. */
  isDigestDifferent = false
  /** Called with the zxid of each digest mismatch. After one mismatch, later transactions usually mismatch, too. */
  onDigestMismatch: ((zxid: number) => void) | null = null
  observer: DatabaseObserver | null = null
  readonly digestHistory: DigestRecord[] = []
  /**
   * Digests are compared only from this zxid on. Before it, a fuzzy snapshot may have put parts of later transactions into the
   * tree.
   */
  private comparableFrom = 0
  /** The digest that the snapshot expects at `comparableFrom`, or 0 for none. */
  private snapshotDigest = 0n

  /** The transaction that is being applied in steps; nearly always null. */
  unfinished: LongTransaction | null = null
  /** Called once, after `unfinished` completes and before the next transaction begins. */
  onFinished: (() => void) | null = null
  /**
   * The paths of restored nodes whose ACL was missing from the snapshot. Log replay may have repaired them: see
   * `pathsWithoutAcl`.
   */
  restoredWithoutAcl: string[] = []

  // The outcome of the last `apply`, for the reply.
  appliedZxid = 0
  /** Error code for the client. */
  code = 0
  /** The transaction type. */
  type = 0
  /** Holds the results of a multi. */
  readonly multi: MultiApplier

  /** Whether `outcomes` keeps the result of the transaction that is being applied. */
  private isOutcomeRetained = false
  private readonly reader = new ByteReader(new Uint8Array(0))
  private readonly applier: ChangeApplier

  constructor(options: DatabaseOptions) {
    this.options = options
    this.watches = new WatchTable(options.hashSeed, this.acls, (count) => isLongTransaction(this.tree, count))
    this.tree = new DataTree({
      hashSeed: options.hashSeed,
      acls: this.acls,
      crc32: options.crc32 ?? portableCrc32,
      isDigestEnabled: options.isDigestEnabled,
      isShared: options.isShared ?? false,
    })
    this.recent = new RecentChanges(this.tree, options.recentBytesMax ?? 0)
    this.outcomes = new WriteOutcomes(this)
    this.changes = new TreeMutator(this.tree, this.watches, this.recent)
    this.applier = new ChangeApplier(this.reader, this.changes, this.acls, options.areExtendedTypesEnabled)
    this.multi = new MultiApplier(this.applier, this.tree.nodes)
  }

  /** Creates the missing nodes below and including /zookeeper. Snapshots from before Apache's 3.5 lack the config node. */
  createReservedNodes(): void {
    this.createReserved('/zookeeper', OPEN_ACL_ID)
    this.createReserved(QUOTA_PATH, OPEN_ACL_ID)
    if (this.find(CONFIG_PATH) !== 0) return
    this.createReserved(CONFIG_PATH, this.acls.idFor([{ perms: 1, scheme: 'world', id: 'anyone' }]))
    this.tree.nodes.setInt(this.find(CONFIG_PATH), AVERSION, -1)
  }

  /**
   * The zxid at which an operator restored this tree from a backup, or 0. It is the pzxid of `/zookeeper/config`, and is later than
   * `lastZxid` while epochs remain to be skipped: see `restore-epoch-rules.ts`.
   */
  get restoredAt(): number {
    const node = this.find(CONFIG_PATH)
    return node === 0 ? 0 : this.tree.nodes.getNumber(node, PZXID)
  }

  /** The nodes that only a super user can use, because they come from a snapshot that lacked their ACL. */
  pathsWithoutAcl(): readonly string[] {
    this.restoredWithoutAcl = this.restoredWithoutAcl.filter((path) => {
      const node = this.find(path)
      return node !== 0 && this.tree.nodes.getInt(node, ACL_ID) === MISSING_ACL_ID
    })
    return this.restoredWithoutAcl
  }

  /**
   * The zxid after which every transaction changed this tree exactly as it did originally. Earlier transactions may have been replayed over
   * a fuzzy snapshot, or undone by a restore.
   */
  get exactAfter(): number {
    return Math.max(this.comparableFrom - 1, this.restoredAt)
  }

  /** Whether the buffer of recent changes can replay every change after `zxid` to this session. */
  hasChangesAfter(zxid: number, sessionId: bigint): boolean {
    if (zxid < this.exactAfter || zxid > this.lastZxid) return false
    return this.sessions.has(sessionId) && this.recent.covers(zxid, sessionId)
  }

  markRestored(zxid: number): void {
    const { nodes } = this.tree
    const node = this.find(CONFIG_PATH)
    assert(node !== 0, 'the tree must have the node /zookeeper/config')
    // Rewrite the data to expand a compact record into a full one, because only a full record has a separate pzxid field.
    this.setReserved(
      CONFIG_PATH,
      this.tree.data(node),
      CONFIG_NODE_VERSION,
      nodes.getNumber(node, MZXID),
      nodes.getNumber(node, MTIME),
    )
    nodes.setNumber(this.changes.changed, PZXID, zxid)
    // The restored tree needs a zxid of its own. Otherwise a server that has the backup's last transaction would seem up to date.
    this.lastTransactionZxid = zxid
  }

  /**
   * Writes the committed configuration to `/zookeeper/config`. This is not a transaction: each server does it on its own, and the
   * node is excluded from the digest. If the node is up to date, nothing happens and no watch fires.
   */
  setConfig(text: string, version: number, timeMs: number): void {
    const node = this.find(CONFIG_PATH)
    assert(node !== 0, 'the tree must have the node /zookeeper/config')
    const data = utf8Bytes(text)
    if (this.tree.nodes.getNumber(node, MZXID) === version && this.holds(node, data)) return
    this.setReserved(CONFIG_PATH, data, CONFIG_NODE_VERSION, version, timeMs)
  }

  private setReserved(path: string, data: Uint8Array | null, version: number, zxid: number, timeMs: number): void {
    const bytes = new Uint8Array(path.length + (data?.length ?? 0))
    bytes.set(utf8Bytes(path))
    if (data !== null) bytes.set(data, path.length)
    this.changes.setData(byteAreaOf(bytes), 0, path.length, path.length, data?.length ?? -1, version, zxid, timeMs)
  }

  private holds(node: number, data: Uint8Array): boolean {
    const held = this.tree.data(node)
    return held !== null && held.length === data.length && held.every((byte, index) => byte === data[index])
  }

  private createReserved(path: string, aclId: number): void {
    if (this.find(path) !== 0) return
    const node = new NewNode()
    node.source = byteAreaOf(utf8Bytes(path))
    node.pathLength = node.source.bytes.length
    node.aclId = aclId
    this.tree.refreshDigest(this.tree.restore(node))
    this.tree.finishRestoring()
  }

  /** Records the digest of a freshly restored tree, so that members can be compared before the next regular digest. */
  keepRestoredDigest(): void {
    const { restoredAt, lastZxid } = this
    if (lastZxid === 0 || (lastZxid !== restoredAt && (lastZxid > restoredAt || counterOf(lastZxid) !== COUNTER_EXHAUSTED)))
      return
    if (this.digestHistory.at(-1)?.zxid === restoredAt) this.digestHistory.pop()
    this.recordDigest(restoredAt)
  }

  /** The current digest, paired with `lastTransactionZxid` and with `lastZxid`. Empty while the tree has part of a later transaction. */
  presentDigests(): DigestRecord[] {
    // The tree stops being fuzzy at the zxid of the snapshot's digest, or one zxid earlier for a leader's snapshot, which has no digest.
    const exactFrom = this.snapshotDigest === 0n ? this.comparableFrom - 1 : this.comparableFrom
    if (!this.options.isDigestEnabled || this.unfinished !== null || this.lastZxid < exactFrom) return []
    const digest = this.tree.digest.toBigInt()
    return [...new Set([this.lastTransactionZxid, this.lastZxid])].filter((zxid) => zxid > 0).map((zxid) => ({ zxid, digest }))
  }

  /** The node at this path, 0 if there is none. */
  find(path: string): number {
    return this.tree.findPath(path)
  }

  /**
   * Applies the transaction in `bytes[start, end)`: header, record and digest. `view` covers `bytes`. If this server prepared the
   * transaction, its hints are those in [firstHint, hintEnd). Throws `DecodeError` if the bytes are malformed.
   */
  apply(
    bytes: Uint8Array,
    view: DataView,
    start: number,
    end: number,
    hints: ChangeHints | null = null,
    firstHint = 0,
    hintEnd = 0,
  ): void {
    // Compaction also advances here, because `cleanUp` is not called during log replay.
    if (this.tree.compaction.isDue) this.tree.compaction.step((end - start) * COMPACTED_PER_BYTE)
    if (hints === null) this.tree.hint.drop()
    else this.tree.hint.use(hints, firstHint, hintEnd)
    const timeMs = this.readHeader(bytes, view, start, end)
    this.code = this.applyRecord(this.appliedZxid, timeMs)
    assert(!this.tree.hint.hasNext, 'a transaction must not have more hints than changes')
    this.conclude()
  }

  /**
   * Applies a multi or a closeSession in steps: see long-transaction.ts. The steps of `before` run first, on the unchanged tree.
   * The bytes must stay in place until the last step.
   */
  applyInSteps(bytes: Uint8Array, view: DataView, start: number, end: number, before: Steps | null = null): Steps {
    const timeMs = this.readHeader(bytes, view, start, end)
    assert(
      this.type === Op.multi || this.type === Op.closeSession,
      'a transaction that is applied in steps must be a multi or a closeSession',
    )
    this.unfinished = new LongTransaction(this, this.reader)
    return this.concludeAfter(before, this.unfinished.steps(timeMs))
  }

  private *concludeAfter(before: Steps | null, changing: Steps<number>): Steps {
    try {
      if (before !== null) yield* before
      this.code = yield* changing
    } finally {
      this.unfinished = null
    }
    this.conclude()
    const { onFinished } = this
    this.onFinished = null
    onFinished?.()
  }

  /** Returns the transaction's time. */
  private readHeader(bytes: Uint8Array, view: DataView, start: number, end: number): number {
    const { reader, applier } = this
    assert(this.unfinished === null, 'the previous transaction must be complete before the next one is applied')
    reader.reset(bytes, view, start, end)
    applier.transactionStart = start
    applier.node = 0
    reader.readNumber()
    reader.readInt()
    this.appliedZxid = reader.readNumber()
    const timeMs = reader.readNumber()
    this.type = reader.readInt()
    this.isOutcomeRetained = this.outcomes.begin(view, start)
    return timeMs
  }

  /** Finishes a transaction whose changes are all in the tree. */
  private conclude(): void {
    const { reader, appliedZxid: zxid, lastZxid: previousZxid } = this
    this.tree.hint.drop()
    if (zxid > previousZxid) {
      this.lastZxid = zxid
      this.lastTransactionZxid = zxid
    }
    if (this.isOutcomeRetained) this.outcomes.record(reader.view, this.applier.transactionStart)
    this.checkDigest(zxid, reader, reader.end)
    this.observer?.applied(this, previousZxid, reader.bytes, reader.view, this.applier.transactionStart, reader.end)
  }

  /**
   * The session id of the last transaction. It is decoded on demand, because creating a bigint is slow and most changes do not
   * need it.
   */
  get sessionId(): bigint {
    return this.reader.view.getBigInt64(this.applier.transactionStart)
  }

  /** Node that the last transaction created or changed, 0 if none. */
  get node(): number {
    return this.applier.node
  }

  private applyRecord(zxid: number, timeMs: number): number {
    const { reader, multi, type } = this
    switch (type) {
      case Op.createSession:
        // A leader logs another createSession when a client resumes its session.
        if (!this.sessions.has(this.sessionId)) this.recent.sessionBegan(this.sessionId, zxid)
        this.sessions.set(this.sessionId, reader.readInt())
        return ErrorCode.OK
      case Op.closeSession:
        runRemainingSteps(applyCloseSession(this, reader, Number.POSITIVE_INFINITY))
        return ErrorCode.OK
      case Op.multi:
        // Skip the search for a failed op if preparing the multi left node hints, because a failed multi leaves none.
        multi.advance(multi.begin(!this.tree.hint.hasNext), zxid, timeMs)
        return multi.code
      case Op.error:
        return reader.readInt()
      default:
        return this.applier.apply(type, zxid, timeMs, reader.end)
    }
  }

  /**
   * Does about `countMax` units of each kind of background work: delivering deferred events, removing the watches of closed
   * connections, counting new quotas and compacting memory. Returns true if work is left.
   */
  cleanUp(countMax: number): boolean {
    this.watches.deferred.notifySome(countMax)
    this.watches.forgetSome(countMax)
    this.tree.quotas.countSome(countMax * COUNTED_PER_UNIT)
    if (this.unfinished === null && this.tree.compaction.isDue) this.tree.compaction.step(countMax * COMPACTED_PER_UNIT)
    return this.isCleanupDue
  }

  /**
   * Whether other threads may read the tree. They may not while a transaction is half applied, or while a watch event is
   * deferred, because a reply could overtake that event.
   */
  get isSettled(): boolean {
    return this.unfinished === null && this.watches.deferred.count === 0
  }

  get isCleanupDue(): boolean {
    const { watches, tree } = this
    if (tree.quotas.isCounting || tree.compaction.isDue) return true
    return watches.deferred.count > 0 || watches.hasLeaving
  }

  /** Appends the path of the last create. The transaction's bytes must still be in place. */
  writeCreatedPath(out: ByteWriter): void {
    this.applier.writeCreatedPath(out)
  }

  /** Appends the body of the reply to the last transaction, whose request had the operation `op` and no error in its header. */
  writeResult(op: number, out: ByteWriter): void {
    const { nodes } = this.tree
    switch (op) {
      case Op.create:
      case KeeperOp.createIfNotExists:
        this.writeCreatedPath(out)
        return
      case Op.create2:
      case Op.createContainer:
      case Op.createTTL:
        this.writeCreatedPath(out)
        nodes.writeStat(this.node, out)
        return
      case Op.setData:
        nodes.writeStat(this.node, out)
        if (this.applier.needsPin) out.writeInt(0)
        return
      case Op.setACL:
        nodes.writeStat(this.node, out)
        return
      case Op.reconfig:
        nodes.writeData(this.node, out)
        nodes.writeStat(this.node, out)
        return
      case Op.multi:
        assert(this.multi.results !== null, 'the results of a multi must be collected for its reply')
        out.writeBytes(this.multi.results.written())
        out.writeInt(Op.error)
        out.writeBoolean(true)
        out.writeInt(-1)
        if (this.multi.unpinnedOps !== null) for (const index of this.multi.unpinnedOps) out.writeInt(index)
        return
    }
  }

  // --- digests ---------------------------------------------------------------------------------

  /** Sets the digest that a snapshot, which may be fuzzy, expects at `zxid`. Digests are compared from that zxid on. */
  expectDigest(zxid: number, digest: bigint): void {
    this.comparableFrom = zxid
    this.snapshotDigest = digest
    if (zxid === this.lastZxid) this.checkSnapshotDigest()
  }

  /** Skips the digests of transactions before `zxid`, because the tree already contains parts of later transactions. */
  compareDigestsFrom(zxid: number): void {
    this.comparableFrom = zxid
    this.snapshotDigest = 0n
  }

  /**
   * Resumes digest comparison after `zxid`, the end of the local history. Call it once that history has every committed transaction. It
   * then covers all that a leader's fuzzy snapshot may partly contain, even if an earlier role loaded the snapshot.
   */
  endOverlap(zxid: number): void {
    if (this.comparableFrom !== Number.POSITIVE_INFINITY) return
    this.compareDigestsFrom(zxid + 1)
    // Discard the recorded digests if clients wrote during the snapshot transfer: `keepRestoredDigest` may have seen partial writes.
    if (zxid > this.restoredAt && counterOf(zxid) > 0) this.digestHistory.length = 0
  }

  private checkSnapshotDigest(): void {
    if (!this.options.isDigestEnabled || this.snapshotDigest === 0n) return
    if (this.snapshotDigest !== this.tree.digest.toBigInt()) this.digestMismatched(this.comparableFrom)
  }

  private digestMismatched(zxid: number): void {
    this.digestMismatchCount++
    this.recent.forgetUpTo(zxid)
    this.onDigestMismatch?.(zxid)
  }

  private checkDigest(zxid: number, reader: ByteReader, end: number): void {
    if (!this.options.isDigestEnabled) return
    const { digest } = this.tree
    if (zxid >= this.comparableFrom && end - reader.position >= TXN_DIGEST_SIZE) {
      const at = end - TXN_DIGEST_SIZE
      const isSame = reader.view.getInt32(at + 4) === digest.high && reader.view.getUint32(at + 8) === digest.low
      const isKnown = reader.view.getInt32(at) === DIGEST_VERSION
      if (isKnown) this.comparedZxid = zxid
      this.isDigestDifferent = isKnown && !isSame
      if (this.isDigestDifferent) this.digestMismatched(zxid)
    }
    if (zxid === this.comparableFrom) this.checkSnapshotDigest()
    if ((zxid % TWO_TO_32) % DIGEST_HISTORY_INTERVAL === 0 && zxid >= this.comparableFrom) this.recordDigest(zxid)
  }

  private recordDigest(zxid: number): void {
    this.digestHistory.push({ zxid, digest: this.tree.digest.toBigInt() })
    if (this.digestHistory.length > DIGEST_HISTORY_COUNT_MAX) this.digestHistory.shift()
  }
}
