import { SessionTracker } from '@tskeeper/core'
import { expect, onTestFinished, test } from 'vitest'
import { ManualClock, ManualTimers } from '../../../../tests/support/manual-runtime.ts'
import type { ClientConnection } from '../../src/connections/listener/client-connection.ts'
import { SessionExpiry } from '../../src/sessions/session-expiry.ts'
import { existsRequest, VirtualServer } from '../requests/virtual-server.ts'

/** A thousand sessions have just expired, and the first group of them has been ended. */
function manyExpired() {
  const clock = new ManualClock()
  const timers = new ManualTimers()
  const tracker = new SessionTracker<ClientConnection>(1000)
  for (let id = 1n; id <= 1000n; id++) tracker.add(id, 5000, 0)
  const ended = new Set<bigint>()
  const capacity = { count: Number.POSITIVE_INFINITY }
  const expiry = new SessionExpiry({
    tracker,
    runtime: { clock, timers },
    threads: null,
    journal: null,
    available: () => capacity.count - ended.size,
    onExpired: ({ id }) => ended.add(id),
  })
  expiry.start()
  clock.advance(10_000)
  while (ended.size === 0) timers.turn()
  return { timers, tracker, expiry, ended, capacity }
}

test('sessions that expire together are ended in groups, one per turn', () => {
  const { timers, ended } = manyExpired()
  const counts = [ended.size]
  while (timers.turn() > 0) counts.push(ended.size)
  expect(counts.slice(0, 5)).toEqual([50, 100, 150, 200, 250])
})

test('stopping leaves the remaining expired sessions alone', () => {
  const { timers, expiry, ended } = manyExpired()
  expiry.stop()
  while (timers.turn() > 0);
  expect(ended.size).toBe(50)
})

test('sessions beyond the limit of concurrent expiries stay alive until there is capacity', () => {
  const { timers, tracker, expiry, ended, capacity } = manyExpired()
  capacity.count = 70
  while (timers.turn() > 0);
  expect([...tracker.sessions()].filter(({ isClosing }) => isClosing)).toHaveLength(70)
  tracker.touchWaiting(500n, 10_000)
  capacity.count = Number.POSITIVE_INFINITY
  expiry.reschedule()
  for (let turn = 0; turn < 100; turn++) timers.turn()
  expect([ended.size, ended.has(500n)]).toEqual([999, false])
})

test('a request that arrived during a pause of the server keeps its connection and its session', async () => {
  const server = await VirtualServer.start({})
  onTestFinished(() => server.stop())
  const client = server.connect(6000)
  server.time.passedMs += 11_000
  // The event loop runs its timers before it reads the sockets.
  while (server.time.step(server.time.passedMs));
  client.send(existsRequest(1, '/'))
  server.settle()
  expect([client.isClosed, server.metric('global_sessions')]).toEqual([false, 1])
})
