import { afterEach, describe, expect, test, vi } from 'vitest'
import { locateDirectories } from '../../src/directory/data-directories.ts'
import { listQuarantinedHistories } from '../../src/directory/quarantine/quarantine-folder.ts'
import type { Disk } from '../../src/disk/disk.ts'
import type { DiskJob } from '../../src/disk/disk-job.ts'
import { DiskQueue } from '../../src/disk/disk-queue.ts'
import { MemoryFile } from '../../src/disk/memory-file.ts'
import { CorruptLogError } from '../../src/log/corrupt-log-error.ts'
import { readFirstLogEntry } from '../../src/log/read-log.ts'
import { isPlausibleSnapshotJob } from '../../src/snapshot/snapshot-format.ts'
import { snapshotEndZxidOf } from '../../src/snapshot/snapshot-tail.ts'
import { DIRECTORY, emptyDisk, putFile, sampleLogFile } from '../log/sample-log.ts'

const FILE = { name: 'file', path: `${DIRECTORY}/file`, zxid: 7 }
const first = (disk: Disk) => readFirstLogEntry({ disk, path: FILE.path })

afterEach(() => vi.restoreAllMocks())

describe.each<[string, Uint8Array, (disk: Disk) => DiskJob<unknown>, unknown]>([
  ['a long first entry', sampleLogFile([7, 8], 5000), first, expect.objectContaining({ zxid: 7 })],
  ['a torn first entry', sampleLogFile([7]).slice(0, -5), first, null],
  ['a corrupt first entry', sampleLogFile([7]).fill(9, 40, 44), first, expect.any(CorruptLogError)],
  ['a log without a header', new Uint8Array(0), first, expect.any(CorruptLogError)],
  ['the seal of a snapshot', Uint8Array.of(9, 9, 9, 9, 9, 0, 0, 0, 1, 0x2f), (disk) => isPlausibleSnapshotJob(disk, FILE), true],
  ['a snapshot without a recorded end', new Uint8Array(200), (disk) => snapshotEndZxidOf(disk, FILE), null],
])('reading %s', (_, bytes, read, expected) => {
  test.each([false, true])('never blocks, and closes the file (cancelled: %s)', (cancels) => {
    const disk = emptyDisk()
    putFile(disk, FILE.path, bytes)
    const calls: (() => void)[] = []
    disk.scheduleCall = (complete) => calls.push(complete)
    const open = vi.spyOn(disk, 'open')
    const size = vi.spyOn(MemoryFile.prototype, 'size')
    const reads = vi.spyOn(MemoryFile.prototype, 'read')
    const close = vi.spyOn(MemoryFile.prototype, 'close')
    const done = vi.fn()

    new DiskQueue().run(read(disk), done, () => cancels && calls.length > 0)
    for (const complete of calls) complete()

    expect(done.mock.calls).toEqual(cancels ? [] : [[null, expected]])
    expect(close).toHaveBeenCalledOnce()
    expect([open, size, reads, close].reduce((sum, { mock }) => sum + mock.calls.length, 0)).toBe(calls.length)
  })
})

test.each([1, 200])('a list of %i quarantine folders takes a bounded number of calls for each', async (count) => {
  const disk = emptyDisk()
  for (let number = 0; number < count; number++) {
    const folder = `/data/set-aside/20260101-000000-restore-${number}/version-2`
    disk.makeDirectory(folder)
    disk.writeFile(`${folder}/snapshot.1`, new Uint8Array(1))
  }
  const later = vi.spyOn(disk, 'later')
  expect(await new DiskQueue().promise(listQuarantinedHistories(disk, locateDirectories('/data', '/data')))).toHaveLength(count)
  expect(later.mock.calls.length).toBeLessThanOrEqual(3 + 3 * count)
})
