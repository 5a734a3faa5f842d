// Launches the server processes of tests and benchmarks.

import { type ChildProcess, spawn } from 'node:child_process'
import { closeSync, existsSync, openSync, readFileSync } from 'node:fs'

export interface LaunchOptions {
  /** The program and its arguments. */
  readonly command: readonly string[]
  /** The working directory. */
  readonly directory: string
  readonly logPath: string
  /** Variables in addition to those of this process. */
  readonly environment?: Readonly<Record<string, string>>
}

export interface ExitStatus {
  readonly code: number | null
  readonly signal: string | null
}

const LOG_TAIL_CHARACTERS = 4000

const running = new Set<LoggedProcess>()

/** Kills every launched process when this one exits, also by a signal. Call it before adding handlers that remove their files. */
export function killProcessesOnExit(): void {
  process.once('exit', () => {
    for (const each of running) each.signal('SIGKILL')
  })
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.once(signal, () => process.exit(130))
}

/** A child process whose output is appended to a file. */
export class LoggedProcess {
  readonly pid: number
  readonly logPath: string
  /** Resolves when the process has exited, for any reason. */
  readonly exited: Promise<ExitStatus>
  exitStatus: ExitStatus | null = null
  private readonly child: ChildProcess

  constructor({ command: [program = '', ...args], directory, logPath, environment }: LaunchOptions, detached = false) {
    const log = openSync(logPath, 'a')
    const env = { ...process.env, ...environment }
    const child = spawn(program, args, { cwd: directory, env, detached, stdio: ['ignore', log, log] })
    closeSync(log)
    // Without a handler, a missing program would end this process instead of failing this call.
    child.once('error', () => undefined)
    if (child.pid === undefined) throw new Error(`${program} could not be started`)
    this.pid = child.pid
    this.logPath = logPath
    this.child = child
    running.add(this)
    this.exited = new Promise((resolve) => {
      child.once('exit', (code, signal) => {
        running.delete(this)
        this.exitStatus = { code, signal }
        resolve(this.exitStatus)
      })
    })
  }

  log(): string {
    return existsSync(this.logPath) ? readFileSync(this.logPath, 'utf8') : ''
  }

  logTail(): string {
    return tailOfLogText(this.log())
  }

  /** Sends SIGTERM, and SIGKILL if the process runs after `graceMs`. */
  async stop(graceMs = 10_000): Promise<ExitStatus> {
    this.signal('SIGTERM')
    const timer = setTimeout(() => this.signal('SIGKILL'), graceMs)
    const status = await this.exited
    clearTimeout(timer)
    return status
  }

  /** Sends SIGKILL and waits until the process has ended. */
  kill(): Promise<ExitStatus> {
    this.signal('SIGKILL')
    return this.exited
  }

  signal(signal: NodeJS.Signals): void {
    if (this.exitStatus === null) this.child.kill(signal)
  }
}

/**
 * A program with all processes that it starts, so that a benchmark can measure them together. `pid` is also the group's id. Servers
 * of tests stay in their suite's group instead, and are killed with it.
 */
export class ProcessGroup extends LoggedProcess {
  constructor(options: LaunchOptions) {
    super(options, true)
  }

  /** Stops the group, with a longer grace period than `LoggedProcess`, because a measured server may hold millions of nodes. */
  override stop(graceMs = 60_000): Promise<ExitStatus> {
    return super.stop(graceMs)
  }

  override signal(signal: NodeJS.Signals): void {
    try {
      process.kill(-this.pid, signal)
    } catch {
      // The group has no process any more.
    }
  }
}

/** The end of a log, for error messages. */
export function tailOfLogText(text: string): string {
  return text.length > LOG_TAIL_CHARACTERS ? `... ${text.slice(-LOG_TAIL_CHARACTERS)}` : text
}
