import { expect, test } from 'vitest'
import { ManualClock } from '../../../../../tests/support/manual-runtime.ts'
import { ConsoleSessions } from '../../../src/admin/console/console-sessions.ts'
import { nodeRuntime } from '../../../src/runtime/node/node-runtime.ts'

const HOUR_MS = 3_600_000

function open(): {
  readonly clock: ManualClock
  readonly sessions: ConsoleSessions
  readonly begin: () => string
} {
  const clock = new ManualClock()
  const sessions = new ConsoleSessions(clock, nodeRuntime().random)
  return { clock, sessions, begin: () => sessions.add().id }
}

test('a session gets its own random id', () => {
  const { sessions, begin } = open()
  const first = begin()
  const second = begin()
  expect(first).toMatch(/^[\w-]{32}$/)
  expect(second).not.toBe(first)
  expect(sessions.find(first)?.identities).toEqual([])
  expect(sessions.find('')).toBeNull()
  expect(sessions.find(sessions.add().signInId)).toBeNull()
})

test('a session ends on sign-out, or after 12 idle hours', () => {
  const { clock, sessions, begin } = open()
  const ended = begin()
  const idle = begin()
  const session = sessions.find(ended)
  if (session === null) throw new Error('it has begun')
  sessions.endSignIn(session.signInId)
  expect(sessions.find(ended)).toBeNull()
  clock.advance(11 * HOUR_MS)
  expect(sessions.find(idle)).not.toBeNull()
  clock.advance(11 * HOUR_MS)
  expect(sessions.find(idle)).not.toBeNull()
  clock.advance(13 * HOUR_MS)
  expect(sessions.find(idle)).toBeNull()
})

test('beyond 64 sessions, the least recently used one is ended', () => {
  const { sessions, begin } = open()
  const ids = Array.from({ length: 64 }, () => begin())
  expect(sessions.find(ids[0] ?? '')).not.toBeNull()
  begin()
  expect(sessions.find(ids[0] ?? '')).not.toBeNull()
  expect(sessions.find(ids[1] ?? '')).toBeNull()
})
