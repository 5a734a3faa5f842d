import type { ChildrenReply, StatView } from '@tskeeper/server/internal/admin/console/api'
import { useCallback, useEffect, useRef, useState } from 'preact/hooks'
import { apiGet } from '../api/request.ts'
import {
  childNameOnPathTo,
  collapseBranch,
  type ExpandedNodes,
  isChildLoaded,
  pathsFromRoot,
  withChildrenPage,
} from './expanded-nodes.ts'

export const CHILDREN_PER_PAGE = 100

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

/** Holds the state of the tree view. The selected node and its ancestors are expanded automatically. */
export function useTreeViewState(selected: string): TreeViewState {
  const [branches, setBranches] = useState<ExpandedNodes>(new Map())
  const latest = useRef(branches)
  latest.current = branches
  const cversions = useRef(new Map<string, number>())
  const target = useRef(selected)
  target.current = selected
  const load = useCallback((path: string, filter: string, after: string): void => {
    const wanted = childNameOnPathTo(path, target.current)
    apiGet<ChildrenReply>('children', { path, filter, after, limit: CHILDREN_PER_PAGE, wanted }).then(
      (reply) => setBranches((before) => withChildrenPage(before, reply, filter, after === '')),
      // If loading fails, the node stays collapsed. Selecting it shows the error.
      () => setBranches((before) => collapseBranch(before, path)),
    )
  }, [])
  useEffect(() => {
    for (const path of pathsFromRoot(selected)) {
      const branch = latest.current.get(path)
      const name = childNameOnPathTo(path, selected)
      if (branch === undefined || (name !== '' && !isChildLoaded(branch, name))) load(path, branch?.filter ?? '', '')
    }
  }, [selected, load])
  return {
    branches,
    open: (path) => load(path, '', ''),
    close: (path) => setBranches((before) => collapseBranch(before, path)),
    extend: (path) => {
      const branch = latest.current.get(path)
      load(path, branch?.filter ?? '', branch?.children.at(-1)?.name ?? '')
    },
    find: (path, filter) => load(path, filter, ''),
    compare: (path, { cversion, childCount }) => {
      const known = cversions.current.get(path)
      const branch = latest.current.get(path)
      cversions.current.set(path, cversion)
      if (branch !== undefined && (branch.total !== childCount || (known ?? cversion) !== cversion)) load(path, branch.filter, '')
    },
  }
}
