import { expect, test } from 'vitest'
import {
  ArchiveLag,
  judgeLeaderForArchive,
  judgeSnapshotForArchive,
  type TreeHistoryMarkers,
} from '../../src/zab/archive-observer.ts'

test.each([
  [{ id: 7, lastZxid: 5 }, 7, 'follow'],
  [{ id: 7, lastZxid: 5 }, 8, 'refuse'],
  [{ id: 7, lastZxid: 5 }, 0, 'wait'],
  [{ id: 7, lastZxid: 5 }, undefined, 'compare'],
  [{ id: 0, lastZxid: 5 }, 8, 'compare'],
  [{ id: 0, lastZxid: 0 }, 8, 'follow'],
  [{ id: 0, lastZxid: 0 }, 0, 'wait'],
])('an archive with %j that is told the cluster ID %s decides to %s', (local, leadersId, verdict) => {
  expect(judgeLeaderForArchive(local, leadersId)).toBe(verdict)
})

const tree = (lastZxid: number, children: string, restoredAt = 0): TreeHistoryMarkers => ({
  lastZxid,
  restoredAt,
  rootChildren: new Set(children),
})

test.each([
  ['a later tree with a common child', tree(9, 'bc'), 'continued', 'continued'],
  ['a later tree without one', tree(9, 'c'), 'continued', 'foreign'],
  ['an earlier tree', tree(4, 'ab'), 'foreign', 'foreign'],
  ['a tree that was restored since', tree(9, 'ab', 8), 'restored', 'foreign'],
  ['a tree with a restore that the archive should know', tree(9, 'ab', 3), 'foreign', 'foreign'],
])('a snapshot of %s is judged with and without a cluster ID', (_, next, withId, withoutId) => {
  const local = tree(5, 'ab')
  expect([judgeSnapshotForArchive(local, next, 'follow'), judgeSnapshotForArchive(local, next, 'compare')]).toEqual([
    withId,
    withoutId,
  ])
})

test('under load the lag stays below two reports, and grows if the archive stops advancing', () => {
  const lag = new ArchiveLag(0)
  for (let second = 1; second <= 10; second++) lag.reported(100 * second - 5, 100 * second, 1000 * second)
  expect([lag.count(1000), lag.durationMs(10_000)]).toEqual([5, 1000])
  for (let second = 11; second <= 20; second++) lag.reported(995, 100 * second, 1000 * second)
  expect([lag.count(2000), lag.durationMs(20_000)]).toEqual([1005, 11_000])
})
