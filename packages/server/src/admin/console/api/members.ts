// The replies of all members to one query.

import type { ServerHistory } from '../../../telemetry/metrics/metric-readings.ts'
import type { TopReport } from '../../../telemetry/top/top-view.ts'
import type { Sample } from './overview.ts'
import type { LogReply } from './server.ts'
import type { SessionAddresses, SessionReply, SessionsReply } from './sessions.ts'
import type { WatchesView } from './tree.ts'

/** The reply type of one member, for each call `members/NAME`. */
export interface MemberReplies {
  readonly samples: readonly Sample[]
  readonly sessions: SessionsReply
  /** Null if the member does not know the session. */
  readonly session: SessionReply | null
  readonly addresses: SessionAddresses
  readonly watches: WatchesView
  readonly log: LogReply
  readonly top: TopReport
  readonly restorable: readonly ServerHistory[]
}

/** Each member is in exactly one of the two lists. Both are sorted by server id. */
export interface Gathered<Reply> {
  readonly answers: readonly MemberAnswer<Reply>[]
  readonly absent: readonly AbsentMember[]
}

export interface MemberAnswer<Reply> {
  /** The id of the replying server; null for a standalone server. */
  readonly server: number | null
  readonly reply: Reply
}

export interface AbsentMember {
  readonly server: number | null
  /** `hanging`: timed out. `closed`: may be running, but its console is unreachable. `refusing`: replied with an error. */
  readonly state: 'down' | 'hanging' | 'apache' | 'closed' | 'refusing'
  /** A human-readable explanation. */
  readonly problem: string
}
