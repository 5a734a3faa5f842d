import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { copyFileSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { WatchedFiles } from '../../../../tests/support/watched-files.ts'
import type { FileLock } from '../../src/disk/disk.ts'
import { lockFiles } from '../../src/disk/node-file-lock.ts'

const MODULE = new URL('../../src/disk/node-file-lock.ts', import.meta.url).href

/** Windows has no SIGSTOP, and may keep the name of a removed file while that is open. */
const posixTest = test.runIf(process.platform !== 'win32')

let directory = ''
let children: ChildProcess[] = []

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'tskeeper-lock-'))
  mkdirSync(join(directory, 'data'))
})

afterEach(async () => {
  vi.unstubAllEnvs()
  await Promise.all(children.filter((child) => child.exitCode === null && child.signalCode === null).map(kill))
  children = []
  rmSync(directory, { recursive: true })
})

function path(name = 'data/lock'): string {
  return join(directory, name)
}

function locked(paths: readonly string[], about = 'a test'): FileLock {
  const attempt = lockFiles(paths, about)
  if (!attempt.isHeld) throw new Error(`${attempt.path} is locked by ${attempt.holder}`)
  return attempt
}

/** Starts another process and resolves once it has locked the file. */
async function otherProcess(file: string): Promise<ChildProcess> {
  const program = `
    const { lockFiles } = await import(${JSON.stringify(MODULE)})
    const { isHeld } = lockFiles([${JSON.stringify(file)}], 'clients on port 4711')
    console.log(isHeld)
    setInterval(() => {}, 1000)`
  const child = spawn(process.execPath, ['--input-type=module', '-e', program], { stdio: ['ignore', 'pipe', 'inherit'] })
  children.push(child)
  const answer = await new Promise((resolve) => child.stdout?.once('data', (text: Buffer) => resolve(text.toString().trim())))
  expect(answer).toBe('true')
  return child
}

async function kill(child: ChildProcess): Promise<void> {
  const ended = new Promise((resolve) => child.once('exit', resolve))
  child.kill('SIGKILL')
  await ended
}

// Without `flock`, only the process id in the file is checked. That suffices between processes that can see each other.
describe.each(['with', 'without'])('%s the program flock', (kind) => {
  beforeEach(() => {
    if (kind === 'without') vi.stubEnv('PATH', directory)
  })

  test('two servers in one process can lock a file only one after the other', () => {
    const first = locked([path()], 'clients on port 2181')
    expect(lockFiles([path()], 'the second')).toMatchObject({
      isHeld: false,
      path: path(),
      holder: expect.stringMatching(new RegExp(`^process ${process.pid} on .+, clients on port 2181$`)),
    })
    first.release()
    expect(existsSync(path())).toBe(false)
    locked([path()]).release()
  })

  test('a lock held by another process is refused until that process is killed', async () => {
    const child = await otherProcess(path())
    expect(lockFiles([path()], '')).toMatchObject({
      isHeld: false,
      holder: expect.stringContaining(`process ${child.pid} on `),
    })
    await kill(child)
    expect(existsSync(path())).toBe(true)
    locked([path()]).release()
  })

  posixTest('a suspended process keeps its lock', async () => {
    const child = await otherProcess(path())
    child.kill('SIGSTOP')
    expect(lockFiles([path()], '').isHeld).toBe(false)
  })

  test('all files are locked or none', () => {
    const other = locked([path('data/b')])
    expect(lockFiles([path('data/a'), path('data/b')], '')).toMatchObject({ isHeld: false, path: path('data/b') })
    locked([path('data/a')]).release()
    other.release()
  })

  posixTest('a path through a link refers to the same lock, and one server may lock both paths', () => {
    symlinkSync(join(directory, 'data'), join(directory, 'link'))
    const both = locked([path('data/lock'), path('link/lock')])
    expect(lockFiles([path('link/lock')], '').isHeld).toBe(false)
    both.release()
    locked([path('link/lock')]).release()
  })

  test('a copy of a locked file is not locked', () => {
    const original = locked([path()])
    copyFileSync(path(), path('data/copy'))
    locked([path('data/copy')]).release()
    original.release()
  })

  test('a free lock file can be locked whatever its content', () => {
    for (const text of ['', '{"process":', 'null', '\0\0\0', '{"process":1,"host":"x","about":"y"}']) {
      writeFileSync(path(), text)
      const lock = locked([path()])
      expect(JSON.parse(readFileSync(path(), 'utf8'))).toMatchObject({ process: process.pid, about: 'a test' })
      lock.release()
    }
  })

  posixTest('releasing a lock does not remove a file that has replaced the lock file', () => {
    const first = locked([path()])
    rmSync(path())
    const second = locked([path()])
    first.release()
    expect(lockFiles([path()], '').isHeld).toBe(false)
    second.release()
  })
})

test('a lock file whose process id was reused is not locked', async () => {
  await kill(await otherProcess(path()))
  writeFileSync(path(), JSON.stringify({ ...JSON.parse(readFileSync(path(), 'utf8')), process: process.pid }))
  locked([path()]).release()
})

test('the error for a missing directory names the path', () => {
  expect(() => lockFiles([path('nowhere/lock')], '')).toThrow(/^cannot lock .*nowhere.lock/)
})

// A server in another container has a process id that means nothing here.
test.runIf(process.platform === 'linux' && spawnSync('flock', ['-V']).error === undefined)(
  "the kernel's lock holds even if the file does not name a running process",
  () => {
    const first = locked([path()])
    writeFileSync(path(), '')
    expect(lockFiles([path()], '').isHeld).toBe(false)
    first.release()
  },
)

posixTest('only its owner can change a lock file, and neither a refusal nor a release leaves a descriptor open', () => {
  using files = new WatchedFiles(directory)
  const first = locked([path()])
  expect(lockFiles([path()], '').isHeld).toBe(false)
  first.release()
  expect([files.firstModes.get('data/lock'), files.openDescriptors.size]).toEqual([0o644, 0])
})

posixTest('a full disk does not prevent a lock, but a file that cannot be opened does', () => {
  using files = new WatchedFiles(directory)
  files.fail('write', 'ENOSPC')
  locked([path()]).release()
  writeFileSync(path(), '')
  files.fail('open', 'EIO')
  expect(() => lockFiles([path()], '')).toThrow(/^cannot lock .*EIO/)
})
