import { DiskQueue } from '@tskeeper/storage/disk/disk-queue'
import { MemoryDisk } from '@tskeeper/storage/disk/memory-disk'
import { expect, test, vi } from 'vitest'
import { DiskUsage } from '../../src/persistence/disk-usage.ts'
import { StandaloneFixture } from './standalone-fixture.ts'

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

test('the size follows new, growing and removed files at once, and a rewritten old file at the next full pass', () => {
  const disk = new MemoryDisk()
  const write = (name: string, bytes: number): void => disk.writeFile(`${DIRECTORY}/${name}`, new Uint8Array(bytes))
  disk.makeDirectory(DIRECTORY)
  for (const name of ['log.1', 'log.f', 'log.10', 'snapshot.20', 'currentEpoch']) write(name, 1)
  const usage = new DiskUsage(disk, DIRECTORY, new DiskQueue())

  disk.remove(`${DIRECTORY}/log.1`)
  for (const name of ['log.10', 'log.21', 'currentEpoch']) write(name, 10)
  expect(usage.size.read()).toBe(32)

  write('log.f', 100)
  for (let second = 0; second < 10; second++) usage.tick()
  expect(usage.size.read()).toBe(131)
})

test.each<[string, (site: StandaloneFixture) => unknown]>([
  ['new logs and snapshots', (site) => site.write(100)],
  ...['dirs', 'conf', 'mntr'].map((word): [string, (site: StandaloneFixture) => unknown] => [
    word,
    (site) => site.server.ask(word),
  ]),
])('the file calls for %s do not grow with the number of old files', async (_, act) => {
  const countCalls = async (oldCount: number): Promise<number> => {
    const site = await new StandaloneFixture(new MemoryDisk(), { '4lw.commands.whitelist': '*' }).start()
    const { disk } = site
    site.write(100)
    await site.server.stop()
    for (let index = 0; index < oldCount; index++)
      for (const name of ['log.1', 'snapshot.0'])
        disk.writeFile(`${DIRECTORY}/${name}.${index}`, disk.readFile(`${DIRECTORY}/${name}`))
    await site.start()
    const spies = (['size', 'exists', 'list', 'open', 'readFile'] as const).map((method) => vi.spyOn(disk, method))
    act(site)
    site.server.settle()
    const count = spies.reduce((sum, { mock }) => sum + mock.calls.length, 0)
    await site.server.stop()
    return count
  }
  expect(await countCalls(300)).toBe(await countCalls(3))
})
