// The API calls that read the history. The transaction logs of this server or another member show what changed. The journals of
// all members show which client did it, and why sessions ended.

import type { ChangePageRequest } from '@tskeeper/history/change-page'
import { storyPieces } from '@tskeeper/history/explanation-text'
import type { ServerEntry } from '@tskeeper/history/journal-reader'
import { sessionIdsOf, withJournal } from '@tskeeper/history/node-explanation'
import { journalEntriesBySession } from '@tskeeper/history/session-clients'
import { hexText, isEpochStart } from '@tskeeper/protocol/basics'
import type { AbsentMember, HistoryReply, StoryReply, TimelineReply } from '../api.ts'
import {
  type ApiCall,
  type ApiHandlers,
  type ConsoleDeps,
  jsonHandler,
  pathParameter,
  readOnlyCallOf,
  requiredIntegerParameter,
} from '../api-call.ts'
import type { MemberQueryClient } from '../members/member-query-client.ts'
import { ensembleEvents } from './ensemble-events.ts'
import { changeView } from './history-views.ts'
import { queryEnsembleHistory } from './query-ensemble-history.ts'
import { CHANGES_PER_PAGE, HISTORY_DATA_BYTES_MAX, queryLocalHistory } from './query-local-history.ts'

/** The data bytes sent with each change in a subtree, for which the page shows only one line. */
const SUBTREE_DATA_BYTES = 256

export function historyHandlers(deps: ConsoleDeps, members: MemberQueryClient): ApiHandlers {
  return {
    'GET history': jsonHandler((call) => readHistory(deps, members, call)),
    'GET story': jsonHandler((call) => readExplanation(deps, members, call)),
    'GET timeline': jsonHandler((call) => readTimeline(deps, members, call)),
  }
}

async function readHistory(deps: ConsoleDeps, members: MemberQueryClient, call: ApiCall): Promise<HistoryReply> {
  const { query } = call
  const isRecursive = query.get('scope') === 'subtree'
  const limits = { countMax: CHANGES_PER_PAGE, dataBytesMax: isRecursive ? SUBTREE_DATA_BYTES : HISTORY_DATA_BYTES_MAX }
  const request = { path: pathParameter(query), isRecursive, start: startOf(deps, query), ...limits }
  const { page, isUnreached } = await queryEnsembleHistory(deps, members, { ask: 'page', ...request }, call)
  const sessions = page.changes.map(({ sessionId }) => hexText(sessionId))
  const { entries, absent } = sessions.length === 0 ? { entries: [], absent: [] } : await gatherJournals(members, call, sessions)
  const journalBySession = journalEntriesBySession(entries)
  const { changes, reach, gaps, ...rest } = page
  return {
    ...rest,
    hasGaps: gaps.length > 0 || isUnreached,
    changes: changes.map((change) => changeView(change, journalBySession)),
    reachMs: reach?.timeMs ?? null,
    absent,
  }
}

function startOf({ view, runtime }: ConsoleDeps, query: URLSearchParams): ChangePageRequest['start'] {
  if (query.has('zxid')) return { zxid: requiredIntegerParameter(query, 'zxid'), part: requiredIntegerParameter(query, 'part') }
  if (query.has('untilMs')) return { timeMs: requiredIntegerParameter(query, 'untilMs') }
  // Start from the current time, because a member without a leader does not know the last zxid of its ensemble.
  if (view.ensemble !== null && view.servingState !== 'serving') return { timeMs: runtime.clock.nowMs() }
  // Stop at the last applied zxid. Later log entries are proposals that may never be committed.
  return { zxid: view.lastZxid }
}

async function readExplanation(deps: ConsoleDeps, members: MemberQueryClient, call: ApiCall): Promise<StoryReply> {
  const { query } = call
  const start = startOf(deps, query)
  // The first zxid of an epoch belongs to no transaction, so a query up to it would report a gap in the logs. Query without an
  // end in that case.
  const isNow = 'zxid' in start && !query.has('zxid')
  const until = isNow && isEpochStart(start.zxid) ? null : start
  const { story, isUnreached } = await queryEnsembleHistory(
    deps,
    members,
    { ask: 'story', path: pathParameter(query), until },
    call,
  )
  const { entries } = await gatherJournals(members, call, sessionIdsOf(story))
  // `entries` already includes this server's journal. Clear the journal data in the explanation, so that it does not appear twice.
  const explanation = withJournal({ ...story, clients: [], troubles: [] }, entries)
  const pieces = storyPieces(explanation, query.has('untilMs') || query.has('zxid') ? 'past' : 'present')
  return {
    pieces: isUnreached ? [...pieces, 'This may be incomplete: no member that answered has the logs up to that time.\n'] : pieces,
  }
}

async function readTimeline(deps: ConsoleDeps, members: MemberQueryClient, call: ApiCall): Promise<TimelineReply> {
  const sinceMs = deps.runtime.clock.nowMs() - requiredIntegerParameter(call.query, 'spanMs')
  const { past } = await queryLocalHistory(deps, { ask: 'ensemble', sinceMs }, readOnlyCallOf(call))
  const { entries, absent } = await gatherJournals(
    members,
    call,
    past.expiries.map(({ session }) => session),
  )
  return { ...ensembleEvents({ past, entries, sinceMs, tickTimeMs: deps.config.tickTimeMs }), absent }
}

/** The journal entries of all members about themselves and about these sessions, sorted by time. */
async function gatherJournals(
  members: MemberQueryClient,
  call: ApiCall,
  sessions: readonly string[],
): Promise<{ entries: ServerEntry[]; absent: readonly AbsentMember[] }> {
  const query = new URLSearchParams({ sessions: [...new Set(sessions)].join(' ') })
  const { answers, absent } = await members.gather('journal', { ...call, query })
  const entries = answers.flatMap(({ server, reply }) =>
    reply.map((entry) => ({ ...entry, writer: entry.writer ?? server ?? 0 })),
  )
  return { entries: entries.sort((left, right) => left.ms - right.ms), absent }
}
