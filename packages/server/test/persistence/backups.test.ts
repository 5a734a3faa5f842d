// When a backup begins, how its failure affects the server, and what the server logs when it starts from one.

import { BackupAbortedError, byteAreaOf, runRemainingSteps } from '@tskeeper/core'
import { Op } from '@tskeeper/protocol/server'
import { expect, test, vi } from 'vitest'
import { ManualTimers } from '../../../../tests/support/manual-runtime.ts'
import { RecordingLogger } from '../../../../tests/support/recording-logger.ts'
import { openAcl, PreparerFixture } from '../../../core/test/txn/preparer-fixture.ts'
import { DIRECTORY, emptyDisk } from '../../../storage/test/log/sample-log.ts'
import { namingNodes } from '../../src/runtime/log-node-paths.ts'
import { ServerMetrics } from '../../src/telemetry/metrics/server-metrics.ts'
import { openReplica } from '../replica-fixtures.ts'

async function stage() {
  const disk = emptyDisk()
  const timers = new ManualTimers()
  const metrics = new ServerMetrics()
  const opened = await openReplica(disk, false, {}, { logger: new RecordingLogger(), metrics, timers })
  const finish = <T>(backup: Promise<T>): Promise<T> => {
    for (let turn = 0; turn < 10; turn++) {
      timers.turn()
      disk.completeSyncs()
    }
    return backup
  }
  return { ...opened, disk, metrics, finish, bench: new PreparerFixture() }
}

test('a backup requested during a long transaction begins when the transaction ends', async () => {
  const { replica, bench, finish } = await stage()
  const create = (path: string) => ({ op: Op.create, request: { path, data: null, acl: openAcl, flags: 0 } }) as const
  const { bytes, view } = byteAreaOf(bench.multi(create('/a'), create('/b')).entry)
  const steps = replica.database.applyInSteps(bytes, view, 0, bytes.length)
  const backup = replica.snapshots.take()
  runRemainingSteps(steps)
  expect((await finish(backup)).zxid).toBe(1)
  replica.close()
})

test('a backup that runs out of memory leaves no file, and the next one works', async () => {
  const { replica, disk, finish } = await stage()
  const files = disk.list(DIRECTORY)
  vi.spyOn(replica.memory, 'takeSpare').mockReturnValueOnce(false)
  await expect(finish(replica.snapshots.take())).rejects.toThrow(BackupAbortedError)
  expect(disk.list(DIRECTORY)).toEqual(files)
  expect((await finish(replica.snapshots.take())).zxid).toBe(0)
  replica.close()
})

test('a server that starts from a snapshot warns about a sequence counter that is more than half used', async () => {
  const { replica, disk, finish } = await stage()
  const { tree } = replica.database
  tree.nodes.setChildren(tree.root, 2 ** 30, 1)
  tree.refreshDigest(tree.root)
  await finish(replica.snapshots.take())
  replica.close()
  const logger = new RecordingLogger()
  const warn = vi.spyOn(logger, 'warn')
  const restarted = await openReplica(disk, false, {}, { logger, metrics: new ServerMetrics() })
  expect(warn.mock.calls).toEqual([
    [expect.stringMatching(/^The sequence counter of \/ is at 1073741824 of 2147483647/), namingNodes(['/'])],
  ])
  restarted.replica.close()
})

test('a backup that is only downloaded leaves no file', async () => {
  const { replica, disk, finish } = await stage()
  const { file } = await finish(replica.snapshots.take(false))
  expect(disk.list(DIRECTORY)).toEqual([])
  const kept = await finish(replica.snapshots.take(true))
  expect(disk.list(DIRECTORY)).toEqual(['snapshot.0'])
  expect(file.size()).toBe(kept.file.size())
})

test.each(['write', 'sync', 'rename'] as const)('a backup whose %s fails is reported until one succeeds', async (operation) => {
  const { replica, disk, finish, metrics } = await stage()
  disk.failNext({ operation, code: 'EIO' })
  await expect(finish(replica.snapshots.take())).rejects.toThrow('EIO')
  expect([disk.list(DIRECTORY), [...metrics.backgroundTasks.failures.keys()]]).toEqual([[], ['backup']])
  await finish(replica.snapshots.take())
  expect(metrics.backgroundTasks.failures.size).toBe(0)
})

test('a backup stops at the reserve of the log if the disk fills meanwhile', async () => {
  const { replica, disk, finish } = await stage()
  disk.capacityBytes = 100_000
  const backup = replica.snapshots.take()
  disk.writeFile('/data/other', new Uint8Array(94_900).fill(1))
  await expect(finish(backup)).rejects.toThrow('reserve for its log')
  expect(disk.list(DIRECTORY)).toEqual([])
})

test.each(['write', 'rename'] as const)(
  "a member reloads its files if the %s of a leader's snapshot lacks room",
  async (operation) => {
    const { replica, disk, finish, metrics } = await stage()
    await finish(replica.snapshots.take())
    const { database } = replica.newDatabaseToRestore()
    database.createReservedNodes()
    database.lastZxid = 7
    replica.replaceDatabase(database)
    disk.failNext({ operation, code: 'ENOSPC' })
    await finish(new Promise<void>((resolve, reject) => replica.storeLeaderSnapshot(reject, resolve)))
    expect(metrics.backgroundTasks.failures.get("leader's snapshot")).toContain('It needs about 1 MiB')
    await replica.reload()
    expect([replica.lastZxid, disk.list(DIRECTORY)]).toEqual([0, ['snapshot.0']])
  },
)
