// The queries that each member answers from its own state, both for its own console and for those of other members.

import type { ServerEntry } from '@tskeeper/history/journal-reader'
import type { MemberReplies, SessionOrder } from '../api.ts'
import { type ConsoleParts, type Inquiry, pathOf } from '../call.ts'
import { answerMember, askHistory } from '../history/ask-history.ts'
import { sampleOf } from '../live-feed.ts'
import { Refused } from '../refused.ts'
import { describeSession, findAddresses, listSessions, type SessionListParts } from '../session-list.ts'
import { findReadable, requireLogin, treeOf } from '../visible-tree.ts'

export interface Replies extends MemberReplies {
  readonly journal: readonly ServerEntry[]
  /** The lines of the answer to a history query. */
  readonly past: readonly string[]
}

/** The maximum number of journal entries of each kind. */
const ENTRIES_MAX = 1000

/** The handlers by query name. They may throw `Refused`. */
export const OWN_REPLIES: {
  readonly [Name in keyof Replies]: (parts: ConsoleParts, inquiry: Inquiry) => Replies[Name] | Promise<Replies[Name]>
} = {
  samples: ({ series }) => Array.from(series.all(), sampleOf),
  restorable: ({ view }) => view.readings.histories ?? [],
  log: ({ log }) => ({ lines: log.lines() }),
  sessions(parts, inquiry) {
    const { query } = inquiry
    return listSessions(
      sessionParts(parts, inquiry),
      query.get('filter') ?? '',
      (query.get('order') ?? 'latency') as SessionOrder,
    )
  },
  session: (parts, inquiry) =>
    describeSession(sessionParts(parts, inquiry), inquiry.query.get('id') ?? '', () => parts.scheduler.pause()),
  addresses: (parts, inquiry) => findAddresses(sessionParts(parts, inquiry), inquiry.query.get('ids')?.split(' ') ?? []),
  watches(parts, inquiry) {
    const tree = treeOf(parts, inquiry)
    const path = pathOf(inquiry.query)
    findReadable(tree, path)
    return tree.watches(path)
  },
  async top(parts, inquiry) {
    const { access } = treeOf(parts, inquiry)
    requireLogin(access)
    const report = await (await parts.loadMeter()).report(access)
    if (report === 'too many callers') throw new Refused('busy', 'Too many callers are waiting for a measurement.')
    if (report === null) throw new Refused('not serving', 'It lost its leader, or replaced its data, while it measured.')
    return report
  },
  past: answerMember,
  async journal(parts, inquiry) {
    if (!parts.config.isJournalKept) throw new Refused('no history', 'It keeps no journal: history.journal=false.')
    const sessions = inquiry.query.get('sessions')?.split(' ') ?? []
    return (await askHistory(parts, { ask: 'journal', sessions, countMax: ENTRIES_MAX }, inquiry)).entries
  },
}

function sessionParts(parts: ConsoleParts, inquiry: Inquiry): SessionListParts {
  const { view, database, connections } = parts
  return { view, database: database(), connections: connections(), tree: treeOf(parts, inquiry) }
}
