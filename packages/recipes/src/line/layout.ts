// The node names in a line of waiting clients. Programs that use different libraries can share a line if each library recognizes
// the others' names.

import { ZooKeeperError } from '@tskeeper/client'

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

/** The name marker of this recipe's nodes, and the markers of all nodes in the same line. */
export interface Kinds {
  readonly kind: string
  readonly kinds: readonly string[]
}

/** The marker of kazoo's exclusive locks and elections, and of the write side of its read/write locks. */
export const KAZOO_LOCK = '__lock__'
/** The read side of kazoo's read/write locks. */
export const KAZOO_READ = '__rlock__'

/** The markers of Curator's mutex and selector, its latch, and the two sides of its read/write lock. */
export const LOCK = 'lock-'
export const LATCH = 'latch-'
export const WRITE = '__WRIT__'
export const READ = '__READ__'

/** All locks and elections on a path share one line, so they exclude each other whichever recipe each client uses. */
export const LINE_KINDS: readonly string[] = [LOCK, LATCH, WRITE, READ, KAZOO_LOCK, KAZOO_READ]

/** The marker of a semaphore's permits. */
export const LEASE = 'lease-'
/** The marker of a semaphore with a single permit, which acts as a lock. Other libraries count it like any permit. */
export const SOLE_LEASE = 'sole-lease-'
/** The directory of the permits in Curator's layout, below the semaphore's path. */
export const LEASES = 'leases'

/** Returns the markers of an exclusive lock or election. `curatorKind` is its marker in Curator's layout. */
export function exclusiveKinds(options: LayoutOptions, curatorKind: string): Kinds {
  return { kind: isKazoo(options) ? KAZOO_LOCK : curatorKind, kinds: LINE_KINDS }
}

/** Whether the options select kazoo's layout. Throws for an unknown layout. */
export function isKazoo({ layout = 'curator' }: LayoutOptions): boolean {
  if (layout === 'kazoo' || layout === 'curator') return layout === 'kazoo'
  throw new ZooKeeperError('BAD_ARGUMENTS', `the layout is "${String(layout)}"; it must be "curator" or "kazoo"`)
}
