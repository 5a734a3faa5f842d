// The current tree.

export type NodeKind = 'persistent' | 'ephemeral' | 'container' | 'ttl'

export interface ChildView {
  readonly name: string
  /** The child's kind and size; null if its ACL does not let the operator read it. */
  readonly facts: {
    readonly kind: NodeKind
    readonly childCount: number
    readonly dataLength: number
    /** For a service's instance whose name is only a UUID: its `host:port`. */
    readonly address?: string
  } | null
}

export interface ChildrenReply {
  readonly path: string
  readonly total: number
  readonly children: readonly ChildView[]
  readonly hasMore: boolean
  /** The child that the request named, even if it is on another page; null if it does not exist. */
  readonly wanted: ChildView | null
}

export interface NodeReply {
  readonly path: string
  readonly kind: NodeKind
  /** The time to live; null unless this is a TTL node. */
  readonly ttlMs: number | null
  readonly stat: StatView
  /** Base64, possibly truncated (`stat.dataLength` is the full length); null if the node's data is null. */
  readonly data: string | null
  readonly acl: readonly AclEntryView[]
  readonly watches: WatchesView
  /** The quota that applies to this node: its own or an ancestor's. */
  readonly quota: QuotaView | null
}

export interface StatView {
  readonly czxid: number
  readonly mzxid: number
  readonly pzxid: number
  readonly ctimeMs: number
  readonly mtimeMs: number
  readonly version: number
  readonly cversion: number
  readonly aversion: number
  /** The owning session of an ephemeral node. */
  readonly ephemeralOwner: string | null
  readonly dataLength: number
  readonly childCount: number
}

export interface AclEntryView {
  readonly scheme: string
  readonly id: string
  /** A subset of the letters `cdrwa`. */
  readonly permissions: string
}

export interface WatchesView {
  readonly total: number
  /** The first watches; there may be more. */
  readonly first: readonly WatchView[]
}

export interface WatchView {
  readonly session: string
  /** The watched path: the node itself, or an ancestor for a recursive watch. */
  readonly path: string
  readonly kinds: readonly WatchKind[]
}

export type WatchKind = 'data' | 'children' | 'persistent' | 'recursive'

/** A limit is null if it is not set. */
export interface QuotaView {
  readonly path: string
  readonly count: QuotaLimitView
  readonly bytes: QuotaLimitView
}

export interface QuotaLimitView {
  readonly used: number
  readonly soft: number | null
  readonly hard: number | null
}

/** One event in the change feed of a subtree. */
export interface ChangesEvent {
  /** The oldest first. */
  readonly changes: readonly TreeChange[]
  /** The number of changes that were dropped, usually because they arrived too fast. */
  readonly missedCount: number
}

export interface TreeChange {
  readonly path: string
  readonly kind: ChangeKind
  readonly timeMs: number
}

export type ChangeKind = 'created' | 'changed' | 'deleted'

/** The nodes whose name or data contain the search text, sorted by path. */
export interface SearchReply {
  readonly found: readonly FoundNode[]
  /** The number of nodes searched. */
  readonly nodeCount: number
  /** The number of nodes whose data and descendants were skipped because of their ACL. */
  readonly lockedCount: number
  /** False if the search stopped early because it reached the limit on results. */
  readonly isComplete: boolean
}

export interface FoundNode {
  readonly path: string
  /** Whether the name contains the search text. */
  readonly isNamed: boolean
  /** The match in the data, with some context; null if the data does not match. */
  readonly excerpt: string | null
}
