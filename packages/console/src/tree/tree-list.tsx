import type { JSX, TargetedKeyboardEvent } from 'preact'
import { useRef, useState } from 'preact/hooks'
import { routeHash } from '../route.ts'
import { EscapedText } from '../text/escaped-text.tsx'
import { countText } from '../text/quantities.ts'
import { parentPath, type TreeRow, tabStopOf, treeRowIndent, visibleTreeRows } from './expanded-nodes.ts'
import { NODE_KIND_DESCRIPTIONS, NodeIcon } from './node-icon.tsx'
import type { TreeViewState } from './use-tree-view-state.ts'

interface TreeListProps {
  readonly tree: TreeViewState
  readonly selected: string
}

/** The tree view. The up and down keys move between rows, right expands a node, and left collapses it or moves to the parent. */
export function TreeList({ tree, selected }: TreeListProps): JSX.Element {
  const list = useRef<HTMLUListElement>(null)
  const rows = visibleTreeRows(tree.branches)
  const tabStop = tabStopOf(rows, selected)
  // The last "More…" vanishes when it is pressed. The row that takes its place then takes the focus, too.
  const [extendedIndex, setExtendedIndex] = useState<number | null>(null)
  const extend = (path: string, index: number): void => {
    setExtendedIndex(index)
    tree.extend(path)
  }
  const focusRow = (index: number): void => {
    const row = list.current?.querySelectorAll<HTMLElement>('[role=treeitem]')[index]
    row?.focus()
    row?.scrollIntoView({ block: 'nearest' })
  }
  const handleKey = (event: TargetedKeyboardEvent<HTMLElement>, row: TreeRow, index: number): void => {
    const action = keyAction(event.key, row, index, rows, tree)
    if (action === null) return
    event.preventDefault()
    if (typeof action === 'number') focusRow(action)
    else action()
  }
  return (
    <ul class="tree" role="tree" aria-label="Nodes" ref={list}>
      {rows.map((row, index) => (
        <li key={`${row.kind} ${row.path}`} role="none">
          {row.kind === 'node' ? (
            <NodeRow
              row={row}
              tree={tree}
              isSelected={row.path === selected}
              isTabStop={row.path === tabStop}
              takesFocus={extendedIndex === null ? row.path === tabStop : index === extendedIndex}
              onFocus={() => setExtendedIndex(null)}
              onKey={(event) => handleKey(event, row, index)}
            />
          ) : (
            <button
              type="button"
              role="treeitem"
              aria-level={row.level}
              class="tree-more"
              data-repeats
              style={{ '--steps': treeRowIndent(row.level) }}
              onClick={() => extend(row.path, index)}
              onKeyDown={(event) => handleKey(event, row, index)}
            >
              More… <small>{countText(row.shown)} shown</small>
            </button>
          )}
        </li>
      ))}
    </ul>
  )
}

interface NodeRowProps {
  readonly row: TreeRow & { readonly kind: 'node' }
  readonly tree: TreeViewState
  readonly isSelected: boolean
  readonly isTabStop: boolean
  /** Whether the row gets the focus if the focused row is removed. */
  readonly takesFocus: boolean
  readonly onFocus: () => void
  readonly onKey: (event: TargetedKeyboardEvent<HTMLElement>) => void
}

function NodeRow({ row, tree, isSelected, isTabStop, takesFocus, onFocus, onKey }: NodeRowProps): JSX.Element {
  const { path, name, level, child, isOpen } = row
  const facts = child?.facts ?? null
  const childCount = facts?.childCount ?? 0
  const canOpen = path === '/' || childCount > 0
  const kind = child !== null && facts === null ? 'locked' : (facts?.kind ?? 'persistent')
  return (
    <a
      role="treeitem"
      href={routeHash({ page: 'tree', path })}
      class="tree-row"
      title={`${facts?.address === undefined ? '' : `${name}, `}${kind}: ${NODE_KIND_DESCRIPTIONS[kind]}`}
      style={{ '--steps': treeRowIndent(level) }}
      aria-level={level}
      aria-selected={isSelected}
      {...(canOpen ? { 'aria-expanded': isOpen } : {})}
      tabIndex={isTabStop ? 0 : -1}
      data-takes-focus={takesFocus}
      onFocus={onFocus}
      onKeyDown={onKey}
    >
      <span
        class={`twist ${canOpen ? (isOpen ? 'open' : 'closed') : ''}`}
        aria-hidden="true"
        onClick={(event) => {
          if (!canOpen) return
          event.preventDefault()
          if (isOpen) tree.close(path)
          else tree.open(path)
        }}
      />
      <NodeIcon kind={kind} />
      <span class="tree-name">
        <EscapedText text={facts?.address ?? name} />
      </span>
      {childCount > 0 && <small title="children">{countText(childCount)}</small>}
    </a>
  )
}

/** Maps a key to the index of the row to focus, to an action, or to null if the key has no effect. */
function keyAction(
  key: string,
  row: TreeRow,
  index: number,
  rows: readonly TreeRow[],
  tree: TreeViewState,
): number | (() => void) | null {
  const isOpen = row.kind === 'node' && row.isOpen
  const parent = rows.findIndex(
    ({ kind, path }) => kind === 'node' && path === (row.kind === 'more' ? row.path : parentPath(row.path)),
  )
  switch (key) {
    case 'ArrowDown':
      return Math.min(index + 1, rows.length - 1)
    case 'ArrowUp':
      return Math.max(index - 1, 0)
    case 'Home':
      return 0
    case 'End':
      return rows.length - 1
    case 'ArrowLeft':
      return isOpen ? () => tree.close(row.path) : parent
    case 'ArrowRight': {
      if (isOpen) return Math.min(index + 1, rows.length - 1)
      const canOpen = row.kind === 'node' && (row.child?.facts?.childCount ?? 0) > 0
      return canOpen ? () => tree.open(row.path) : null
    }
    default:
      return null
  }
}
