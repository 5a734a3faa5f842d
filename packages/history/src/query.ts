// The types of history queries and their answers. They are the same for a directory and for a running server.

import type { AnswerFilter } from './answer-filter.ts'
import type { ChangePage, ChangePageRequest } from './change-page.ts'
import type { EnsemblePast } from './ensemble-events.ts'
import type { ServerEntry } from './journal-reader.ts'
import type { Change } from './node-change.ts'
import type { NodeExplanation } from './node-explanation.ts'
import type { LogGap } from './node-history.ts'
import type { NodeVersion, NodeVersionRequest } from './node-version.ts'
import type { PastNode } from './past-tree.ts'
import type { HistoryPoint, Moment, ResolvedMoment } from './point-in-time.ts'
import type { ReplacedFolder } from './pre-restore-history.ts'
import type { SessionClient } from './session-clients.ts'
import type { SessionLife } from './session-lifetime.ts'
import type { NodeOrigin } from './snapshot-node-lookup.ts'
import type { NodeDifference } from './tree-difference.ts'

export type HistoryQuery =
  /** All changes to a node or subtree. A null limit means no limit. */
  | ({
      readonly ask: 'changes'
      readonly path: string
      readonly isRecursive: boolean
      readonly since: Moment | null
      readonly until: Moment | null
      readonly countMax: number | null
    } & AnswerFilter)
  | { readonly ask: 'story'; readonly path: string; readonly until: Moment | null }
  /** A node at a past moment; with `isDeep`, its whole subtree. */
  | ({ readonly ask: 'tree'; readonly path: string; readonly isDeep: boolean; readonly at: Moment | null } & AnswerFilter)
  /**
   * The server's journal: its own events and those of the given sessions (hexadecimal ids). `countMax` keeps only the newest
   * entries of each type. A restricted reader gets only sessions that made a readable change at or below `path`, which defaults
   * to the root.
   */
  | { readonly ask: 'journal'; readonly sessions: readonly string[]; readonly path?: string; readonly countMax?: number }
  | ({ readonly ask: 'page' } & ChangePageRequest)
  | ({ readonly ask: 'version' } & NodeVersionRequest)
  | { readonly ask: 'ensemble'; readonly sinceMs: number }
  | { readonly ask: 'difference'; readonly path: string; readonly from: Moment; readonly to: Moment | null }

/** The fields of queries that hold a moment. */
export const QUERY_POINT_IN_TIME_FIELDS = ['since', 'until', 'at', 'from', 'to', 'start'] as const

export type AnswerItem =
  /** Comes first, once per moment in the query. For the present, it is sent only if the files may be outdated. */
  | { readonly item: 'moment'; readonly name: (typeof QUERY_POINT_IN_TIME_FIELDS)[number]; readonly moment: ResolvedMoment }
  | { readonly item: 'change'; readonly change: Change }
  /** Describes the creation of a node that predates the logs. Sent after the node's changes. */
  | { readonly item: 'origin'; readonly origin: NodeOrigin }
  /** Follows all changes, once for each session that made one. */
  | { readonly item: 'session'; readonly session: SessionLife; readonly clients: readonly SessionClient[] }
  /** A range of the logs in which changes may be missing. */
  | { readonly item: 'gap'; readonly gap: LogGap }
  /** Changes up to this transaction may be left out, because the files no longer show who was allowed to read them. */
  | { readonly item: 'unknown-acls'; readonly zxid: number }
  /** The last item of a `changes` answer: the oldest transaction reached, and the data that the last restore replaced. */
  | { readonly item: 'reach'; readonly reach: HistoryPoint | null; readonly replaced: ReplacedFolder | null }
  | { readonly item: 'journal'; readonly entries: readonly ServerEntry[] }
  | { readonly item: 'page'; readonly page: ChangePage }
  /** Null if the version does not exist or the reader may not see it. */
  | { readonly item: 'version'; readonly version: NodeVersion | null }
  | { readonly item: 'ensemble'; readonly past: EnsemblePast }
  | { readonly item: 'story'; readonly story: NodeExplanation }
  /**
   * Sent before the nodes or differences: the tree's zxid, and whether the tree is exact. `hasNode` means that an item for the queried node
   * follows, so that a truncated answer is not mistaken for a missing node.
   */
  | { readonly item: 'tree'; readonly zxid: number; readonly isExact: boolean; readonly hasNode?: boolean }
  | { readonly item: 'node'; readonly path: string; readonly node: PastNode }
  | { readonly item: 'difference'; readonly difference: NodeDifference }
  /** Ends the answer with an error. `begin` is the start of the logs if the query went back too far. */
  | { readonly item: 'failure'; readonly message: string; readonly begin: HistoryPoint | null }
  /** The reader may not read this node, now or at the requested time. */
  | { readonly item: 'denied'; readonly path: string }
