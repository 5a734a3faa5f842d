import { ErrorCode } from '@tskeeper/protocol/server'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { LOCAL_SESSION_OWNER, type Session } from '../../src/session/session.ts'
import { SessionCheckResult, SessionTracker } from '../../src/session/session-tracker.ts'

const TICK_MS = 1000

function idsOf(sessions: Iterable<Session>): bigint[] {
  return [...sessions].map((session) => session.id)
}

test('an idle session expires after its timeout, at most one tick late', async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 2000, max: 20_000 }), fc.double({ min: 0, max: 1e7, noNaN: true }), (timeoutMs, startMs) => {
      const tracker = new SessionTracker(TICK_MS)
      const session = tracker.add(1n, timeoutMs, startMs)
      const expiryMs = tracker.expiryMs(session)
      expect(expiryMs).toBeGreaterThan(startMs + timeoutMs - 0.001)
      expect(expiryMs).toBeLessThanOrEqual(startMs + timeoutMs + TICK_MS)
      expect(tracker.expired(expiryMs - 0.01)).toEqual([])
      expect(tracker.expired(expiryMs)).toEqual([session])
    }),
  )
})

test('the due time is the end of the tick in which the timeout runs out', () => {
  const tracker = new SessionTracker(TICK_MS)
  expect(tracker.expiryMs(tracker.add(1n, 2000, 530))).toBe(3000)
  expect(tracker.expiryMs(tracker.add(2n, 2000, 1000))).toBe(4000)
  expect(tracker.expiryMs(tracker.add(3n, 2000, 999.9))).toBe(3000)
})

test('a touch postpones the expiry beyond the current bucket', () => {
  const tracker = new SessionTracker(TICK_MS)
  const silent = tracker.add(1n, 2000, 0)
  const lively = tracker.add(2n, 2000, 0)
  expect(tracker.touch(lively, 1500)).toBe(true)
  expect(tracker.nextExpiryMs()).toBe(3000)
  expect(tracker.expired(3000)).toEqual([silent])
  expect(tracker.nextExpiryMs()).toBe(4000)
  expect(tracker.expired(4000)).toEqual([lively])
  expect(tracker.nextExpiryMs()).toBe(Number.POSITIVE_INFINITY)
})

test('an expired session cannot be touched or resumed, and expires only once', () => {
  const tracker = new SessionTracker(TICK_MS)
  const session = tracker.add(1n, 2000, 0)
  expect(tracker.expired(3000)).toEqual([session])
  expect(session.isClosing).toBe(true)
  expect(tracker.touch(session, 3000)).toBe(false)
  expect(tracker.resume(session, 5000, LOCAL_SESSION_OWNER, 3000)).toBe(false)
  expect([session.timeoutMs, session.owner, tracker.expiryMs(session)]).toEqual([2000, null, 3000])
  expect(tracker.expired(100_000)).toEqual([])
  expect(tracker.has(1n)).toBe(true)
})

test('a resume uses the timeout of the new connection, and keeps the created timeout', () => {
  const tracker = new SessionTracker(TICK_MS)
  const session = tracker.add(1n, 20_000, 0)
  expect(tracker.resume(session, 2000, LOCAL_SESSION_OWNER, 100)).toBe(true)
  expect(tracker.nextExpiryMs()).toBe(3000)
  expect(session.createdTimeoutMs).toBe(20_000)
  expect(tracker.resume(session, 10_000, LOCAL_SESSION_OWNER, 200)).toBe(true)
  expect(tracker.expired(3000)).toEqual([])
  expect(tracker.expired(11_000)).toEqual([session])
})

test('adding a session twice keeps its position and restarts its timeout', () => {
  const tracker = new SessionTracker(TICK_MS)
  const session = tracker.add(1n, 2000, 0)
  expect(tracker.add(1n, 4000, 500)).toBe(session)
  expect(tracker.size).toBe(1)
  expect(session.createdTimeoutMs).toBe(4000)
  expect(tracker.expiryMs(session)).toBe(5000)
})

test('after a long pause all expired sessions are returned at once, earliest first', () => {
  const tracker = new SessionTracker(TICK_MS)
  tracker.add(1n, 9000, 0)
  tracker.add(2n, 3000, 0)
  const touched = tracker.add(3n, 2000, 0)
  tracker.add(4n, 20_000, 0)
  tracker.touch(touched, 4500)
  expect(idsOf(tracker.expired(12_345))).toEqual([2n, 3n, 1n])
  expect(idsOf(tracker.sessions())).toEqual([1n, 2n, 3n, 4n])
})

test('a session is never put into an already processed bucket, even if the clock is stuck', () => {
  const tracker = new SessionTracker(TICK_MS)
  tracker.expired(50_000)
  const session = tracker.add(1n, 2000, 0)
  expect(tracker.nextExpiryMs()).toBe(51_000)
  expect(tracker.expired(51_000)).toEqual([session])
})

test('checking a removed session returns UNKNOWN', () => {
  const tracker = new SessionTracker(TICK_MS)
  const session = tracker.add(1n, 2000, 0)
  expect(tracker.remove(1n)).toBe(session)
  expect(tracker.remove(1n)).toBeNull()
  expect(tracker.get(1n)).toBeNull()
  expect(tracker.touch(session, 0)).toBe(false)
  expect(tracker.check(session, LOCAL_SESSION_OWNER)).toBe(SessionCheckResult.UNKNOWN)
  expect(tracker.nextExpiryMs()).toBe(Number.POSITIVE_INFINITY)
})

test('check rejects unknown and closing sessions, adopts the first owner, and rejects other owners', () => {
  const tracker = new SessionTracker(TICK_MS)
  const learner = {}
  const removed = tracker.add(2n, 2000, 0)
  tracker.remove(2n)
  expect(tracker.check(removed, LOCAL_SESSION_OWNER)).toBe(SessionCheckResult.UNKNOWN)
  const session = tracker.add(1n, 2000, 0)
  expect(tracker.check(session, learner)).toBe(SessionCheckResult.OK)
  expect(tracker.check(session, learner)).toBe(SessionCheckResult.OK)
  expect(tracker.check(session, LOCAL_SESSION_OWNER)).toBe(SessionCheckResult.MOVED)
  expect(tracker.resume(session, 2000, LOCAL_SESSION_OWNER, 0)).toBe(true)
  expect(tracker.check(session, LOCAL_SESSION_OWNER)).toBe(SessionCheckResult.OK)
  expect(tracker.check(session, learner)).toBe(SessionCheckResult.MOVED)
  tracker.markClosing(session)
  expect(tracker.check(session, LOCAL_SESSION_OWNER)).toBe(SessionCheckResult.EXPIRED)
})

test('the results of check are the error codes of the protocol', () => {
  expect(SessionCheckResult).toEqual({
    OK: ErrorCode.OK,
    UNKNOWN: ErrorCode.UNKNOWN_SESSION,
    EXPIRED: ErrorCode.SESSION_EXPIRED,
    MOVED: ErrorCode.SESSION_MOVED,
  })
})

test('dueTimes reports the actual expiry times, not those of the buckets', () => {
  const tracker = new SessionTracker(TICK_MS)
  const touched = tracker.add(1n, 2000, 0)
  tracker.add(2n, 6000, 0)
  tracker.add(3n, 2000, 0)
  tracker.touch(touched, 4100)
  tracker.markClosing(tracker.add(4n, 2000, 0))
  expect(tracker.dueTimes().map((due) => [due.expiryMs, idsOf(due.sessions)])).toEqual([
    [3000, [3n]],
    [7000, [1n, 2n]],
  ])
})

interface ModelSession {
  timeoutMs: number
  dueMs: number
  isClosing: boolean
}

const session = fc.nat(7).map(BigInt)
const timeout = fc.integer({ min: 1, max: 12_000 })
const steps = fc.array(
  fc.oneof(
    fc.record({ kind: fc.constant('add' as const), id: session, timeoutMs: timeout }),
    fc.record({ kind: fc.constant('touch' as const), id: session }),
    fc.record({ kind: fc.constant('resume' as const), id: session, timeoutMs: timeout }),
    fc.record({ kind: fc.constant('close' as const), id: session }),
    fc.record({ kind: fc.constant('remove' as const), id: session }),
    fc.record({ kind: fc.constant('wait' as const), forMs: fc.integer({ min: 0, max: 5000 }) }),
    fc.record({ kind: fc.constant('look' as const) }),
  ),
  { maxLength: 200, size: 'max' },
)

test('the tracker agrees with a naive table of expiry times for any schedule', async () => {
  await fc.assert(
    fc.property(steps, fc.integer({ min: 1, max: 3000 }), (schedule, tickMs) => {
      const tracker = new SessionTracker(tickMs)
      const model = new Map<bigint, ModelSession>()
      let nowMs = 0
      let lookedMs = -1
      const dueMs = (timeoutMs: number): number => (Math.floor((nowMs + timeoutMs) / tickMs) + 1) * tickMs
      for (const step of schedule) {
        if (step.kind === 'wait') nowMs += step.forMs
        else if (step.kind === 'look') {
          const expected = [...model].filter(([, entry]) => !entry.isClosing && entry.dueMs <= nowMs)
          for (const [, entry] of expected) entry.isClosing = true
          const actual = tracker.expired(nowMs)
          expect(idsOf(actual).sort()).toEqual(expected.map(([id]) => id).sort())
          const times = actual.map((expired) => tracker.expiryMs(expired))
          expect(times).toEqual([...times].sort((left, right) => left - right))
          lookedMs = nowMs
        } else if (step.kind === 'add') {
          const entry = model.get(step.id)
          tracker.add(step.id, step.timeoutMs, nowMs)
          if (entry === undefined)
            model.set(step.id, { timeoutMs: step.timeoutMs, dueMs: dueMs(step.timeoutMs), isClosing: false })
          else if (!entry.isClosing) Object.assign(entry, { timeoutMs: step.timeoutMs, dueMs: dueMs(step.timeoutMs) })
        } else if (step.kind === 'remove') {
          expect(tracker.remove(step.id) !== null).toBe(model.delete(step.id))
        } else {
          const tracked = tracker.get(step.id)
          const entry = model.get(step.id)
          expect(tracked === null).toBe(entry === undefined)
          if (tracked === null || entry === undefined) continue
          if (step.kind === 'close') {
            tracker.markClosing(tracked)
            entry.isClosing = true
            continue
          }
          const timeoutMs = step.kind === 'resume' ? step.timeoutMs : entry.timeoutMs
          const isLive =
            step.kind === 'resume'
              ? tracker.resume(tracked, timeoutMs, LOCAL_SESSION_OWNER, nowMs)
              : tracker.touch(tracked, nowMs)
          expect(isLive).toBe(!entry.isClosing)
          if (isLive) Object.assign(entry, { timeoutMs, dueMs: dueMs(timeoutMs) })
        }
        expect(tracker.size).toBe(model.size)
        const live = [...model.values()].filter((entry) => !entry.isClosing)
        const earliest = Math.min(...live.map((entry) => entry.dueMs))
        // The next check may be early, if all sessions of a bucket were touched, but it must never be late.
        expect(tracker.nextExpiryMs()).toBeLessThanOrEqual(earliest)
        expect(tracker.nextExpiryMs()).toBeGreaterThan(lookedMs)
        expect(Number.isFinite(tracker.nextExpiryMs())).toBe(live.length > 0)
        expect(tracker.dueTimes().flatMap((due) => due.sessions.map(() => due.expiryMs))).toEqual(
          live.map((entry) => entry.dueMs).sort((left, right) => left - right),
        )
      }
    }),
    { numRuns: 80 },
  )
})

test.each([
  { isLeftUnheard: true, activeMs: 0, expiryMs: 9000 },
  { isLeftUnheard: false, activeMs: 0, expiryMs: 7000 },
  { isLeftUnheard: true, activeMs: 2000, expiryMs: 9000 },
])('a session gets an extra third only if it fell silent soon after it left an unheard owner: %o', (kind) => {
  const first = {}
  const second = {}
  const third = {}
  const tracker = new SessionTracker(TICK_MS)
  tracker.unheardUntilMs = (owner) =>
    kind.isLeftUnheard && owner === first ? Number.POSITIVE_INFINITY : Number.NEGATIVE_INFINITY
  const session = tracker.add(1n, 6000, 0)
  session.owner = first
  tracker.resume(session, 6000, second, 0)
  tracker.resume(session, 6000, third, 0)
  tracker.touch(session, kind.activeMs)
  expect(tracker.expired(kind.expiryMs - 1)).toEqual([])
  expect(tracker.expired(kind.expiryMs)).toEqual([session])
})
