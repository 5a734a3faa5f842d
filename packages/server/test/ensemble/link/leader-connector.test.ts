import type { MemberAddress } from '@tskeeper/core'
import { expect, test } from 'vitest'
import { LeaderConnector } from '../../../src/ensemble/link/leader-connector.ts'
import type { Runtime } from '../../../src/runtime/runtime.ts'

test.each([
  [20_000, 455],
  [100, 75],
])('a learner gives up a refused port after its last pause, or before its limit of %i ms', (limitMs, expectedMs) => {
  let nowMs = 0
  const pending = new Map<() => void, number>()
  const after = (delayMs: number, action: () => void) => {
    pending.set(action, nowMs + delayMs)
    return { cancel: () => pending.delete(action) }
  }
  const connect = (_options: unknown, _handler: unknown, done: (error: Error, connection: null) => void) =>
    after(0, () => done(new Error('refused'), null))
  const runtime = { clock: { monotonicMs: () => nowMs }, timers: { after }, network: { connect } } as unknown as Runtime
  const addresses = [{ host: 'leader', quorumPort: 2888 } as MemberAddress]
  const results: unknown[] = []
  void new LeaderConnector(runtime, addresses, limitMs, { longestMs: 100, count: 8 }, (error) =>
    results.push(error?.message, nowMs),
  )

  for (; nowMs < 1000; nowMs++) for (const [action, dueMs] of pending) if (dueMs === nowMs && pending.delete(action)) action()

  expect(results).toEqual(['refused', expectedMs])
})
