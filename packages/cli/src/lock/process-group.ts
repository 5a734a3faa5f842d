// The processes of a command that leads its own process group and session. On Linux they include the other groups of that
// session, because programs such as `timeout` start a group of their own.

import { readdirSync, readFileSync, readlinkSync } from 'node:fs'

interface ProcessStatus {
  readonly pid: string
  readonly parentId: number
  readonly groupId: number
  readonly sessionId: number
  readonly isZombie: boolean
  /** Of a zombie, as `waitpid` reports it. It is 0 for another user's process. */
  readonly waitStatus: number
}

export class ProcessGroup {
  readonly id: number
  /** A process that was running at the last check, which saves a search of all processes. */
  private witness: string | undefined

  constructor(id: number) {
    this.id = id
  }

  signal(signal: NodeJS.Signals): void {
    signalGroup(this.id, signal)
    for (const id of new Set(this.members().map(({ groupId }) => groupId))) if (id !== this.id) signalGroup(id, signal)
  }

  /** Zombies do not count, because process 1 of a container may never reap them. */
  hasEnded(): boolean {
    if (this.witness !== undefined && this.memberOf(this.witness)?.isZombie === false) return false
    // A search misses a process that is forked meanwhile. The second search finds it, and the signal ends one that both missed.
    const members = [...this.members(), ...this.members()]
    this.witness = members.find(({ isZombie }) => !isZombie)?.pid
    if (this.witness !== undefined) return false
    if (members.length === 0) return !signalGroup(this.id, 0)
    this.signal('SIGKILL')
    return true
  }

  private members(): ProcessStatus[] {
    return processIds().flatMap((pid) => this.memberOf(pid) ?? [])
  }

  private memberOf(pid: string): ProcessStatus | null {
    const status = readStatus(pid)
    return status?.sessionId === this.id ? status : null
  }
}

/** Null if the process is gone, and without Linux's /proc. */
export function readStatus(pid: string): ProcessStatus | null {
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

/** Returns false if the group has no process. */
function signalGroup(id: number, signal: NodeJS.Signals | 0): boolean {
  try {
    // The ids 0 and 1 would mean our own group and all processes.
    return id > 1 && process.kill(-id, signal)
  } catch (error) {
    // With EPERM the processes exist, but belong to another user.
    return (error as NodeJS.ErrnoException).code !== 'ESRCH'
  }
}

/** Empty without Linux's /proc, and if that shows another PID namespace. */
function processIds(): string[] {
  try {
    return readlinkSync('/proc/self') === `${process.pid}` ? readdirSync('/proc').filter((name) => /^\d+$/.test(name)) : []
  } catch {
    return []
  }
}
