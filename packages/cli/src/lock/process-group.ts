// The processes of a command that leads its own process group and session. On Linux they include the other groups of that
// session, because programs such as `timeout` start a group of their own.

import { type ProcessStatus, processIds, readProcessStatus } from '../command/process-status.ts'

export class ProcessGroup {
  readonly id: number
  /** The pid of a group member that was running at the last check. Testing it first avoids a scan of all processes. */
  private witness: string | undefined

  constructor(id: number) {
    this.id = id
  }

  signal(signal: NodeJS.Signals): void {
    signalGroup(this.id, signal)
    for (const id of new Set(this.members().map(({ groupId }) => groupId))) if (id !== this.id) signalGroup(id, signal)
  }

  /** Whether all processes of the group have exited. Zombies count as exited, because a container's PID 1 may never reap them. */
  hasEnded(): boolean {
    if (this.witness !== undefined && this.memberOf(this.witness)?.isZombie === false) return false
    // Scan /proc twice, because a scan can miss a concurrent fork. The SIGKILL below ends any process that both scans missed.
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
    const status = readProcessStatus(pid)
    return status?.sessionId === this.id ? status : null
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
