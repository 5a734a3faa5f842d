import { expect, test } from 'vitest'
import { JobLedger, type JobRecord, payloadOf } from '../../src/queue/job-ledger.ts'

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
