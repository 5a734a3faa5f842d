import { expect, test } from 'vitest'
import { type DiskFindings, type DiskRecord, EMPTY_RECORD, judgeDisk, recordInForce } from '../../src/election/disk-verdict.ts'

const EPOCH = 2 ** 32
const RECORD: DiskRecord = { ...EMPTY_RECORD, floor: EPOCH + 9, logBegunMs: 100, acceptedEpoch: 2, currentEpoch: 2 }
const SETTLED = { ...RECORD, isSettled: true }
const FOUND: DiskFindings = {
  lastZxid: EPOCH + 9,
  namedZxid: EPOCH + 1,
  damage: null,
  doubt: null,
  unloggedCommit: 0,
  acceptedEpoch: 2,
  currentEpoch: 2,
  isOwn: true,
}

test.each<[string, DiskRecord | null, Partial<DiskFindings>, string]>([
  ['files that reach the floor', RECORD, {}, 'whole'],
  ['files that go beyond the floor', SETTLED, { lastZxid: EPOCH + 20 }, 'whole'],
  ['files that end before the floor', RECORD, { lastZxid: EPOCH + 8 }, 'incomplete'],
  ['damage after all that was logged', SETTLED, { damage: 'a bit' }, 'whole'],
  ['damage where more may have been logged', RECORD, { damage: 'a bit' }, 'incomplete'],
  ['damage in a log that the record does not know', SETTLED, { damage: 'a bit', namedZxid: EPOCH + 10 }, 'incomplete'],
  ['damage without a record', null, { damage: 'a bit' }, 'incomplete'],
  ['another log volume without a record', null, { doubt: 'swapped' }, 'incomplete'],
  ['a heartbeat after the last snapshot, without a record', null, { unloggedCommit: EPOCH + 10 }, 'incomplete'],
  ['a heartbeat that is ahead of the record', RECORD, { unloggedCommit: EPOCH + 10 }, 'whole'],
  ['an epoch without data', null, { lastZxid: null, namedZxid: 0 }, 'incomplete'],
  ['a new disk', null, { lastZxid: null, namedZxid: 0, currentEpoch: 0 }, 'whole'],
  ["another member's disk", RECORD, { isOwn: false }, 'foreign'],
])('the verdict for %s (rule floor-is-required)', (_, record, findings, kind) => {
  expect(judgeDisk(record, { ...FOUND, ...findings }).kind).toBe(kind)
})

test('without forced syncs, the heartbeat counts beside a record that is not settled', () => {
  const findings = { ...FOUND, unloggedCommit: EPOCH + 10 }

  expect([RECORD, SETTLED].map((record) => judgeDisk(record, findings, false).kind)).toEqual(['incomplete', 'whole'])
})

test('only a disk that has kept its own promises makes a claim', () => {
  const short = { ...FOUND, lastZxid: EPOCH + 3 }

  expect(judgeDisk(SETTLED, short)).toMatchObject({ claim: { epoch: 2, zxid: EPOCH + 9, isExact: true } })
  expect(judgeDisk(RECORD, short)).toMatchObject({ claim: { isExact: false } })
  expect(judgeDisk(SETTLED, { ...short, isOwn: false })).toMatchObject({ claim: null })
  expect(judgeDisk(null, { ...short, damage: 'a bit', acceptedEpoch: 0 })).toMatchObject({ claim: null })
})

test('a later promise, or a later log in the place of recorded transactions, voids a record', () => {
  const inForce = (acceptedEpoch: number | null, zxid: number, timeMs: number): boolean =>
    recordInForce([RECORD], { acceptedEpoch, newestLog: { zxid, timeMs } }) !== null

  expect([inForce(2, EPOCH + 1, 100), inForce(null, EPOCH + 1, 50), inForce(2, EPOCH + 10, 200)]).toEqual([true, true, true])
  expect([inForce(3, EPOCH + 1, 100), inForce(2, EPOCH + 5, 200)]).toEqual([false, false])
})

test('without the file of the promise, a log of an epoch that the record does not know voids it', () => {
  const inForce = (record: DiskRecord): boolean[] =>
    [1, 2, 3].map(
      (epoch) => recordInForce([record], { acceptedEpoch: null, newestLog: { zxid: epoch * EPOCH + 1, timeMs: 0 } }) !== null,
    )

  expect(inForce(RECORD)).toEqual([true, true, false])
  expect(inForce({ ...RECORD, acceptedEpoch: 0, currentEpoch: 0 })).toEqual([true, false, false])
})

test('of two copies, the one that asks for more counts', () => {
  const older = { ...SETTLED, floor: EPOCH + 2 }

  for (const copies of [
    [older, RECORD],
    [RECORD, older],
  ])
    expect(recordInForce(copies, { acceptedEpoch: 2, newestLog: null })).toEqual(RECORD)
})
