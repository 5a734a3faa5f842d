import type { ByteArea } from '../lib/byte-area.ts'
import type { ChangeHintCursor } from './change-hints.ts'
import type { Crc32 } from './node-digest.ts'
import { CONTENT_CRC, DATA_LENGTH, PATH_CRC, PATH_REF } from './node-fields.ts'
import type { NodeTable } from './node-table.ts'

/**
 * Maintains the two CRC-32s in a record that let its digest be recomputed without reading path and data. One covers the path and
 * never changes; the other continues over the data. If the current change has a hint, its CRC is used.
 */
export class NodeChecksums {
  /** False if digests are disabled. */
  readonly isEnabled: boolean
  private readonly nodes: NodeTable
  private readonly hint: ChangeHintCursor
  private readonly crc32: Crc32

  constructor(isEnabled: boolean, nodes: NodeTable, hint: ChangeHintCursor, crc32: Crc32) {
    this.isEnabled = isEnabled
    this.nodes = nodes
    this.hint = hint
    this.crc32 = crc32
  }

  /** Computes the CRC of the record's path. The root's path counts as empty. */
  setPathCrc(node: number): void {
    const { nodes } = this
    const length = nodes.pathLength(node)
    if (length === 0 || !this.isEnabled) return
    const ref = nodes.getUint(node, PATH_REF)
    const start = nodes.slabs.offset(ref)
    nodes.setInt(node, PATH_CRC, this.crc32(nodes.slabs.chunk(ref), start, start + length, 0) | 0)
  }

  /** Updates the CRC of path and data after the data has changed. */
  refreshContentCrc(node: number, data: ByteArea, start: number, length: number): void {
    if (!this.isEnabled) return
    const { nodes, hint } = this
    if (hint.hasCurrent) nodes.setInt(node, CONTENT_CRC, hint.contentCrc)
    else nodes.setInt(node, CONTENT_CRC, this.goOn(data, start, length, nodes.getUint(node, PATH_CRC)) | 0)
  }

  /** Sets the content CRC of the full record `to` from a compact node's data. `to` must already have its path CRC. */
  copyContentCrc(node: number, to: number): void {
    if (!this.isEnabled) return
    const { nodes } = this
    const length = nodes.getInt(node, DATA_LENGTH)
    const crc = this.goOn(nodes.dataChunk(node), nodes.dataOffset(node), length, nodes.getUint(to, PATH_CRC))
    nodes.setInt(to, CONTENT_CRC, crc | 0)
  }

  /** Computes the CRC of a path and data that are both in `source`. */
  contentCrcOf(source: ByteArea, pathStart: number, pathLength: number, dataStart: number, dataLength: number): number {
    return this.goOn(source, dataStart, dataLength, this.crc32(source, pathStart, pathStart + pathLength, 0))
  }

  private goOn(data: ByteArea, start: number, length: number, crc: number): number {
    return length > 0 ? this.crc32(data, start, start + length, crc) : crc
  }
}
