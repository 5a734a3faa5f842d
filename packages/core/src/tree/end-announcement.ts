// Tells watchers of the nodes that went with a large session, in slices. For a client it is as if that had happened in the transaction:
//
//   - Each watcher keeps a place in its output for these events. Later replies and events wait behind it.
//   - Watches that are set later do not fire: before anybody uses the path of such a node, the node has its turn.
//
// A watcher with few watches is looked at by itself, so that it need not wait for all nodes.

import type { ByteArea } from '../lib/byte-area.ts'
import type { WatchTable } from '../watch/watch-table.ts'
import { type EventPlace, WATCH_PERSISTENT, WATCH_RECURSIVE, type Watcher } from '../watch/watcher.ts'
import type { DataTree } from './data-tree.ts'
import type { EndedSession } from './gone-nodes.ts'
import { ACL_ID, FLAG_GONE, OWNER, PARENT, PATH_HASH, PATH_REF } from './node-fields.ts'
import { areChildrenWatched } from './owned-deletion.ts'
import { ROOT_PATH } from './reserved-paths.ts'

/** Passing a node that nobody watches takes about this part of the time of an event. */
const UNWATCHED_COST = 0.125

export class EndAnnouncement {
  readonly session: EndedSession
  /** Those who watched something when the session ended, and may have more to hear. */
  readonly waiting: Map<Watcher, EventPlace>
  private readonly tree: DataTree
  private readonly watches: WatchTable
  private readonly zxid: number
  /** Watchers that were not looked at by themselves yet. */
  private readonly unseen: Iterator<Watcher, unknown>
  /** Parents of whose every child somebody hears; true once one of the children has had its turn. */
  private readonly watchedParents: Map<number, boolean> = new Map()
  /** The next node's place in the session's list. */
  private next = 0
  /** Work of the slice in hand, in events. */
  private cost = 0

  constructor(tree: DataTree, watches: WatchTable, session: EndedSession, zxid: number) {
    this.tree = tree
    this.watches = watches
    this.session = session
    this.zxid = zxid
    session.isKept = true
    this.waiting = watches.keepPlaces()
    this.unseen = this.waiting.keys()
    for (const { parent } of session.totals.families.values()) this.tellOfParent(parent)
  }

  /** The parent's first event cannot wait: it uses up watches that the next transaction might fire. */
  private tellOfParent(parent: number): void {
    const { tree, watches, zxid } = this
    if (!areChildrenWatched(tree, watches, parent)) return
    const { nodes } = tree
    const ref = nodes.getUint(parent, PATH_REF)
    const aclId = nodes.getInt(parent, ACL_ID)
    if (parent === tree.root) watches.childrenChanged(ROOT_PATH, 0, 0, zxid, aclId)
    else watches.childrenChanged(nodes.slabs.chunk(ref), nodes.slabs.offset(ref), nodes.pathLength(parent), zxid, aclId)
    if (areChildrenWatched(tree, watches, parent)) this.watchedParents.set(parent, false)
  }

  /** Does the work of about so many events. True when everybody has heard everything. */
  step(costMax: number): boolean {
    this.cost = 0
    while (this.cost < costMax / 2) {
      const { value: watcher, done } = this.unseen.next()
      if (done === true) break
      this.cost++
      if (this.tellWatcher(watcher, costMax)) this.release(watcher)
    }
    this.tellNodes(costMax)
    for (const watcher of this.waiting.keys()) {
      if (this.cost++ >= costMax) return false
      this.release(watcher)
    }
    this.session.isKept = false
    return true
  }

  tellAll(): void {
    this.tellNodes(Number.POSITIVE_INFINITY)
  }

  /** If a node of the session was at this path, it has its turn now. */
  tellAt(path: ByteArea, start: number, length: number): void {
    const { tree, session } = this
    if (this.next >= session.owned.length) return
    for (const node of tree.recordsAt(tree.hashOf(path.view, start, length), path.view, start, length))
      if (tree.nodes.getLong(node, OWNER) === session.owner) this.tell(node)
  }

  /** Gives the nodes that it watches their turn. False if it may hear of others, too. */
  private tellWatcher(watcher: Watcher, countMax: number): boolean {
    return this.watches.visitAll(watcher, countMax, (path, start, length, modes) => {
      this.cost++
      if (this.watchedParents.size > 0 && (modes & (WATCH_PERSISTENT | WATCH_RECURSIVE)) !== 0) return false
      this.tellAt(path, start, length)
      return true
    })
  }

  private release(watcher: Watcher): void {
    const place = this.waiting.get(watcher)
    this.waiting.delete(watcher)
    place?.close()
  }

  private tellNodes(costMax: number): void {
    const { nodes } = this.tree
    const { owned } = this.session
    while (this.next < owned.length && this.cost < costMax && this.waiting.size > 0) {
      const node = owned[this.next++] as number
      this.cost += UNWATCHED_COST
      if (node === 0) continue
      if (this.watchedParents.has(nodes.getInt(node, PARENT)) || this.watches.mayWatch(nodes.getInt(node, PATH_HASH)))
        this.tell(node)
    }
  }

  private tell(node: number): void {
    const { watches, waiting, zxid } = this
    const { nodes } = this.tree
    if (nodes.hasFlag(node, FLAG_GONE)) return
    nodes.setFlag(node, FLAG_GONE, true)
    const ref = nodes.getUint(node, PATH_REF)
    const path = nodes.slabs.chunk(ref)
    const start = nodes.slabs.offset(ref)
    this.cost += 1 + watches.lateDeleted(waiting, path, start, nodes.pathLength(node), zxid, nodes.getInt(node, ACL_ID))
    const parent = nodes.getInt(node, PARENT)
    const isFurther = this.watchedParents.get(parent)
    if (isFurther === false) this.watchedParents.set(parent, true)
    if (isFurther === true)
      this.cost += watches.lateChildrenChanged(waiting, path, start, nodes.pathLength(parent), zxid, nodes.getInt(parent, ACL_ID))
  }
}
