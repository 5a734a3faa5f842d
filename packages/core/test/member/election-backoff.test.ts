import { expect, test } from 'vitest'
import { ElectionBackoff } from '../../src/member/election-backoff.ts'

function makePause(security = {}): ElectionBackoff {
  const quorum = { leaderSilenceLimitMs: 900, leaderConnectDelayMs: 100, observerElectionDelayMs: 0 }
  return new ElectionBackoff({ tickTimeMs: 2000, quorum, peerTls: null, sasl: { quorum: null }, ...security }, { below: () => 0 })
}

test('a winner has failed after two failed joins, unless histories conflict', () => {
  const pause = makePause()
  pause.joinFailed(3)
  expect(pause.hasFailed(3)).toBe(false)
  pause.joinFailed(3)
  expect(pause.hasFailed(3)).toBe(true)
  pause.contradicted()
  expect(pause.hasFailed(3)).toBe(false)
})

test('the wait for an abandoned winner doubles until this server serves', () => {
  const pause = makePause()
  pause.leaderAbandoned(3, true)
  expect([pause.joinLimitMs(2), pause.joinLimitMs(3)]).toEqual([1800, 3600])
  pause.leaderAbandoned(3, true)
  expect(pause.joinLimitMs(3)).toBe(7200)
  pause.served()
  expect(pause.joinLimitMs(3)).toBe(1800)
})

function waitsAfter(pause: ElectionBackoff, answers: boolean[]): number[] {
  return answers.map((hasAnswered) => {
    pause.leaderAbandoned(3, hasAnswered)
    return pause.joinLimitMs(3)
  })
}

test('the wait doubles only once for a winner that has not answered', () => {
  expect(waitsAfter(makePause(), [false, false, false, true, false])).toEqual([3600, 3600, 3600, 7200, 7200])
})

test.each([{ peerTls: {} }, { sasl: { quorum: {} } }])(
  'the wait keeps doubling if a handshake can hide the answer: %j',
  (security) => {
    expect(waitsAfter(makePause(security), [false, false, false])).toEqual([3600, 7200, 14_400])
  },
)
