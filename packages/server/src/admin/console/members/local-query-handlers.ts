// The queries that each member answers from its own state, both for its own console and for those of other members.

import type { ServerEntry } from '@tskeeper/history/journal-reader'
import type { MemberReplies, SessionOrder } from '../api.ts'
import { type ConsoleDeps, pathParameter, type ReadOnlyCall } from '../api-call.ts'
import { handleMemberHistoryQuery, queryLocalHistory } from '../history/query-local-history.ts'
import { toMetricSample } from '../live-metrics-feed.ts'
import { Refused } from '../refused-error.ts'
import { describeSession, findSessionAddresses, listSessions, type SessionListDeps } from '../session-list.ts'
import { requireLogin, requireReadableNode, treeReaderFor } from '../tree-access.ts'

export interface MemberQueryReplies extends MemberReplies {
  readonly journal: readonly ServerEntry[]
  /** The lines of the answer to a history query. */
  readonly past: readonly string[]
  /** Ends a sign-in. This is the only query that changes anything. */
  readonly signOut: null
  readonly isSignedOut: boolean
}

/** The maximum number of journal entries of each kind. */
const ENTRIES_MAX = 1000

/** The handlers by query name. They may throw `Refused`. */
export const LOCAL_QUERY_HANDLERS: {
  readonly [Name in keyof MemberQueryReplies]: (
    deps: ConsoleDeps,
    readOnlyCall: ReadOnlyCall,
  ) => MemberQueryReplies[Name] | Promise<MemberQueryReplies[Name]>
} = {
  samples: ({ series }) => Array.from(series.all(), toMetricSample),
  restorable: ({ view }) => view.readings.histories ?? [],
  log: ({ log, accessControl }, { identities, remoteAddress }) => ({
    lines: log.lines(accessControl.of(identities, remoteAddress)),
  }),
  async signOut({ consoleSessions, signOuts, logger }, { query }) {
    const signInId = query.get('id') ?? ''
    consoleSessions.endSignIn(signInId)
    try {
      await signOuts.add(signInId)
      return null
    } catch (error) {
      logger.warn('Cannot record a sign-out from the console', { error })
      throw new Refused('conflict', 'It cannot write to its data directory, so it will forget the sign-out when it restarts.')
    }
  },
  isSignedOut: ({ signOuts, runtime }, { query }) => signOuts.has(query.get('id') ?? '', runtime.clock.nowMs()),
  sessions(deps, readOnlyCall) {
    const { query } = readOnlyCall
    return listSessions(
      sessionDeps(deps, readOnlyCall),
      query.get('filter') ?? '',
      (query.get('order') ?? 'latency') as SessionOrder,
    )
  },
  session: (deps, readOnlyCall) =>
    describeSession(sessionDeps(deps, readOnlyCall), readOnlyCall.query.get('id') ?? '', () => deps.scheduler.pause()),
  addresses: (deps, readOnlyCall) =>
    findSessionAddresses(sessionDeps(deps, readOnlyCall), readOnlyCall.query.get('ids')?.split(' ') ?? []),
  watches(deps, readOnlyCall) {
    const tree = treeReaderFor(deps, readOnlyCall)
    const path = pathParameter(readOnlyCall.query)
    requireReadableNode(tree, path)
    return tree.watches(path)
  },
  async top(deps, readOnlyCall) {
    const { access } = treeReaderFor(deps, readOnlyCall)
    requireLogin(access)
    const report = await (await deps.loadMeter()).report(access)
    if (report === 'too many callers') throw new Refused('busy', 'Too many callers are waiting for a measurement.')
    if (report === null) throw new Refused('not serving', 'It lost its leader, or replaced its data, while it measured.')
    return report
  },
  past: handleMemberHistoryQuery,
  async journal(deps, readOnlyCall) {
    if (!deps.config.isJournalKept) throw new Refused('no history', 'It keeps no journal: history.journal=false.')
    const sessions = readOnlyCall.query.get('sessions')?.split(' ') ?? []
    return (await queryLocalHistory(deps, { ask: 'journal', sessions, countMax: ENTRIES_MAX }, readOnlyCall)).entries
  },
}

function sessionDeps(deps: ConsoleDeps, readOnlyCall: ReadOnlyCall): SessionListDeps {
  const { view, database, connections } = deps
  return { view, database: database(), connections: connections(), tree: treeReaderFor(deps, readOnlyCall) }
}
