import fs, { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { WatchedFiles } from '../../../../tests/support/watched-files.ts'
import { locateDirectories } from '../../src/directory/data-directories.ts'
import { createQuarantineFolder, quarantinedSnapshotsPath } from '../../src/directory/quarantine/quarantine-folder.ts'
import { writeFileAtomically } from '../../src/disk/atomic-file.ts'
import { NodeDisk } from '../../src/disk/node-disk.ts'

const disk = new NodeDisk()
let directory = ''

beforeEach(() => {
  directory = mkdtempSync(`${tmpdir()}/tskeeper-modes-`)
})
afterEach(() => rmSync(directory, { recursive: true }))

function make(name: string, text: string, mode: number): string {
  const path = `${directory}/${name}`
  writeFileSync(path, text)
  chmodSync(path, mode)
  return path
}

function modeOf(path: string): string {
  return (statSync(path).mode & 0o777).toString(8)
}

describe.runIf(process.platform !== 'win32')('modes of files', () => {
  test('a replaced file keeps its mode, and nothing is written through a leftover temporary file', () => {
    const path = make('epoch', '1', 0o600)
    const open = make('open', '', 0o666)
    symlinkSync(open, `${path}.tmp`)
    writeFileAtomically(disk, path, Buffer.from('2'))
    expect([modeOf(path), readFileSync(path, 'utf8'), readFileSync(open, 'utf8')]).toEqual(['600', '2', ''])
  })

  test('a copy gets the mode of its source before any data is written', () => {
    const file = disk.open(`${directory}/copy`, 'create', { like: make('source', '', 0o640) })
    expect(modeOf(file.path)).toBe('640')
    file.close()
  })

  test.each([
    [null, false, '666', '666'],
    [null, true, '600', '600'],
    [0o644, false, '600', '644'],
    [0o644, true, '600', '600'],
    [0o440, true, '600', '400'],
    [0o4755, false, '600', '644'],
  ])('with a source of mode %o and isSecret=%s, a file begins with %s and ends with %s', (mode, isSecret, first, last) => {
    const like = mode === null ? `${directory}/none` : make('source', '', mode)
    // A reader that has opened a file keeps its access, so an existing file must not be reused.
    const path = make('copy', 'old', 0o666)
    using files = new WatchedFiles(directory)
    disk.open(path, 'create', { like, isSecret }).close()
    expect([files.firstModes.get('copy')?.toString(8), (statSync(path).mode & 0o7777).toString(8)]).toEqual([first, last])
  })

  test('a file stays private on a file system that refuses to change modes', () => {
    const like = make('source', '', 0o640)
    using files = new WatchedFiles(directory)
    files.fail('chmod', 'EPERM')
    disk.open(`${directory}/copy`, 'create', { like }).close()
    expect(modeOf(`${directory}/copy`)).toBe('600')
  })

  test.each([
    [true, '640'],
    [false, '600'],
  ])("the source's owner and group are copied; if that works (%s), the mode is %s", (isAllowed, mode) => {
    const like = make('source', '', 0o640)
    const source = Object.assign(statSync(like), { uid: 4711, gid: 4712 })
    vi.spyOn(fs, 'statSync').mockReturnValueOnce(source)
    const chown = vi.spyOn(fs, 'fchownSync').mockImplementation(() => {
      if (!isAllowed) throw new Error('EPERM')
    })
    syncBuiltinESMExports()
    onTestFinished(() => {
      vi.restoreAllMocks()
      syncBuiltinESMExports()
    })
    disk.open(`${directory}/copy`, 'create', { like }).close()
    expect(chown.mock.calls.map(([, uid, gid]) => `${uid}:${gid}`)).toEqual(['-1:4712', '4711:-1'])
    expect(modeOf(`${directory}/copy`)).toBe(mode)
  })

  test('the mode of a directory is not set through a link', () => {
    mkdirSync(`${directory}/private`, 0o700)
    symlinkSync('private', `${directory}/link`)
    chmodSync(directory, 0o755)
    expect(() => disk.makeDirectory(`${directory}/link`, directory)).toThrow('cannot set the mode of')
    expect(modeOf(`${directory}/private`)).toBe('700')
  })

  test('a quarantine folder has the permissions of the directory that its files come from', () => {
    const directories = locateDirectories(directory, directory)
    mkdirSync(directories.snapshotDirectory, 0o700)
    const folder = createQuarantineFolder(disk, directories, 0, 'restore', () => 'note')
    expect(modeOf(quarantinedSnapshotsPath(directories, folder))).toBe('700')
  })
})
