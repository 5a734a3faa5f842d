import { chmodSync, existsSync, mkdtempSync, rmSync, statSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { silentLogger } from '@tskeeper/protocol/basics'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { prepareDirectories } from '../../src/directory/data-directories.ts'
import { DiskError } from '../../src/disk/disk.ts'
import { NodeDisk } from '../../src/disk/node-disk.ts'

/** Windows cannot sync directories, and only administrators may create links there. */
const posixTest = test.runIf(process.platform !== 'win32')
const disk = new NodeDisk()
let directory = ''

beforeEach(() => {
  directory = mkdtempSync(`${tmpdir()}/tskeeper-node-disk-`)
})

afterEach(() => {
  rmSync(directory, { recursive: true })
})

function bytesOf(text: string): Uint8Array {
  return new Uint8Array(Buffer.from(text))
}

function textAt(path: string): string {
  return Buffer.from(disk.readFile(path)).toString()
}

function codeOf(work: () => unknown): string {
  try {
    work()
  } catch (error) {
    if (error instanceof DiskError) return error.code
    throw error
  }
  return 'no error'
}

test('directories are made with their parents, listed and synced', () => {
  disk.makeDirectory(`${directory}/a/b`)
  disk.makeDirectory(`${directory}/a/b`)
  disk.writeFile(`${directory}/a/file`, bytesOf('x'))
  disk.syncDirectory(`${directory}/a`)
  expect(disk.list(`${directory}/a`).sort()).toEqual(['b', 'file'])
  expect(disk.exists(`${directory}/a/b`)).toBe(true)
  expect(disk.exists(`${directory}/a/c`)).toBe(false)
  expect(disk.isWritable(`${directory}/a`)).toBe(true)
  expect(disk.isWritable(`${directory}/c`)).toBe(false)
})

posixTest('listFiles omits directories and broken links', () => {
  disk.writeFile(`${directory}/file`, bytesOf('x'))
  disk.makeDirectory(`${directory}/directory`)
  symlinkSync('file', `${directory}/link`)
  symlinkSync('directory', `${directory}/link-to-directory`)
  symlinkSync('nowhere', `${directory}/dangling`)
  symlinkSync('circle', `${directory}/circle`)
  expect(disk.listFiles(directory).sort()).toEqual(['file', 'link'])
})

posixTest('a file system that cannot sync directories, such as /proc, causes no error', async () => {
  const path = existsSync('/proc/self') ? '/proc/self' : directory
  disk.syncDirectory(path)
  expect(await new Promise((resolve) => disk.syncDirectoryLater(path, resolve))).toBeNull()
  expect(codeOf(() => disk.syncDirectory(`${directory}/nowhere`))).toBe('ENOENT')
})

test('a file is created, written at positions, synced, read, truncated, renamed and removed', async () => {
  const path = `${directory}/file`
  const file = disk.open(path, 'create')
  expect(file.path).toBe(path)
  const source = bytesOf('__hello__')
  file.write(source, 2, 5, 3)
  file.datasyncNow()
  await new Promise<void>((resolve, reject) => file.datasync((error) => (error === null ? resolve() : reject(error))))
  expect(file.size()).toBe(8)
  const target = new Uint8Array(10)
  expect(file.read(target, 1, 9, 0)).toBe(8)
  expect([...target]).toEqual([0, 0, 0, 0, ...bytesOf('hello'), 0])
  expect(file.read(target, 0, 5, 8)).toBe(0)
  file.rename(`${path}1`)
  file.truncate(4)
  expect(file.path).toBe(`${path}1`)
  file.close()
  expect(disk.size(`${path}1`)).toBe(4)
  disk.rename(`${path}1`, `${path}2`)
  expect(textAt(`${path}2`)).toBe('\0\0\0h')
  disk.remove(`${path}2`)
  expect(disk.exists(`${path}2`)).toBe(false)
})

test('open truncates in create mode, keeps the content in update mode, and otherwise needs an existing file', () => {
  const path = `${directory}/file`
  disk.writeFile(path, bytesOf('old'))
  const updated = disk.open(path, 'update')
  updated.write(bytesOf('X'), 0, 1, 1)
  updated.close()
  expect(textAt(path)).toBe('oXd')
  disk.open(path, 'create').close()
  expect(textAt(path)).toBe('')
  expect(codeOf(() => disk.open(`${directory}/none`, 'read'))).toBe('ENOENT')
  expect(codeOf(() => disk.open(`${directory}/none`, 'update'))).toBe('ENOENT')
})

test('errors name the operation, the path and the error code', () => {
  const path = `${directory}/none`
  expect(() => disk.readFile(path)).toThrow(`cannot read ${path}: ENOENT`)
  for (const work of [
    () => disk.list(path),
    () => disk.size(path),
    () => disk.remove(path),
    () => disk.rename(path, `${path}2`),
  ]) {
    expect(codeOf(work)).toBe('ENOENT')
  }
  disk.writeFile(path, bytesOf('x'))
  expect(codeOf(() => disk.list(path))).toBe('ENOTDIR')
  // The error code depends on the Node version.
  expect(() => disk.makeDirectory(`${path}/below`)).toThrow(`cannot create the directory ${path}/below: E`)
  const file = disk.open(path, 'read')
  expect(codeOf(() => file.write(bytesOf('x'), 0, 1, 0))).toBe('EBADF')
  file.close()
  file.close()
  expect(codeOf(() => file.size())).toBe('EBADF')
})

test('a file that is closed while it is being synced is closed after the sync', async () => {
  const file = disk.open(`${directory}/file`, 'create')
  file.write(bytesOf('x'), 0, 1, 0)
  const synced = (): Promise<Error | null> => new Promise((resolve) => file.datasync(resolve))
  const both = Promise.all([synced(), synced()])
  file.close()
  const outcomes = await both
  expect(outcomes).toEqual([null, null])
  // The second sync's own descriptor may still be opening.
  await expect.poll(() => codeOf(() => file.size())).toBe('EBADF')
})

test('an asynchronous write completes even if the file is closed in the meantime', async () => {
  const path = `${directory}/file`
  const file = disk.open(path, 'create')
  const bytes = new Uint8Array(3 << 20).fill(7)
  const order: string[] = []
  const written = new Promise<Error | null>((resolve) => {
    file.writeLater(bytes, 1, bytes.length - 1, 5, (error) => {
      order.push('written')
      resolve(error)
    })
  })
  file.close()
  order.push('asked')
  expect(await written).toBe(null)
  expect(order).toEqual(['asked', 'written'])
  const content = disk.readFile(path)
  expect(content.length).toBe(bytes.length + 4)
  expect(content.subarray(0, 5).every((byte) => byte === 0)).toBe(true)
  expect(content.subarray(5).every((byte) => byte === 7)).toBe(true)
  expect(codeOf(() => file.size())).toBe('EBADF')
})

test('a failed asynchronous write names the path and the error code', async () => {
  disk.writeFile(`${directory}/file`, bytesOf('x'))
  const file = disk.open(`${directory}/file`, 'read')
  const error = await new Promise<Error | null>((resolve) => file.writeLater(bytesOf('y'), 0, 1, 0, resolve))
  file.close()
  expect(error).toMatchObject({ name: 'DiskError', code: 'EBADF', path: `${directory}/file` })
})

posixTest('a directory is synced asynchronously, and a missing one is an error', async () => {
  const outcome = (path: string): Promise<Error | null> => new Promise((resolve) => disk.syncDirectoryLater(path, resolve))
  expect(await outcome(directory)).toBe(null)
  expect(await outcome(`${directory}/none`)).toMatchObject({ name: 'DiskError', code: 'ENOENT' })
})

test('freeBytes reports the free space of the file system', () => {
  expect(disk.freeBytes(directory)).toBeGreaterThan(0)
  expect(codeOf(() => disk.freeBytes(`${directory}/none`))).toBe('ENOENT')
})

posixTest('creating a directory in /proc fails instead of hanging', () => {
  // In /proc, mkdir fails with ENOENT as if the parent were missing. Other systems have no /proc at all.
  const path = '/proc/tskeeper-no-such-directory/version-2'
  expect(codeOf(() => disk.makeDirectory(path))).toMatch(/^E(NOENT|ACCES|PERM|ROFS)$/)
})

test('parents that are missing are created', () => {
  disk.makeDirectory(`${directory}/parent/child`)
  disk.makeDirectory(`${directory}/parent/child`)
  expect(disk.list(`${directory}/parent`)).toEqual(['child'])
})

posixTest('new data directories give others no access, and existing ones and parents keep the usual mode', () => {
  const usual = 0o777 & ~process.umask()
  const modes = (...paths: string[]): number[] => paths.map((path) => statSync(`${directory}/${path}`).mode & 0o777)
  const options = {
    disk,
    dataDir: `${directory}/a/data`,
    dataLogDir: `${directory}/a/log`,
    isAutocreateAllowed: true,
    logger: silentLogger,
  }
  prepareDirectories(options)
  expect(modes('a', 'a/data', 'a/data/version-2', 'a/log', 'a/log/version-2')).toEqual([usual, ...Array(4).fill(usual & 0o770)])
  chmodSync(`${directory}/a/data/version-2`, 0o755)
  prepareDirectories(options)
  disk.makeDirectory(`${directory}/a/data/version-2`)
  expect(modes('a/data/version-2')).toEqual([0o755])
})
