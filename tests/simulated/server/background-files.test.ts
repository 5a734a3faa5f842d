// File work in the background: it never blocks, and keeps its order with the log and with changes of the history.

import { ErrorCode } from '@tskeeper/protocol/server'
import { DiskRecordWriter, FileScrubber, PurgeSchedule, type Replica, SnapshotService } from '@tskeeper/server/internals'
import { readDiskRecord } from '@tskeeper/storage/directory/disk-record'
import { simulatedDiskError } from '@tskeeper/storage/disk/disk-faults'
import { io } from '@tskeeper/storage/disk/disk-job'
import { MemoryFile } from '@tskeeper/storage/disk/memory-file'
import { SnapshotWriter } from '@tskeeper/storage/snapshot/snapshot-writer'
import { describe, expect, onTestFinished, test } from 'vitest'
import { type OriginalMethod, patchMethod } from '../../../packages/simulator/src/probe/patch-method.ts'
import { create } from '../raw-client.ts'
import { ThreeVoterEnsemble } from '../three-voter-ensemble.ts'

const SETTINGS = { tickTime: '2000', snapCount: '10', dataLogDir: '/logs', 'autopurge.purgeInterval': '1m', maxClientCnxns: '0' }

function replace(...args: Parameters<typeof patchMethod>): void {
  onTestFinished(patchMethod(...args))
}

/** Three members with five snapshots or more. The test looks at a follower, or at the leader. */
async function scene(isLeader = false) {
  const trio = await ThreeVoterEnsemble.start(SETTINGS)
  const node = trio.node(isLeader ? trio.leaderId : trio.followerIds[0])
  const { disk } = node.disk
  const { replica } = node.server as unknown as { replica: Replica }
  const directory = replica.directories.snapshotDirectory
  const held: (() => void)[] = []
  let pattern: RegExp | null = null
  let count = 0
  const holding = (nameOf: (self: MemoryFile, args: unknown[]) => string) => (original: OriginalMethod) =>
    function (this: MemoryFile, ...args: unknown[]): void {
      if ((this['disk'] ?? this) === disk && pattern?.test(nameOf(this, args))) held.push(() => original.apply(this, args))
      else original.apply(this, args)
    }
  replace(
    disk.constructor,
    'later',
    holding((_disk, [method, args]) => `${String(method)} ${String(args)}`),
  )
  replace(
    MemoryFile,
    'syncChanges',
    holding(({ path }) => `sync ${path}`),
  )
  const write = async (rounds: number): Promise<void> => {
    for (let left = rounds; left > 0; left--) {
      const client = trio.connect(node.id, 0n, ...Array.from({ length: 12 }, (_, xid) => create(xid + 1, `/${count++}`)))
      await trio.pass(1000)
      expect(client.replies.filter(({ err }) => err === ErrorCode.OK)).toHaveLength(12)
    }
  }
  await write(6)
  return {
    ...{ trio, node, disk, replica, directory, held, write },
    snapshots: () => disk.list(directory).filter((name) => name.startsWith('snapshot.')),
    /** The matching calls hang until `release`. */
    hold: (calls: RegExp): void => {
      pattern = calls
    },
    untilHeld: async () => expect(await trio.world.runUntil(trio.world.nowMs + 70_000, () => held.length > 0)).toBe(true),
    release: (): Promise<void> => {
      pattern = null
      for (const call of held.splice(0)) call()
      return trio.pass(200)
    },
  }
}

test('a leader whose snapshot disk hangs keeps serving, leaves one call there, and catches up without blocking', async () => {
  const { trio, node, disk, replica, directory, held, write, hold, release, snapshots } = await scene(true)
  const blocking: string[] = []
  node.disk.onBlocking = (method, path) => void (path.startsWith(directory) && blocking.push(`${method} ${path}`))
  const before = snapshots()
  hold(new RegExp(` ${replica.directories.dataDir}`))
  await write(10)
  await trio.pass(60_000)
  expect(node.view?.dataDirectorySizeBytes()).toBeGreaterThan(0)
  expect([held.length, snapshots()]).toEqual([1, before])
  expect(replica.integrityMonitor.snapshotQueue.size).toBeLessThan(10)
  expect(readDiskRecord(disk, '/logs/version-2/diskRecord')?.floor).toBe(replica.lastZxid)
  await release()
  await trio.pass(70_000)
  expect(readDiskRecord(disk, `${directory}/diskRecord`)?.floor).toBe(replica.lastZxid)
  expect([node.view?.lastSnapshot()?.zxid, snapshots().length]).toEqual([replica.lastZxid, 3])
  expect([blocking, trio.errors, trio.leaderId]).toEqual([[], [], node.id])
})

test("a command's reads do not wait for a slow sync of the disk record", async () => {
  const { trio, node, disk, directory, write, hold, untilHeld } = await scene()
  hold(new RegExp(`^sync ${directory}/diskRecord`))
  await write(1)
  await untilHeld()
  const answer = node.view?.inspectFiles(io(disk, 'exists', directory))
  await trio.pass(2000)
  expect(await answer).toBe(true)
})

test('a member whose snapshot disk fails each close keeps serving, and reports that until the disk works', async () => {
  const { trio, node, directory, write } = await scene()
  let isFailing = true
  replace(
    MemoryFile,
    'close',
    (original) =>
      function (this: MemoryFile) {
        original.call(this)
        if (isFailing && this.path.startsWith(directory)) throw simulatedDiskError('close', this.path, 'EIO')
      },
  )
  const failures = () => [...(node.view?.metrics.backgroundTasks.failures.keys() ?? ['ended'])].sort()
  await write(8)
  expect(failures()).toEqual(['disk record', 'snapshot'])
  isFailing = false
  await trio.pass(20_000)
  expect(failures()).toEqual([])
})

describe.each([false, true])('with a planted bug: %s', (isPlanted) => {
  const plant: typeof replace = (...args) => (isPlanted ? replace(...args) : undefined)

  test('a snapshot waits for the log, so a power cut quarantines no history', async () => {
    plant(SnapshotService, 'awaitLog', () => (done: (error: null) => void) => done(null))
    const { trio, node, disk, replica, write, hold } = await scene()
    hold(/^sync .*log\./)
    await write(2)
    node.crash()
    hold(/^$/)
    node.start()
    await trio.until(() => node.server?.mode === 'follower')
    expect(disk.exists(`${replica.directories.dataDir}/set-aside`)).toBe(isPlanted)
  })

  test('a purge removes nothing once the history may change', async () => {
    plant(PurgeSchedule, 'interrupt', () => () => {})
    const { trio, replica, hold, untilHeld, release, snapshots } = await scene()
    hold(/^remove .*\/snapshot\./)
    await untilHeld()
    replica.snapshots.abandon()
    const before = snapshots()
    await release()
    expect(snapshots().length < before.length).toBe(isPlanted)
    await trio.pass(61_000)
    expect(snapshots()).toHaveLength(3)
  })

  test('a cancelled snapshot does not get its name afterwards', async () => {
    plant(SnapshotWriter, 'discard', () => function* () {})
    const { replica, write, hold, untilHeld, release, snapshots } = await scene()
    hold(/^rename .*snapshot\./)
    await write(1)
    await untilHeld()
    replica.snapshots.abandon()
    const before = snapshots()
    await release()
    expect(snapshots().length > before.length).toBe(isPlanted)
  })

  test('a late write does not raise a record that was lowered', async () => {
    plant(
      DiskRecordWriter,
      'update',
      (original) =>
        function (this: object, ...args: unknown[]) {
          return original.apply({ ...this }, args)
        },
    )
    const { trio, disk, replica, directory, write, hold, untilHeld, release } = await scene()
    hold(new RegExp(`^open ${directory}/diskRecord`))
    await write(1)
    await untilHeld()
    replica.integrityMonitor.record.changed({ kind: 'cut', floor: 1 })
    replica.integrityMonitor.record.writeNow()
    await release()
    expect([readDiskRecord(disk, `${directory}/diskRecord`)?.floor !== 1, trio.errors]).toEqual([isPlanted, []])
  })

  test('a member serves only when its record has its promise, even if the queue hangs', async () => {
    plant(DiskRecordWriter, 'syncAcceptedEpoch', () => () => [])
    const { trio, disk, directory, write, hold, untilHeld } = await scene()
    hold(/^rename .*snapshot\./)
    await write(1)
    await untilHeld()
    trio.node(trio.leaderId).killProcess()
    await trio.pass(3000)
    expect(readDiskRecord(disk, `${directory}/diskRecord`)?.acceptedEpoch).toBe(isPlanted ? 1 : 2)
  })

  test("a check does not take the server's new snapshot for a foreign file", async () => {
    plant(FileScrubber, 'expectSnapshot', () => () => {})
    const { trio, replica } = await scene()
    for (const _ of ['new name', 'same name']) {
      replica.snapshots.begin()
      await trio.until(() => {
        replica.integrityMonitor.checkFiles()
        return !replica.snapshots.isPending
      })
      await trio.pass(10)
    }
    expect(trio.errors.length > 0).toBe(isPlanted)
  })
})
