import { silentLogger } from '@tskeeper/protocol/basics'
import { Op } from '@tskeeper/protocol/server'
import { purge } from '@tskeeper/storage/directory/purge'
import type { MemoryDisk } from '@tskeeper/storage/disk/memory-disk'
import { expect, test } from 'vitest'
import { type Retention, retainedHistory } from '../src/retention.ts'
import { directoryWith, logBytes, putLog, timeOf, transaction } from './sample-directory.ts'

const DIRECTORY = '/data/version-2'

/** A disk with one log per ten transactions, and a snapshot between adjacent logs. */
function diskWith(logs: number, snapshotBytes: number): MemoryDisk {
  const { disk } = directoryWith(
    ...Array.from({ length: logs }, (_, log) =>
      Array.from({ length: 10 }, (_, index) =>
        transaction(log * 10 + index + 1, 1n, { type: Op.setData, txn: { path: '/a', data: new Uint8Array(100), version: 1 } }),
      ),
    ),
  )
  for (let log = 0; log <= logs; log++) {
    const snapshot = new Uint8Array(snapshotBytes)
    // This ending passes `isPlausibleSnapshot`.
    snapshot.set([0, 0, 0, 1, 0x2f], snapshotBytes - 5)
    disk.writeFile(`${DIRECTORY}/snapshot.${(log * 10).toString(16)}`, snapshot)
  }
  return disk
}

/** Purges, and returns the zxids of the remaining files. */
function purged(disk: MemoryDisk, retention: Partial<Retention>): { logs: number[]; snapshots: number[] } {
  const wanted = { disk, sinceMs: 0, shareMax: 1, ...retention }
  const directories = { snapshotDirectory: DIRECTORY, logDirectory: DIRECTORY }
  purge({ disk, ...directories, retainCount: 3, logger: silentLogger, spare: (surplus) => retainedHistory(wanted, surplus) })
  const zxids = (prefix: string): number[] =>
    disk
      .list(DIRECTORY)
      .filter((name) => name.startsWith(`${prefix}.`))
      .map((name) => Number.parseInt(name.slice(prefix.length + 1), 16))
      .sort((left, right) => left - right)
  return { logs: zxids('log'), snapshots: zxids('snapshot') }
}

test('the logs of the retention period are kept, with a snapshot before the first of them', () => {
  // Without retention, the purge would keep the snapshots from 80 on and the log that begins at 71.
  const { logs, snapshots } = purged(diskWith(10, 100_000), { sinceMs: timeOf(45) })
  // These snapshots do not record their ends, so only that of 30 is sure to lack later changes. That of 50 is the next base.
  expect(logs).toEqual([31, 41, 51, 61, 71, 81, 91])
  expect(snapshots).toEqual([30, 40, 50, 80, 90, 100])
})

test('enough snapshots are kept between the logs to build any past tree quickly', () => {
  const { logs, snapshots } = purged(diskWith(10, 1000), {})
  expect(logs).toEqual([1, 11, 21, 31, 41, 51, 61, 71, 81, 91])
  expect(snapshots).toEqual([0, 20, 40, 60, 80, 90, 100])
})

test('the oldest files are removed first when the disk share is exceeded', () => {
  const disk = diskWith(10, 100_000)
  const logBytes = disk.size(`${DIRECTORY}/log.1`)
  disk.capacityBytes = 2_000_000
  const free = disk.freeBytes()
  const surplusBytes = 7 * logBytes + 8 * 100_000
  const { logs } = purged(disk, { shareMax: (2.5 * logBytes) / (free + surplusBytes) })
  expect(logs).toEqual([51, 61, 71, 81, 91])
})

test('a snapshot that reveals a gap between epochs is kept as long as an older log is', () => {
  const epoch = 2 ** 32
  const withGap = (): MemoryDisk => {
    const disk = diskWith(2, 100_000)
    const snapshot = disk.readFile(`${DIRECTORY}/snapshot.0`)
    for (const zxid of [50, epoch + 1, epoch + 2, epoch + 3])
      disk.writeFile(`${DIRECTORY}/snapshot.${zxid.toString(16)}`, snapshot)
    disk.remove(`${DIRECTORY}/snapshot.14`)
    putLog(disk, epoch + 1, logBytes([transaction(epoch + 1, 1n, { type: Op.delete, txn: { path: '/a' } })]))
    disk.capacityBytes = 2_000_000
    return disk
  }
  expect(purged(withGap(), {})).toEqual({ logs: [1, 11, epoch + 1], snapshots: [0, 50, epoch + 1, epoch + 2, epoch + 3] })
  expect(purged(withGap(), { shareMax: 0.02 }).logs).toEqual([epoch + 1])
})
