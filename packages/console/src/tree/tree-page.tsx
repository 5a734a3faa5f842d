import type { VisitReply } from '@tskeeper/server/internal/admin/console/api'
import type { JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { FindBox } from '../find/find-box.tsx'
import { SearchResults } from '../find/search-results.tsx'
import { NodeHistory } from '../history/node-history.tsx'
import { SubtreeChanges } from '../history/subtree-changes.tsx'
import { type NodePage, type Route, routeHash } from '../route.ts'
import { EscapedText } from '../text/escaped-text.tsx'
import { countText } from '../text/quantities.ts'
import { parentPath, pathsFromRoot } from './expanded-nodes.ts'
import { NodeView } from './node-view.tsx'
import { TreeList } from './tree-list.tsx'
import { type TreeViewState, useTreeViewState } from './use-tree-view-state.ts'

interface TreePageProps {
  readonly route: Route & { readonly page: NodePage | 'search' }
  readonly editing: VisitReply['editing']
}

const VIEWS: readonly (readonly [NodePage, string])[] = [
  ['tree', 'Now'],
  ['history', 'History'],
  ['changes', 'Recent changes'],
]

export function TreePage({ route, editing }: TreePageProps): JSX.Element {
  const path = route.page === 'search' ? '/' : route.path
  const tree = useTreeViewState(path)
  return (
    <div class="tree-page">
      <nav class="panel tree-panel" aria-label="Tree of nodes">
        <FindBox key={route.page === 'search' ? route.text : ''} text={route.page === 'search' ? route.text : ''} />
        <ChildFilter key={path} path={path} tree={tree} />
        <TreeList tree={tree} selected={path} />
      </nav>
      <article class="node-panel">
        {route.page === 'search' ? (
          <SearchResults key={route.text} text={route.text} />
        ) : (
          <>
            <Crumbs page={route.page} path={path} />
            <nav class="tabs" aria-label="Views of the node">
              {VIEWS.map(([page, name]) => (
                <a key={page} href={routeHash({ page, path })} aria-current={page === route.page ? 'page' : undefined}>
                  {name}
                </a>
              ))}
            </nav>
            {route.page === 'tree' && (
              <NodeView
                key={path}
                path={path}
                jobs={route.jobs}
                editing={editing}
                onChildren={(stat) => tree.compare(path, stat)}
              />
            )}
            {route.page === 'history' && (
              <NodeHistory
                key={path}
                path={path}
                editing={editing}
                onRestored={() => tree.open(pathsFromRoot(path).at(-2) ?? '/')}
              />
            )}
            {route.page === 'changes' && <SubtreeChanges key={path} path={path} />}
          </>
        )}
      </article>
    </div>
  )
}

function Crumbs({ page, path }: { readonly page: NodePage; readonly path: string }): JSX.Element {
  const above = pathsFromRoot(path)
  return (
    <h1 class="crumbs" tabIndex={-1} data-takes-focus="true">
      {above.map((each, index) => {
        const name = each === '/' ? '/' : each.slice(each.lastIndexOf('/') + 1)
        const isLast = index === above.length - 1
        return (
          <span key={each}>
            {isLast ? (
              <span aria-current="page">
                <EscapedText text={name} />
              </span>
            ) : (
              <a href={routeHash({ page, path: each })}>
                <EscapedText text={name} />
              </a>
            )}
            {index > 0 && !isLast && <i>/</i>}
          </span>
        )
      })}
    </h1>
  )
}

/** The filter is applied after this pause in typing. */
const TYPING_PAUSE_MS = 200

/** Filters by name the children of the selected node, or else its siblings. Shown only if they fill more than one page. */
function ChildFilter({ path, tree }: { readonly path: string; readonly tree: TreeViewState }): JSX.Element | null {
  const place = [path, parentPath(path)].find((candidate) => isLong(tree, candidate))
  const known = place === undefined ? '' : (tree.branches.get(place)?.filter ?? '')
  const [text, setText] = useState(known)
  useEffect(() => {
    if (place === undefined || text === known) return
    const timer = setTimeout(() => tree.find(place, text), TYPING_PAUSE_MS)
    return () => clearTimeout(timer)
  }, [text])
  if (place === undefined) return null
  const total = tree.branches.get(place)?.total ?? 0
  return (
    <label class="child-filter">
      <span>
        Find among the {countText(total)} children of <code>{place}</code>
      </span>
      <input
        type="search"
        value={text}
        placeholder="part of a name"
        onInput={({ currentTarget }) => setText(currentTarget.value)}
      />
    </label>
  )
}

function isLong({ branches }: TreeViewState, path: string): boolean {
  const branch = branches.get(path)
  return branch !== undefined && (branch.hasMore || branch.filter !== '')
}
