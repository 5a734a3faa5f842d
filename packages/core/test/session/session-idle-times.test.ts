import { expect, test } from 'vitest'
import { SessionIdleTimes } from '../../src/session/session-idle-times.ts'
import { SessionTracker } from '../../src/session/session-tracker.ts'

const LOGGED = new Map([[1n, 9000]])

/** Confirms each half second from `fromMs` to `toMs`. */
function serve(silent: SessionIdleTimes, fromMs: number, toMs: number, isVouchedFor = true) {
  for (let nowMs = fromMs; nowMs <= toMs; nowMs += 500) silent.confirmed(nowMs, nowMs, isVouchedFor)
}

function silentFor2000() {
  const silent = new SessionIdleTimes()
  silent.attach(LOGGED, 0)
  silent.created(1n, 0)
  serve(silent, 0, 2000)
  return silent
}

test('only-served-time: neither an election nor a stall counts', () => {
  const silent = silentFor2000()
  silent.detach()
  silent.attach(LOGGED, 3000)
  serve(silent, 3000, 4000)
  expect(silent.silences()).toEqual([[1n, 3000]])
  for (const askedMs of [4500, 5000, 5500]) silent.confirmed(askedMs, 9000, true)
  serve(silent, 9000, 9500)
  expect(silent.silences()).toEqual([[1n, 3500]])
})

test('activity-ends-silence: silence begins at the last activity, also between two confirmations', () => {
  const silent = silentFor2000()
  silent.heard(1n, 2300)
  expect(silent.silences()).toEqual([])
  serve(silent, 2500, 3000)
  expect(silent.silences()).toEqual([[1n, 700]])
})

test('third-after-resumption: silence begins a third of the timeout after a resumption, whatever happens before', () => {
  const silent = silentFor2000()
  silent.resumed(1n, 9000, 2000)
  silent.heard(1n, 2100)
  serve(silent, 2500, 6000)
  expect(silent.silences()).toEqual([[1n, 1000]])
})

test.each([
  [500, 2000],
  [9000, 500],
])('a connection whose lease ends at %d counts as active until then, or until its close', (leaseEndMs, silentMs) => {
  const silent = silentFor2000()
  silent.disconnected({ id: 1n, leaseEndMs }, 2000)
  serve(silent, 2500, 2500)
  expect(silent.silences()).toEqual([[1n, silentMs]])
})

test('silence begins again after a leader could not vouch for all members', () => {
  const silent = silentFor2000()
  serve(silent, 2500, 4000, false)
  expect([silent.isVouchedFor, silent.silences()]).toEqual([false, []])
  serve(silent, 4500, 5000)
  expect([silent.isVouchedFor, silent.silences()]).toEqual([true, [[1n, 500]]])
})

test('each leader gets the silences once, and only after it has vouched for all members', () => {
  const silent = silentFor2000()
  silent.attach(LOGGED, 3000)
  expect([false, true, true].map((isVouchedFor) => silent.confirmed(3000, 3000, isVouchedFor))).toEqual([false, true, false])
})

test('a session whose creation was lost is forgotten', () => {
  const silent = silentFor2000()
  silent.attach(new Map(), 3000)
  expect(silent.size).toBe(0)
})

const MEMBER = {}
const OTHER = {}

test.each([
  ['carry-silence: a proof brings the expiry forward', null, 1000, 4100, MEMBER],
  ['a proof of the owner counts', MEMBER, 1000, 4100, MEMBER],
  ['only-unowned: a proof is void once another member has spoken for the session', OTHER, 1000, 9100, OTHER],
  ['a late proof does not prolong a session', null, 9500, 9100, null],
])('%s', (_, owner, nowMs, expiryMs, nextOwner) => {
  const tracker = new SessionTracker(100)
  const session = tracker.add(1n, 9000, 0)
  session.owner = owner
  tracker.carry([1n, 6000], MEMBER, nowMs)
  expect(tracker.expiryMs(session)).toBe(expiryMs)
  expect(session.owner).toBe(nextOwner)
})
