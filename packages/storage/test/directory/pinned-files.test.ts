// On the real disk, because only that shows what renames, links and copies do to a file's identity.

import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { locateDirectories } from '../../src/directory/data-directories.ts'
import { PinnedFiles } from '../../src/directory/pinned-files.ts'
import type { DiskFile } from '../../src/disk/disk.ts'
import { runBlocking } from '../../src/disk/disk-job.ts'
import { NodeDisk } from '../../src/disk/node-disk.ts'

function stage() {
  const root = fs.mkdtempSync(join(tmpdir(), 'tskeeper-own-files-'))
  const directory = `${root}/version-2`
  const log = `${directory}/log.1`
  const disk = new NodeDisk()
  fs.mkdirSync(directory)
  const file = disk.open(log, 'create')
  file.write(Uint8Array.of(1), 0, 1, 0)
  // A copy that is made within one tick of the clock must still differ from its original.
  for (const path of [log, directory]) fs.utimesSync(path, 1, 1)
  const pinned = new PinnedFiles(disk, locateDirectories(root, root))
  runBlocking(pinned.add(log))
  onTestFinished(() => {
    vi.restoreAllMocks()
    syncBuiltinESMExports()
    file.close()
    pinned.release()
    fs.rmSync(root, { recursive: true })
  })
  /** Puts a new directory in the place of the server's own. */
  const swap = (fill: (log: string) => void): void => {
    fs.mkdirSync(`${root}/new`)
    fill(`${root}/new/log.1`)
    fs.renameSync(directory, `${root}/old`)
    fs.renameSync(`${root}/new`, directory)
  }
  const replaceLog = (): void => {
    fs.copyFileSync(log, `${log}.copy`)
    fs.renameSync(`${log}.copy`, log)
  }
  return { root, directory, log, disk, file, pinned, swap, replaceLog }
}

function changeStats(change: (stats: fs.BigIntStats) => void): void {
  const { statSync } = fs
  vi.spyOn(fs, 'statSync').mockImplementation(((path: string) => {
    const stats = statSync(path, { bigint: true })
    change(stats)
    return stats
  }) as typeof statSync)
  syncBuiltinESMExports()
}

// Windows renames no directory that has an open file.
describe.runIf(process.platform !== 'win32')('own files', () => {
  test('no file of a copy that has taken the place of the directory can be changed', () => {
    const { directory, log, disk, file, pinned, swap } = stage()
    swap((copy) => fs.copyFileSync(log, copy))

    expect(pinned.foreignDirectories()).toEqual([directory])
    for (const change of [
      () => disk.open(log, 'update'),
      () => disk.open(`${directory}/log.2`, 'create'),
      () => disk.writeFile(log, Uint8Array.of(2)),
      () => disk.rename(log, `${log}0`),
      () => file.rename(`${log}0`),
      () => disk.remove(log),
    ])
      expect(change).toThrow(/another directory with data has taken the place/)
    expect([fs.readdirSync(directory), [...disk.readFile(log)]]).toEqual([['log.1'], [1]])
    pinned.release()
    disk.remove(log)
  })

  test.each<[string, (scene: ReturnType<typeof stage>) => void, boolean]>([
    ['a changed mode', ({ directory, log }) => [directory, log].map((path) => fs.chmodSync(path, 0o700)), true],
    ['a hard link', ({ root, log }) => fs.linkSync(log, `${root}/link`), true],
    ['a directory of hard links', ({ log, swap }) => swap((copy) => fs.linkSync(log, copy)), true],
    ['a file that is copied in', ({ directory }) => fs.writeFileSync(`${directory}/snapshot.5`, 'old'), true],
    ['a file that is replaced', ({ replaceLog }) => replaceLog(), false],
    ['unstable inode numbers', () => changeStats((stats) => stats.ino++), true],
    ['a remount with another device number', () => changeStats((stats) => stats.dev++), true],
    [
      'a move behind a symbolic link',
      ({ root, directory }) => {
        fs.renameSync(directory, `${root}/moved`)
        fs.symlinkSync(`${root}/moved`, directory)
      },
      true,
    ],
  ])("the directory stays the server's own after %s", (_, change, hasLog) => {
    const scene = stage()
    change(scene)

    expect([scene.pinned.foreignDirectories(), scene.pinned.has(scene.log)]).toEqual([[], hasLog])
  })

  test("an empty directory becomes the server's own, and stays so when it gets data", () => {
    const { log, pinned, swap } = stage()
    swap(() => {})
    expect(pinned.foreignDirectories()).toEqual([])
    fs.writeFileSync(log, 'copied in')

    expect([pinned.foreignDirectories(), pinned.has(log)]).toEqual([[], false])
  })

  test('a directory that returns is still its own, although the server has used another one meanwhile', () => {
    const { root, directory, log, pinned, swap } = stage()
    swap(() => {})
    expect(pinned.foreignDirectories()).toEqual([])
    fs.writeFileSync(log, 'written again')
    runBlocking(pinned.add(log))
    fs.renameSync(directory, `${root}/meanwhile`)
    fs.renameSync(`${root}/old`, directory)

    expect([pinned.foreignDirectories(), pinned.has(log)]).toEqual([[], false])
  })

  const twoSyncs = (file: DiskFile): Promise<(Error | null)[]> =>
    Promise.all([1, 2].map(() => new Promise<Error | null>((resolve) => file.datasync(resolve))))

  test.each(['deleted', 'replaced'])('overlapping syncs of a file that was %s both sync that file', async (fate) => {
    const { log, file, replaceLog } = stage()
    const { ino } = fs.statSync(log)
    if (fate === 'deleted') fs.rmSync(log)
    else replaceLog()
    const synced: number[] = []
    const { fdatasync } = fs
    vi.spyOn(fs, 'fdatasync').mockImplementation((descriptor, done) => {
      synced.push(fs.fstatSync(descriptor).ino)
      fdatasync(descriptor, done)
    })
    syncBuiltinESMExports()

    expect([await twoSyncs(file), synced]).toEqual([
      [null, null],
      [ino, ino],
    ])
  })

  test('a sync that has waited for the descriptor of a failed one fails too', async () => {
    const { log, file } = stage()
    fs.rmSync(log)
    vi.spyOn(fs, 'fdatasync').mockImplementationOnce((_, done) => void setImmediate(() => done(new Error('EIO'))))
    syncBuiltinESMExports()

    expect((await twoSyncs(file)).map((error) => error?.message)).toEqual([1, 2].map(() => `cannot sync ${log}: EIO`))
  })
})
