import { javaDateText } from '@tskeeper/history/java-date'
import { beforeEach, expect, test, vi } from 'vitest'
import { durationText, parsePointInTime, parseTimeoutSeconds, timeText } from '../../src/text/time-arguments.ts'

const NOW = Date.UTC(2026, 11, 22, 14, 30)

beforeEach(() => vi.stubEnv('TZ', 'UTC'))

function timeOf(text: string, nowMs = NOW): string {
  const moment = parsePointInTime('--at', text, nowMs)
  return 'timeMs' in moment ? new Date(moment.timeMs).toISOString() : `0x${moment.zxid.toString(16)}`
}

test.each([
  ['14:03', '2026-12-22T14:03:00.000Z'],
  ['9:05:07.5', '2026-12-22T09:05:07.500Z'],
  ['14:30:00.001', '2026-12-21T14:30:00.001Z'],
  ['2026-12-20', '2026-12-20T00:00:00.000Z'],
  ['2026-12-20 23:59:59,999', '2026-12-20T23:59:59.999Z'],
  ['2026-12-22T14:03Z', '2026-12-22T14:03:00.000Z'],
  ['2026-12-22T14:03+02:00', '2026-12-22T12:03:00.000Z'],
  ['90s', '2026-12-22T14:28:30.000Z'],
  ['2h', '2026-12-22T12:30:00.000Z'],
  ['3d', '2026-12-19T14:30:00.000Z'],
  ['0x300000a12', '0x300000a12'],
  ['0X1F', '0x1f'],
  ['now', '2026-12-22T14:30:00.000Z'],
  ['10 minutes ago', '2026-12-22T14:20:00.000Z'],
  ['an hour ago', '2026-12-22T13:30:00.000Z'],
  ['1h30m', '2026-12-22T13:00:00.000Z'],
  ['1 h 3 min', '2026-12-22T13:27:00.000Z'],
  ['12.3 s', '2026-12-22T14:29:47.700Z'],
  ['02:30Z', '2026-12-22T02:30:00.000Z'],
  ['02:30+13:00', '2026-12-22T13:30:00.000Z'],
  ['23:00 -0800', '2026-12-22T07:00:00.000Z'],
  ['yesterday 2:03 pm', '2026-12-21T14:03:00.000Z'],
  ['1797948187120', '2026-12-22T14:03:07.120Z'],
  ['1797948187', '2026-12-22T14:03:07.000Z'],
  ['2026-12-22T14:03:07.120999+00:00', '2026-12-22T14:03:07.120Z'],
  ['2026-12-22 14:03:07 UTC', '2026-12-22T14:03:07.000Z'],
  ['Tue Dec 22 14:03:07 CET 2026', '2026-12-22T13:03:07.000Z'],
  ['Tue Dec 22 14:03:07 GMT+5:30 2026', '2026-12-22T08:33:07.000Z'],
  ['12/22/26, 12:03:07 AM EST', '2026-12-22T05:03:07.000Z'],
  ['Dec 22, 2026, 2:03:07\u202fPM', '2026-12-22T14:03:07.000Z'],
  ['Tue, 22 Dec 2026 14:03:07 GMT', '2026-12-22T14:03:07.000Z'],
  ['20261222-122501-restore', '2026-12-22T12:25:01.000Z'],
])('%s is %s', (text, expected) => {
  expect(timeOf(text)).toBe(expected)
})

test.each([
  '',
  'yesterday',
  '25:00',
  '14:60',
  '2026-02-30',
  '2026-13-01',
  '12',
  '0x',
  '0xg',
  '0x123456789abcdef',
  '-5m',
  '3M',
  '5 foos',
  '1h30',
  '1/2/26 14:03',
  '14:03 XYZ',
  '14:03+25:00',
  '13:00 PM',
])('the moment %j is refused with the accepted forms', (text) => {
  expect(() => parsePointInTime('--since', text, NOW)).toThrow(`not ${text}`)
  expect(() => parsePointInTime('--since', text, NOW)).toThrow('--since must be a time (14:03,')
})

test('the future is refused, except as an upper limit', () => {
  expect(() => timeOf('2026-12-22 14:31')).toThrow('--at 2026-12-22 14:31 is in the future')
  expect(() => timeOf('today 15:00')).toThrow('and now it is 2026-12-22 14:30:00.000Z')
  expect(parsePointInTime('--until', '2099-01-01', NOW)).toEqual({ timeMs: Date.UTC(2099, 0, 1) })
})

test('a time range with a hyphen is not mistaken for a UTC offset', () => {
  for (const text of ['2026-12-22-14:03', '2026-12-22-09:00', '14:03-14:10']) expect(() => timeOf(text), text).toThrow(text)
  expect(timeOf('2026-12-21 00:00-12:00')).toBe('2026-12-21T12:00:00.000Z')
  expect(timeOf('2026-12-22 14:00+14:00')).toBe('2026-12-22T00:00:00.000Z')
})

test('a local time that was skipped or repeated needs its offset', () => {
  vi.stubEnv('TZ', 'Europe/Berlin')
  expect(() => timeOf('2026-03-29 02:30')).toThrow('skipped that time')
  expect(() => timeOf('02:30', Date.UTC(2026, 2, 29, 12))).toThrow('skipped that time')
  expect(() => timeOf('2026-10-25 02:30')).toThrow('"2026-10-25 02:30:00.000+02:00" or "2026-10-25 02:30:00.000+01:00"')
  expect(() => timeOf('02:30', Date.UTC(2026, 9, 25, 12))).toThrow('showed that time twice')
  // During the second occurrence of 02:10, 02:30 has occurred only once.
  expect(timeOf('02:30', Date.UTC(2026, 9, 25, 1, 10))).toBe('2026-10-25T00:30:00.000Z')
  expect(timeOf('2026-03-29 14:00')).toBe('2026-03-29T12:00:00.000Z')
  expect(timeOf('14:00', Date.UTC(2026, 9, 25, 12))).toBe('2026-10-24T12:00:00.000Z')
  expect(timeOf('20261222-122501')).toBe('2026-12-22T12:25:01.000Z')
  vi.stubEnv('TZ', 'America/Santiago')
  expect(timeOf('2026-09-06')).toBe('2026-09-06T04:00:00.000Z')
})

test.each([
  ['Europe/Berlin', Date.UTC(2026, 9, 25, 1)],
  ['America/New_York', Date.UTC(2026, 10, 1, 6)],
  ['America/St_Johns', Date.UTC(2026, 2, 8, 5, 30)],
  ['Australia/Lord_Howe', Date.UTC(2026, 3, 4, 15)],
])('times printed in %s around a daylight saving change parse back correctly in any zone', (zone, changeMs) => {
  vi.stubEnv('TZ', zone)
  const instants = [-45, -15, 0, 15, 45].map((minutes) => changeMs + minutes * 60_000)
  const texts = instants.flatMap((timeMs) => [timeText(timeMs), javaDateText(timeMs)])
  for (const reader of [zone, 'Asia/Tokyo']) {
    vi.stubEnv('TZ', reader)
    expect(texts.map((text) => Date.parse(timeOf(text)))).toEqual(instants.flatMap((timeMs) => [timeMs, timeMs]))
  }
})

test('formats times and durations', () => {
  expect(timeText(Date.UTC(2026, 0, 2, 3, 4, 5, 6))).toBe('2026-01-02 03:04:05.006Z')
  expect(timeText(Number.MAX_SAFE_INTEGER)).toBe('9007199254740991 ms')
  expect([850, 12_340, 65_000, 3_600_000, 12_000_000, 1_000_000_000].map(durationText)).toEqual([
    ...['850 ms', '12.3 s', '1 min 5 s', '1 h', '3 h 20 min', '11 d 13 h'],
  ])
})

test('a command that changes nothing only warns of a time in the future', () => {
  const lines: string[] = []
  expect(parsePointInTime('--at', '2099-01-01T00:00Z', 0, (line) => lines.push(line))).toEqual({ timeMs: Date.UTC(2099, 0, 1) })
  expect(lines).toEqual([expect.stringContaining('--at 2099-01-01T00:00Z is in the future')])
})

test('a timeout is in seconds, unless it has units', () => {
  expect([undefined, '0', '90', '500ms', '1h30m'].map((text) => parseTimeoutSeconds(text, 7))).toEqual([7, 0, 90, 0.5, 5400])
  for (const text of ['', '-1', '1h30', '1M', 'h']) expect(() => parseTimeoutSeconds(text, 7)).toThrow(`or 1h30m, not ${text}`)
})
