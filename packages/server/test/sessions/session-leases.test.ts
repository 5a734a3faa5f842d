import { SessionIdleTimes, SessionTracker } from '@tskeeper/core'
import { expect, test, vi } from 'vitest'
import { ManualClock, ManualTimers } from '../../../protocol/test/basics/manual-runtime.ts'
import { LEADERLESS_LEASE_GRANTOR, SessionLeases } from '../../src/sessions/session-leases.ts'

test('a member without a leader and without clients accumulates no renewals', () => {
  const timers = new ManualTimers()
  const idleTimes = new SessionIdleTimes()
  idleTimes.created(1n, 0)
  const leases = new SessionLeases({
    tracker: new SessionTracker(2000),
    idleTimes,
    grantor: LEADERLESS_LEASE_GRANTOR,
    loggedTimeouts: new Map([[1n, 4000]]),
    intervalMs: 500,
    clock: new ManualClock(),
    timers,
  })
  leases.onRequest = vi.fn(() => () => {})
  for (let count = 0; count < 10; count++) timers.turn()
  expect(leases.onRequest).not.toHaveBeenCalled()
})
