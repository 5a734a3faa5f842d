// The history of nodes and of the ensemble.

import type { ChangePlace } from '@tskeeper/history/change-page'
import type { StoryPiece } from '@tskeeper/history/explanation-text'
import type { ServerTrouble } from '@tskeeper/history/server-incidents'
import type { SessionEndReason } from '@tskeeper/history/session-lifetime'
import type { AbsentMember } from './members.ts'
import type { AclEntryView, NodeKind } from './tree.ts'

export type { ChangePlace, StoryPiece }

export interface HistoryReply {
  /** The newest first. */
  readonly changes: readonly PastChange[]
  /** The start of the next page; null on the last page. */
  readonly next: ChangePlace | null
  /** The number of changes that are hidden from the operator by the ACLs that applied when they were made. */
  readonly hiddenCount: number
  /** Some transactions are missing from the logs. */
  readonly hasGaps: boolean
  /** The time of the oldest logged transaction; null if the logs are empty. */
  readonly reachMs: number | null
  /** Members whose journals could not be read, so that their clients are not identified. */
  readonly absent: readonly AbsentMember[]
}

export interface PastChange extends ChangePlace {
  readonly path: string
  readonly timeMs: number
  readonly deed: PastDeed
  /** The originator of the change; `unknown` if the change is older than the transaction logs. */
  readonly author: (ClientView & { readonly ending: SessionEndReason | null }) | 'servers' | 'unknown'
}

export type PastDeed =
  | ({ readonly type: 'created'; readonly kind: NodeKind } & PastData)
  | ({ readonly type: 'set'; readonly version: number } & PastData)
  | { readonly type: 'acl-set'; readonly acl: readonly AclEntryView[] }
  | { readonly type: 'deleted'; readonly by: 'request' | 'session' | 'servers' }

export interface PastData {
  /** Base64, possibly truncated; null if the node's data is null. */
  readonly data: string | null
  readonly dataLength: number
}

/** The client that owned a session. */
export interface ClientView {
  readonly session: string
  /** The client's address; null if no journal records it. */
  readonly address: string | null
  /** The client's logins, such as `digest:app`. */
  readonly users: readonly string[]
  /** The member that the client was connected to; null if unknown, or for a standalone server. */
  readonly server: number | null
}

export interface StoryReply {
  readonly pieces: readonly StoryPiece[]
}

export interface VersionReply {
  /** The complete node data, in base64. */
  readonly data: string | null
}

/** A preview of restoring one version of a node. */
export interface RestorationReply extends VersionReply {
  /** The data that the restore would overwrite; null if the node is deleted. */
  readonly present: { readonly data: string | null; readonly mzxid: number } | null
  /** The kind of the deleted node, and its last ACL; null if the node exists. */
  readonly shape: { readonly kind: NodeKind; readonly acl: readonly AclEntryView[] } | null
  /** Set if the node's current ACL would expose the old data to more users. The restore request must then set `acceptsNewReaders`. */
  readonly hasNewReaders?: true
  /** Explains `hasNewReaders`, or warns that a deleted node will not get its last ACL back. The restore reply repeats that ACL warning. */
  readonly warning?: string
  /** What the restore does to a queue or a schedule, if the node belongs to one. */
  readonly effect?: string
}

export interface RestoreRequest extends ChangePlace {
  readonly path: string
  /** The mzxid that the operator saw; null if the node did not exist. */
  readonly mzxid: number | null
  /** The operator has seen the warning that the node's present ACL shows the old data to more users. */
  readonly acceptsNewReaders?: boolean
}

export interface TimelineReply {
  /** The newest first. */
  readonly events: readonly EnsembleEvent[]
  /** Some older events or expired sessions in the time span are omitted. */
  readonly hasMore: boolean
  readonly absent: readonly AbsentMember[]
}

export type EnsembleEvent = EventKind & {
  readonly timeMs: number
  /** The affected servers; 0 is a standalone server. */
  readonly servers: readonly number[]
  /** The sessions that expired because of this event. */
  readonly sessions: readonly EndedSession[]
}

export type EventKind =
  /**
   * `toMs` is null while the problem lasts. For a killed server, `fromMs` is its last journal entry and `toMs` its restart.
   * `isUndated` means that the kill happened at an unknown time between them.
   */
  | Readonly<Omit<ServerTrouble, 'server'> & { isUndated?: true }>
  | { readonly type: 'started'; readonly version: string }
  /** `joined` means that the server joined a leader that was already elected. */
  | { readonly type: 'elected' | 'joined'; readonly leader: number; readonly epoch: number }
  /** A reconfiguration; `text` is the new configuration. */
  | { readonly type: 'members'; readonly text: string }
  /** Ended sessions that no recorded server problem explains. */
  | { readonly type: 'expired' | 'ended by operator' }

export interface EndedSession extends ClientView {
  readonly timeMs: number
}
