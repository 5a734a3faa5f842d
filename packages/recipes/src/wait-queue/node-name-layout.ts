// The choice of the node names in a wait queue. Programs that use different libraries can share a wait queue if each library recognizes
// the others' names.

import { ZooKeeperError } from '@tskeeper/client'
import * as layouts from '@tskeeper/protocol/layouts'

/** The libraries whose layouts the recipes support. Curator's is also go-zookeeper's, and Apache's own recipes read it. */
export type Layout = 'curator' | 'kazoo'

/** Selects the library whose layout of nodes a recipe uses. */
export interface LayoutOptions {
  /**
   * `curator` by default. Recipes recognize and wait for the nodes of both layouts. kazoo recognizes only its own, so use `kazoo`
   * if kazoo clients take part. Create the recipe's directory yourself first, because kazoo fails if a container disappears.
   *
   * Alternatively, change the Python program: `Lock(path, extra_lock_patterns=["lock-"])`.
   */
  readonly layout?: Layout
}

/** The name marker of this recipe's nodes, and the markers of all nodes in the same wait queue. */
export interface ContenderNameMarkers {
  readonly kind: string
  readonly kinds: readonly string[]
}

export const WAIT_QUEUE_MARKERS: readonly string[] = layouts.WAIT_QUEUE_MARKERS

/** Returns the markers of an exclusive lock or election. `curatorKind` is its marker in Curator's layout. */
export function exclusiveLockMarkers(options: LayoutOptions, curatorKind: string): ContenderNameMarkers {
  return { kind: isKazooLayout(options) ? layouts.KAZOO_LOCK_MARKER : curatorKind, kinds: WAIT_QUEUE_MARKERS }
}

/** Whether the options select kazoo's layout. Throws for an unknown layout. */
export function isKazooLayout({ layout = 'curator' }: LayoutOptions): boolean {
  if (layout === 'kazoo' || layout === 'curator') return layout === 'kazoo'
  throw new ZooKeeperError('BAD_ARGUMENTS', `the layout is "${String(layout)}"; it must be "curator" or "kazoo"`)
}
