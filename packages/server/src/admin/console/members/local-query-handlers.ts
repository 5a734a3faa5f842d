// The queries that each member answers from its own state, both for its own console and for those of other members.

import type { ServerEntry } from '@tskeeper/history/journal-reader'
import type { MemberReplies, SessionOrder } from '../api.ts'
import { type ConsoleDeps, type Inquiry, pathOf } from '../call.ts'
import { handleMemberHistoryQuery, queryLocalHistory } from '../history/query-local-history.ts'
import { sampleOf } from '../live-feed.ts'
import { Refused } from '../refused.ts'
import { describeSession, findAddresses, listSessions, type SessionListDeps } from '../session-list.ts'
import { findReadable, requireLogin, treeOf } from '../visible-tree.ts'

export interface Replies extends MemberReplies {
  readonly journal: readonly ServerEntry[]
  /** The lines of the answer to a history query. */
  readonly past: readonly string[]
}

/** The maximum number of journal entries of each kind. */
const ENTRIES_MAX = 1000

/** The handlers by query name. They may throw `Refused`. */
export const LOCAL_QUERY_HANDLERS: {
  readonly [Name in keyof Replies]: (deps: ConsoleDeps, inquiry: Inquiry) => Replies[Name] | Promise<Replies[Name]>
} = {
  samples: ({ series }) => Array.from(series.all(), sampleOf),
  restorable: ({ view }) => view.readings.histories ?? [],
  log: ({ log }) => ({ lines: log.lines() }),
  sessions(deps, inquiry) {
    const { query } = inquiry
    return listSessions(sessionDeps(deps, inquiry), query.get('filter') ?? '', (query.get('order') ?? 'latency') as SessionOrder)
  },
  session: (deps, inquiry) =>
    describeSession(sessionDeps(deps, inquiry), inquiry.query.get('id') ?? '', () => deps.scheduler.pause()),
  addresses: (deps, inquiry) => findAddresses(sessionDeps(deps, inquiry), inquiry.query.get('ids')?.split(' ') ?? []),
  watches(deps, inquiry) {
    const tree = treeOf(deps, inquiry)
    const path = pathOf(inquiry.query)
    findReadable(tree, path)
    return tree.watches(path)
  },
  async top(deps, inquiry) {
    const { access } = treeOf(deps, inquiry)
    requireLogin(access)
    const report = await (await deps.loadMeter()).report(access)
    if (report === 'too many callers') throw new Refused('busy', 'Too many callers are waiting for a measurement.')
    if (report === null) throw new Refused('not serving', 'It lost its leader, or replaced its data, while it measured.')
    return report
  },
  past: handleMemberHistoryQuery,
  async journal(deps, inquiry) {
    if (!deps.config.isJournalKept) throw new Refused('no history', 'It keeps no journal: history.journal=false.')
    const sessions = inquiry.query.get('sessions')?.split(' ') ?? []
    return (await queryLocalHistory(deps, { ask: 'journal', sessions, countMax: ENTRIES_MAX }, inquiry)).entries
  },
}

function sessionDeps(deps: ConsoleDeps, inquiry: Inquiry): SessionListDeps {
  const { view, database, connections } = deps
  return { view, database: database(), connections: connections(), tree: treeOf(deps, inquiry) }
}
