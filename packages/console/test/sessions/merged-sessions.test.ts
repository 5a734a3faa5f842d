import type { MemberAnswer, SessionsReply, SessionView } from '@tskeeper/server/internal/admin/console/api'
import { expect, test } from 'vitest'
import { countSessions, mergeSessions } from '../../src/sessions/merged-sessions.ts'

const IDLE = { address: '', lastOperation: null, lastAnswerMs: null, outstanding: 0, received: 0, sent: 0 }

/** Without `watchCount`, the session has no connection to this member. */
function session(id: string, watchCount?: number, sinceMs = 1): SessionView {
  const connection =
    watchCount === undefined ? null : { ...IDLE, latencyMs: { last: 0, average: 0, max: 0 }, watchCount, sinceMs }
  return { id, timeoutMs: 1, ephemeralCount: 0, connection }
}

function answer(server: number, sessions: SessionView[], more: Partial<SessionsReply> = {}): MemberAnswer<SessionsReply> {
  const counts = { total: 0, localCount: 0, watchCount: 0, hereCount: 0, outstandingCount: 0, foundCount: sessions.length }
  return { server, reply: { ...counts, sessions, requests: [], ...more } }
}

test('each session is listed once, at the member of its newest connection', () => {
  const answers = [
    answer(1, [session('moved', 9), session('a', 2), session('b'), session('lost')]),
    answer(2, [session('b', 3), session('moved', 1, 2), session('a'), session('lost')]),
  ]
  expect(mergeSessions(answers, 'watches').sessions.map(({ id, server }) => `${id} ${server}`)).toEqual([
    'b 2',
    'a 1',
    'moved 2',
    'lost null',
  ])
})

test('the merged list is truncated if a member truncated its list', () => {
  const answers = [answer(1, [session('a', 9)], { foundCount: 3 }), answer(2, [session('b', 1)], { foundCount: 3 })]
  expect(mergeSessions(answers, 'watches')).toMatchObject({ sessions: [{ id: 'a' }], hasMore: true })
})

test('global sessions are counted once, and local sessions are summed over all members', () => {
  expect(countSessions([answer(1, [], { total: 12, localCount: 2 }), answer(2, [], { total: 13, localCount: 3 })])).toBe(15)
})
