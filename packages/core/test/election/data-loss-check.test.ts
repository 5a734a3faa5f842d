import { expect, test } from 'vitest'
import {
  checkDiskForDataLoss,
  type DiskIntegrityRecord,
  type DiskLoadFindings,
  EMPTY_DISK_INTEGRITY_RECORD,
  type EpochFileContent,
  mergeDiskRecordCopies,
  recoverEpochs,
} from '../../src/election/data-loss-check.ts'

const EPOCH = 2 ** 32
const RECORD: DiskIntegrityRecord = {
  ...EMPTY_DISK_INTEGRITY_RECORD,
  floor: EPOCH + 9,
  logBegunMs: 100,
  acceptedEpoch: 2,
  currentEpoch: 2,
}
const SETTLED = { ...RECORD, isSettled: true }
const FOUND: DiskLoadFindings = {
  lastZxid: EPOCH + 9,
  namedZxid: EPOCH + 1,
  corruption: null,
  doubt: null,
  unloggedCommit: 0,
  acceptedEpoch: 2,
  currentEpoch: 2,
  use: 'whole',
}

test.each<[string, DiskIntegrityRecord | null, Partial<DiskLoadFindings>, string]>([
  ['files that reach the floor', RECORD, {}, 'whole'],
  ['files that go beyond the floor', SETTLED, { lastZxid: EPOCH + 20 }, 'whole'],
  ['files that end before the floor', RECORD, { lastZxid: EPOCH + 8 }, 'incomplete'],
  ['damage after all that was logged', SETTLED, { corruption: 'a bit' }, 'whole'],
  ['damage where more may have been logged', RECORD, { corruption: 'a bit' }, 'incomplete'],
  ['damage in a log that the record does not know', SETTLED, { corruption: 'a bit', namedZxid: EPOCH + 10 }, 'incomplete'],
  ['damage without a record', null, { corruption: 'a bit' }, 'incomplete'],
  ['another log volume without a record', null, { doubt: 'swapped' }, 'incomplete'],
  ['a heartbeat after the last snapshot, without a record', null, { unloggedCommit: EPOCH + 10 }, 'incomplete'],
  ['a heartbeat that is ahead of the record', RECORD, { unloggedCommit: EPOCH + 10 }, 'whole'],
  ['an epoch without data', null, { lastZxid: null, namedZxid: 0 }, 'incomplete'],
  ['a new disk', null, { lastZxid: null, namedZxid: 0, currentEpoch: 0 }, 'whole'],
  ["another member's disk", RECORD, { use: 'foreign' as const }, 'foreign'],
])('the verdict for %s (rule floor-is-required)', (_, record, findings, kind) => {
  expect(checkDiskForDataLoss(record, { ...FOUND, ...findings }).kind).toBe(kind)
})

test('without forced syncs, the heartbeat counts together with a record that is not settled', () => {
  const findings = { ...FOUND, unloggedCommit: EPOCH + 10 }

  expect([RECORD, SETTLED].map((record) => checkDiskForDataLoss(record, findings, false).kind)).toEqual(['incomplete', 'whole'])
})

test('only a disk that has kept its own accepted epoch makes a claim', () => {
  const short = { ...FOUND, lastZxid: EPOCH + 3 }

  expect(checkDiskForDataLoss(SETTLED, short)).toMatchObject({ claim: { epoch: 2, zxid: EPOCH + 9, isExact: true } })
  expect(checkDiskForDataLoss(RECORD, short)).toMatchObject({ claim: { isExact: false } })
  expect(checkDiskForDataLoss(SETTLED, { ...short, use: 'foreign' as const })).toMatchObject({ claim: null })
  expect(checkDiskForDataLoss(null, { ...short, corruption: 'a bit', acceptedEpoch: 0 })).toMatchObject({ claim: null })
})

test('a later accepted epoch, or a later log in the place of recorded transactions, voids a record', () => {
  const inForce = (acceptedEpoch: number | null, zxid: number, timeMs: number): boolean =>
    mergeDiskRecordCopies([RECORD], { acceptedEpoch, newestLog: { zxid, timeMs } }) !== null

  expect([inForce(2, EPOCH + 1, 100), inForce(null, EPOCH + 1, 50), inForce(2, EPOCH + 10, 200)]).toEqual([true, true, true])
  expect([inForce(3, EPOCH + 1, 100), inForce(2, EPOCH + 5, 200)]).toEqual([false, false])
})

test('a later log does not void the record of a member that has had no other leader since', () => {
  const inForce = (acceptedEpoch: number, currentEpoch: number): boolean =>
    mergeDiskRecordCopies([{ ...RECORD, acceptedEpoch, currentEpoch }], {
      acceptedEpoch,
      isMember: true,
      newestLog: { zxid: EPOCH + 5, timeMs: 200 },
    }) !== null

  expect([inForce(2, 2), inForce(3, 2), inForce(0, 0)]).toEqual([true, false, false])
})

test.each<[string, DiskIntegrityRecord | null, EpochFileContent, EpochFileContent, number, [number, number, boolean] | null]>([
  ['a new disk', null, 'missing', 'missing', 0, null],
  ['data alone', null, 'missing', 'missing', 3, null],
  ['intact files without a record', null, 4, 3, 2, null],
  ['damaged files with a record', RECORD, 'damaged', 'damaged', 1, [2, 2, false]],
  ['data copied from a later epoch', RECORD, 'missing', 3, 3, [3, 3, false]],
  ['an adoption that the record has missed, without its promise', RECORD, 'missing', 3, 2, [3, 2, true]],
  ['data that the record has missed, with a damaged promise', RECORD, 'damaged', 'damaged', 3, [3, 3, true]],
  ['a damaged adoption without a record', null, 5, 'damaged', 3, [5, 3, true]],
  ['a log beyond the adoption, with a damaged promise', null, 'damaged', 1, 3, null],
  ['a log beyond the promise, with a damaged adoption', null, 1, 'damaged', 3, null],
  ['a disk on which all is damaged', null, 'damaged', 'damaged', 0, [1, 1, true]],
])('the epochs of %s', (_, record, accepted, current, logEpoch, expected) => {
  const verdict = recoverEpochs(record, accepted, current, logEpoch)

  expect(verdict && [verdict.acceptedEpoch, verdict.currentEpoch, verdict.areLost]).toEqual(expected)
})

test('without the acceptedEpoch file, a log of an epoch that the record does not know voids it', () => {
  const inForce = (record: DiskIntegrityRecord): boolean[] =>
    [1, 2, 3].map(
      (epoch) =>
        mergeDiskRecordCopies([record], { acceptedEpoch: null, newestLog: { zxid: epoch * EPOCH + 1, timeMs: 0 } }) !== null,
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
    expect(mergeDiskRecordCopies(copies, { acceptedEpoch: 2, newestLog: null })).toEqual(RECORD)
})
