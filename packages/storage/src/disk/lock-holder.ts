// The content of a lock file. It describes the holder for error messages. On systems without file locks, it is also used to check
// whether the holder is still running.

import { readFileSync, readlinkSync, statSync } from 'node:fs'
import { hostname } from 'node:os'

export interface LockHolder {
  readonly process: number
  readonly host: string
  /** The server's description of itself: start time, ports and configuration file. */
  readonly about: string
  /** The inode number of the lock file, so that a copy of the file does not count as a lock. */
  readonly file: number
  /**
   * These three fields detect a reused process id, after a reboot or in another container. Each is null if the system does not
   * provide it.
   */
  readonly boot: string | null
  readonly processNamespace: string | null
  readonly startTicks: string | null
}

/** Describes the current process. */
export function currentProcessAsLockHolder(file: number, about: string): LockHolder {
  const { pid } = process
  return {
    process: pid,
    host: hostname(),
    about,
    file,
    boot: readWord('/proc/sys/kernel/random/boot_id'),
    processNamespace: processNamespace(),
    startTicks: startTicksOf(pid),
  }
}

export function serializeLockHolder(holder: LockHolder): string {
  return `${JSON.stringify(holder)}\n`
}

/** Returns null for an empty or incomplete file: its server has not written it yet, or was killed first. */
export function parseLockHolder(text: string): LockHolder | null {
  try {
    const holder: unknown = JSON.parse(text)
    return isHolder(holder) ? holder : null
  } catch {
    return null
  }
}

function isHolder(value: unknown): value is LockHolder {
  if (typeof value !== 'object' || value === null) return false
  const { process, host, about, file } = value as Partial<Record<keyof LockHolder, unknown>>
  return typeof process === 'number' && typeof host === 'string' && typeof about === 'string' && typeof file === 'number'
}

/** The process id of the lock's holder, or null unless the holder is known to be running. */
export function runningHolder(path: string): number | null {
  try {
    const holder = parseLockHolder(readFileSync(path, 'utf8'))
    return holder !== null && lockHolderLiveness(holder, statSync(path).ino) === 'yes' ? holder.process : null
  } catch {
    return null
  }
}

export function describeLockHolder(holder: LockHolder | null): string {
  if (holder === null) return 'a server that has just started'
  return `process ${holder.process} on ${holder.host}${holder.about === '' ? '' : `, ${holder.about}`}`
}

/** Checks whether the holder is still running. `file` is the inode number of the lock file that was read. */
export function lockHolderLiveness(holder: LockHolder, file: number): 'yes' | 'no' | 'unknown' {
  if (holder.file !== file) return 'no'
  const current = currentProcessAsLockHolder(file, '')
  if (holder.boot !== current.boot) return holder.host === current.host ? 'no' : 'unknown'
  if (holder.processNamespace !== current.processNamespace) return 'unknown'
  if (current.boot === null && holder.host !== current.host) return 'unknown'
  if (current.startTicks === null) return isPidAlive(holder.process) ? 'yes' : 'no'
  return startTicksOf(holder.process) === holder.startTicks ? 'yes' : 'no'
}

export function isPidAlive(id: number): boolean {
  try {
    process.kill(id, 0)
    return true
  } catch (error) {
    // EPERM means that the process exists but belongs to another user.
    return error instanceof Error && 'code' in error && error.code === 'EPERM'
  }
}

function processNamespace(): string | null {
  try {
    return readlinkSync('/proc/self/ns/pid')
  } catch {
    return null
  }
}

/**
 * The start time of a process in ticks since boot: field 22 of /proc/<pid>/stat. Field 2 is in parentheses and may contain
 * spaces.
 */
function startTicksOf(id: number): string | null {
  const line = readWord(`/proc/${id}/stat`)
  return line?.slice(line.lastIndexOf(')') + 2).split(' ')[19] ?? null
}

function readWord(path: string): string | null {
  try {
    return readFileSync(path, 'latin1').trim()
  } catch {
    return null
  }
}
