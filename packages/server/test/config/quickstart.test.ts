import { writeClusterId } from '@tskeeper/storage/directory/cluster-id'
import { MemoryDisk } from '@tskeeper/storage/disk/memory-disk'
import { expect, test } from 'vitest'
import { RecordingLogger } from '../../../../tests/support/recording-logger.ts'
import { quickstartConfigFromArgs } from '../../src/config/quickstart.ts'

function read(words: readonly string[], disk = new MemoryDisk(), logger = new RecordingLogger()): string | undefined {
  return quickstartConfigFromArgs(words, { disk, logger, workingDirectory: '/home', properties: new Map() })?.dataDir
}

test.each([
  [[], '/home/data'],
  [['--port', '2181'], '/home/data'],
  [['--port=2182'], '/home/data-2182'],
  [['--port', '2182'], '/home/data-2182'],
  [['--port', '02182'], '/home/data-2182'],
])('quickstart with %j keeps its data in %s', (words, directory) => {
  expect(read(['--quickstart', ...words])).toBe(directory)
})

test.each([[['--port']], [['--ports', '1']], [['--port', '1', '2']], [['zoo.cfg']]])('%j is refused', (words) => {
  expect(read(['--quickstart', ...words])).toBeUndefined()
})

test('data written by the first release are assigned to the first port that is started on them', () => {
  const disk = new MemoryDisk()
  disk.makeDirectory('/home/data/version-2')
  expect(read(['--quickstart', '--port', '2182'], disk)).toBe('/home/data')
  writeClusterId(disk, '/home/data/version-2', 7)
  expect(read(['--quickstart', '--port', '2182'], disk)).toBe('/home/data')
  expect(read(['--quickstart', '--port', '2183'], disk)).toBe('/home/data-2183')
  expect(read(['--quickstart'], disk)).toBe('/home/data')
})

test('another port does not use the data of the default port', () => {
  const disk = new MemoryDisk()
  disk.makeDirectory('/home/data/version-2')
  writeClusterId(disk, '/home/data/version-2', 7)
  expect(read(['--quickstart', '--port', '2182'], disk)).toBe('/home/data-2182')
})

test('the console edits without a user, and no system property takes its port off loopback', () => {
  const properties = new Map([['zookeeper.admin.serverAddress', '0.0.0.0']])
  const sources = { disk: new MemoryDisk(), logger: new RecordingLogger(), workingDirectory: '/home', properties }
  expect(quickstartConfigFromArgs(['--quickstart'], sources)).toMatchObject({
    isConsoleUserRequired: false,
    admin: { address: '127.0.0.1' },
  })
})
