// Merges the session lists of several members. Each member knows all global sessions, but only its own connections.

import type { MemberAnswer, SessionOrder, SessionsReply, SessionView } from '@tskeeper/server/internal/admin/console/api'

export interface SessionWithServer extends SessionView {
  /** The member that the session is connected to. Null if unknown, and for a standalone server. */
  readonly server: number | null
}

export interface MergedSessions {
  readonly sessions: readonly SessionWithServer[]
  readonly hasMore: boolean
}

/** The sort key of each order. Larger values come first, as in the members' own lists. */
const WEIGHTS: Readonly<Record<SessionOrder, (session: SessionView) => number | undefined>> = {
  latency: ({ connection }) => connection?.latencyMs.max,
  outstanding: ({ connection }) => connection?.outstanding,
  ephemerals: ({ ephemeralCount }) => ephemeralCount,
  watches: ({ connection }) => connection?.watchCount,
  age: ({ connection }) => (connection === null ? undefined : -connection.sinceMs),
}

export function mergeSessions(answers: readonly MemberAnswer<SessionsReply>[], order: SessionOrder): MergedSessions {
  const byId = new Map<string, SessionWithServer>()
  for (const { server, reply } of answers) {
    for (const session of reply.sessions) {
      const known = byId.get(session.id)
      if (known === undefined || connectedSinceMs(session) > connectedSinceMs(known))
        byId.set(session.id, { ...session, server: session.connection === null ? null : server })
    }
  }
  const weightOf = (session: SessionView): number => WEIGHTS[order](session) ?? -Number.MAX_VALUE
  const sessions = [...byId.values()].sort(
    (left, right) => weightOf(right) - weightOf(left) || connectedSinceMs(right) - connectedSinceMs(left),
  )
  // If a member truncated its list, the merged list is complete only up to that length.
  const cut = answers.find(({ reply }) => reply.foundCount > reply.sessions.length)
  return { sessions: sessions.slice(0, cut?.reply.sessions.length), hasMore: cut !== undefined }
}

/** When the session's connection began, or 0. If two servers list a client that has moved, the newer connection is used. */
export function connectedSinceMs({ connection }: SessionView): number {
  return connection?.sinceMs ?? 0
}

export function countSessions(answers: readonly MemberAnswer<SessionsReply>[]): number {
  const globalCount = Math.max(0, ...answers.map(({ reply }) => reply.total - reply.localCount))
  return answers.reduce((sum, { reply }) => sum + reply.localCount, globalCount)
}
