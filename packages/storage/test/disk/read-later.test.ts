import { expect, test, vi } from 'vitest'
import { locateDirectories } from '../../src/directory/data-directories.ts'
import { listLineages } from '../../src/directory/set-aside-folder.ts'
import type { Disk, Done } from '../../src/disk/disk.ts'
import { invoke } from '../../src/disk/disk-job.ts'
import { DiskQueue } from '../../src/disk/disk-queue.ts'
import { MemoryDisk } from '../../src/disk/memory-disk.ts'
import { readLater } from '../../src/disk/read-later.ts'

test.each([1, 200])('a list of %i set-aside folders takes a bounded number of runs', async (count) => {
  const disk: Disk = Object.assign(new MemoryDisk(), {
    later: (method: string, args: readonly unknown[], done: Done) => done(null, invoke(disk, method, args)),
  })
  for (let number = 0; number < count; number++) {
    const folder = `/data/set-aside/20260101-000000-restore-${number}/version-2`
    disk.makeDirectory(folder)
    disk.writeFile(`${folder}/snapshot.1`, new Uint8Array(1))
  }
  const read = vi.fn((known: Disk) => listLineages(known, locateDirectories('/data', '/data')))
  expect(await new DiskQueue().promise(readLater(disk, read))).toHaveLength(count)
  expect(read.mock.calls.length).toBeLessThan(10)
})
