import { type Database, NodeField, WATCH_STANDARD, type Watcher } from '@tskeeper/core'
import { type ByteReader, EventType } from '@tskeeper/protocol/server'

/** The path lists of setWatches2, in wire order. setWatches has only the first three. */
const LISTS = ['data', 'exists', 'children', 'persistent', 'recursive'] as const

/**
 * Handles setWatches after a reconnect. A watch whose node has changed since the client's last zxid fires at once; the others are
 * set.
 */
export class SetWatchesHandler {
  private readonly database: Database
  private readonly watcher: Watcher
  private readonly input: ByteReader
  private readonly since: number
  private list = -1
  private leftInList = 0
  private left: number

  /** `pathCount` is the result of `countWatchedPaths` for `input`. */
  constructor(database: Database, watcher: Watcher, input: ByteReader, pathCount: number) {
    this.database = database
    this.watcher = watcher
    this.input = input
    this.left = pathCount
    // After a restore, the zxids that the client has seen say nothing about the data: every watched node counts as changed.
    const reported = input.readNumber()
    this.since = reported < database.restoredAt ? -1 : reported
  }

  /** Renews up to `countMax` watches. Returns true when none is left. */
  step(countMax: number): boolean {
    const { input } = this
    for (let count = 0; count < countMax && this.left > 0; count++) {
      for (; this.leftInList === 0; this.list++) this.leftInList = input.readCount(4)
      this.leftInList--
      this.left--
      const length = input.readSlice()
      this.renew(input.sliceStart, length)
    }
    return this.left === 0
  }

  private renew(start: number, length: number): void {
    const { watcher, input } = this
    const { tree, watches } = this.database
    const kind = LISTS[this.list]
    if (kind === 'persistent' || kind === 'recursive') {
      watches.addPersistent(watcher, input, start, length, kind === 'recursive')
      return
    }
    const node = tree.find(input.view, start, length)
    const missed = this.missedEvent(node)
    if (missed !== null) {
      // As with a live event, the watch is used up even if the ACL hides the event. A deletion is always sent: `exists` reports a missing
      // node to everybody, and a client that waits for a lock depends on the event.
      if (node === 0 || watcher.mayRead(tree.nodes.getInt(node, NodeField.ACL_ID)))
        watches.notifyNow(watcher, missed, input, start, length)
    } else if (kind === 'children') watches.addChild(watcher, input, start, length, WATCH_STANDARD)
    else watches.addData(watcher, input, start, length, WATCH_STANDARD)
  }

  private missedEvent(node: number): number | null {
    const { nodes } = this.database.tree
    const kind = LISTS[this.list]
    if (kind === 'exists') return node === 0 ? null : EventType.nodeCreated
    if (node === 0) return EventType.nodeDeleted
    if (kind === 'data') return nodes.getNumber(node, NodeField.MZXID) > this.since ? EventType.nodeDataChanged : null
    return nodes.getNumber(node, NodeField.PZXID) > this.since ? EventType.nodeChildrenChanged : null
  }
}

/** Counts the paths of a request without consuming it. Returns -1 if a list or a path is null. */
export function countWatchedPaths(input: ByteReader, hasPersistent: boolean): number {
  const begin = input.position
  input.readNumber()
  let total = 0
  for (let list = 0; list < (hasPersistent ? LISTS.length : 3); list++) {
    const count = input.readCount(4)
    if (count < 0) return -1
    for (let i = 0; i < count; i++) if (input.readSlice() < 0) return -1
    total += count
  }
  input.position = begin
  return total
}
