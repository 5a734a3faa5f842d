import { expect, test } from 'vitest'
import { LogFixture } from '../../../storage/test/log/sample-log.ts'
import { ServerMetrics } from '../../src/telemetry/metrics/server-metrics.ts'
import { LogSyncScheduler, SerialWriterDetector } from '../../src/writes/log-sync-scheduler.ts'

test('a second sync starts during the first once it covers at least as many transactions, and each sync reports its last zxid', () => {
  const fixture = new LogFixture()
  const synced: number[] = []
  const syncs = new LogSyncScheduler({
    log: fixture.log,
    metrics: new ServerMetrics().log,
    onSynced: (zxid) => synced.push(zxid),
    onFailure: (error) => expect.fail(String(error)),
  })
  const append = (from: number, to: number): void => {
    fixture.append(from, to)
    syncs.appended(to, to - from + 1)
  }
  expect(syncs.isDue()).toBe(false)
  append(1, 3)
  syncs.begin()
  fixture.disk.completeSyncs()
  expect([synced, syncs.isBusy, syncs.isDue()]).toEqual([[3], false, false])

  append(4, 5)
  syncs.begin()
  append(6, 6)
  expect([syncs.isDue(), syncs.isDue(1)]).toEqual([false, true])
  append(7, 7)
  expect(syncs.isDue()).toBe(true)
  syncs.begin()
  append(8, 20)
  expect(syncs.isDue()).toBe(false)
  fixture.disk.completeSyncs()
  expect([synced, syncs.isBusy, syncs.isDue()]).toEqual([[3, 5, 7], false, true])
})

/** Returns the result of `isLone` after 100 batches of `count` writes, with `requestsEach` requests per batch. */
function afterMany(requestsEach: number, count: number): boolean {
  const writes = new SerialWriterDetector()
  let isLone = false
  for (let i = 1; i <= 100; i++) isLone = writes.isSerialWrite(count, i * requestsEach)
  return isLone
}

test('a client that waits for each write counts as alone, even if it reads in between', () => {
  expect(afterMany(1, 1)).toBe(true)
  expect(afterMany(2, 1)).toBe(true)
})

test('a writer does not count as alone while other clients read or write', () => {
  expect(afterMany(3, 1)).toBe(false)
  expect(afterMany(2, 2)).toBe(false)
})

test('after a burst of requests, a writer counts as alone again only after 32 more writes', () => {
  const writes = new SerialWriterDetector()
  let received = 0
  const write = (requests: number): boolean => writes.isSerialWrite(1, (received += requests))
  for (let i = 0; i < 100; i++) write(1)
  expect(write(1)).toBe(true)
  expect(write(50)).toBe(false)
  const answers = Array.from({ length: 32 }, () => write(1))
  expect(answers).toEqual([...Array<boolean>(31).fill(false), true])
})
