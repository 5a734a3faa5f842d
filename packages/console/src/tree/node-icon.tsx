import type { NodeKind } from '@tskeeper/server/internal/admin/console/api'
import type { JSX } from 'preact'

export type IconKind = NodeKind | 'locked'

const SHAPES: Readonly<Record<IconKind, string>> = {
  persistent: 'M4 2.5h5l3 3v8H4zM9 2.5v3h3',
  // An hourglass.
  ephemeral: 'M4.5 2.5h7M4.5 13.5h7M5.5 2.5c0 3 5 4 5 5.5s-5 2.5-5 5.5M10.5 2.5c0 3-5 4-5 5.5s5 2.5 5 5.5',
  ttl: 'M8 4.5V8l2.5 1.5M8 2.5a5.5 5.5 0 1 1 0 11 5.5 5.5 0 0 1 0-11z',
  container: 'M2.5 5l5.5-2.5L13.5 5v6L8 13.5 2.5 11zM2.5 5L8 7.5 13.5 5M8 7.5v6',
  locked: 'M4 7.5h8v6H4zM5.5 7.5V5a2.5 2.5 0 0 1 5 0v2.5',
}

export const NODE_KIND_DESCRIPTIONS: Readonly<Record<IconKind, string>> = {
  persistent: 'exists until it is deleted',
  ephemeral: 'is deleted when its session ends',
  ttl: 'is deleted if it has no children and stays unchanged for its TTL',
  container: 'is deleted some time after its last child is deleted',
  locked: 'its ACL does not let you read it',
}

/** Hidden from screen readers, because the node's kind is also given as text. */
export function NodeIcon({ kind }: { readonly kind: IconKind }): JSX.Element {
  return (
    <svg class={`node-icon ${kind}`} viewBox="0 0 16 16" aria-hidden="true">
      <path d={SHAPES[kind]} />
    </svg>
  )
}
