// A transaction with thousands of changes is applied in steps, and clients are served in between. It stays atomic for them:
//
//   1. The first steps change nothing. They collect the paths that the transaction touches.
//   2. From the first change to the last, reads of these paths wait. All other nodes are the same before and after the transaction.
//   3. The last zxid rises with the last step. No other transaction is applied until then, and snapshots halt.

import { type ByteReader, ErrorCode, Op, TXN_HEADER_SIZE, txnType } from '@tskeeper/protocol/server'
import type { ByteArea } from '../lib/byte-area.ts'
import { PathIndex } from '../lib/path-index.ts'
import { type Steps, YIELD_TO_EVENT_LOOP } from '../lib/stepwise-work.ts'
import { PARENT, PATH_HASH } from '../nodes/node-fields.ts'
import { type DataTree, parentPathLength } from '../tree/data-tree.ts'
import { CHANGE_COST_IN_NODE_VISITS } from '../tree/read-operations.ts'
import { isBelowZookeeperNode } from '../tree/reserved-paths.ts'
import type { Watcher } from '../watch/watcher.ts'
import type { DatabaseState } from './database-state.ts'
import { applyCloseSession } from './session-end.ts'

/** The number of steps in one slice of `DataTree.sliceNodes` nodes. */
const STEPS_PER_SLICE = 8
/** A transaction is long if it takes more slices than this. */
const SHORT_SLICES_MAX = 2

/** The number of a multi's ops, or of the nodes that a closeSession deletes; 0 for other transactions. */
export function changeCountOf(tree: DataTree, view: DataView, start: number): number {
  const type = txnType(view, start)
  if (type === Op.multi) return view.getInt32(start + TXN_HEADER_SIZE)
  return type === Op.closeSession ? ephemeralCountOf(tree, view.getBigInt64(start)) : 0
}

export function ephemeralCountOf(tree: DataTree, sessionId: bigint): number {
  return tree.ephemerals.get(sessionId)?.size ?? 0
}

/** Whether this many changes take too long for one turn of the event loop. */
export function isLongTransaction(tree: DataTree, changeCount: number): boolean {
  return changeCount * CHANGE_COST_IN_NODE_VISITS > SHORT_SLICES_MAX * tree.sliceNodes
}

export function changesPerStep(tree: DataTree): number {
  return Math.ceil(tree.sliceNodes / STEPS_PER_SLICE / CHANGE_COST_IN_NODE_VISITS)
}

export class LongTransaction {
  private readonly database: DatabaseState
  private readonly tree: DataTree
  private readonly reader: ByteReader
  /** The hashes of the paths whose data, Stat or children the transaction changes. */
  private readonly touched = new PathIndex()
  /** False while the paths are being collected. */
  private isChanging = false
  private readonly eventSerial: number

  /** `reader` is the database's reader, positioned after the header. */
  constructor(database: DatabaseState, reader: ByteReader) {
    this.database = database
    this.tree = database.tree
    this.reader = reader
    this.eventSerial = database.watches.eventSerial
  }

  /** Whether a read of this path could see a part of the transaction. */
  touches({ bytes, view }: ByteArea, start: number, length: number): boolean {
    if (!this.isChanging) return false
    // Paths below /zookeeper always count as touched, because any change may alter a quota's usage node.
    return isBelowZookeeperNode(bytes, start, length) || this.touched.first(this.tree.readers.hashOf(view, start, length)) !== 0
  }

  /**
   * Whether the watcher may have received an event of this transaction. If so, a reply sent now would have an older zxid than the
   * event.
   */
  hasNotified(watcher: Watcher): boolean {
    this.database.watches.catchUp(watcher)
    return watcher.lastEventSerial > this.eventSerial
  }

  /** Applies the transaction. The result is the error code for the client. */
  steps(timeMs: number): Steps<number> {
    return this.database.type === Op.multi ? this.applyMulti(timeMs) : this.applySessionEnd()
  }

  private *applyMulti(timeMs: number): Steps<number> {
    const { multi, appliedZxid } = this.database
    const count = multi.begin(true)
    if (!multi.hasFailed) yield* this.collectOpPaths(count)
    do yield
    while (multi.advance(changesPerStep(this.tree), appliedZxid, timeMs))
    return multi.code
  }

  private *collectOpPaths(count: number): Steps {
    const { reader, tree } = this
    const begin = reader.position
    const step = changesPerStep(tree)
    for (let index = 0; index < count; index++) {
      if (index % step === 0) yield
      const type = reader.readInt()
      const length = Math.max(reader.readSlice(), 0)
      const next = reader.position
      // The records of all changes begin with their path.
      reader.position = next - length
      const pathLength = Math.max(reader.readSlice(), 0)
      const { view, sliceStart } = reader
      reader.position = next
      if (type === Op.check) continue
      this.touch(tree.readers.hashOf(view, sliceStart, pathLength))
      if (type === Op.setData) continue
      this.touch(tree.readers.hashOf(view, sliceStart, Math.max(parentPathLength(view, sliceStart, pathLength), 0)))
    }
    reader.position = begin
    this.isChanging = true
  }

  private *applySessionEnd(): Steps<number> {
    const { database, tree } = this
    // Wait for long reads to finish, or the first change would force them to read all remaining paths at once. No new long read
    // starts meanwhile.
    while (tree.readers.count > 0 && !(yield YIELD_TO_EVENT_LOOP));
    yield* this.collectOwnedPaths(database.sessionId)
    yield* applyCloseSession(database, this.reader, changesPerStep(tree))
    return ErrorCode.OK
  }

  private *collectOwnedPaths(owner: bigint): Steps {
    const { nodes, ephemerals } = this.tree
    const step = changesPerStep(this.tree)
    let count = 0
    for (const node of ephemerals.get(owner) ?? []) {
      if (count++ % step === 0) yield
      this.touch(nodes.getInt(node, PATH_HASH))
      this.touch(nodes.getInt(nodes.getInt(node, PARENT), PATH_HASH))
    }
    this.isChanging = true
  }

  private touch(hash: number): void {
    if (this.touched.first(hash) === 0) this.touched.add(hash, 1)
  }
}
