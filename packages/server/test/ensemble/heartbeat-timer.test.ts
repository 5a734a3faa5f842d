import { expect, test, vi } from 'vitest'
import { ManualClock, ManualTimers } from '../../../../tests/support/manual-runtime.ts'
import { HeartbeatTimer } from '../../src/ensemble/heartbeat-timer.ts'

test('a gap of more than three heartbeat intervals counts as a process pause', () => {
  const clock = new ManualClock()
  const timers = new ManualTimers()
  const recordDelay = vi.fn<(delayMs: number) => void>()
  const heartbeats = new HeartbeatTimer({ runtime: { clock, timers }, journal: { recordDelay } }, 100, () => {})
  heartbeats.start()
  clock.advance(300)
  expect(heartbeats.lastDelayMs()).toBe(Number.NEGATIVE_INFINITY)
  clock.advance(1)
  const lateMs = clock.monotonicMs()
  expect(heartbeats.lastDelayMs()).toBe(lateMs)
  timers.turn()
  expect(recordDelay.mock.calls).toEqual([[201]])
  clock.advance(100)
  timers.turn()
  expect(heartbeats.lastDelayMs()).toBe(lateMs)
})

test('a pause is recorded once if the role ends before the overdue heartbeat', () => {
  const clock = new ManualClock()
  const recordDelay = vi.fn<(delayMs: number) => void>()
  const deps = { runtime: { clock, timers: new ManualTimers() }, journal: { recordDelay } }
  const heartbeats = new HeartbeatTimer(deps, 100, () => {})
  heartbeats.start()
  clock.advance(6000)
  heartbeats.stop()
  heartbeats.stop()
  expect(recordDelay.mock.calls).toEqual([[5900]])
})
