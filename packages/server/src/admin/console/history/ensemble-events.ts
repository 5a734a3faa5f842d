// The timeline of an ensemble, from the journals of its members and from the logs.

import type { EnsemblePast } from '@tskeeper/history/ensemble-events'
import type { ServerEntry } from '@tskeeper/history/journal-reader'
import { incidentsFromJournal, type ServerTrouble } from '@tskeeper/history/server-incidents'
import { clientsOf, journalEntriesBySession } from '@tskeeper/history/session-clients'
import type { EndedSession, EventKind, TimelineReply } from '../api.ts'
import { findExpiryCause } from './expiry-cause.ts'
import { clientView } from './history-views.ts'

export interface TimelineSources {
  readonly past: EnsemblePast
  /** Sorted by time. */
  readonly entries: readonly ServerEntry[]
  readonly sinceMs: number
  readonly tickTimeMs: number
}

interface Draft {
  readonly kind: EventKind
  readonly timeMs: number
  readonly servers: number[]
  readonly sessions: EndedSession[]
}

type Join = ServerEntry & { readonly event: 'joined' }

/** The most events of each type. The limit is per type, so that frequent events such as slow syncs do not displace elections. */
const EVENTS_MAX = 100
/** Similar events of several servers or sessions within this time are merged into one. */
const MERGE_WINDOW_MS = 2000

export function ensembleEvents(sources: TimelineSources): Omit<TimelineReply, 'absent'> {
  const { past, entries, sinceMs } = sources
  const incidents = incidentDrafts(entries)
  const drafts = [
    ...new Set(incidents.values()),
    ...roleDrafts(entries),
    ...past.memberships.map(({ timeMs, text }) => draft({ type: 'members', text }, timeMs, null)),
    ...attachExpiredSessions(sources, incidents),
  ].filter(({ kind, timeMs, sessions }) => sessions.length > 0 || ('toMs' in kind ? (kind.toMs ?? sinceMs) : timeMs) >= sinceMs)
  const counts = new Map<string, number>()
  const events = drafts
    .sort((left, right) => left.timeMs - right.timeMs)
    .reverse()
    .flatMap(({ kind, timeMs, servers, sessions }) => {
      const count = (counts.get(kind.type) ?? 0) + 1
      counts.set(kind.type, count)
      return count > EVENTS_MAX && sessions.length === 0
        ? []
        : [{ ...kind, timeMs, servers: servers.sort((left, right) => left - right), sessions }]
    })
  return { events, hasMore: past.hasMore || events.length < drafts.length }
}

function draft(kind: EventKind, timeMs: number, server: number | null): Draft {
  return { kind, timeMs, servers: server === null ? [] : [server], sessions: [] }
}

/** Whether a server's event at `timeMs` should be merged into `event` of other servers. */
function belongsTo(event: Draft, server: number, timeMs: number): boolean {
  return timeMs - event.timeMs < MERGE_WINDOW_MS && !event.servers.includes(server)
}

/** Maps each problem to its event. Servers that lose and regain a leader at the same time share one event. */
function incidentDrafts(entries: readonly ServerEntry[]): Map<ServerTrouble, Draft> {
  const drafts = new Map<ServerTrouble, Draft>()
  let leaderless: { readonly event: Draft; readonly toMs: number | null } | null = null
  const incidents = withoutShutdowns(incidentsFromJournal(entries))
  const joins = entries.filter((entry) => entry.event === 'joined')
  for (const incident of incidents) {
    const { server, ...kind } = incident
    const { type, fromMs, toMs } = kind
    const endsAlike = Math.abs((toMs ?? 0) - (leaderless?.toMs ?? 0)) < MERGE_WINDOW_MS
    if (type === 'no leader' && leaderless !== null && endsAlike && belongsTo(leaderless.event, server ?? 0, fromMs)) {
      leaderless.event.servers.push(server ?? 0)
      drafts.set(incident, leaderless.event)
      continue
    }
    const timeMs = type === 'no leader' ? fromMs : startMs(incident, incidents, joins)
    const event = draft(timeMs === null ? { ...kind, isUndated: true } : kind, timeMs ?? fromMs + 1, server ?? 0)
    if (type === 'no leader') leaderless = { event, toMs }
    drafts.set(incident, event)
  }
  return drafts
}

/**
 * Dates a server's problem, so that it precedes the failover that it caused. A leader's own record may be later than that of its
 * followers: a pause counts only from the first timer that it delays, and clocks differ. No journal records a kill, so its time
 * is null unless followers noticed it.
 */
function startMs(incident: ServerTrouble, incidents: readonly ServerTrouble[], joins: readonly Join[]): number | null {
  const { type, fromMs, toMs } = incident
  const losses = leaderLossesMs(incident, incidents, joins)
  if (type === 'killed') {
    const lossMs = losses.find((ms) => ms > fromMs && ms < (toMs ?? Number.POSITIVE_INFINITY))
    return lossMs === undefined ? null : lossMs - 1
  }
  // A follower that lost the leader long before the others had a problem of its own.
  const lossMs = losses.find((ms) => ms > (losses.at(-1) ?? ms) - MERGE_WINDOW_MS)
  return lossMs === undefined ? fromMs : Math.min(fromMs, lossMs - 1)
}

/** The times at which the server's followers lost it for good, in order. None unless it led when the problem began. */
function leaderLossesMs(
  { server, fromMs }: ServerTrouble,
  incidents: readonly ServerTrouble[],
  joins: readonly Join[],
): number[] {
  const role = joins.findLast(({ writer, ms }) => writer === server && ms <= fromMs)
  if (role?.leader !== server) return []
  const leaderless = incidents.filter(({ type }) => type === 'no leader')
  if (leaderless.some((each) => each.server === server && each.fromMs > role.ms && each.fromMs < fromMs)) return []
  const beganMs = joins.find(({ epoch, leader }) => epoch === role.epoch && leader === server)?.ms ?? role.ms
  const electedMs = joins.find(({ epoch, ms }) => ms > beganMs && epoch > role.epoch)?.ms ?? Number.POSITIVE_INFINITY
  // A follower that joined this leader again had a problem of its own.
  return leaderless
    .filter((each) => each.server !== server && each.fromMs > beganMs && each.fromMs < electedMs)
    .filter(({ toMs }) => (toMs ?? electedMs) >= electedMs)
    .map((each) => each.fromMs)
}

/** Drops the brief "no leader" period of a server that is shutting down, which is not a separate outage. */
function withoutShutdowns(incidents: readonly ServerTrouble[]): ServerTrouble[] {
  const stops = new Set(incidents.filter(({ type }) => type === 'stopped').map(({ server, fromMs }) => `${server} ${fromMs}`))
  return incidents.filter(
    ({ type, server, fromMs, toMs }) =>
      type !== 'no leader' || !stops.has(`${server} ${toMs}`) || (toMs ?? 0) - fromMs > MERGE_WINDOW_MS,
  )
}

function roleDrafts(entries: readonly ServerEntry[]): Draft[] {
  const drafts: Draft[] = []
  const elections = new Map<number, Draft>()
  for (const entry of entries) {
    const server = entry.writer ?? 0
    if (entry.event === 'start') drafts.push(draft({ type: 'started', version: entry.version }, entry.ms, server))
    if (entry.event !== 'joined') continue
    const { leader, epoch, ms } = entry
    const election = elections.get(epoch)
    if (election !== undefined && belongsTo(election, server, ms)) election.servers.push(server)
    else {
      const event = draft({ type: election === undefined ? 'elected' : 'joined', leader, epoch }, ms, server)
      elections.set(epoch, election ?? event)
      drafts.push(event)
    }
  }
  return drafts
}

/** Attaches each expired session to the event that caused it. Returns new events for the sessions without a known cause. */
function attachExpiredSessions(
  { past, entries, tickTimeMs }: TimelineSources,
  incidents: ReadonlyMap<ServerTrouble, Draft>,
): Draft[] {
  const drafts: Draft[] = []
  const journalBySession = journalEntriesBySession(entries)
  const surroundings = {
    incidents: [...incidents.keys()],
    joins: entries.filter((entry) => entry.event === 'joined'),
    tickTimeMs,
  }
  for (const expiry of past.expiries) {
    const { session, timeMs } = expiry
    const sessionEntries = journalBySession.get(session) ?? []
    const client = clientsOf(session, sessionEntries).at(-1)
    const timeoutMs = sessionEntries.findLast((entry) => entry.event === 'connected')?.timeoutMs ?? expiry.timeoutMs
    const type = sessionEntries.some((entry) => entry.event === 'expired' && entry.by === 'operator')
      ? 'ended by operator'
      : 'expired'
    const cause = type === 'expired' ? findExpiryCause({ ...expiry, timeoutMs }, client, surroundings) : null
    const last = drafts.at(-1)
    const isWithLast = last?.kind.type === type && last.timeMs - timeMs < MERGE_WINDOW_MS
    if (cause === null && !isWithLast) drafts.push(draft({ type }, timeMs, null))
    const event = cause === null ? drafts.at(-1) : incidents.get(cause)
    event?.sessions.push({ ...clientView(session, client), timeMs })
  }
  return drafts
}
