import { DiskQueue } from '@tskeeper/storage/disk/disk-queue'
import { MemoryDisk } from '@tskeeper/storage/disk/memory-disk'
import { expect, test, vi } from 'vitest'
import { DiskUsage } from '../../src/serving/disk-usage.ts'

const DIRECTORY = '/data/version-2'

test.each([
  [5, 10],
  [1000, 2],
])('an idle server measures a directory of %i files %i times in 100 seconds', (fileCount, passCount) => {
  const disk = new MemoryDisk()
  disk.makeDirectory(DIRECTORY)
  for (let index = 0; index < fileCount; index++) disk.writeFile(`${DIRECTORY}/log.${index}`, new Uint8Array(1))
  const usage = new DiskUsage(disk, DIRECTORY, new DiskQueue())
  const list = vi.spyOn(disk, 'list')
  disk.remove(`${DIRECTORY}/log.0`)

  for (let second = 0; second < 100; second++) usage.tick()

  expect(list).toHaveBeenCalledTimes(passCount)
  expect(usage.size.read()).toBe(fileCount - 1)
})
