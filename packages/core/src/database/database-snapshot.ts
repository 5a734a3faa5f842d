// Writes the database to a snapshot, and restores it from one.

import { assert } from '@tskeeper/protocol/basics'
import {
  type ByteReader,
  type ByteWriter,
  DecodeError,
  DIGEST_VERSION,
  type OwnerKind,
  type OwnerRules,
  ownerKind,
} from '@tskeeper/protocol/server'
import { MISSING_ACL_ID, PLACEHOLDER_ACL } from '../acl/acl-table.ts'
import { isCompactNode } from '../nodes/compact-node-table.ts'
import {
  AVERSION,
  CHILD_COUNT,
  CTIME,
  CZXID,
  KIND_CONTAINER,
  KIND_EPHEMERAL,
  KIND_PERSISTENT,
  KIND_TTL,
  MTIME,
  MZXID,
  PZXID,
  STORED_OWNER,
  VERSION,
} from '../nodes/node-fields.ts'
import { SiblingOrder } from '../nodes/sibling-order.ts'
import { NewNode } from '../tree/new-node.ts'
import { BackupCursor, type BackupMemoryCheck } from './backup-cursor.ts'
import type { Database } from './database.ts'
import { SnapshotCursor } from './snapshot-cursor.ts'
import type { SnapshotAclList, SnapshotDigest, SnapshotSession, SnapshotSource, SnapshotTarget } from './snapshot-io.ts'

/**
 * Begins a fuzzy snapshot: the database keeps changing while it is written. `onLongData` is called for each written node with
 * more than `dataBytesMax` bytes of data.
 */
export function beginSnapshot(
  database: Database,
  dataBytesMax: number = Number.POSITIVE_INFINITY,
  onLongData: (path: string, dataBytes: number) => void = () => {},
): SnapshotSource {
  const start = { zxid: database.lastZxid, placeholderId: database.acls.lastId + 1 }
  return {
    ...sourceOf(database, new SnapshotCursor(database.tree, start, dataBytesMax, onLongData), start.placeholderId),
    get isHalted(): boolean {
      return database.unfinished !== null
    },
    digestNow: () => digestOf(database),
  }
}

/** Begins a backup: an exact snapshot of the current state, which needs no log. Later changes do not appear in it. */
export function beginBackup(database: Database, allowance: BackupMemoryCheck = () => null): SnapshotSource {
  assert(database.unfinished === null, 'a backup must not begin while a transaction is half applied')
  const digest = digestOf(database)
  const placeholderId = database.acls.lastId + 1
  const cursor = new BackupCursor(database.tree, placeholderId, allowance)
  return { ...sourceOf(database, cursor, database.restoredWithoutAcl.length > 0 ? placeholderId : null), digestNow: () => digest }
}

/** `placeholderId` is the id of `PLACEHOLDER_ACL` in the snapshot, or null if no node can need that ACL. */
function sourceOf(
  database: Database,
  cursor: SnapshotCursor | BackupCursor,
  placeholderId: number | null,
): Omit<SnapshotSource, 'digestNow'> {
  const sessions: SnapshotSession[] = []
  for (const [id, timeoutMs] of database.sessions) sessions.push({ id, timeoutMs })
  const aclLists = database.acls.copy()
  if (placeholderId !== null) aclLists.push({ id: placeholderId, acl: PLACEHOLDER_ACL })
  return {
    zxid: database.lastZxid,
    sessions,
    aclLists,
    writeNodes: (out: ByteWriter, byteCount: number) => cursor.writeNodes(out, byteCount),
    cancel: () => cursor.close(),
  }
}

function digestOf(database: Database): SnapshotDigest {
  return {
    // At the start of an epoch this is the last transaction of the earlier epochs, as in Apache's snapshots.
    zxid: database.lastTransactionZxid,
    version: DIGEST_VERSION,
    digest: database.lastZxid === 0 ? 0n : database.tree.digest.toBigInt(),
  }
}

/** Fills an empty database from a snapshot. */
export class DatabaseRestorer implements SnapshotTarget {
  private readonly database: Database
  private readonly node = new NewNode()
  private readonly rules: OwnerRules
  private readonly order: SiblingOrder

  constructor(database: Database) {
    this.database = database
    const { tree } = database
    this.order = new SiblingOrder(tree.nodes, (node) => tree.path(node))
    this.rules = { hasExtendedTypes: database.options.areExtendedTypesEnabled, hasOldTtlNodes: database.options.hasOldTtlNodes }
  }

  restoreSession(session: SnapshotSession): void {
    this.database.sessions.set(session.id, session.timeoutMs)
  }

  restoreAclList(list: SnapshotAclList): void {
    if (!this.database.acls.restore(list.id, list.acl))
      throw new DecodeError(`the snapshot's ACL table has a duplicate or invalid id, ${list.id}`, 0)
  }

  // buffer data | long ACL id | long czxid, mzxid, ctime, mtime | int version, cversion, aversion | long owner, pzxid
  restoreNode(reader: ByteReader): void {
    const { node } = this
    const { tree, acls } = this.database
    node.source = reader
    node.pathStart = reader.sliceStart
    node.pathLength = reader.sliceLength
    node.dataLength = reader.readSlice()
    node.dataStart = reader.sliceStart
    node.aclId = acls.adoptRestored(reader.readNumber())
    const czxid = reader.readNumber()
    const mzxid = reader.readNumber()
    const ctime = reader.readNumber()
    const mtime = reader.readNumber()
    const version = reader.readInt()
    const cversion = reader.readInt()
    const aversion = reader.readInt()
    node.owner = reader.readLong()
    const decoded = ownerKind(node.owner, this.rules)
    const kind = decoded === 'unknown' && this.database.options.areUnknownOwnersSessions === true ? 'ephemeral' : decoded
    node.kind = KINDS[kind]
    const pzxid = reader.readNumber()

    node.zxid = czxid
    node.timeMs = ctime
    node.hasPlainStat =
      mzxid === czxid &&
      pzxid === czxid &&
      mtime === ctime &&
      version === 0 &&
      cversion === 0 &&
      aversion === 0 &&
      kind === 'persistent'
    const restored = node.pathLength === 0 ? tree.restoreRoot(node) : tree.restore(node)
    if (restored === 0) throw new DecodeError(`the parent of ${node.path} is missing in the snapshot`, reader.position)
    if (node.pathLength > 0) this.order.place(restored, czxid)
    if (node.aclId === MISSING_ACL_ID) this.database.restoredWithoutAcl.push(tree.path(restored))
    // A compact node already has its whole Stat.
    if (isCompactNode(restored)) return
    const { nodes } = tree
    nodes.setNumber(restored, CZXID, czxid)
    nodes.setNumber(restored, MZXID, mzxid)
    nodes.setNumber(restored, CTIME, ctime)
    nodes.setNumber(restored, MTIME, mtime)
    nodes.setInt(restored, VERSION, version)
    nodes.setInt(restored, AVERSION, aversion)
    nodes.setNumber(restored, PZXID, pzxid)
    if (kind === 'unknown') nodes.setLong(restored, STORED_OWNER, node.owner)
    nodes.setChildren(restored, cversion, nodes.getInt(restored, CHILD_COUNT))
    tree.sequences.raised(restored, 0, cversion)
    tree.refreshDigest(restored)
  }

  finishRestore(zxid: number, digest: SnapshotDigest | null): void {
    const { database } = this
    database.tree.finishRestoring()
    database.lastZxid = zxid
    database.lastTransactionZxid = digest !== null && digest.zxid > 0 ? Math.min(digest.zxid, zxid) : zxid
    // A fuzzy snapshot may contain changes up to the zxid of its digest. Without a digest, that limit is unknown.
    database.recent.forgetUpTo(digest === null ? Number.POSITIVE_INFINITY : Math.max(zxid, digest.zxid))
    this.order.finish()
    database.acls.dropUnreferenced()
    database.tree.quotas.rebuild()
    if (digest === null || digest.zxid <= zxid) database.keepRestoredDigest()
    // A digest from before the snapshot's zxid does not describe this tree.
    if (digest !== null && digest.version === DIGEST_VERSION && digest.zxid > 0 && digest.zxid >= zxid) {
      database.expectDigest(digest.zxid, digest.digest)
    }
  }
}

/** A node of an unknown extended type keeps its stored owner, and is treated as persistent. */
const KINDS: Readonly<Record<OwnerKind, number>> = {
  persistent: KIND_PERSISTENT,
  ephemeral: KIND_EPHEMERAL,
  container: KIND_CONTAINER,
  ttl: KIND_TTL,
  unknown: KIND_PERSISTENT,
}
