// Follows the children of a node, and gives a snapshot after each change without copying them.
//
// A snapshot is an earlier copy of the children (the base) and a prefix of the log of changes since. The mirror starts a new base when
// the log outweighs it. So a change takes constant time on average, and a snapshot that a program keeps holds no more than one log.

import type { NodeValue, TreeObservation, ZooKeeper } from '@tskeeper/client'
import { withJson } from '@tskeeper/client/internal/to-json'
import { createTreeObservationSource } from './observation-sources.ts'
import { WatchedCache } from './watched-cache.ts'

/** The log keeps outdated data alive, so this many bytes weigh as much as one child. */
const BYTES_PER_CHILD = 256

/** A child's value before and after a change. Undefined where it does not exist. */
interface ChildChange {
  readonly name: string
  readonly before: NodeValue | undefined
  readonly after: NodeValue | undefined
}

export interface ChildrenState {
  readonly snapshot: ChildrenSnapshot
  readonly gap: boolean
}

/** The children at one moment. */
export class ChildrenSnapshot {
  static readonly EMPTY: ChildrenSnapshot = new ChildrenSnapshot(new Map(), [])
  readonly #base: ReadonlyMap<string, NodeValue>
  /** Shared with later snapshots, whose changes follow the first `#changeCount`. */
  readonly #log: readonly ChildChange[]
  readonly #changeCount: number
  #children: ReadonlyMap<string, NodeValue> | null = null

  constructor(base: ReadonlyMap<string, NodeValue>, log: readonly ChildChange[]) {
    this.#base = base
    this.#log = log
    this.#changeCount = log.length
  }

  /** Built at the first read. */
  get children(): ReadonlyMap<string, NodeValue> {
    if (this.#children !== null) return this.#children
    const children = withJson(new Map(this.#base))
    for (const change of this.#log.slice(0, this.#changeCount)) apply(children, change)
    return (this.#children = children)
  }

  /** The children that differ from an earlier snapshot, each once. */
  changesSince(earlier: ChildrenSnapshot): ChildChange[] {
    const changes = new Map<string, ChildChange>()
    if (earlier.#log === this.#log) {
      for (const change of this.#log.slice(earlier.#changeCount, this.#changeCount))
        changes.set(change.name, { ...change, before: (changes.get(change.name) ?? change).before })
    } else {
      for (const [name, before] of earlier.children) changes.set(name, { name, before, after: undefined })
      for (const [name, after] of this.children) changes.set(name, { name, before: changes.get(name)?.before, after })
    }
    return [...changes.values()].filter(({ before, after }) => before !== after)
  }
}

export class ChildrenMirror {
  readonly cache: WatchedCache<TreeObservation, ChildrenState>
  readonly #prefix: string
  readonly #children = new Map<string, NodeValue>()
  /** The observer's map, which it updates in place. An observer that was started again has a new one. */
  #nodes: TreeObservation['nodes'] | null = null
  #base: ReadonlyMap<string, NodeValue> = new Map()
  #log: ChildChange[] = []
  #logWeight = 0

  /** Starts watching immediately. */
  constructor(zk: ZooKeeper, path: string) {
    this.#prefix = `${path}/`
    this.cache = new WatchedCache(zk, path, createTreeObservationSource(), (tree) => this.#update(tree))
  }

  get snapshot(): ChildrenSnapshot {
    return this.cache.current?.snapshot ?? ChildrenSnapshot.EMPTY
  }

  get(name: string): NodeValue | undefined {
    return this.#children.get(name)
  }

  #update({ nodes, changed, gap }: TreeObservation): ChildrenState {
    const isNew = nodes !== this.#nodes
    this.#nodes = nodes
    if (isNew) this.#children.clear()
    for (const path of isNew ? nodes.keys() : changed) {
      if (!path.startsWith(this.#prefix) || path.includes('/', this.#prefix.length)) continue
      const name = path.slice(this.#prefix.length)
      const change = { name, before: this.#children.get(name), after: nodes.get(path) }
      apply(this.#children, change)
      if (isNew) continue
      this.#log.push(change)
      this.#logWeight += 1 + (change.before?.data.length ?? 0) / BYTES_PER_CHILD
    }
    if (isNew || this.#logWeight > this.#children.size) {
      this.#base = new Map(this.#children)
      this.#log = []
      this.#logWeight = 0
    }
    return { snapshot: new ChildrenSnapshot(this.#base, this.#log), gap }
  }
}

/** Makes a view with getters print their values. The method is not enumerable, so the view still compares as a plain object. */
export function printingGetters<T extends object>(view: T): T {
  return Object.defineProperty(view, Symbol.for('nodejs.util.inspect.custom'), { value: () => ({ ...view }) })
}

function apply(children: Map<string, NodeValue>, { name, after }: ChildChange): void {
  if (after === undefined) children.delete(name)
  else children.set(name, after)
}
