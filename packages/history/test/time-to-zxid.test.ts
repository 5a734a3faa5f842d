// Resolving times to zxids, with wrong clocks and incomplete logs.

import { Op, type Transaction } from '@tskeeper/protocol/server'
import { encodeHeartbeatFile, HEARTBEAT_FILE_NAME } from '@tskeeper/storage/directory/heartbeat-file'
import { expect, test } from 'vitest'
import type { HistorySource } from '../src/history-source.ts'
import { resolveMoment, resolveQueryMoment } from '../src/time-to-zxid.ts'
import { directoryWith, logBytes, putLog, timeOf, transaction } from './sample-directory.ts'

const HOUR = 3600
const DIRECTORY = '/data/version-2'

function at(zxid: number, seconds: number): Transaction {
  const { header, ...rest } = transaction(zxid, 1n, { type: Op.delete, txn: { path: '/a' } })
  return { ...rest, header: { ...header, time: timeOf(seconds) } }
}

function withClock(source: HistorySource, seconds: number, sleep = async () => {}): HistorySource {
  return { ...source, clock: { nowMs: () => timeOf(seconds), sleep } }
}

/**
 * Resolves a time among transactions at the given seconds. Returns the zxid, or the candidates that the error suggests. Checks
 * that the result does not depend on the size of the log files.
 */
function resolved(times: readonly number[], seconds: number, now = 100 * HOUR): string {
  const answers = [1, 2, 3, times.length].map((size) => {
    const all = times.map((time, index) => at(index + 1, time))
    const logs = Array.from({ length: Math.ceil(all.length / size) }, (_, index) => all.slice(index * size, (index + 1) * size))
    try {
      return `${resolveMoment(withClock(directoryWith(...logs).source, now), { timeMs: timeOf(seconds) }).zxid}`
    } catch (error) {
      expect(String(error)).toContain('is ambiguous')
      return [...String(error).matchAll(/0x(\w+)/g)].map((match) => match[1]).join(' or ')
    }
  })
  return [...new Set(answers)].join('; ')
}

test('a time resolves to the last transaction up to that time', () => {
  expect([9, 10, 15, 20, 30, 31].map((time) => resolved([10, 20, 20, 30], time))).toEqual(['0', '1', '1', '3', '4', '4'])
})

test('a write that is dated in the future leaves later times usable', () => {
  const times = [10, 8 * HOUR, 30, 40, 50]
  expect(resolved(times, 45, 60)).toBe('4')
  expect(resolved(times, 20, 60)).toBe('1 or 2')
  expect(resolved([10, 8 * HOUR], 20, 60)).toBe('1 or 2')
})

test('a time that occurred twice on the clock is refused as ambiguous', () => {
  expect(resolved([10, 8 * HOUR, 30, 40, 50], 45)).toBe('1 or 4')
  expect(resolved([100, 200, 300, 190, 290, 400], 250)).toBe('2 or 4')
  expect(resolved([100, 200, 300, 190, 290, 400, 500], 450)).toBe('6')
})

test('a clock step is detected several logs away', () => {
  expect(resolved([10, 50, 51, 20, 21, 22, 23, 24, 25, 26, 27, 60], 40)).toBe('1 or b')
})

test('long logs give the same answers, although most entries are skipped', () => {
  const times = Array.from({ length: 4000 }, (_, index) => (index === 3500 ? 3000 : index + 1))
  const { source } = directoryWith(times.map((time, index) => at(index + 1, time)))
  expect([2000.5, 2001, 3800].map((time) => resolveMoment(source, { timeMs: timeOf(time) }).zxid)).toEqual([2000, 2001, 3800])
  expect(resolveMoment(source, { zxid: 2500 })).toEqual({ zxid: 2500, timeMs: timeOf(2500), missing: null })
  expect(() => resolveMoment(source, { timeMs: timeOf(3200) })).toThrow('is ambiguous')
})

test('a time next to a write that is dated too early is refused', () => {
  expect(resolved([10, -8 * HOUR, 30, 40], 20)).toBe('1 or 2')
  expect(resolved([10, -8 * HOUR], 20)).toBe('1 or 2')
  expect(resolved([10, -8 * HOUR, 30, 40], 35)).toBe('3')
})

test('a small skew between leaders makes only the times near the leader change ambiguous', () => {
  const times = [10, 1000, 998, 5000]
  expect([500, 999, 1010, 6000].map((time) => resolved(times, time))).toEqual(['1', '1 or 3', '3', '4'])
})

test('a moment outside the logs or in a gap is marked', () => {
  const { source } = directoryWith([at(3, 3), at(4, 4)], [at(8, 8), at(9, 9)])
  const missing = (moment: { zxid: number } | { timeMs: number }) => resolveMoment(source, moment).missing
  expect([2, 3.5, 6, 8.5, 10].map((time) => missing({ timeMs: timeOf(time) }))).toEqual(['start', null, 'gap', null, 'end'])
  expect([2, 4, 6, 9, 10].map((zxid) => missing({ zxid }))).toEqual(['start', null, 'gap', null, 'end'])
  expect(resolveMoment(source, { zxid: 8 })).toEqual({ zxid: 8, timeMs: timeOf(8), missing: null })
})

test('times after the last transaction are covered up to the last heartbeat', async () => {
  const { disk, source } = directoryWith([at(1, 1), at(2, 2)])
  const sign = (zxid: number, seconds: number) =>
    disk.writeFile(`${DIRECTORY}/${HEARTBEAT_FILE_NAME}`, encodeHeartbeatFile({ zxid, timeMs: timeOf(seconds) }))
  const missing = async (seconds: number | null, now: number, sleep?: () => Promise<void>) =>
    (await resolveQueryMoment(withClock(source, now, sleep), seconds === null ? null : { timeMs: timeOf(seconds) }))?.missing ??
    null
  sign(2, 100)
  expect([await missing(90, 200), await missing(110, 200)]).toEqual([null, 'end'])
  // A standalone server misses nothing while it is down.
  expect(await missing(null, 200)).toBe(null)
  // It does miss transactions if its log was truncated.
  disk.writeFile(`${DIRECTORY}/${HEARTBEAT_FILE_NAME}`, encodeHeartbeatFile({ zxid: 3, timeMs: timeOf(100), committedZxid: 3 }))
  expect(await missing(null, 200)).toBe('end')
  sign(2, 100)
  disk.writeFile(`${DIRECTORY}/currentEpoch`, Buffer.from('1'))
  expect([await missing(null, 101), await missing(null, 200)]).toEqual([null, 'end'])
  // A very recent time waits for the next heartbeat, which a server that was just killed never writes.
  expect(await missing(100.5, 101)).toBe('end')
  expect(await missing(100.5, 101, async () => sign(2, 101))).toBe(null)
  // The heartbeat names a transaction that the logs lack.
  sign(3, 100)
  expect(await missing(90, 200)).toBe('end')
  // A power failure has left the file empty.
  disk.writeFile(`${DIRECTORY}/${HEARTBEAT_FILE_NAME}`, new Uint8Array(0))
  expect(await missing(null, 200)).toBe('end')
})

test('proposals are marked if a stopped member did not see them committed', () => {
  const { disk, source } = directoryWith([at(1, 10), at(2, 20), at(3, 30), at(4, 40)])
  const moments = [{ zxid: 2 }, { zxid: 3 }, ...[15, 22, 27, 35].map((seconds) => ({ timeMs: timeOf(seconds) }))]
  const marks = (now: number) => moments.map((moment) => resolveMoment(withClock(source, now), moment).missing)
  const none = moments.map(() => null)
  disk.writeFile(`${DIRECTORY}/${HEARTBEAT_FILE_NAME}`, encodeHeartbeatFile({ zxid: 2, timeMs: timeOf(25), committedZxid: 2 }))
  // A standalone server commits all that it logs.
  expect(marks(200)).toEqual(none)
  disk.writeFile(`${DIRECTORY}/currentEpoch`, Buffer.from('1'))
  expect(marks(200)).toEqual([null, 'end', null, null, 'end', 'end'])
  expect(resolveMoment(withClock(source, 200), { zxid: 3 }).committedZxid).toBe(2)
  // The member still runs.
  expect(marks(26)).toEqual(none)
  putLog(disk, 2 ** 32 + 1, logBytes([at(2 ** 32 + 1, 50)]))
  expect(marks(200)).toEqual(none)
})
