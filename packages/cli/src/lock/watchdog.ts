// The process between `tskeeper lock` and its command. It ends the command before the session can expire, even if the holder of
// the session is killed or stopped.
//
//   holder (session, lock) <-- IPC --> watchdog (clock) --> the command's process group
//
// The watchdog notes the time and sends `probe`. The holder then sends a request to the server, and answers `held` if a quorum
// confirms the lock. The session therefore lives for at least one timeout after the noted time, however late the answer is, and
// the two processes need no common clock. The command starts after the first answer.
//
// The watchdog writes nothing to stdout or stderr while the command runs, because a full pipe would block its timers.

import { callerEnvVariables, stdioWithDescriptors } from '../command/caller-environment.ts'
import { EXIT_COMMAND_NOT_FOUND } from '../command/command-error.ts'
import { CommandProcess, type ExitStatus, exitCodeForSignal } from './command-process.ts'
import { ProcessGroup } from './process-group.ts'

/** The exit code if the command did not run. This is EX_TEMPFAIL of sysexits.h. */
export const EXIT_LOCK_NOT_ACQUIRED = 75
/** The exit code if the lock was lost while the command ran, so its work may be incomplete. */
export const EXIT_LOCK_LOST = 76
const EXIT_NOT_EXECUTABLE = 126

// Fractions of the session timeout, counted from the last answered probe.
const PROBE_SHARE = 1 / 20
/** When to send SIGTERM. The client abandons a silent server at 2/3 of the session timeout, and needs time to reach another. */
const TERM_SHARE = 3 / 4
/** When to send SIGKILL. The last 1/8 of the timeout covers late timers, and a follower that fails before reporting the probe. */
const KILL_SHARE = 7 / 8

/** How often to look for processes that outlive the command. */
export const PROCESS_GROUP_POLL_MS = 20

export const FORWARDED_SIGNALS = ['SIGHUP', 'SIGINT', 'SIGQUIT', 'SIGTERM', 'SIGUSR1', 'SIGUSR2', 'SIGWINCH'] as const

export type LockHolderMessage =
  | { readonly type: 'held'; readonly timeoutMs: number }
  /** The lock was lost, and another client may already hold it. */
  | { readonly type: 'lost'; readonly reason: string }
  | { readonly type: 'signal'; readonly signal: NodeJS.Signals }

export type WatchdogMessage =
  | { readonly type: 'probe' }
  | { readonly type: 'started'; readonly groupId: number }
  /** All processes of the command's group have exited. */
  | { readonly type: 'ended'; readonly outcome: CommandOutcome }

export interface CommandOutcome {
  readonly exitCode: number
  /** A line for stderr. */
  readonly message?: string
  /** The command's exit status; unset if it never started. */
  readonly ending?: ExitStatus
}

/** The arguments are the fencing token, the caller's descriptors as JSON, and the command. */
export async function runWatchdog(args: readonly string[], report: (text: string) => void): Promise<number> {
  const [token, descriptors = '[]', ...command] = args
  // Rename the process, so that `killall node` and `pkill -f tskeeper` do not kill the watchdog along with the lock holder.
  process.title = 'lock-watchdog'
  // Ignore these signals, because service managers send them to every process of a service, including the watchdog.
  for (const signal of FORWARDED_SIGNALS) process.on(signal, () => undefined)
  const child = new CommandProcess(command, {
    env: { ...callerEnvVariables(process.env), TSKEEPER_FENCING_TOKEN: token },
    // `detached` is Node's only way to create a process group.
    detached: true,
    stdio: stdioWithDescriptors(JSON.parse(descriptors)),
  })
  await child.ready
  const outcome = await new Promise<CommandOutcome>((resolve) => new Watchdog(command[0] ?? '', child, resolve).begin())
  const isDelivered = await send({ type: 'ended', outcome })
  if (!isDelivered && outcome.message !== undefined) report(`${outcome.message}\n`)
  return outcome.exitCode
}

function send(message: WatchdogMessage): Promise<boolean> {
  return new Promise((resolve) => process.send?.(message, (error: Error | null) => resolve(error === null)))
}

class Watchdog {
  private readonly program: string
  private readonly child: CommandProcess
  private readonly end: (outcome: CommandOutcome) => void
  private group: ProcessGroup | null = null
  /** True once starting the command was attempted, even if that failed. The failure is reported asynchronously. */
  private isStarted = false
  private hasEnded = false
  /** When the latest probe was sent. At most one is unanswered. */
  private probedMs = 0
  private killAtMs = 0
  private timers: NodeJS.Timeout[] = []
  /** Why the lock counts as lost. Once this is set, probe replies no longer extend the deadlines. */
  private loss: string | null = null

  constructor(program: string, child: CommandProcess, end: (outcome: CommandOutcome) => void) {
    this.program = program
    this.child = child
    this.end = end
  }

  begin(): void {
    const orphaned = (): void => this.lose('tskeeper lock was killed', 'SIGTERM')
    process.on('message', (message: LockHolderMessage) => this.receive(message))
    process.once('disconnect', orphaned)
    if (process.connected) this.probe()
    else orphaned()
  }

  private receive(message: LockHolderMessage): void {
    if (this.hasEnded) return
    if (message.type === 'held') this.extend(message.timeoutMs)
    else if (message.type === 'lost') this.lose(message.reason, 'SIGKILL')
    else if (this.group !== null) this.group.signal(message.signal)
    else if (message.signal !== 'SIGWINCH') this.finish({ exitCode: exitCodeForSignal(message.signal) })
  }

  private probe(): void {
    this.probedMs = performance.now()
    void send({ type: 'probe' })
  }

  private extend(timeoutMs: number): void {
    if (this.loss !== null) return
    const timeOf = (share: number): number => this.probedMs + share * timeoutMs
    if (this.group === null && performance.now() >= timeOf(TERM_SHARE / 2)) return this.probe()
    this.killAtMs = timeOf(KILL_SHARE)
    const reason = `no server has confirmed it for ${Math.round(TERM_SHARE * timeoutMs) / 1000} s`
    const at = (timeMs: number, action: () => void): NodeJS.Timeout => setTimeout(action, Math.max(0, timeMs - performance.now()))
    for (const timer of this.timers) clearTimeout(timer)
    this.timers = [
      at(timeOf(PROBE_SHARE), () => this.probe()),
      at(timeOf(TERM_SHARE), () => this.lose(reason, 'SIGTERM')),
      at(this.killAtMs, () => this.lose(reason, 'SIGKILL')),
    ]
    if (this.group === null && !this.isStarted) this.start()
  }

  private start(): void {
    const { program } = this
    const failed = ({ code, message }: NodeJS.ErrnoException): void => {
      if (code === 'ENOENT') this.finish({ exitCode: EXIT_COMMAND_NOT_FOUND, message: `${program}: command not found` })
      else this.finish({ exitCode: EXIT_NOT_EXECUTABLE, message: `${program} cannot be run: ${message}` })
    }
    this.isStarted = true
    const { pid, ended } = this.child.start()
    if (pid === null) return void ended.catch(failed)
    const group = new ProcessGroup(pid)
    this.group = group
    void ended.then((ending) => this.awaitGroup(group, ending))
    void send({ type: 'started', groupId: group.id })
  }

  private lose(reason: string, signal: 'SIGTERM' | 'SIGKILL'): void {
    if (this.hasEnded) return
    if (this.group === null)
      return this.finish({ exitCode: EXIT_LOCK_NOT_ACQUIRED, message: `The lock was lost before the command started: ${reason}` })
    if (signal === 'SIGKILL' || this.loss === null) this.group.signal(signal)
    this.loss ??= reason
  }

  private awaitGroup(group: ProcessGroup, ending: ExitStatus): void {
    if (!group.hasEnded()) return void setTimeout(() => this.awaitGroup(group, ending), PROCESS_GROUP_POLL_MS)
    // Check the deadline here too: after the watchdog was paused, the command's exit may be reported before the timers fire.
    if (performance.now() > this.killAtMs) this.loss ??= 'its watchdog was paused'
    if (this.loss === null) this.finish({ exitCode: ending.exitCode, ending })
    else this.finish({ exitCode: EXIT_LOCK_LOST, ending, message: `The lock was lost, so the command was ended: ${this.loss}` })
  }

  private finish(outcome: CommandOutcome): void {
    this.hasEnded = true
    for (const timer of this.timers) clearTimeout(timer)
    this.end(outcome)
  }
}
