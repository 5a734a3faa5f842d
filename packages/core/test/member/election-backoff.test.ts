import { expect, test } from 'vitest'
import { ElectionBackoff } from '../../src/member/election-backoff.ts'

function makePause(): ElectionBackoff {
  const quorum = { leaderSilenceLimitMs: 900, leaderConnectDelayMs: 100, observerElectionDelayMs: 0 }
  return new ElectionBackoff({ tickTimeMs: 2000, quorum }, { below: () => 0 })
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
  pause.leaderAbandoned(3)
  expect([pause.joinLimitMs(2), pause.joinLimitMs(3)]).toEqual([1800, 3600])
  pause.served()
  expect(pause.joinLimitMs(3)).toBe(1800)
})
