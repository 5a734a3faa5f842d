// Caches the encoded children of recently listed nodes: walking a thousand children costs more than copying their names. The main thread
// and each I/O thread have one cache each.

import { type ByteArea, byteAreaOf, type CrossThreadTreeReader, type DataTree, NodeField, nodesBelow } from '@tskeeper/core'
import type { ByteWriter } from '@tskeeper/protocol/server'
import { IncrementalNodeList } from './incremental-node-list.ts'

/** Shorter lists are not cached, because building them is as fast as looking them up. */
const CHILD_COUNT_MIN = 16
/** A completed incremental child list of up to this size is copied into the reply. A larger one is sent over several turns. */
const COPIED_BYTES_MAX = 512 * 1024

/**
 * A child list that exceeds this size is built in slices, so that the memory guard can stop it. Even a few names can exceed this size if
 * they are long. The size is below the limit of Apache's Java client, because only sliced lists are checked against that limit.
 */
export const UNSLICED_CHILD_LIST_BYTES_MAX = 1_000_000

export interface ChildrenCacheLimits {
  /** 0 or less turns the cache off. */
  readonly countMax: number
  /** The limit on all cached names and paths together. */
  readonly bytesMax: number
}

interface CachedList {
  // Identifies the node. Record numbers are reused and the nodes of one multi share a czxid, so the path is needed too.
  readonly path: ByteArea
  readonly czxid: number
  // Identifies the state of the node's children. The cversion alone is not enough, because it repeats once the sequence counter
  // is exhausted. The pzxid rises with every delete.
  readonly cversion: number
  readonly pzxid: number
  readonly names: Uint8Array | IncrementalNodeList
  /** Counted in `ChildrenCache.byteCount`. */
  byteCount: number
}

export class ChildrenCache {
  byteCount = 0
  private readonly tree: DataTree | CrossThreadTreeReader
  private readonly limits: ChildrenCacheLimits
  /** The cached child lists by the node's record number, oldest first. */
  private readonly lists: Map<number, CachedList> = new Map()

  constructor(tree: DataTree | CrossThreadTreeReader, limits: ChildrenCacheLimits) {
    this.tree = tree
    this.limits = limits
  }

  /** Appends the children's names, or nothing if they exceed `UNSLICED_CHILD_LIST_BYTES_MAX`. Returns true if it cached a new list. */
  write(node: number, out: ByteWriter): boolean {
    const { tree, limits } = this
    const isWanted = limits.countMax > 0 && tree.nodes.getInt(node, NodeField.CHILD_COUNT) >= CHILD_COUNT_MIN
    const cached = isWanted ? this.find(node) : null
    if (cached instanceof Uint8Array) {
      out.writeBytes(cached)
      return false
    }
    const begin = out.position
    tree.writeChildNames(node, out, UNSLICED_CHILD_LIST_BYTES_MAX)
    if (!isWanted || out.position === begin || out.position - begin > limits.bytesMax) return false
    // A copy, because the output buffer is reused.
    const names = new Uint8Array(out.bytes.subarray(begin, out.position))
    this.count(this.add(node, names), names.length)
    return true
  }

  /** Like `write`, for the main thread. A list that takes several turns to build or send is returned instead of appended. */
  writeOrDefer(tree: DataTree, node: number, out: ByteWriter): IncrementalNodeList | null {
    const count = tree.nodes.getInt(node, NodeField.CHILD_COUNT)
    const begin = out.position
    if (count <= tree.sliceNodes) this.write(node, out)
    if (out.position > begin) return null
    const cached = this.find(node)
    if (!(cached instanceof IncrementalNodeList) || cached.isGivenUp) return this.beginLongList(tree, node)
    if (!cached.isComplete || cached.byteCount > COPIED_BYTES_MAX) return cached
    for (const chunk of cached.chunks) out.writeBytes(chunk)
    return null
  }

  /** Removes a cached list. An I/O thread calls this if the tree changed while it built the list. */
  forget(node: number): void {
    this.byteCount -= this.lists.get(node)?.byteCount ?? 0
    this.lists.delete(node)
  }

  private find(node: number): Uint8Array | IncrementalNodeList | null {
    const list = this.lists.get(node)
    return list !== undefined && this.isCurrent(node, list) ? list.names : null
  }

  private isCurrent(node: number, { path, czxid, cversion, pzxid }: CachedList): boolean {
    const { nodes } = this.tree
    return (
      nodes.getInt(node, NodeField.CVERSION) === cversion &&
      nodes.getNumber(node, NodeField.PZXID) === pzxid &&
      nodes.getNumber(node, NodeField.CZXID) === czxid &&
      nodes.hasPath(node, path.view, 0, path.bytes.length)
    )
  }

  private beginLongList(tree: DataTree, node: number): IncrementalNodeList {
    const prefixLength = tree.nodes.pathLength(node) + 1
    const names = new IncrementalNodeList(tree, nodesBelow(tree, node, false), (child, out) => {
      tree.nodes.writeName(child, prefixLength, out)
      return true
    })
    const list = this.add(node, names)
    names.onComplete = () => {
      if (this.lists.get(node) === list) this.count(list, names.byteCount)
    }
    // Keep at least one list even if the cache is off. Replies must share an unfinished list, because one multiRead may ask for
    // it thousands of times.
    this.evict(Math.max(this.limits.countMax, 1))
    return names
  }

  private add(node: number, names: Uint8Array | IncrementalNodeList): CachedList {
    const { nodes } = this.tree
    const list: CachedList = {
      path: byteAreaOf(nodes.pathBytes(node)),
      czxid: nodes.getNumber(node, NodeField.CZXID),
      cversion: nodes.getInt(node, NodeField.CVERSION),
      pzxid: nodes.getNumber(node, NodeField.PZXID),
      names,
      byteCount: 0,
    }
    this.forget(node)
    this.lists.set(node, list)
    return list
  }

  /** Accounts for the size of a finished list. */
  private count(list: CachedList, nameBytes: number): void {
    list.byteCount = list.path.bytes.length + nameBytes
    this.byteCount += list.byteCount
    this.evict(this.limits.countMax)
  }

  private evict(countMax: number): void {
    for (const oldest of this.lists.keys()) {
      if (this.lists.size <= countMax && this.byteCount <= this.limits.bytesMax) return
      this.forget(oldest)
    }
  }
}
