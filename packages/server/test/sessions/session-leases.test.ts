import { SessionIdleTimes, SessionTracker } from '@tskeeper/core'
import { expect, test, vi } from 'vitest'
import { ManualClock, ManualTimers } from '../../../../tests/support/manual-runtime.ts'
import { LEADERLESS_LEASE_GRANTOR, SessionLeases } from '../../src/sessions/session-leases.ts'

test('a member without a leader and without clients accumulates no renewals', () => {
  const timers = new ManualTimers()
  const idleTimes = new SessionIdleTimes()
  idleTimes.created(1n, 0)
  const onRequest = vi.fn(() => () => {})
  const leases = new SessionLeases({
    config: { tickTimeMs: 2000, minSessionTimeoutMs: 4000 },
    tracker: new SessionTracker(2000),
    idleTimes,
    grantor: LEADERLESS_LEASE_GRANTOR,
    loggedTimeouts: new Map([[1n, 4000]]),
    onRequest,
    clock: new ManualClock(),
    timers,
  })
  for (let count = 0; count < 10; count++) timers.turn()
  expect(onRequest).not.toHaveBeenCalled()
  leases.requestConfirmation()
  expect(onRequest).toHaveBeenCalledOnce()
})
