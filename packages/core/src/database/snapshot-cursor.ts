// Writes the nodes of a fuzzy snapshot while the tree keeps changing. The walk may miss new nodes and may write newer versions of
// others. Replaying the log over the snapshot corrects both.
//
// An ACL that is newer than the snapshot's ACL table is written as a placeholder, which the replayed setACL replaces. Apache's
// server does not replace an ACL when it replays a create, so a node that was created with such an ACL is omitted.

import { ByteWriter } from '@tskeeper/protocol/server'
import { MISSING_ACL_ID } from '../acl/acl-table.ts'
import { copyInt64 } from '../lib/byte-area.ts'
import { isCompactNode } from '../nodes/compact-node-table.ts'
import {
  ACL_ID,
  AVERSION,
  CTIME,
  CZXID,
  DATA_LENGTH,
  FLAG_NULL_DATA,
  MTIME,
  MZXID,
  PERSISTED_CVERSION,
  PZXID,
  STORED_OWNER,
  VERSION,
} from '../nodes/node-fields.ts'
import type { DataTree } from '../tree/data-tree.ts'
import { SnapshotWalk } from './snapshot-walk.ts'

/** The fixed part of an encoded node: the lengths of path and data, the ACL id and StatPersisted. */
export const NODE_FIXED_BYTES: number = 4 + 4 + 8 + 60

/** The state at the start of a snapshot. */
export interface SnapshotStart {
  readonly zxid: number
  /**
   * The id of `PLACEHOLDER_ACL` in the snapshot's table. Ids only grow, so every ACL with this or a higher id is newer than the
   * table.
   */
  readonly placeholderId: number
}

export class SnapshotCursor {
  private readonly tree: DataTree
  private readonly start: SnapshotStart
  private readonly dataBytesMax: number
  private readonly onLongData: (path: string, dataBytes: number) => void
  private readonly walk: SnapshotWalk

  /** See `beginSnapshot`. */
  constructor(tree: DataTree, start: SnapshotStart, dataBytesMax: number, onLongData: (path: string, dataBytes: number) => void) {
    this.tree = tree
    this.start = start
    this.dataBytesMax = dataBytesMax
    this.onLongData = onLongData
    this.walk = new SnapshotWalk(tree, (node) => {
      const out = new ByteWriter(NODE_FIXED_BYTES)
      this.write(node, out)
      return out.written()
    })
  }

  /** Appends nodes until `out` has grown by about `byteCount`; true when there are no more. */
  writeNodes(out: ByteWriter, byteCount: number): boolean {
    let enough = out.position + byteCount
    const { walk } = this
    while (walk.next === 0 || out.position < enough) {
      const deleted = walk.takeDeleted()
      if (deleted !== undefined) out.writeBytes(deleted)
      else if (walk.next === 0) break
      else if (this.isLeftToLog(walk.next)) {
        // Count a skipped node towards the limit, because skipping also takes time.
        enough -= NODE_FIXED_BYTES
        walk.skipSubtree()
      } else {
        this.write(walk.next, out)
        walk.advance()
      }
    }
    if (walk.next !== 0) return false
    this.close()
    return true
  }

  close(): void {
    this.walk.close()
  }

  private isLeftToLog(node: number): boolean {
    const { nodes } = this.tree
    if (nodes.getInt(node, ACL_ID) < this.start.placeholderId) return false
    // Omit only nodes created after the snapshot began. The czxid alone cannot show that, because a restored backup may have any czxid. So
    // also check the aversion: an older node got this new ACL from a setACL, which raises it.
    return nodes.getInt(node, AVERSION) === 0 && nodes.getNumber(node, CZXID) > this.start.zxid
  }

  private write(node: number, out: ByteWriter): void {
    const dataLength = this.tree.nodes.getInt(node, DATA_LENGTH)
    if (dataLength > this.dataBytesMax) this.onLongData(this.tree.path(node), dataLength)
    writeSnapshotNode(this.tree, node, this.start.placeholderId, out)
  }
}

/** Appends a node in snapshot format. */
export function writeSnapshotNode({ nodes }: DataTree, node: number, placeholderId: number, out: ByteWriter): void {
  const pathLength = nodes.pathLength(node)
  const dataLength = nodes.getInt(node, DATA_LENGTH)
  out.ensure(NODE_FIXED_BYTES + pathLength + dataLength)
  out.writeInt(pathLength)
  nodes.copyPath(node, out, out.position)
  out.position += pathLength
  out.writeInt(nodes.hasFlag(node, FLAG_NULL_DATA) ? -1 : dataLength)
  nodes.copyData(node, out, out.position)
  out.position += dataLength
  const aclId = nodes.getInt(node, ACL_ID)
  out.writeNumber(aclId === MISSING_ACL_ID ? placeholderId : Math.min(aclId, placeholderId))
  if (isCompactNode(node)) writePlainStat(nodes.getNumber(node, CZXID), nodes.getNumber(node, CTIME), out)
  else writeRecordStat(nodes.page(node), nodes.offset(node), out)
}

/** Writes the StatPersisted of a node that has never changed. The caller ensures space. */
function writePlainStat(zxid: number, timeMs: number, out: ByteWriter): void {
  out.writeNumber(zxid)
  out.writeNumber(zxid)
  out.writeNumber(timeMs)
  out.writeNumber(timeMs)
  for (let i = 0; i < PLAIN_ZERO_WORDS; i++) out.writeInt(0)
  out.writeNumber(zxid)
}

/** The number of 32-bit zero words for an unchanged node's version, cversion, aversion and ephemeralOwner. */
const PLAIN_ZERO_WORDS = 5

function writeRecordStat(page: DataView, at: number, out: ByteWriter): void {
  const { view } = out
  const to = out.position
  copyInt64(page, at + CZXID, view, to)
  copyInt64(page, at + MZXID, view, to + 8)
  copyInt64(page, at + CTIME, view, to + 16)
  copyInt64(page, at + MTIME, view, to + 24)
  view.setInt32(to + 32, page.getInt32(at + VERSION))
  view.setInt32(to + 36, page.getInt32(at + PERSISTED_CVERSION))
  view.setInt32(to + 40, page.getInt32(at + AVERSION))
  copyInt64(page, at + STORED_OWNER, view, to + 44)
  copyInt64(page, at + PZXID, view, to + 52)
  out.position = to + 60
}
