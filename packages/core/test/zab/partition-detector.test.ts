import { expect, test } from 'vitest'
import { PartitionDetector, type WaitingConnection } from '../../src/zab/partition-detector.ts'

/** A member that has just had a fast heartbeat. `pass` returns when each effect first occurred. */
function serving(leaderSilenceLimitMs = 900) {
  const link = { isListening: true }
  const times: { release?: number; leave?: number; close?: number } = {}
  let nowMs = 0
  let hasTimer = false
  const detector: PartitionDetector = new PartitionDetector(
    { leaderSilenceLimitMs, syncLimitMs: 10_000 },
    {
      startTimer: () => (hasTimer = true),
      cancelTimer: () => (hasTimer = false),
      isListening: () => link.isListening,
      releaseClients: () => (times.release ??= nowMs),
      leaveLeader: () => {
        times.leave = nowMs
        detector.roleEnded()
      },
      closeAll: () => (times.close ??= nowMs),
    },
  )
  detector.heartbeat(true, false)
  const pass = (durationMs: number, intervalMs = 100) => {
    for (const endMs = nowMs + durationMs; nowMs < endMs;) {
      nowMs += intervalMs
      if (hasTimer) detector.intervalPassed(intervalMs)
    }
    return times
  }
  return { detector, link, pass }
}

test.each([
  [900, { release: 2000, leave: 9100, close: 10_000 }],
  [1800, { release: 4000, leave: 8200, close: 10_000 }],
  [0, {}],
])('the steps of a partition scale with a silence limit of %i ms', (limitMs, times) => {
  expect(serving(limitMs).pass(20_000)).toEqual(times)
})

test('the late timers of a busy server delay no step, and a pause is no silence', () => {
  expect(serving().pass(20_000, 125)).toEqual({ release: 2000, leave: 9125, close: 10_125 })
  expect(serving().pass(5000, 5000)).toEqual({})
})

test('silence counts only while the leader allows early failover, and the member reads its link', () => {
  const forbidden = serving()
  const deaf = serving()
  forbidden.detector.heartbeat(false, true)
  deaf.link.isListening = false
  expect([forbidden.pass(20_000), deaf.pass(20_000)]).toEqual([{}, {}])
})

test.each([3000, 9500])('any byte from a leader ends a partition after %i ms', (silentMs) => {
  const { detector, pass } = serving()
  pass(silentMs)
  expect(detector.isPartitioned).toBe(true)
  detector.heard()
  expect([pass(1900).close, detector.isPartitioned]).toEqual([undefined, false])
})

test('an election gets the whole limit, and does not shorten the wait of other clients', () => {
  const { detector, pass } = serving()
  pass(1000)
  detector.roleEnded()
  expect(pass(20_000)).toEqual({ release: 3000 })
})

test("a member shares its leader's partition until a heartbeat ends it", () => {
  const { detector, pass } = serving()
  detector.heartbeat(true, true)
  detector.heard()
  expect(pass(100)).toEqual({ release: 100 })
  detector.heartbeat(true, false)
  expect(detector.isPartitioned).toBe(false)
})

test('only a waiting client that loses nothing is released', () => {
  const session = { id: 1n, isLocal: false, isClosing: false }
  const waiting = { session, isCloseRequested: false, isWaitingForServer: true, canRecoverWrites: true }
  const isReleased = (change: Partial<WaitingConnection>, isReconfiguring = false) =>
    serving().detector.shouldRelease({ ...waiting, ...change }, () => isReconfiguring)
  expect([isReleased({}), isReleased({}, true)]).toEqual([true, false])
  const others = [
    { isCloseRequested: true },
    { isWaitingForServer: false },
    { canRecoverWrites: false },
    { session: { ...session, isLocal: true } },
  ]
  expect(others.filter((change) => isReleased(change))).toEqual([])
})
