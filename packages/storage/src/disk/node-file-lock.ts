// File locks that the kernel releases when the holder exits for any reason.
//
// On Linux we use flock(2), which works between processes, within one process, and between containers that share a volume. Node
// has no binding for it, so the `flock` program inherits our descriptor, locks it and exits. The lock stays with the open file. A
// listening Unix socket would need no child process, but many programs refuse to copy a directory that contains one.
//
// macOS locks a file while opening it, and Windows can tell whether another process has it open. Everywhere else we check the
// process named in the file (see lock-holder.ts), which works only between processes that can see each other.

import {
  closeSync,
  constants,
  fstatSync,
  ftruncateSync,
  openSync,
  readFileSync,
  type Stats,
  statSync,
  unlinkSync,
  writeSync,
} from 'node:fs'
import { DiskError, errorCodeOf, type LockAttempt } from './disk.ts'
import {
  currentProcessAsLockHolder,
  describeLockHolder,
  type LockHolder,
  lockHolderLiveness,
  parseLockHolder,
  serializeLockHolder,
} from './lock-holder.ts'

/**
 * The maximum number of attempts to lock a file. A retry is needed when the previous holder removes the lock file just after we
 * have opened it.
 */
const ATTEMPTS_MAX = 100
/** The timeout for the `flock` program. It is long because on a network mount another machine grants the lock. */
const FLOCK_TIMEOUT_MS = 10_000
/** The flag of macOS and the BSDs that locks a file while opening it. */
const O_EXLOCK = 0x20
/** The libuv flag that opens a file on Windows only if no other process has it open. */
const UV_FS_O_EXLOCK = 0x1000_0000
const SYSTEMS_WITH_O_EXLOCK: ReadonlySet<string> = new Set(['darwin', 'freebsd', 'openbsd', 'netbsd'])

interface LockedFile {
  readonly path: string
  readonly descriptor: number
  /** Describes the lock's previous holder if we cannot tell whether it is still running; otherwise null. */
  readonly doubt: string | null
}

interface TakenFile {
  readonly holder: string
}

/** Locks all files or none. Throws a `DiskError` if a file can be neither created nor opened. */
export function lockFiles(paths: readonly string[], about: string): LockAttempt {
  const locked: LockedFile[] = []
  const release = (): void => {
    for (const file of locked.splice(0)) unlock(file)
  }
  for (const path of paths) {
    // Two paths may lead to one file.
    if (locked.some(({ descriptor }) => isFileAt(path, fstatSync(descriptor)))) continue
    const file = lockFile(path, about)
    if ('holder' in file) {
      release()
      return { isHeld: false, path, holder: file.holder }
    }
    locked.push(file)
  }
  return { isHeld: true, doubt: locked.find(({ doubt }) => doubt !== null)?.doubt ?? null, release }
}

function lockFile(path: string, about: string): LockedFile | TakenFile {
  try {
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const file = tryFile(path, about)
      if (file !== null) return file
    }
  } catch (error) {
    throw new DiskError('lock', path, error)
  }
  return { holder: 'servers that keep starting and stopping' }
}

/** Returns null if the file was removed and the caller should retry. */
function tryFile(path: string, about: string): LockedFile | TakenFile | null {
  const opened = openToLock(path)
  if (opened === null) return { holder: describeLockHolder(readHolder(path)) }
  const { descriptor, isWritable } = opened
  let isKept = false
  try {
    const state = opened.isLocked ? 'ours' : lockByChild(descriptor)
    const former = state === 'ours' ? null : readHolder(path)
    if (state === 'taken') return { holder: describeLockHolder(former) }
    const stats = fstatSync(descriptor)
    if (!isFileAt(path, stats)) return null
    const running = former === null ? 'no' : lockHolderLiveness(former, stats.ino)
    if (running === 'yes') return { holder: describeLockHolder(former) }
    if (!isWritable) {
      // The lock file was left by a killed server that ran as another user. Remove it, so that the next attempt creates a new
      // one.
      unlinkSync(path)
      return null
    }
    writeHolder(descriptor, serializeLockHolder(currentProcessAsLockHolder(stats.ino, about)))
    isKept = true
    return { path, descriptor, doubt: running === 'unknown' ? describeLockHolder(former) : null }
  } finally {
    if (!isKept) closeSync(descriptor)
  }
}

function writeHolder(descriptor: number, text: string): void {
  try {
    ftruncateSync(descriptor)
    writeSync(descriptor, text, 0)
  } catch {
    // The disk is full. The lock still works; only the description of the holder is missing.
  }
}

interface OpenedFile {
  readonly descriptor: number
  readonly isWritable: boolean
  readonly isLocked: boolean
}

/** Returns null if another server holds the lock. */
function openToLock(path: string): OpenedFile | null {
  const { O_RDWR, O_RDONLY, O_CREAT, O_NONBLOCK } = constants
  const lockFlags = SYSTEMS_WITH_O_EXLOCK.has(process.platform) ? O_EXLOCK | O_NONBLOCK : 0
  const isLocked = lockFlags !== 0 || isAbandonedOnWindows(path)
  try {
    return { descriptor: openSync(path, O_RDWR | O_CREAT | lockFlags, 0o644), isWritable: true, isLocked }
  } catch (error) {
    const code = errorCodeOf(error)
    if (isLocked && code === 'EAGAIN') return null
    if (code !== 'EACCES') throw error
    return { descriptor: openSync(path, O_RDONLY), isWritable: false, isLocked: false }
  }
}

/**
 * Whether no process has the file open. Windows reuses process ids quickly, so the id in the file proves nothing. The holder does
 * not keep the file open exclusively, because that would prevent copying the directory.
 */
function isAbandonedOnWindows(path: string): boolean {
  if (process.platform !== 'win32') return false
  try {
    closeSync(openSync(path, constants.O_RDONLY | UV_FS_O_EXLOCK))
    return true
  } catch {
    // The file is in use or does not exist yet.
    return false
  }
}

/** Returns 'unknown' if `flock` is not installed or the file system has no locks. */
function lockByChild(descriptor: number): 'ours' | 'taken' | 'unknown' {
  if (process.platform !== 'linux') return 'unknown'
  const { status, stderr } = runFlock(descriptor)
  if (status === 0) return isLockOf(descriptor) ? 'ours' : 'unknown'
  return status === 1 && stderr === '' ? 'taken' : 'unknown'
}

function runFlock(descriptor: number): { readonly status: number | null; readonly stderr: string } {
  try {
    // Loaded lazily, because read-only tools never need it.
    const { spawnSync } = process.getBuiltinModule('node:child_process')
    const stdio = [descriptor, 'ignore', 'pipe'] as const
    const { status, stderr } = spawnSync('flock', ['-n', '0'], { stdio: [...stdio], encoding: 'utf8', timeout: FLOCK_TIMEOUT_MS })
    return { status, stderr: stderr ?? '' }
  } catch {
    // The process may lack permission to spawn children.
    return { status: null, stderr: '' }
  }
}

/** Checks that the child locked our own open file. Some runtimes do not pass the descriptor on to the child. */
function isLockOf(descriptor: number): boolean {
  try {
    return readFileSync(`/proc/self/fdinfo/${descriptor}`, 'latin1').includes('FLOCK')
  } catch {
    // Without /proc we cannot check, so trust the exit code.
    return true
  }
}

function readHolder(path: string): LockHolder | null {
  try {
    return parseLockHolder(readFileSync(path, 'utf8'))
  } catch {
    // The file was just removed or is not readable, so the holder is unknown.
    return null
  }
}

function isFileAt(path: string, { dev, ino }: Stats): boolean {
  const found = statSync(path, { throwIfNoEntry: false })
  return found !== undefined && found.dev === dev && found.ino === ino
}

function unlock({ path, descriptor }: LockedFile): void {
  try {
    // Remove the file while we still hold the lock. Afterwards it may belong to another server.
    if (isFileAt(path, fstatSync(descriptor))) unlinkSync(path)
  } catch {
    // A leftover lock file is harmless.
  }
  closeSync(descriptor)
}
