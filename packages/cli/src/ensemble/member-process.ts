import { type ChildProcess, spawn } from 'node:child_process'
import { closeSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { writeFileAtomically } from '@tskeeper/storage/disk/atomic-file'
import { NodeDisk } from '@tskeeper/storage/disk/node-disk'
import { createFile } from '@tskeeper/storage/disk/node-file-access'
import { CommandError } from '../command/command-error.ts'
import type { Environment } from '../command/environment.ts'
import { nodeFlags } from '../command/launch-settings.ts'
import { relaunchArguments } from '../command/program-paths.ts'
import { sendFourLetterWord } from '../connect/four-letter-client.ts'
import { serverEnvironment } from '../server/server-environment.ts'
import { type EnsemblePlan, LOCAL_ENSEMBLE_HOST, memberConfig, type PlannedMember } from './ensemble-plan.ts'

/** A member that does not stop within this time is killed. */
const STOP_TIMEOUT_MS = 15_000
/** The number of log lines shown when a member fails to start. */
const DISPLAYED_LOG_LINES = 10

/** The process of one member. */
export class MemberProcess {
  readonly member: PlannedMember
  readonly pid: number
  /** Resolves when the process exits, with a phrase such as "with exit code 1". */
  readonly ended: Promise<string>
  hasEnded = false
  private readonly child: ChildProcess

  private constructor(member: PlannedMember, pid: number, child: ChildProcess) {
    this.member = member
    this.pid = pid
    this.child = child
    this.ended = new Promise((resolve) => {
      child.once('exit', (code, signal) => {
        this.hasEnded = true
        resolve(signal === null ? `with exit code ${code}` : `by ${signal}`)
      })
    })
  }

  /** Writes the member's configuration and starts it. Existing data is kept. */
  static start(member: PlannedMember, plan: EnsemblePlan, environment: Environment): MemberProcess {
    mkdirSync(member.directory, { recursive: true })
    writeFileSync(join(member.directory, 'myid'), `${member.id}\n`)
    // Create zoo.cfg and the log with restricted permissions, because both contain the console's token.
    writeFileAtomically(new NodeDisk(), member.configPath, Buffer.from(memberConfig(member, plan)), { isSecret: true })
    const log = createFile(member.logPath, { isSecret: true })
    try {
      const args = [...relaunchArguments(nodeFlags(environment.variables)), 'ensemble-member', member.configPath]
      const child = spawn(process.execPath, args, {
        cwd: member.directory,
        env: serverEnvironment(environment.variables),
        // Detached, so that Ctrl-C reaches only the parent, which stops the members. The IPC channel signals the parent's exit.
        detached: true,
        windowsHide: true,
        stdio: ['ignore', log, log, 'ipc'],
      })
      child.once('error', () => undefined)
      if (child.pid === undefined) throw new CommandError(`${process.execPath} cannot be run`)
      return new MemberProcess(member, child.pid, child)
    } finally {
      closeSync(log)
    }
  }

  /** The mode that the member reports; null while it is not serving. */
  async mode(): Promise<string | null> {
    const { text } = await sendFourLetterWord(
      { host: LOCAL_ENSEMBLE_HOST, port: this.member.clientPort, isSecure: false },
      'srvr',
    )
    return /^Mode: (.*)$/m.exec(text)?.[1] ?? null
  }

  /** Stops the process and waits until it has exited. */
  async stop(): Promise<void> {
    if (this.hasEnded) return
    this.child.kill('SIGTERM')
    const timer = setTimeout(() => this.kill(), STOP_TIMEOUT_MS)
    await this.ended
    clearTimeout(timer)
  }

  kill(): void {
    if (!this.hasEnded) this.child.kill('SIGKILL')
  }

  /** The last lines of the member's log. */
  logTail(): string {
    return readFileSync(this.member.logPath, 'utf8').trimEnd().split('\n').slice(-DISPLAYED_LOG_LINES).join('\n')
  }
}
