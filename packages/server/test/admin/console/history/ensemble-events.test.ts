// Scripted outages of three servers, of which the third leads. One session of server 2, with a time-out of 10 s, expires at second 112.

import type { JournalEvent } from '@tskeeper/history/journal-event'
import type { ServerEntry } from '@tskeeper/history/journal-reader'
import { expect, test } from 'vitest'
import { ensembleEvents } from '../../../../src/admin/console/history/ensemble-events.ts'

const CLIENT = { session: '0x200000000000007', client: '10.0.0.7:41680' }
const PAST = { expiries: [{ session: CLIENT.session, timeMs: 112_000, timeoutMs: 10_000 }], hasMore: false, memberships: [] }

const at = (second: number, writer: number, event: JournalEvent): ServerEntry => ({ ms: second * 1000, writer, ...event })
const looking = (second: number, writer: number): ServerEntry => at(second, writer, { event: 'looking', why: null })
const joined = (second: number, writer: number, leader = 3, epoch = 1): ServerEntry =>
  at(second, writer, { event: 'joined', leader, epoch })
const gone = (second: number, by: 'client' | 'server'): ServerEntry =>
  at(second, 2, { event: 'gone', ...CLIENT, heardMs: 100_000, by })
const slow = (second: number, writer: number, durationMs: number): ServerEntry =>
  at(second, writer, { event: 'slow-disk', durationMs })
const RESTART = { ...at(200, 2, { event: 'start', server: 2, version: '1' }), lastSignMs: 100_000 }
const BEGINNING = [joined(1, 3), at(2, 2, { event: 'connected', ...CLIENT, users: [], isNew: true, timeoutMs: 10_000 })]

/** The events from second 50 on, oldest first. A star marks the event that has the expired session. */
function told(entries: readonly ServerEntry[]): string[] {
  const { events } = ensembleEvents({ past: PAST, entries, sinceMs: 50_000, tickTimeMs: 2000 })
  return events.toReversed().map(({ type, servers, sessions }) => [type, ...servers, ...sessions.map(() => '*')].join(' '))
}

test.each<readonly [string, ServerEntry[], string[]]>([
  [
    'an election',
    [gone(100, 'server'), looking(100, 1), looking(100, 2), joined(101, 1, 2, 2), joined(101, 2, 2, 2)],
    ['no leader 1 2 *', 'elected 1 2'],
  ],
  ['its killed server', [RESTART, joined(201, 2)], ['killed 2 *', 'started 2', 'joined 2']],
  ['its stopped server', [gone(100, 'server'), looking(100, 2), at(100.5, 2, { event: 'stop', why: null })], ['stopped 2 *']],
  ['its paused server', [at(120, 2, { event: 'paused', durationMs: 19_000 })], ['paused 2 *']],
  ["the leader's slow disk", [slow(111, 3, 9000)], ['slow disk 3 *']],
  [
    'an operator',
    [slow(111, 3, 9000), at(112, 3, { event: 'expired', ...CLIENT, by: 'operator' })],
    ['slow disk 3', 'ended by operator *'],
  ],
])('an expired session is attributed to %s', (_, entries, expected) => {
  expect(told([...BEGINNING, ...entries])).toEqual(expected)
})

test.each<readonly [string, ServerEntry[]]>([
  ["another follower's disk", [slow(111, 1, 9000)]],
  ['a short stall', [slow(105, 2, 1100)]],
  ['a server that was killed after the client had left', [gone(100, 'client'), RESTART]],
  ['an election after the client had left', [gone(100, 'client'), looking(101, 2), joined(102, 2)]],
  ['an earlier election that took two tries', [looking(60, 2), looking(61, 2), joined(62, 2)]],
])('an expired session is not attributed to %s', (_, entries) => {
  expect(told([...BEGINNING, ...entries])).toContain('expired *')
})

test.each([2, 3])('a pause of server %i that ended before the client connected is not the cause', (server) => {
  const connected = at(99.8, 2, { event: 'connected', ...CLIENT, users: [], isNew: true, timeoutMs: 10_000 })
  const pause = at(99.5, server, { event: 'paused', durationMs: 5000 })
  expect(told([joined(1, 3), pause, connected, RESTART])).toEqual([`paused ${server}`, 'killed 2 *', 'started 2'])
})

test('expired sessions of a leader that is still down are attributed to the loss of that leader', () => {
  expect(told([joined(1, 1, 2), looking(100, 1), joined(101, 1, 3, 2)])).toEqual(['no leader 1 *', 'elected 1'])
})

test('a killed leader comes before the election of its successor, and after earlier problems of a follower', () => {
  const before = [joined(1, 2, 2), joined(1, 1, 2), looking(60, 1), joined(61, 1, 2)]
  const after = [looking(150, 1), joined(151, 1, 3, 2), { ...RESTART, lastSignMs: 1000 }]
  const events = told([...before, ...after]).map((event) => event.replace(' *', ''))
  expect(events.filter((event) => event !== 'expired')).toEqual([
    'no leader 1',
    'joined 1',
    'killed 2',
    'no leader 1',
    'elected 1',
    'started 2',
  ])
})

/** Servers 1 and 2 lose server 3 at second 60, and elect server 2. */
const FAILOVER = [joined(1, 1), joined(1, 2), looking(60, 1), looking(60.1, 2), joined(60.3, 1, 2, 2), joined(60.3, 2, 2, 2)]
const paused = (second: number, writer: number, durationMs: number): ServerEntry =>
  at(second, writer, { event: 'paused', durationMs })
const inOrder = (entries: readonly ServerEntry[]): string[] =>
  told(entries.toSorted((left, right) => left.ms - right.ms)).filter((event) => event !== 'expired *')

// The leader's record is late because of its timers, or because its clock is ahead.
test.each([-0.5, 0, 0.2, 0.9, 4, 40])("a leader's problem precedes its failover, although it is recorded %d s later", (late) => {
  const problems = {
    'paused 3': paused(66 + late, 3, 6000),
    'slow disk 3': slow(66 + late, 3, 6000),
    'stopped 3': at(60 + late, 3, { event: 'stop', why: null }),
  }
  for (const [name, problem] of Object.entries(problems))
    expect(inOrder([...FAILOVER, joined(1.5 + late, 3), problem])).toEqual([name, 'no leader 1 2', 'elected 1 2'])
})

test.each<readonly [string, ServerEntry[], string[]]>([
  ['a follower', [paused(66, 1, 5000)], ['paused 1']],
  ['a leader that had resigned', [looking(63, 3), paused(70, 3, 5000)], ['no leader 3', 'paused 3']],
])('the later pause of %s stays after the failover', (_, entries, expected) => {
  expect(inOrder([...FAILOVER, joined(1, 3), ...entries])).toEqual(['no leader 1 2', 'elected 1 2', ...expected])
})

test("a leader's pause stays after the earlier partition of one follower", () => {
  const events = inOrder([...FAILOVER, joined(1, 3), looking(55, 1), paused(66, 3, 5500)])
  expect(events).toEqual(['no leader 1', 'paused 3', 'no leader 2', 'elected 1 2'])
})

test('a pause that several timers have recorded is one event', () => {
  const entries = [paused(70, 1, 5000), paused(70, 3, 4000), paused(70.01, 1, 9000), paused(80, 1, 5000)]
  expect(told(entries)).toEqual(['paused 1', 'paused 3', 'paused 1', 'expired *'])
})

test('frequent slow-disk events do not displace an election', () => {
  const events = told([joined(60, 3), ...Array.from({ length: 1000 }, (_, index) => slow(200 + index, 1, 1000))])
  expect([events[0], events.length]).toEqual(['elected 3', 102])
})
