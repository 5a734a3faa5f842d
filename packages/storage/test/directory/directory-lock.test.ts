import { silentLogger } from '@tskeeper/protocol/basics'
import { expect, test } from 'vitest'
import { RecordingLogger } from '../../../../tests/support/recording-logger.ts'
import { lockDirectories } from '../../src/directory/directory-lock.ts'
import type { FileLock } from '../../src/disk/disk.ts'
import { MemoryDisk } from '../../src/disk/memory-disk.ts'
import { StartupError } from '../../src/disk/startup-error.ts'

const clock = { nowMs: () => Date.UTC(2026, 0, 2, 3, 4, 5), monotonicMs: () => 0 }

function lock(disk: MemoryDisk, dataDir: string, dataLogDir = dataDir, clientPort = 2181): FileLock | null {
  const config = { dataDir, dataLogDir, dataDirAutocreate: true, clientPort, secureClientPort: null, configPath: '/etc/zoo.cfg' }
  return lockDirectories({ disk, clock, config, logger: silentLogger })
}

function refusal(work: () => unknown): StartupError {
  try {
    work()
  } catch (error) {
    if (error instanceof StartupError) return error
    throw error
  }
  throw new Error('expected an error, but none was thrown')
}

test('a second server on a directory gets an error that names the holder and the remedy', () => {
  const disk = new MemoryDisk()
  const first = lock(disk, '/data')
  const { message, exitCode } = refusal(() => lock(disk, '/data', '/data', 2182))
  expect(exitCode).toBe(3)
  expect(message).toBe(
    'another server uses the directory /data/version-2: running since 2026-01-02T03:04:05.000Z, clients on port 2181, configured by /etc/zoo.cfg. ' +
      'Two servers on one directory would lose data. Stop that one first, or give this one a dataDir (and dataLogDir) of its own',
  )
  first?.release()
  lock(disk, '/data')
})

test.each([
  ['its dataLogDir is the dataLogDir of the first', '/b', '/logs'],
  ['its dataDir is the dataLogDir of the first', '/logs', '/logs'],
  ['its dataLogDir is the dataDir of the first', '/b', '/a'],
])('a second server is refused if %s', (_, dataDir, dataLogDir) => {
  const disk = new MemoryDisk()
  lock(disk, '/a', '/logs')
  expect(refusal(() => lock(disk, dataDir, dataLogDir)).message).toMatch(
    /^another server uses the directory \/(logs|a)\/version-2/,
  )
  // The refused server must not keep any lock.
  lock(disk, '/b', '/c')
})

test('locks do not survive a power failure or a killed server', () => {
  const disk = new MemoryDisk()
  const lost = lock(disk, '/data')
  disk.crash()
  const second = lock(disk, '/data')
  lost?.release()
  expect(refusal(() => lock(disk, '/data')).exitCode).toBe(3)
  disk.processEnded()
  lock(disk, '/data')
  second?.release()
})

test('a server starts with a warning if the previous holder may still be running', () => {
  const disk = new MemoryDisk()
  disk.lock = () => ({ isHeld: true, doubt: 'process 1 on box', release: () => {} })
  const config = {
    dataDir: '/d',
    dataLogDir: '/d',
    dataDirAutocreate: true,
    clientPort: 1,
    secureClientPort: null,
    configPath: null,
  }
  const logger = new RecordingLogger()
  lockDirectories({ disk, clock, config, logger })
  expect(logger.text('warn')).toMatch(/\/d\/version-2 was last used by process 1 on box, .*make sure/)
})
