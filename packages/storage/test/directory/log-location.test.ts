import type { Random } from '@tskeeper/protocol/basics'
import { expect, test } from 'vitest'
import { RecordingLogger } from '../../../../tests/support/recording-logger.ts'
import { openDirectories, prepareDirectories } from '../../src/directory/data-directories.ts'
import { checkLogLocation } from '../../src/directory/log-location.ts'
import { checkForMisplacedData } from '../../src/directory/misplaced-data.ts'
import { MemoryDisk } from '../../src/disk/memory-disk.ts'
import { StartupError } from '../../src/disk/startup-error.ts'
import { sampleLogFile } from '../log/sample-log.ts'

let ids = 0
const random: Random = { next: () => 0, below: () => ++ids }

interface Place {
  readonly dataDir: string
  readonly dataLogDir?: string
  readonly isDistributed?: boolean
}

/** Runs the directory checks of a start. Returns the doubt, or else the warnings. */
function start(disk: MemoryDisk, { dataDir, dataLogDir = dataDir, isDistributed = false }: Place): string {
  const logger = new RecordingLogger()
  const options = { disk, dataDir, dataLogDir, isAutocreateAllowed: true, logger }
  const directories = prepareDirectories(options)
  const location = checkLogLocation({ disk, random, logger, directories, isDistributed })
  checkForMisplacedData({ disk, directories, logger })
  openDirectories(options)
  if (location.doubt !== null) return location.doubt
  location.confirm()
  return logger.text('warn')
}

function refusal(disk: MemoryDisk, location: Place): string {
  try {
    start(disk, location)
  } catch (error) {
    if (error instanceof StartupError && error.exitCode === 3) return error.message
    throw error
  }
  throw new Error('expected an error, but none was thrown')
}

function put(disk: MemoryDisk, path: string, length = 10): void {
  disk.writeFile(path, new Uint8Array(length))
}

/** The disk of a server that has run with a separate `dataLogDir`. */
function served(): MemoryDisk {
  const disk = new MemoryDisk()
  start(disk, { dataDir: '/data', dataLogDir: '/logs' })
  put(disk, '/data/version-2/snapshot.0')
  put(disk, '/logs/version-2/log.1')
  put(disk, '/logs/version-2/log.5')
  expect(start(disk, { dataDir: '/data', dataLogDir: '/logs' })).toBe('')
  return disk
}

function move(disk: MemoryDisk, from: string, to: string, names: readonly string[]): void {
  disk.makeDirectory(to)
  for (const name of names) disk.rename(`${from}/${name}`, `${to}/${name}`)
}

const FORGOTTEN =
  /^the transaction logs of \/data\/version-2 are in \/logs\/version-2, .* Set dataLogDir=\/logs\. Or, to have them in /

test('a missing or wrong dataLogDir stops the start', () => {
  const disk = served()
  expect(refusal(disk, { dataDir: '/data' })).toMatch(FORGOTTEN)
  expect(refusal(disk, { dataDir: '/data', dataLogDir: '/new' })).toMatch(FORGOTTEN)
  expect(refusal(disk, { dataDir: '/data', isDistributed: true })).toMatch(FORGOTTEN)
  expect(start(disk, { dataDir: '/data', dataLogDir: '/logs' })).toBe('')
})

test('logs may be moved as a directory, file by file, into the snapshot directory, and back', () => {
  const disk = served()
  move(disk, '/logs/version-2', '/new/version-2', disk.list('/logs/version-2'))
  expect(start(disk, { dataDir: '/data', dataLogDir: '/new' })).toBe('')
  move(disk, '/new/version-2', '/third/version-2', ['log.1', 'log.5'])
  expect(start(disk, { dataDir: '/data', dataLogDir: '/third' })).toBe('')
  move(disk, '/third/version-2', '/data/version-2', ['log.1', 'log.5'])
  expect(start(disk, { dataDir: '/data' })).toBe('')
  expect(disk.list('/data/version-2').sort()).toEqual(['log.1', 'log.5', 'snapshot.0'])
  expect(refusal(disk, { dataDir: '/data', dataLogDir: '/logs' })).toMatch(
    /holds the transaction log log\.1, which belongs below \/logs/,
  )
  move(disk, '/data/version-2', '/logs/version-2', ['log.1', 'log.5'])
  expect(start(disk, { dataDir: '/data', dataLogDir: '/logs' })).toBe('')
  expect(refusal(disk, { dataDir: '/data' })).toMatch(FORGOTTEN)
})

test('logs may be copied to a new directory if the copy is complete', () => {
  const disk = served()
  disk.makeDirectory('/copy/version-2')
  put(disk, '/copy/version-2/log.1')
  expect(refusal(disk, { dataDir: '/data', dataLogDir: '/copy' })).toMatch(FORGOTTEN)
  put(disk, '/copy/version-2/log.5', 9)
  expect(refusal(disk, { dataDir: '/data', dataLogDir: '/copy' })).toMatch(FORGOTTEN)
  put(disk, '/copy/version-2/log.5')
  expect(start(disk, { dataDir: '/data', dataLogDir: '/copy' })).toBe('')
})

/** Copies a directory with its note, as `cp -a` does. */
function copyAll(disk: MemoryDisk, from: string, to: string): void {
  disk.makeDirectory(`${to}/version-2`)
  for (const name of disk.list(`${from}/version-2`))
    disk.writeFile(`${to}/version-2/${name}`, disk.readFile(`${from}/version-2/${name}`))
}

test('after a move by copying the whole directory, the former dataLogDir stops the start', () => {
  const disk = served()
  copyAll(disk, '/logs', '/copy')
  expect(start(disk, { dataDir: '/data', dataLogDir: '/copy' })).toBe('')
  put(disk, '/copy/version-2/log.9')
  expect(refusal(disk, { dataDir: '/data', dataLogDir: '/logs' })).toMatch(/Set dataLogDir=\/copy\./)
})

test.each(['with', 'without'])('a copy %s its note stops the start if it lacks the end of a preallocated log', (note) => {
  const disk = served()
  const writeLog = (directory: string, zxids: readonly number[]): void => {
    const bytes = new Uint8Array(4096)
    bytes.set(sampleLogFile(zxids))
    disk.writeFile(`${directory}/version-2/log.5`, bytes)
  }
  writeLog('/logs', [5])
  copyAll(disk, '/logs', '/copy')
  if (note === 'without') disk.remove('/copy/version-2/tskeeper.data')
  writeLog('/logs', [5, 6])
  expect(refusal(disk, { dataDir: '/data', dataLogDir: '/copy' })).toMatch(FORGOTTEN)
  writeLog('/copy', [5, 6])
  expect(start(disk, { dataDir: '/data', dataLogDir: '/copy' })).toBe('')
})

test('a copy of both directories starts although the original has gone on', () => {
  const disk = served()
  copyAll(disk, '/data', '/look')
  copyAll(disk, '/logs', '/look-logs')
  put(disk, '/logs/version-2/log.9')
  expect(start(disk, { dataDir: '/look', dataLogDir: '/look-logs' })).toBe('')
})

test('moved logs may leave their former path to another server', () => {
  const disk = served()
  move(disk, '/logs/version-2', '/new/version-2', disk.list('/logs/version-2'))
  start(disk, { dataDir: '/other', dataLogDir: '/logs' })
  put(disk, '/logs/version-2/log.9')
  expect(start(disk, { dataDir: '/data', dataLogDir: '/new' })).toBe('')
})

test('a log volume that is empty raises a doubt at each start', () => {
  const disk = served()
  for (const name of disk.list('/logs/version-2')) disk.remove(`/logs/version-2/${name}`)
  const location = { dataDir: '/data', dataLogDir: '/logs' }
  for (const isDistributed of [false, true, true])
    expect(start(disk, { ...location, isDistributed })).toMatch(/were in \/logs\/version-2, where there are none now/)
  disk.remove('/data/version-2/tskeeper.logs')
  expect(start(disk, location)).toMatch(/has a snapshot, and \/logs\/version-2 no transaction log/)
})

test("without a note, as in Apache's directories, missing logs cause only a warning", () => {
  const disk = new MemoryDisk()
  disk.makeDirectory('/data/version-2')
  put(disk, '/data/version-2/snapshot.5')
  expect(start(disk, { dataDir: '/data' })).toMatch(/has a snapshot, and \/data\/version-2 no transaction log\. .*dataLogDir/)
  put(disk, '/data/version-2/log.6')
  expect(start(disk, { dataDir: '/data' })).toBe('')
})

test('a server that never wrote a log may drop its dataLogDir', () => {
  const disk = new MemoryDisk()
  start(disk, { dataDir: '/data', dataLogDir: '/logs' })
  put(disk, '/data/version-2/snapshot.0')
  expect(start(disk, { dataDir: '/data' })).toBe('')
  expect(disk.list('/data/version-2')).toEqual(['snapshot.0'])
})

test('a wrong dataDir stops the start with the path of the right snapshots', () => {
  const disk = served()
  expect(refusal(disk, { dataDir: '/new', dataLogDir: '/logs' })).toMatch(
    /^the transaction logs in \/logs\/version-2 belong to the snapshots in \/data\/version-2, .* set dataDir=\/data, or/,
  )
  move(disk, '/data/version-2', '/new/version-2', disk.list('/data/version-2'))
  expect(start(disk, { dataDir: '/new', dataLogDir: '/logs' })).toBe('')
})

test('a dataDir that points at the version-2 directory is refused, so the server does not start with an empty tree', () => {
  const disk = served()
  expect(refusal(disk, { dataDir: '/data/version-2' })).toMatch(/: set dataDir=\/data$/)
})

test('a server without data warns about data in a default location', () => {
  const disk = new MemoryDisk()
  disk.makeDirectory('/tmp/zookeeper/version-2')
  put(disk, '/tmp/zookeeper/version-2/snapshot.0')
  expect(start(disk, { dataDir: '/data' })).toMatch(/has the data of a server\. To use that data, set dataDir=\/tmp\/zookeeper$/)
  put(disk, '/data/version-2/log.1')
  expect(start(disk, { dataDir: '/data' })).toBe('')
})

test('no notes are written without a separate dataLogDir', () => {
  const disk = new MemoryDisk()
  start(disk, { dataDir: '/data' })
  expect(disk.list('/data/version-2')).toEqual([])
})
