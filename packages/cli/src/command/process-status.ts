// Reads the state of other processes from Linux's /proc.

import { readdirSync, readFileSync, readlinkSync } from 'node:fs'

export interface ProcessStatus {
  readonly pid: string
  readonly parentId: number
  readonly groupId: number
  readonly sessionId: number
  readonly isZombie: boolean
  /** A zombie's exit status, as `waitpid` reports it. It is 0 for another user's process. */
  readonly waitStatus: number
}

/** Reads /proc/PID/stat. Returns null if the process is gone or the system has no /proc. */
export function readProcessStatus(pid: string): ProcessStatus | null {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'latin1')
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
    const at = (index: number): number => Number(fields[index])
    // A process whose main thread has ended looks like a zombie while its other threads run.
    const isZombie = fields[0] === 'Z' && at(17) <= 1
    return { pid, parentId: at(1), groupId: at(2), sessionId: at(3), isZombie, waitStatus: at(49) }
  } catch {
    return null
  }
}

/** Lists all process ids. Empty if Linux's /proc is missing or belongs to another PID namespace. */
export function processIds(): string[] {
  try {
    return readlinkSync('/proc/self') === `${process.pid}` ? readdirSync('/proc').filter((name) => /^\d+$/.test(name)) : []
  } catch {
    return []
  }
}

/** The children of a process, their children, and so on. */
export function descendantPids(pid: number): number[] {
  const all = processIds().flatMap((each) => readProcessStatus(each) ?? [])
  const found = new Set([pid])
  for (const parent of found) for (const each of all) if (each.parentId === parent) found.add(Number(each.pid))
  return [...found].slice(1)
}
