// Writes the nodes of a backup: the tree as it was at one zxid, while it keeps changing. A node is copied before it changes or is
// deleted, unless it has been written already. Memory use is therefore proportional to the nodes that change during the backup.
//
// A copy cannot be written immediately, because snapshots must be in preorder. The copy of a deleted node is kept with its
// parent, and written after the parent's other children.

import { ByteWriter } from '@tskeeper/protocol/server'
import { DATA_LENGTH, PARENT } from '../nodes/node-fields.ts'
import type { DataTree } from '../tree/data-tree.ts'
import { nodesBelow, PointInTimeWalk } from '../tree/point-in-time-walk.ts'
import type { TreeChangeListener } from '../tree/tree-interfaces.ts'
import { NODE_FIXED_BYTES, writeSnapshotNode } from './snapshot-cursor.ts'

/** The estimated heap overhead of one copy. */
const COPY_OVERHEAD_BYTES = 256

/** The backup cannot be completed. The tree and its files are not affected. */
export class BackupAbortedError extends Error {
  constructor(reason: string) {
    super(`the backup was aborted: ${reason}`)
    this.name = 'BackupAbortedError'
  }
}

/**
 * Called for each copy. Returns null to allow it, or the reason why there is no memory for it. `totalBytes` is the size of all
 * copies so far.
 */
export type BackupMemoryCheck = (bytes: number, totalBytes: number) => string | null

export class BackupCursor implements TreeChangeListener {
  private readonly tree: DataTree
  /** The ACL id written for nodes whose ACL is missing. See `SnapshotStart`. */
  private readonly placeholderId: number
  private readonly allowance: BackupMemoryCheck
  private readonly walk: PointInTimeWalk
  /** Copies of the nodes that changed before they were written, by node number. */
  private readonly changed: Map<number, Uint8Array> = new Map()
  /** Copies of deleted subtrees, by their parent's node number. */
  private readonly deleted: Map<number, Copies> = new Map()
  /** The last visited node and its ancestors, root first. */
  private readonly open: number[]
  /** The copies to write next. */
  private readonly ready = new Copies()
  /** The output buffer, set only during `writeNodes`. Between those calls, the walk visits only nodes that are about to be deleted. */
  private out: ByteWriter | null = null
  private isWalking = true
  private copiedBytes = 0
  private failure: BackupAbortedError | null = null

  /** Must not be called while a transaction is half applied. */
  constructor(tree: DataTree, placeholderId: number, allowance: BackupMemoryCheck) {
    this.tree = tree
    this.placeholderId = placeholderId
    this.allowance = allowance
    // Every node is in the range, so `has` need not walk up to the root.
    const range = { ...nodesBelow(tree, tree.root, true), has: () => true }
    this.walk = new PointInTimeWalk(tree, range, (node) =>
      this.out === null ? this.keepDeleted(node) : this.write(node, this.out),
    )
    tree.addCursor(this)
    this.open = [tree.root]
    this.ready.push(this.copyOf(tree.root))
  }

  /** Appends nodes until `out` has grown by about `byteCount`; true when there are no more. Throws `BackupAbortedError`. */
  writeNodes(out: ByteWriter, byteCount: number): boolean {
    let enough = out.position + byteCount
    this.out = out
    while (out.position < enough && (this.isWalking || !this.ready.isEmpty)) {
      const start = out.position
      if (!this.ready.isEmpty) out.writeBytes(this.ready.shift())
      else if (!this.walk.advance()) this.endWalk()
      // Nodes created after the backup began are skipped. Count them towards `byteCount` anyway, because skipping also takes time.
      if (out.position === start) enough -= NODE_FIXED_BYTES
    }
    this.out = null
    if (this.failure !== null) throw this.failure
    return !this.isWalking && this.ready.isEmpty
  }

  close(): void {
    this.stopWalking()
    this.changed.clear()
    this.deleted.clear()
    this.ready.clear()
  }

  private endWalk(): void {
    while (this.open.length > 0) this.leaveSubtree()
    this.stopWalking()
  }

  private stopWalking(): void {
    this.isWalking = false
    this.walk.close()
    this.tree.removeCursor(this)
  }

  private write(node: number, out: ByteWriter): void {
    const { tree, open, ready } = this
    const parent = tree.nodes.getInt(node, PARENT)
    while (open.length > 1 && open.at(-1) !== parent) this.leaveSubtree()
    open.push(node)
    if (ready.isEmpty && !this.changed.has(node)) writeSnapshotNode(tree, node, this.placeholderId, out)
    else ready.push(this.takeCopy(node))
  }

  /** Closes the innermost open node, and queues the copies of its deleted children. */
  private leaveSubtree(): void {
    this.moveDeleted(this.open.pop() as number, this.ready)
  }

  private keepDeleted(node: number): void {
    const parent = this.tree.nodes.getInt(node, PARENT)
    const siblings = this.deleted.get(parent) ?? new Copies()
    this.deleted.set(parent, siblings)
    siblings.push(this.takeCopy(node))
    this.moveDeleted(node, siblings)
  }

  private moveDeleted(parent: number, to: Copies): void {
    const children = this.deleted.get(parent)
    if (children === undefined) return
    to.append(children)
    this.deleted.delete(parent)
  }

  private takeCopy(node: number): Uint8Array {
    const copy = this.changed.get(node) ?? this.copyOf(node)
    this.changed.delete(node)
    return copy
  }

  private copyOf(node: number): Uint8Array {
    const { nodes } = this.tree
    const out = new ByteWriter(NODE_FIXED_BYTES + nodes.pathLength(node) + nodes.getInt(node, DATA_LENGTH))
    writeSnapshotNode(this.tree, node, this.placeholderId, out)
    const bytes = out.bytes.length + COPY_OVERHEAD_BYTES
    this.copiedBytes += bytes
    const shortage = this.allowance(bytes, this.copiedBytes)
    if (shortage !== null) this.abort(`there is no memory for copies of the nodes that change meanwhile: ${shortage}`)
    return out.written()
  }

  /** Aborts the backup. The tree may be in the middle of a change, so the error is thrown later, by `writeNodes`. */
  private abort(reason: string): void {
    this.failure ??= new BackupAbortedError(reason)
    this.close()
  }

  nodeChanging(node: number): void {
    if (this.walk.isAhead(node) && !this.changed.has(node)) this.changed.set(node, this.copyOf(node))
  }

  nodeRemoved(node: number): void {
    if (this.open.at(-1) === node) this.leaveSubtree()
  }

  nodeRenumbered(node: number, successor: number): void {
    // Only leaf nodes are renumbered, so no descendants remain to be visited and the old number can be treated as removed.
    this.nodeRemoved(node)
    if (this.changed.has(node)) this.changed.set(successor, this.takeCopy(node))
  }

  nodeMoved(): void {
    this.abort('the server is still replaying transactions over a snapshot')
  }
}

interface Link {
  readonly bytes: Uint8Array
  next: Link | null
}

/** A linked queue that can append another queue in constant time. A deleted subtree may be thousands of levels deep. */
class Copies {
  private first: Link | null = null
  private last: Link | null = null

  get isEmpty(): boolean {
    return this.first === null
  }

  push(bytes: Uint8Array): void {
    const link = { bytes, next: null }
    this.link(link, link)
  }

  append({ first, last }: Copies): void {
    if (first !== null) this.link(first, last)
  }

  private link(first: Link, last: Link | null): void {
    if (this.last === null) this.first = first
    else this.last.next = first
    this.last = last
  }

  /** Removes and returns the first copy. The queue must not be empty. */
  shift(): Uint8Array {
    const { bytes, next } = this.first as Link
    this.first = next
    if (next === null) this.last = null
    return bytes
  }

  clear(): void {
    this.first = null
    this.last = null
  }
}
