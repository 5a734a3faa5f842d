import { childPath } from '@tskeeper/protocol'
import type { Chroot } from '../chroot.ts'
import { isZooKeeperError } from '../errors.ts'
import type { Operation } from '../operations/operation.ts'
import { exists, getChildren, getData } from '../operations/read-operations.ts'
import type { ReadableValue, TreeObservation } from '../results.ts'
import type { Session } from '../session/session.ts'
import { withJson } from '../to-json.ts'
import type { WatchEvent, WatchFn } from '../watch/watch-event.ts'
import { isSameNode } from './observed-node.ts'
import type { ObservedSubject } from './observer.ts'

/** The most reads in flight. */
const BATCH = 500

/** Changes not yet delivered to the consumer. They are kept if a read fails halfway. */
interface Changes {
  readonly paths: Set<string>
  hasGap: boolean
}

/**
 * Observes a subtree. The whole subtree is walked at the start and after a gap. Otherwise only the nodes named by events are
 * read.
 */
export class ObservedTree implements ObservedSubject<TreeObservation> {
  readonly path: string
  readonly serverPath: string
  readonly mode = 'persistent-recursive'
  readonly #session: Session
  readonly #chroot: Chroot
  readonly #nodes = withJson(new Map<string, ReadableValue>())
  /** The paths to read again, relative to the chroot. */
  #dirty = new Set<string>()
  #changes: Changes = { paths: new Set(), hasGap: false }
  #mustWalk = true
  /** A node was deleted before the client could read its last value. */
  #hasLostValue = false
  #isFirst = true

  constructor(session: Session, path: string, chroot: Chroot) {
    this.#session = session
    this.#chroot = chroot
    this.path = path
    this.serverPath = chroot.toServer(path)
  }

  onEvent(event: WatchEvent): boolean {
    if (event.type === 'deleted' && this.#dirty.has(event.path)) this.#hasLostValue = true
    if (event.type === 'gap') this.#mustWalk = true
    else this.#dirty.add(event.path)
    return true
  }

  async refresh(oneShot: WatchFn | null): Promise<TreeObservation | null> {
    const dirty = [...this.#dirty]
    this.#dirty = new Set()
    const mustWalk = this.#mustWalk
    this.#mustWalk = false
    // One-shot watches miss nodes that are created and deleted between an event and the next read.
    const mayHaveMissed = mustWalk || this.#hasLostValue || oneShot !== null
    this.#hasLostValue = false
    try {
      // Only `exists` can set a watch on a missing node.
      if (oneShot !== null) await orNull(this.#session.request(exists, this.path, this.serverPath, undefined, oneShot))
      if (mustWalk) await this.#walk(oneShot)
      else if (oneShot === null) await this.#readAll(dirty, null)
      else await this.#readWithNewChildren(dirty, oneShot)
    } catch (error) {
      // The dirty paths were cleared above, so the next attempt must walk the whole tree.
      this.#mustWalk = true
      throw error
    }
    const { paths, hasGap } = this.#changes
    this.#changes = { paths: new Set(), hasGap: false }
    const isFirst = this.#isFirst
    this.#isFirst = false
    if (!isFirst && paths.size === 0) return null
    return { nodes: this.#nodes, changed: [...paths], gap: !isFirst && (mayHaveMissed || hasGap) }
  }

  async #walk(oneShot: WatchFn | null): Promise<void> {
    const seen = new Set<string>()
    for (let level = [this.path]; level.length > 0;) {
      const parents = await this.#readAll(level, oneShot)
      for (const path of parents) seen.add(path)
      level = await this.#childrenOf(parents, oneShot)
    }
    for (const path of this.#nodes.keys()) if (!seen.has(path)) this.#take(path, null)
  }

  /** Reads the paths and their new descendants, because one-shot watches report a new node only as a change of its parent. */
  async #readWithNewChildren(paths: readonly string[], oneShot: WatchFn): Promise<void> {
    for (let level = paths; level.length > 0;) {
      const children = await this.#childrenOf(await this.#readAll(level, oneShot), oneShot)
      level = children.filter((path) => !this.#nodes.has(path))
    }
  }

  async #childrenOf(parents: readonly string[], oneShot: WatchFn | null): Promise<string[]> {
    const paths: string[] = []
    for (let start = 0; start < parents.length; start += BATCH) {
      const batch = parents.slice(start, start + BATCH)
      const lists = await Promise.all(batch.map((path) => this.#read(getChildren, path, oneShot)))
      lists.forEach((names, index) => {
        for (const name of names ?? []) paths.push(childPath(batch[index] as string, name))
      })
    }
    return paths
  }

  /** Reads the nodes, and returns the paths of those that exist. */
  async #readAll(paths: readonly string[], oneShot: WatchFn | null): Promise<string[]> {
    for (let start = 0; start < paths.length; start += BATCH) {
      const batch = paths.slice(start, start + BATCH)
      const values = await Promise.all(batch.map((path) => this.#read(getData, path, oneShot)))
      values.forEach((value, index) => this.#take(batch[index] as string, value))
    }
    return paths.filter((path) => this.#nodes.has(path))
  }

  #read<T>(operation: Operation<undefined, T>, path: string, oneShot: WatchFn | null): Promise<T | null> {
    return orNull(this.#session.request(operation, path, this.#chroot.toServer(path), undefined, oneShot))
  }

  #take(path: string, value: ReadableValue | null): void {
    const last = this.#nodes.get(path)
    if (value === null) {
      if (!this.#nodes.delete(path)) return
    } else {
      if (last !== undefined && isSame(last, value)) return
      this.#nodes.set(path, value)
      if (!isNext(last, value)) this.#changes.hasGap = true
    }
    this.#changes.paths.add(path)
  }
}

/** Whether the node is unchanged. Also compares mzxid, because after a restore the same version can have other data. */
function isSame(last: ReadableValue, value: ReadableValue): boolean {
  return isSameNode(last, value) && last.stat.mzxid === value.stat.mzxid && last.stat.version === value.stat.version
}

/** Whether `value` directly follows `last`: it is a new, unmodified node, or the next version of the same node. */
function isNext(last: ReadableValue | undefined, value: ReadableValue): boolean {
  if (last === undefined) return value.stat.version === 0
  return isSameNode(last, value) && value.stat.version === last.stat.version + 1
}

/** Treats deleted and unreadable nodes as absent from the tree. */
async function orNull<T>(request: Promise<T>): Promise<T | null> {
  try {
    return await request
  } catch (error) {
    if (isZooKeeperError(error, 'NO_NODE') || isZooKeeperError(error, 'NO_AUTH')) return null
    throw error
  }
}
