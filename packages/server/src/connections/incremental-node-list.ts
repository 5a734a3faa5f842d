import { type DataTree, type NodeWalkRange, PointInTimeWalk } from '@tskeeper/core'
import { ByteWriter } from '@tskeeper/protocol/server'
import type { IncrementalReplyPart } from './incremental-replies.ts'

/** The number of reply bytes produced in one slice of work. */
export const REPLY_CHUNK_BYTES: number = 240 * 1024
/** Writing an entry takes as long as visiting this many nodes. */
const NODES_PER_ENTRY = 2

/**
 * A part of a reply that is built in slices: a count of nodes, followed by an entry for each. It shows the tree as it was when
 * the list was created. Several replies may share one list.
 */
export class IncrementalNodeList implements IncrementalReplyPart {
  readonly chunks: Uint8Array[] = []
  byteCount = 0
  count = 0
  isComplete = false
  /** No reply waits for the list any more, so it will never be completed. */
  isGivenUp = false
  onComplete: (() => void) | null = null
  private userCount = 0
  private readonly tree: DataTree
  private readonly walk: PointInTimeWalk
  private out = new ByteWriter()

  /** `write` appends a node's entry, or returns false to leave the node out. */
  constructor(tree: DataTree, range: NodeWalkRange, write: (node: number, out: ByteWriter) => boolean) {
    this.tree = tree
    this.out.writeInt(0)
    this.walk = new PointInTimeWalk(tree, range, (node) => {
      if (write(node, this.out)) this.count++
      if (this.out.position >= REPLY_CHUNK_BYTES) this.endChunk()
    })
  }

  step(): void {
    const { chunks } = this
    const chunkCount = chunks.length
    for (let left = this.tree.sliceNodes / NODES_PER_ENTRY; left > 0 && chunks.length === chunkCount; left--) {
      if (this.walk.advance()) continue
      if (this.out.position > 0) this.endChunk()
      new DataView((chunks[0] as Uint8Array).buffer).setInt32(0, this.count)
      this.out = new ByteWriter(0)
      this.isComplete = true
      this.onComplete?.()
      return
    }
  }

  use(): void {
    this.userCount++
  }

  leave(): void {
    if (--this.userCount > 0 || this.isComplete) return
    this.isGivenUp = true
    this.chunks.length = 0
    this.out = new ByteWriter(0)
    this.walk.close()
  }

  private endChunk(): void {
    this.chunks.push(this.out.toBytes())
    this.byteCount += this.out.position
    this.out.reset()
  }
}
