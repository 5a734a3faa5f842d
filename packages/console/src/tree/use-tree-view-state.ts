import type { ChildrenReply, ChildView, StatView } from '@tskeeper/server/internal/admin/console/api'
import { useCallback, useEffect, useRef, useState } from 'preact/hooks'
import { apiGet, RequestError } from '../api/request.ts'
import {
  childNameOnPathTo,
  collapseBranch,
  type ExpandedNodes,
  isChildLoaded,
  pathsFromRoot,
  withChildren,
} from './expanded-nodes.ts'

const CHILDREN_PER_PAGE = 100
const REFRESH_MS = 3000
/** A refresh of large directories is expensive, so the pause after it lasts at least this many times as long. */
const PAUSE_FACTOR = 10
/** A refresh also takes long if the server hangs for a while. */
const PAUSE_MS_MAX = 15_000

/** The children that the user wants to see of an expanded node: the first `count` whose names contain `filter`. */
interface Listing {
  readonly filter: string
  readonly count: number
}

const FIRST_PAGE: Listing = { filter: '', count: CHILDREN_PER_PAGE }

export interface TreeViewState {
  readonly branches: ExpandedNodes
  readonly open: (path: string) => void
  readonly close: (path: string) => void
  /** Loads the next page of a node's children. */
  readonly extend: (path: string) => void
  readonly find: (path: string, filter: string) => void
  /** Reloads the children of an expanded node if its Stat shows that they have changed. */
  readonly compare: (path: string, stat: Pick<StatView, 'cversion' | 'childCount'>) => void
}

/** Holds the state of the tree view, and keeps it current. The selected node and its ancestors are expanded automatically. */
export function useTreeViewState(selected: string): TreeViewState {
  const [branches, setBranches] = useState<ExpandedNodes>(new Map())
  const latest = useRef(branches)
  latest.current = branches
  const cversions = useRef(new Map<string, number>())
  const target = useRef(selected)
  target.current = selected
  const listings = useRef(new Map<string, Listing>())
  const close = useCallback((path: string): void => {
    listings.current = collapseBranch(listings.current, path)
    setBranches((before) => collapseBranch(before, path))
  }, [])
  const load = useCallback(async (path: string, change: Partial<Listing> = {}): Promise<void> => {
    const listing = { ...FIRST_PAGE, ...listings.current.get(path), ...change }
    listings.current.set(path, listing)
    // Replies can overtake each other, and the user may have collapsed the node meanwhile.
    const isLatest = (): boolean => listings.current.get(path) === listing
    try {
      const reply = await fetchChildren(path, listing, childNameOnPathTo(path, target.current))
      if (isLatest()) setBranches((before) => withChildren(before, reply, listing.filter))
    } catch (error) {
      if (!(error instanceof RequestError)) throw error
      // Selecting the node shows the error.
      if (isLatest() && !error.isTransient) close(path)
    }
  }, [])
  useEffect(() => {
    for (const path of pathsFromRoot(selected)) {
      const branch = latest.current.get(path)
      const name = childNameOnPathTo(path, selected)
      if (branch === undefined || (name !== '' && !isChildLoaded(branch, name))) void load(path)
    }
  }, [selected])
  useEffect(() => {
    let isMounted = true
    const refresh = async (): Promise<void> => {
      const beganMs = performance.now()
      for (const path of document.visibilityState === 'visible' ? [...listings.current.keys()] : [])
        if (isMounted && listings.current.has(path)) await load(path)
      if (isMounted) refreshAfter(Math.min(PAUSE_FACTOR * (performance.now() - beganMs), PAUSE_MS_MAX))
    }
    const refreshAfter = (pauseMs: number): void => void setTimeout(() => void refresh(), Math.max(pauseMs, REFRESH_MS))
    refreshAfter(0)
    return () => {
      isMounted = false
    }
  }, [])
  return {
    branches,
    open: (path) => void load(path),
    close,
    extend: (path) => void load(path, { count: (listings.current.get(path)?.count ?? 0) + CHILDREN_PER_PAGE }),
    find: (path, filter) => void load(path, { ...FIRST_PAGE, filter }),
    compare: (path, { cversion, childCount }) => {
      const known = cversions.current.get(path)
      const branch = latest.current.get(path)
      cversions.current.set(path, cversion)
      if (branch !== undefined && (branch.total !== childCount || (known ?? cversion) !== cversion)) void load(path)
    },
  }
}

/** Reads from the first child on, in as many requests as the server's page size requires. */
async function fetchChildren(path: string, { filter, count }: Listing, wanted: string): Promise<ChildrenReply> {
  const children: ChildView[] = []
  for (;;) {
    const after = children.at(-1)?.name ?? ''
    const reply = await apiGet<ChildrenReply>('children', { path, filter, after, limit: count - children.length, wanted })
    children.push(...reply.children)
    if (!reply.hasMore || reply.children.length === 0 || children.length >= count) return { ...reply, children }
  }
}
