// Describes nodes that are older than the logs. Their Stat in the oldest snapshot has the times of creation and last change.

import { AclTable, type SnapshotAclList, type SnapshotTarget } from '@tskeeper/core'
import { numberAt } from '@tskeeper/protocol/basics'
import { type Acl, type ByteReader, utf8Read } from '@tskeeper/protocol/server'
import type { StoredFile } from '@tskeeper/storage/disk/file-names'
import { isPlausibleSnapshot } from '@tskeeper/storage/snapshot/snapshot-format'
import { loadSnapshot } from '@tskeeper/storage/snapshot/snapshot-reader'
import { snapshotDigestZxidOf } from '@tskeeper/storage/snapshot/snapshot-tail'
import { historySegments } from './history-segments.ts'
import type { HistorySource } from './history-source.ts'
import type { HistoryPoint } from './point-in-time.ts'

/** Offsets after a node's data: long ACL id | long czxid, mzxid, ctime, mtime | int version, cversion, aversion ... */
const STAT_AT = 8
const STAT_END = 68

export interface NodeOrigin {
  readonly acl: readonly Acl[]
  /** A zxid at which the node had this ACL. If omitted, it had the ACL at some time before the logs begin. */
  readonly aclZxid?: number
  readonly created: HistoryPoint
  /** The last data change before the logs begin; null if the snapshot has a later one. */
  readonly changed: (HistoryPoint & { readonly version: number; readonly data: Uint8Array | null }) | null
}

/** A node in a snapshot. */
export interface NodeInSnapshot extends NodeOrigin {
  readonly changed: NonNullable<NodeOrigin['changed']>
  readonly aclVersion: number
}

/** A snapshot that contains no change after `endZxid`, which is Infinity if unknown. */
export interface SnapshotWithEndZxid extends StoredFile {
  readonly endZxid: number
}

/** The snapshots of all segments of the history, oldest first. */
export function snapshotsWithEndZxid(source: HistorySource): SnapshotWithEndZxid[] {
  const { disk } = source
  return historySegments(source).flatMap(({ snapshots, lastZxid }) =>
    snapshots
      .filter((file) => isPlausibleSnapshot(disk, file))
      .map((file, index, files) => {
        const end = file.zxid === 0 ? 0 : (snapshotDigestZxidOf(disk, file) ?? files[index + 1]?.zxid ?? Number.POSITIVE_INFINITY)
        return { ...file, endZxid: Math.max(file.zxid, end) }
      })
      .filter(({ endZxid }) => endZxid <= lastZxid),
  )
}

/**
 * The node in the oldest snapshot, if it was created before the zxid `logsBegin`; otherwise null. Throws `CorruptSnapshotError`.
 */
export async function findOrigin(source: HistorySource, path: string, logsBegin: number): Promise<NodeOrigin | null> {
  const [oldest] = snapshotsWithEndZxid(source)
  const node = oldest === undefined ? null : await readNodeFromSnapshot(source, oldest, path)
  if (node === null || node.created.zxid >= logsBegin) return null
  return { acl: node.acl, created: node.created, changed: node.changed.zxid >= logsBegin ? null : node.changed }
}

/** Reads one node from a snapshot, or returns null if it is missing. Throws `CorruptSnapshotError`. */
export async function readNodeFromSnapshot(
  { disk }: HistorySource,
  snapshot: StoredFile,
  path: string,
): Promise<NodeInSnapshot | null> {
  const target = new OneNodeTarget(path === '/' ? '' : path)
  await loadSnapshot(disk, snapshot, target)
  const { stat, data } = target
  if (stat === null) return null
  return {
    // A fuzzy snapshot can lack the node's ACL. The table then returns an ACL that grants nothing.
    acl: target.acls.list(target.acls.adoptRestored(target.aclId)),
    created: { zxid: numberAt(stat, 0), timeMs: numberAt(stat, 16) },
    changed: { zxid: numberAt(stat, 8), timeMs: numberAt(stat, 24), version: stat.getInt32(32), data },
    aclZxid: snapshot.zxid,
    aclVersion: stat.getInt32(40),
  }
}

/** A snapshot target that keeps a single node. */
class OneNodeTarget implements SnapshotTarget {
  data: Uint8Array | null = null
  aclId = 0
  readonly acls = new AclTable()
  /** The node's encoded StatPersisted. */
  stat: DataView | null = null
  private readonly path: string

  constructor(path: string) {
    this.path = path
  }

  restoreSession(): void {}
  finishRestore(): void {}

  restoreAclList({ id, acl }: SnapshotAclList): void {
    this.acls.restore(id, acl)
  }

  restoreNode(reader: ByteReader): void {
    const { bytes, sliceStart, sliceLength, end } = reader
    // A UTF-16 code unit takes one to three bytes, so the length rules out most nodes without decoding.
    const isCandidate = sliceLength >= this.path.length && sliceLength <= 3 * this.path.length
    if (isCandidate && utf8Read(bytes, sliceStart, sliceStart + sliceLength) === this.path) {
      this.data = reader.readBuffer()
      this.aclId = numberAt(reader.view, reader.position)
      const stat = new Uint8Array(bytes.subarray(reader.position + STAT_AT, reader.position + STAT_END))
      this.stat = new DataView(stat.buffer)
    }
    reader.position = end
  }
}
