// The two kinds of observation that a `WatchedCache` can keep in memory.

import type { NodeValue, Observation, Stat, TreeObservation, ZooKeeper } from '@tskeeper/client'
import { THROWS_IF_TOO_LARGE_OPTION } from '@tskeeper/client/internal/recipe-hooks'
import { parentPathOf } from '../nodes/directory.ts'

const THROWING = { [THROWS_IF_TOO_LARGE_OPTION]: true }

/** Observes a path, and compares observations. */
export interface ObservationSource<O> {
  observe(zk: ZooKeeper, path: string, signal: AbortSignal): AsyncIterable<O>
  /** The Stat of the node at `path` in an observation. */
  statOf(observation: O, path: string): Stat | undefined
  /** Whether the observation may show a node at `path` as missing although it is only unreadable. */
  mayHideRefusal(observation: O, path: string): boolean
  /** The paths of the children of `path` in an observation, or null if the source does not track them. */
  children(observation: O, path: string): ReadonlySet<string> | null
  /** Called with each observation that the cache publishes to its readers. */
  published?(observation: O): void
  /** Adapts the first result of a restarted `observe` so that it follows `last`. The result's `gap` is false if nothing changed. */
  resume(last: O, first: O): O
}

export const NODE_OBSERVATION_SOURCE: ObservationSource<Observation<NodeValue>> = {
  observe: (zk, path, signal) => zk.observe(path, { ...THROWING, signal, resume: false }),
  statOf: ({ value }) => value?.stat,
  mayHideRefusal: () => false,
  children: () => null,
  resume: (last, { value }) => ({ value, gap: last.value?.stat.mzxid !== value?.stat.mzxid }),
}

/** Creates a source that observes a subtree. It is stateful, so each cache needs its own. */
export function createTreeObservationSource(): ObservationSource<TreeObservation> {
  // The last published mzxid of each node. Kept separately, because the observer updates the last observation's map in place.
  const mzxids = new Map<string, bigint>()
  return {
    observe: (zk, path, signal) => zk.observeTree(path, { ...THROWING, signal }),
    statOf: ({ nodes }, path) => nodes.get(path)?.stat,
    mayHideRefusal: ({ nodes }, path) => !nodes.has(path),
    children: ({ nodes }, path) =>
      new Set([...nodes.keys()].filter((node) => node !== path && (parentPathOf(node) || '/') === path)),
    published({ nodes, changed }) {
      for (const path of changed) {
        const value = nodes.get(path)
        if (value === undefined) mzxids.delete(path)
        else mzxids.set(path, value.stat.mzxid)
      }
    },
    resume(_last, { nodes }) {
      const paths = [...new Set([...mzxids.keys(), ...nodes.keys()])]
      const changed = paths.filter((path) => mzxids.get(path) !== nodes.get(path)?.stat.mzxid)
      return { nodes, changed, gap: changed.length > 0 }
    },
  }
}
