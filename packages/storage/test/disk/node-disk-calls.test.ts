// The calls of the operating system behind `NodeDisk`: syncs, short reads and writes, and errors.

import { createHook, executionAsyncId } from 'node:async_hooks'
import fs, { mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import { type Operation, WatchedFiles } from '../../../../tests/support/watched-files.ts'
import { writeFileAtomically, writeSingleSectorFile } from '../../src/disk/atomic-file.ts'
import type { DiskFile } from '../../src/disk/disk.ts'
import { runNonBlocking } from '../../src/disk/disk-job.ts'
import { NodeDisk } from '../../src/disk/node-disk.ts'

type Done = (error: Error | null) => void

const TEXT = Buffer.from('__abcdefgh__')
let disk: NodeDisk
let directory = ''
let path = ''
let files: WatchedFiles
let file: DiskFile

/** Resolves to the error of an asynchronous method. */
function later(begin: (done: Done) => void): Promise<Error | null> {
  return new Promise((resolve) => begin(resolve))
}

/** Resolves to the error of a blocking method. */
async function now(work: () => unknown): Promise<unknown> {
  try {
    work()
    return null
  } catch (error) {
    return error
  }
}

const WRITES = {
  write: () => now(() => file.write(TEXT, 2, 8, 1)),
  writeLater: () => later((done) => file.writeLater(TEXT, 2, 8, 1, done)),
}
const FILE_SYNCS = {
  datasync: () => later((done) => file.datasync(done)),
  datasyncNow: () => now(() => file.datasyncNow()),
}
const DIRECTORY_SYNCS = {
  syncDirectory: () => now(() => disk.syncDirectory(`${directory}/folder`)),
  syncDirectoryLater: () => later((done) => disk.syncDirectoryLater(`${directory}/folder`, done)),
}

const content = (): string => readFileSync(path, 'latin1')
const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

async function closed(): Promise<void> {
  while (disk.pending.some((each) => each.path === path)) await turn()
}

function reportFileSystem(type: number): void {
  const { statfs } = fs
  const replace = (value: unknown): void => {
    Object.assign(fs, { statfs: value })
    syncBuiltinESMExports()
  }
  replace((_path: string, done: (error: null, stats: unknown) => void) => setImmediate(done, null, { type }))
  onTestFinished(() => replace(statfs))
}

// Windows cannot sync a directory.
describe.runIf(process.platform !== 'win32')('NodeDisk', () => {
  beforeEach(() => {
    disk = new NodeDisk()
    directory = mkdtempSync(`${tmpdir()}/tskeeper-disk-calls-`)
    path = `${directory}/folder/file`
    mkdirSync(`${directory}/folder`)
    writeFileSync(path, 'old')
    files = new WatchedFiles(directory)
    file = disk.open(path, 'update')
  })

  afterEach(() => {
    file.close()
    const left = { descriptors: [...files.openDescriptors], operations: disk.pending.map((each) => each.path) }
    files[Symbol.dispose]()
    rmSync(directory, { recursive: true })
    expect(left.descriptors).toEqual([])
    expect(left.operations.filter((each) => each.startsWith(directory))).toEqual([])
  })

  describe.each(Object.entries(FILE_SYNCS))('%s', (_name, sync) => {
    test('makes each write and truncation durable, also after a rename', async () => {
      const changes = [WRITES.write, () => now(() => file.truncate(1)), WRITES.writeLater]
      for (const change of changes) {
        await change()
        expect([files.unsynced(), await sync(), files.unsynced()]).toEqual([['folder/file'], null, []])
      }
      file.rename(`${path}2`)
      file.write(TEXT, 0, 1, 0)
      expect([await sync(), files.unsynced()]).toEqual([null, ['folder']])
    })

    test.each(['read', 'update', 'create'] as const)(
      'syncs a file in the mode %s that it has not written itself',
      async (mode) => {
        file.close()
        file = disk.open(path, mode)
        writeFileSync(path, 'of an earlier process')
        expect([await sync(), files.unsynced()]).toEqual([null, []])
      },
    )

    // The kernel drops the pages of a failed sync, so a second attempt would succeed without them.
    test.each(['EIO', 'ENOSPC', 'EDQUOT', 'EINVAL', 'EBADF', 'ENOTSUP'])('reports %s and does not try again', async (code) => {
      disk.whenFull(directory, () => true)
      await WRITES.write()
      files.fail('sync', code)
      expect(await sync()).toMatchObject({ name: 'DiskError', code, path })
      expect(files.calls.filter((call) => call.startsWith('sync'))).toEqual(['sync folder/file'])
    })
  })

  test('overlapping syncs have a descriptor each, and each reports its own result when its call has ended', async () => {
    files.isHolding = true
    const results: string[] = []
    const syncs = ['first', 'second', 'third'].map(async (name) => {
      await WRITES.write()
      results.push(`${name}: ${(await FILE_SYNCS.datasync())?.message.match(/EIO/)?.[0] ?? 'durable'}`)
    })
    const held = [await files.nextSync(), await files.nextSync(), await files.nextSync()]
    expect(files.calls.filter((call) => call.startsWith('sync'))).toEqual(Array(3).fill('sync folder/file'))
    expect(new Set(held.map(({ descriptor }) => descriptor)).size).toBe(3)
    expect(disk.pending.filter((each) => each.path === path).map(({ operation }) => operation)).toEqual(Array(3).fill('sync'))
    expect(results).toEqual([])
    held[1]?.end('EIO')
    await syncs[1]
    expect(results).toEqual(['second: EIO'])
    held[0]?.end()
    await syncs[0]
    held[2]?.end()
    await syncs[2]
    expect(results).toEqual(['second: EIO', 'first: durable', 'third: durable'])
  })

  test('syncs that follow each other use the descriptor of the writes, to which the kernel reports a lost write', async () => {
    for (let round = 0; round < 3; round++) await FILE_SYNCS.datasync()
    expect(files.calls).toEqual(['open folder/file', ...Array(3).fill('sync folder/file')])
  })

  test.each([
    ['sync', (done: Done) => file.datasync(done)],
    ['write', (done: Done) => file.writeLater(TEXT, 0, 1, 0, done)],
    ['read', (done: Done) => file.prefetch?.(0, 1, () => done(null))],
  ])('a descriptor stays open until its %s has ended', async (_what, begin) => {
    const ended = later(begin)
    file.close()
    expect(files.openDescriptors.size).toBe(1)
    expect(await ended).toBeNull()
    await closed()
    expect(files.openDescriptors.size).toBe(0)
  })

  describe.each(Object.entries(DIRECTORY_SYNCS))('%s', (_name, sync) => {
    test('makes the entries of that directory durable, each time', async () => {
      const changes = [
        () => disk.open(`${path}2`, 'create').close(),
        () => disk.rename(`${path}2`, `${path}3`),
        () => disk.remove(`${path}3`),
      ]
      for (const change of changes) {
        change()
        expect([files.unsynced(), await sync(), files.unsynced()]).toEqual([['folder'], null, []])
      }
    })

    test.each([
      ['open', 'EMFILE'],
      ['open', 'EACCES'],
      ['sync', 'EIO'],
      ['sync', 'ENOSPC'],
      ['sync', 'EDQUOT'],
      ['sync', 'EROFS'],
      ['sync', 'EPERM'],
      ['close', 'EIO'],
    ] as const)('reports a %s that fails with %s', async (operation, code) => {
      disk.whenFull(directory, () => true)
      files.fail(operation, code)
      expect(await sync()).toMatchObject({ name: 'DiskError', code, path: `${directory}/folder` })
    })

    test.each(['EINVAL', 'ENOTSUP', 'EOPNOTSUPP', 'ENOSYS', 'EBADF'])(
      'accepts %s from a file system without it',
      async (code) => {
        files.fail('sync', code)
        expect(await sync()).toBeNull()
      },
    )
  })

  test('syncDirectoryLater reports nothing before its call has ended', async () => {
    files.isHolding = true
    let isReported = false
    const ended = DIRECTORY_SYNCS.syncDirectoryLater().then(() => {
      isReported = true
    })
    const held = await Promise.race([files.nextSync(), ended])
    await turn()
    expect([held?.name, isReported, files.calls.at(-1)]).toEqual(['folder', false, 'sync folder'])
    expect(disk.pending).toContainEqual(expect.objectContaining({ operation: 'sync', path: `${directory}/folder` }))
    held?.end()
    await ended
  })

  describe.each(Object.entries(WRITES))('%s', (_name, write) => {
    test.each([1, 3, 7])('writes the rest if the system takes %i bytes at a time', async (bytesMax) => {
      files.bytesMax = bytesMax
      expect([await write(), content()]).toEqual([null, 'oabcdefgh'])
    })

    test.each([
      ['EIO', 0],
      ['EIO', 2],
      ['ENOSPC', 1],
      ['EFBIG', 1],
    ])('reports %s after %i short writes', async (code, count) => {
      disk.whenFull(directory, () => code !== 'ENOSPC')
      files.bytesMax = 3
      files.fail('write', code, count)
      expect(await write()).toMatchObject({ name: 'DiskError', code, path })
    })

    test.each(['ENOSPC', 'EDQUOT'])('writes all after %s, once there is space again', async (code) => {
      disk.whenFull(directory, () => true)
      files.bytesMax = 3
      files.fail('write', code, 1)
      expect([await write(), content()]).toEqual([null, 'oabcdefgh'])
    })
  })

  describe.runIf(process.platform === 'linux')('writeDurably', () => {
    /** Resolves to the error, or to `declined`. */
    const attempt = (): Promise<unknown> =>
      new Promise((resolve) => file.writeDurably?.(TEXT, 2, 8, 1, resolve) || resolve('declined'))
    const syncCount = (): number => files.calls.filter((call) => call.startsWith('sync')).length

    /** The first call only opens the descriptor. */
    async function prepare(): Promise<void> {
      expect([await attempt(), content()]).toEqual(['declined', 'old'])
      await closed()
    }

    test.each([3, 8])('syncs its own range and no other, %i bytes at a time', async (bytesMax) => {
      await prepare()
      files.bytesMax = bytesMax
      expect([await attempt(), content(), files.unsynced(), syncCount()]).toEqual([
        null,
        'oabcdefgh',
        [],
        Math.ceil(8 / bytesMax),
      ])
      file.write(TEXT, 0, 1, 0)
      expect([await attempt(), files.unsynced()]).toEqual([null, ['folder/file']])
    })

    test('reports EIO without another attempt', async () => {
      await prepare()
      disk.whenFull(directory, () => true)
      files.fail('sync', 'EIO')
      expect([await attempt(), syncCount()]).toMatchObject([{ name: 'DiskError', code: 'EIO', path }, 1])
    })

    test('begins again at the first byte once there is space', async () => {
      await prepare()
      disk.whenFull(directory, () => true)
      files.bytesMax = 4
      files.fail('sync', 'ENOSPC', 1)
      expect([await attempt(), files.unsynced(), syncCount()]).toEqual([null, [], 4])
    })

    test('is a pending sync, and keeps its descriptor until it ends', async () => {
      await prepare()
      const ended = attempt()
      expect(disk.pending).toContainEqual(expect.objectContaining({ operation: 'sync', path }))
      file.close()
      expect([files.openDescriptors.size, await ended, await attempt()]).toEqual([2, null, 'declined'])
      await closed()
    })

    test.each([
      ['no descriptor is free', () => files.fail('open', 'EMFILE')],
      ['the file system is FUSE', () => reportFileSystem(0x65735546)],
      ['a program has replaced datasync', () => Object.assign(file, { datasync: () => {} })],
      [
        'another file has taken the path',
        () => {
          file.write(TEXT, 0, TEXT.length, 0)
          renameSync(path, `${path}2`)
          writeFileSync(path, 'old')
        },
      ],
    ])('declines if %s', async (_what, cause) => {
      cause()
      await prepare()
      expect([await attempt(), content()]).toEqual(['declined', 'old'])
    })
  })

  test.each(['darwin', 'win32'])('writeDurably declines on %s', (value) => {
    const { platform } = process
    file.close()
    Object.defineProperty(process, 'platform', { value })
    file = disk.open(path, 'update')
    Object.defineProperty(process, 'platform', { value: platform })
    files.calls.length = 0
    expect([file.writeDurably?.(TEXT, 0, 1, 0, () => {}), files.calls]).toEqual([false, []])
  })

  test('storing an epoch in a guarded directory takes four trips through the thread pool in series', async () => {
    const pin = disk.pin(`${directory}/folder`)
    disk.guard(
      `${directory}/folder`,
      () => false,
      () => pin,
    )
    expect(pin.isReplaced()).toBe(false)
    const depths = new Map<number, number>()
    const depth = (): number => depths.get(executionAsyncId()) ?? 0
    const hook = createHook({ init: (id, type) => type === 'FSREQCALLBACK' && depths.set(id, depth() + 1) }).enable()
    const trips = await new Promise((resolve) =>
      runNonBlocking(writeSingleSectorFile(disk, path, Buffer.from('new')), (error) => resolve(error ?? depth())),
    )
    hook.disable()
    expect([depths.size, content(), files.unsynced()]).toEqual([7, 'new', []])
    expect(trips).toBeLessThanOrEqual(4)
    pin.release()
    await closed()
  })

  test('background calls that find the disk full together free space once, and all succeed', async () => {
    let freedCount = 0
    disk.whenFull(directory, () => ++freedCount === 1)
    for (const operation of ['write', 'write', 'open'] as const) files.fail(operation, 'ENOSPC')
    const open = (done: Done): void =>
      disk.later('open', [`${path}2`, 'create'], (error, opened) => {
        if (error === null) (opened as DiskFile).close()
        done(error)
      })
    expect(await Promise.all([WRITES.writeLater(), WRITES.writeLater(), later(open)])).toEqual([null, null, null])
    expect(freedCount).toBe(1)
  })

  test('a background write reports the full disk if freeing space fails, too', async () => {
    disk.whenFull(directory, () => disk.size(`${path}-missing`) > 0)
    files.fail('write', 'ENOSPC')
    expect(await WRITES.writeLater()).toMatchObject({ code: 'ENOSPC' })
  })

  test('a short asynchronous write fails if the file was closed meanwhile', async () => {
    files.bytesMax = 3
    const written = WRITES.writeLater()
    file.close()
    expect((await written)?.message).toContain('the file was closed before all was written')
    await closed()
  })

  test('a short read returns the number of bytes that it has read', () => {
    files.bytesMax = 1
    const bytes = Buffer.from('....')
    const count = file.read(bytes, 1, 2, 1)
    expect(bytes.toString()).toBe(`.${'ld'.slice(0, count)}`.padEnd(4, '.'))
    expect(count).toBeGreaterThan(0)
  })

  const BLOCKING: [method: string, operation: Operation, needsSpace: boolean, work: () => unknown][] = [
    ['open', 'open', true, () => disk.open(path, 'update').close()],
    ['open with a mode', 'open', true, () => disk.open(`${path}2`, 'create', { isSecret: true }).close()],
    ['makeDirectory', 'mkdir', true, () => disk.makeDirectory(`${directory}/a/b`)],
    ['readFile', 'read', false, () => disk.readFile(path)],
    ['writeFile', 'write', true, () => disk.writeFile(path, TEXT)],
    ['rename', 'rename', true, () => disk.rename(path, `${path}2`)],
    ['remove', 'remove', false, () => disk.remove(path)],
    ['read of a file', 'read', false, () => file.read(Buffer.alloc(1), 0, 1, 0)],
    ['rename of a file', 'rename', false, () => file.rename(`${path}2`)],
    ['truncate of a file', 'truncate', false, () => file.truncate(1)],
    ['close of a file', 'close', false, () => file.close()],
  ]

  describe.each(['EIO', 'ENOSPC', 'EACCES'])('%s', (code) => {
    test.each(BLOCKING)('is reported by %s', async (_method, operation, _needsSpace, work) => {
      files.fail(operation, code)
      expect(await now(work)).toMatchObject({ name: 'DiskError', code })
      expect([file.path, content()]).toEqual([path, 'old'])
    })
  })

  test.each(BLOCKING.filter(([, , needsSpace]) => needsSpace))(
    '%s tries again once there is space',
    async (_method, operation, _needsSpace, work) => {
      disk.whenFull(directory, () => true)
      files.fail(operation, 'ENOSPC')
      files.calls.length = 0
      expect(await now(work)).toBeNull()
      const [first, second] = files.calls.filter((call) => call.startsWith(operation))
      expect(second).toBe(first)
    },
  )

  test('a file is replaced by one whose content is durable before its name', () => {
    file.close()
    files.bytesMax = 5
    writeFileAtomically(disk, path, TEXT)
    expect([content(), files.renamedEarly, files.unsynced()]).toEqual([TEXT.toString(), [], []])
  })
})
