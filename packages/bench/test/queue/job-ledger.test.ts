import { expect, test } from 'vitest'
import { JobLedger, type JobRecord, numberOf, payloadOf } from '../../src/queue/job-ledger.ts'

const FIRST: JobRecord = ['a', payloadOf(1)]
const SECOND: JobRecord = ['b', payloadOf(10)]

function ledgerAfter(...runs: JobRecord[]): JobLedger {
  const ledger = new JobLedger()
  ledger.recordPuts([FIRST, SECOND])
  ledger.recordRuns(runs)
  return ledger
}

test('payloads have 100 bytes, and differ', () => {
  const payloads = Array.from({ length: 1_001 }, (_, number) => payloadOf(number))
  expect(new Set(payloads).size).toBe(1_001)
  expect(new Set(payloads.map((payload) => Buffer.byteLength(payload)))).toEqual(new Set([100]))
})

test('jobs may run in any order', () => {
  expect(() => ledgerAfter(SECOND, FIRST).checkComplete()).not.toThrow()
})

test.each<[string, JobRecord[], string]>([
  ['runs twice', [FIRST, FIRST], 'the job a ran twice'],
  ['was never put', [['c', payloadOf(1)]], 'the job c ran twice, or no put has added it'],
  ["has another job's payload", [['a', SECOND[1]]], 'the job a ran with the payload 10x'],
  ['is lost', [FIRST], 'never ran is 1 instead of 0'],
])('a job that %s is reported', (_, runs, message) => {
  expect(() => ledgerAfter(...runs).checkComplete()).toThrow(message)
})

test('deleted jobs must account for exactly those that never ran', () => {
  expect(() => ledgerAfter(FIRST).checkComplete(1)).not.toThrow()
  expect(() => ledgerAfter(FIRST).checkComplete(2)).toThrow('never ran is 1 instead of 2')
})

test('a put that returns the id of a waiting job is reported', () => {
  expect(() => ledgerAfter().recordPuts([['a', payloadOf(2)]])).toThrow('two jobs have the id a')
})

/** Records runs of the jobs 0 to 3, of which the even ones are one group and the odd ones another. */
function recordGroupRuns(...calls: [number: number, beganMs: number, endedMs: number][][]): void {
  const ledger = new JobLedger((payload) => String(numberOf(payload) % 2))
  ledger.recordPuts([0, 1, 2, 3].map((number) => [String(number), payloadOf(number)]))
  for (const runs of calls)
    ledger.recordRuns(runs.map(([number, beganMs, endedMs]) => [String(number), payloadOf(number), { beganMs, endedMs }]))
}

test('different groups may overlap and overtake each other, and workers may report in any order', () => {
  expect(() =>
    recordGroupRuns(
      [
        [3, 2, 3],
        [1, 1, 2],
        [0, 2.5, 4],
      ],
      [[2, 4, 5]],
    ),
  ).not.toThrow()
})

test('a job that overtakes one of its group is reported, even if that one has not run yet', () => {
  expect(() =>
    recordGroupRuns([
      [0, 3, 4],
      [2, 1, 2],
    ]),
  ).toThrow('the job 2 ran before an earlier job of the group 0')
  expect(() => recordGroupRuns([[3, 1, 2]])).toThrow('the job 3 ran before an earlier job of the group 1')
})

test('two jobs of a group that overlap are reported', () => {
  expect(() => recordGroupRuns([[0, 1, 3]], [[2, 2, 4]])).toThrow('the job 2 began while another job of the group 0 was running')
})
