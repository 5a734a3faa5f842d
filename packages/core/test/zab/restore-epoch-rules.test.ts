import { epochEnd, epochStart } from '@tskeeper/protocol/basics'
import { CreateMode } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import type { Database } from '../../src/database/database.ts'
import { beginBackup } from '../../src/database/database-snapshot.ts'
import { endRestoredSessions } from '../../src/database/restored-sessions.ts'
import { markRestored, restoreMarkOf } from '../../src/database/stored-restore-mark.ts'
import { runRemainingSteps } from '../../src/lib/stepwise-work.ts'
import { IMPORTED_EPOCH_MAX } from '../../src/membership/reconfig.ts'
import {
  isZxidLostByRestore,
  lastEpochSkippedByRestore,
  planRestore,
  unskippedEpochForForeignDisk,
} from '../../src/zab/restore-epoch-rules.ts'
import { restore, SnapshotInProgress } from '../tree/snapshot-bytes.ts'
import { PreparerFixture } from '../txn/preparer-fixture.ts'

const BACKUP_ZXID = epochStart(3) + 7
const MARK = { zxid: epochEnd(1003), backupZxid: BACKUP_ZXID, endsSessions: true, skipsEpochs: true }

/** An installation whose only node was created at `timeMs`. */
function installation(timeMs: number, lastZxid: number): Database {
  const bench = new PreparerFixture()
  bench.timeMs = timeMs
  bench.run(bench.create('/app'))
  bench.database.lastZxid = lastZxid
  return bench.database
}

test.each([
  ['the same history, later', 1, epochStart(5), 5, false],
  ['the same history, earlier', 1, epochStart(2), 1003, true],
  ['another history with a later zxid', 2, epochStart(5), 1005, true],
  ['another history that is beyond the skipped epochs', 2, epochStart(1003), 1003, true],
])('a restore into %s', (_, timeMs, lastZxid, epoch, endsSessions) => {
  const plan = planRestore(installation(1, BACKUP_ZXID), installation(timeMs, lastZxid), { ending: 'changed' })
  expect(plan).toMatchObject({ epoch, endsSessions, skipsEpochs: epochStart(epoch) > lastZxid })
})

test('no backup and no option uses up the range of epochs', () => {
  const epochAfter = (backupEpoch: number, skippedEpochs?: number): number =>
    planRestore(installation(1, epochStart(backupEpoch)), installation(2, epochStart(1)), { ending: 'all', skippedEpochs }).epoch
  const max = IMPORTED_EPOCH_MAX
  expect([epochAfter(5, max), epochAfter(max - 1), epochAfter(max), epochAfter(max + 1)]).toEqual([max, max, max, 1])
})

test('a snapshot keeps the mark, and a later restore by an earlier release voids it', () => {
  const database = installation(1, epochStart(1004))
  markRestored(database, MARK)
  const copy = restore(new SnapshotInProgress(database, beginBackup(database)).finish())
  expect(restoreMarkOf(copy)).toEqual(MARK)
  copy.markRestored(epochEnd(1004))
  expect(restoreMarkOf(copy)).toEqual({ zxid: epochEnd(1004), backupZxid: 0, endsSessions: false, skipsEpochs: false })
})

test.each([
  ['after the skip', epochStart(1004), true, true],
  ['on a learner that has no transaction of the new epoch yet', epochEnd(1), true, true],
  ['under a leader that has skipped nothing', epochStart(4) + 1, true, false],
  ['with --keep-sessions', epochStart(1004), false, false],
])('the lost range %s', (_, lastZxid, endsSessions, isLost) => {
  const database = installation(1, lastZxid)
  markRestored(database, { ...MARK, endsSessions })
  const seen = [BACKUP_ZXID, BACKUP_ZXID + 1, epochStart(1003), epochStart(1004)]
  expect(seen.map((zxid) => isZxidLostByRestore(database, zxid))).toEqual([false, isLost, isLost, false])
})

test('exactly the disks stay outside that would without the skip, whichever epoch has committed the restore', () => {
  for (let committedIn = 2; committedIn < 9; committedIn++) {
    const epoch = (lastEpochSkippedByRestore(MARK, committedIn) ?? 0) + 1
    const unskipped = Math.max(committedIn, 4)
    expect(lastEpochSkippedByRestore(MARK, epoch)).toBeNull()
    for (const adopted of [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 1003])
      expect(unskippedEpochForForeignDisk(MARK, epoch, adopted)).toBe(adopted > unskipped ? unskipped : null)
    expect(unskippedEpochForForeignDisk(MARK, epoch + 1, epoch)).toBeNull()
  }
})

test('a session that outlives a restore keeps the longer timeout that it has got since the backup', () => {
  const backup = installation(1, 1)
  const present = installation(1, 2)
  backup.sessions.set(1n, 4000)
  present.sessions.set(1n, 9000)
  runRemainingSteps(endRestoredSessions(backup, present, { policy: 'changed', endsUnknown: true }, 3))
  expect([...backup.sessions]).toEqual([[1n, 9000]])
})

test.each([
  { servers: 'that made it', timeMs: 1, ending: 'changed', kept: [] },
  { servers: 'that made it', timeMs: 1, ending: 'none', kept: [] },
  { servers: 'of another ensemble', timeMs: 2, ending: 'changed', kept: [] },
  { servers: 'of another ensemble', timeMs: 2, ending: 'none', kept: [1n] },
  { servers: 'of another ensemble', timeMs: 2, ending: 'all', kept: [] },
] as const)('a session that only the backup has, on servers $servers with the policy $ending', ({ timeMs, ending, kept }) => {
  const backup = installation(1, 5)
  const present = installation(timeMs, 9)
  backup.sessions.clear()
  present.sessions.clear()
  backup.sessions.set(1n, 4000)
  runRemainingSteps(endRestoredSessions(backup, present, planRestore(backup, present, { ending }).sessions, 10))
  expect([...backup.sessions.keys()]).toEqual(kept)
})

/** Servers on which the session 1 holds a lock, and a backup of them. */
function withLock(): { servers: PreparerFixture; backup: Database } {
  const servers = new PreparerFixture()
  servers.run(servers.createSession(1n))
  servers.run(servers.create('/locks', '', CreateMode.container))
  servers.run(servers.create('/locks/one', '', CreateMode.ephemeral))
  return { servers, backup: restore(new SnapshotInProgress(servers.database, beginBackup(servers.database)).finish()) }
}

function keepsLock(backup: Database, present: Database): boolean {
  const { sessions } = planRestore(backup, present, { ending: 'changed' })
  runRemainingSteps(endRestoredSessions(backup, present, sessions, epochEnd(9)))
  expect(backup.sessions.has(1n)).toBe(backup.find('/locks/one') !== 0)
  return backup.sessions.has(1n)
}

test('a lock stays released on servers that have nothing left in common with their own backup', () => {
  const { servers, backup } = withLock()
  servers.run(servers.closeSession(1n))
  servers.run(servers.deleteContainer('/locks'))
  expect(servers.children('/')).toEqual(['zookeeper'])
  expect(keepsLock(backup, servers.database)).toBe(false)
})

test('a new ensemble keeps a lock, even if elections have taken it past the zxid of the backup', () => {
  const { database } = new PreparerFixture()
  database.lastZxid = epochStart(5)
  expect(keepsLock(withLock().backup, database)).toBe(true)
})

test('servers with data of their own keep a lock if they are behind the backup', () => {
  expect(keepsLock(withLock().backup, installation(2, 1))).toBe(true)
})
