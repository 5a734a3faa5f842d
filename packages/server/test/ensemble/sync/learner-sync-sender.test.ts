import type { LearnerSyncKind } from '@tskeeper/core'
import { silentLogger } from '@tskeeper/protocol/basics'
import { ByteWriter } from '@tskeeper/protocol/server'
import { writeSnapshotNow } from '@tskeeper/storage/snapshot/snapshot-writer'
import { expect, test } from 'vitest'
import { ManualClock, ManualTimers } from '../../../../../tests/support/manual-runtime.ts'
import { emptyDisk } from '../../../../storage/test/log/sample-log.ts'
import { emptyTree, ListSource, writerOptions } from '../../../../storage/test/snapshot/sample-snapshot.ts'
import type { QuorumLink } from '../../../src/ensemble/link/quorum-link.ts'
import { LearnerSyncSender } from '../../../src/ensemble/sync/learner-sync-sender.ts'
import { Scheduler } from '../../../src/runtime/scheduler.ts'
import { ServerMetrics } from '../../../src/telemetry/metrics/server-metrics.ts'
import { EMPTY_TREE_DIGEST, EPOCH, openReplica, putEpochStart, putSessionLog } from '../../replica-fixtures.ts'

/**
 * Returns the kind of synchronisation for a learner at `learnerZxid`. The leader has logs of epochs 1 and 4, which are too long
 * for its in-memory window. A snapshot between the two logs names `lastBefore` as the last transaction before epoch 4.
 */
async function syncKindOf(learnerZxid: number, lastBefore: number): Promise<LearnerSyncKind | null> {
  const disk = emptyDisk()
  writeSnapshotNow(writerOptions(disk, new ListSource([...emptyTree], 0)))
  putSessionLog(disk, EPOCH + 1, 5)
  putEpochStart(disk, lastBefore, EMPTY_TREE_DIGEST)
  putSessionLog(disk, 4 * EPOCH + 1, 700)
  const { replica } = await openReplica(disk, true)
  const timers = new ManualTimers()
  let found: LearnerSyncKind | null = null
  const sender = new LearnerSyncSender(
    {
      leader: {
        beginSync(_link, kind) {
          found = kind
          return false
        },
        syncQueued() {},
        close() {},
        progressed() {},
        sidOf: () => 2,
      },
      replica,
      disk,
      timers,
      scheduler: Scheduler.of({ clock: new ManualClock(), timers }),
      logger: silentLogger,
      metrics: new ServerMetrics(),
      entryLengthMax: 1 << 20,
      learnerLimit: {
        bytes: 1 << 20,
        owner: 'server 2',
        isAnnounced: true,
        hasLeases: true,
        knowsHandover: true,
        hasClients: false,
      },
      transactionAt: () => 'unknown',
      snapshotSizeFactor: 0,
      isSnapshotForced: false,
      finalSendMs: 5000,
    },
    { isOpen: true, out: new ByteWriter() } as Partial<QuorumLink> as QuorumLink,
    learnerZxid,
    true,
  )
  sender.start()
  timers.run()
  return found
}

test('a learner gets its missing transactions from the logs of several epochs', async () => {
  expect(await syncKindOf(EPOCH + 3, EPOCH + 5)).toBe('diff')
  expect(await syncKindOf(EPOCH + 5, EPOCH + 5)).toBe('diff')
})

test('a learner gets a snapshot if the transactions that it needs are in a snapshot of the leader but not in its logs', async () => {
  expect(await syncKindOf(EPOCH + 3, 3 * EPOCH + 9)).toBe('snap')
  expect(await syncKindOf(EPOCH + 5, 3 * EPOCH + 9)).toBe('snap')
  // This learner is already past the gap.
  expect(await syncKindOf(4 * EPOCH + 2, 3 * EPOCH + 9)).toBe('diff')
})
