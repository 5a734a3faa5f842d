import type { ByteWriter } from '@tskeeper/protocol/server'
import type { MemoryLayoutChange } from '../lib/page-memory.ts'
import { finalizePathHash, updatePathHash } from '../lib/path-hash.ts'
import { PathIndex } from '../lib/path-index.ts'
import { NodeTable } from '../nodes/node-table.ts'
import { findNode, writeChildNames } from './read-operations.ts'

/** The root is the first record that a tree allocates. */
const ROOT = 1
const SLASH = 0x2f

/**
 * Reads a tree that another thread owns in shared memory. While that thread changes the tree, any call may return garbage or
 * throw. The caller must check afterwards that the tree's version has not changed.
 */
export class CrossThreadTreeReader {
  readonly nodes: NodeTable = new NodeTable()
  private readonly index = new PathIndex()
  private readonly seed: number

  /** `seed` is the tree's path hash seed. */
  constructor(seed: number) {
    this.seed = seed
  }

  adopt(change: MemoryLayoutChange): void {
    if (change.part === 'index') this.index.adopt(change)
    else this.nodes.adopt(change)
  }

  /** See `DataTree.find`. */
  find(path: DataView, start: number, length: number): number {
    if (length <= 1 && (length === 0 || path.getUint8(start) === SLASH)) return ROOT
    const hash = finalizePathHash(updatePathHash(this.seed, path, start, start + length))
    return findNode(this.index, this.nodes, hash, path, start, length)
  }

  writeChildNames(node: number, out: ByteWriter, bytesMax: number = Number.POSITIVE_INFINITY): void {
    writeChildNames(this.nodes, node, node === ROOT, out, bytesMax)
  }
}
