// `tskeeper ensemble`: runs a local ensemble for development. Each member is a separate process, so it can be killed or paused
// like a real one. All members stop when the command ends.

import { randomBytes } from 'node:crypto'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { isUsedByConnection } from '@tskeeper/server/internal/tools'
import { CommandError } from '../command/command-error.ts'
import type { Environment } from '../command/environment.ts'
import { type EnsembleArguments, readEnsembleArguments } from './ensemble-options.ts'
import { type EnsembleOptions, type EnsemblePlan, LOCAL_ENSEMBLE_HOST, planEnsemble } from './ensemble-plan.ts'
import { MemberProcess } from './member-process.ts'

const POLL_MS = 50
/** Members normally start within a second or two. This allows for a heavily loaded machine. */
const READY_TIMEOUT_MS = 120_000
const PASSWORD_BYTES = 15

type WantedEnsemble = EnsembleArguments & Pick<EnsembleOptions, 'consolePassword'>

/** Runs an ensemble until a signal arrives. The exit code is 0 then, and 1 if it fails to start or all members exit. */
export async function runEnsemble(args: readonly string[], environment: Environment): Promise<number> {
  const wanted = readEnsembleArguments(args, environment)
  if (wanted === null) return 0
  const directory = wanted.directory ?? join(tmpdir(), 'tskeeper-ensemble-')
  const options = { ...wanted, consolePassword: randomBytes(PASSWORD_BYTES).toString('base64url') }
  planEnsemble({ ...options, directory })
  return wanted.directory === null
    ? runInTemporaryDirectory(options, directory, environment)
    : run(options, directory, environment)
}

async function runInTemporaryDirectory(wanted: WantedEnsemble, prefix: string, environment: Environment): Promise<number> {
  const directory = mkdtempSync(prefix)
  try {
    return await run(wanted, directory, environment)
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
}

async function run(wanted: WantedEnsemble, directory: string, environment: Environment): Promise<number> {
  const plan = planEnsemble({ ...wanted, directory })
  await checkPortsAreFree(plan)
  const consolePort = await findConsolePort(plan)
  mkdirSync(directory, { recursive: true })
  return new LocalEnsemble(plan, consolePort, environment).run()
}

class LocalEnsemble {
  private readonly plan: EnsemblePlan
  /** The port of one member's web console; null if all admin ports are taken. */
  private readonly consolePort: number | null
  private readonly environment: Environment
  private readonly processes: MemberProcess[] = []
  private isStopping = false
  /** Resolves at the first stop signal. */
  private readonly stopRequested: Promise<void>

  constructor(plan: EnsemblePlan, consolePort: number | null, environment: Environment) {
    this.plan = plan
    this.consolePort = consolePort
    this.environment = environment
    this.stopRequested = new Promise((resolve) => {
      for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
        process.on(signal, () => {
          // Only a repeated Ctrl-C kills the members at once. Other signals do not, because a closing terminal repeats its signal.
          if (this.isStopping && signal === 'SIGINT') for (const member of this.processes) member.kill()
          this.isStopping = true
          resolve()
        })
      }
    })
  }

  async run(): Promise<number> {
    try {
      for (const member of this.plan.members) {
        this.processes.push(MemberProcess.start(member, this.plan, this.environment))
      }
      const modes = await Promise.race([this.whenServing(), this.stopRequested])
      if (modes === undefined || this.isStopping) return 0
      this.introduce(modes)
      for (const member of this.processes) void this.reportEnd(member)
      const allEnded = Promise.all(this.processes.map(({ ended }) => ended)).then(() => 1)
      return await Promise.race([allEnded, this.stopRequested.then(() => 0)])
    } finally {
      this.isStopping = true
      await Promise.all(this.processes.map((member) => member.stop()))
    }
  }

  /** Waits until all members serve, or until the command is stopped. Returns their last known modes. */
  private async whenServing(): Promise<string[]> {
    const deadlineMs = performance.now() + READY_TIMEOUT_MS
    for (;;) {
      const ended = this.processes.find(({ hasEnded }) => hasEnded)
      if (ended !== undefined && !this.isStopping) throw await startFailure(ended)
      const modes = await Promise.all(this.processes.map((member) => member.mode()))
      if (modes.every((mode) => mode !== null) || this.isStopping) return modes.map(String)
      if (performance.now() > deadlineMs) throw lateFailure(this.processes.filter((_, index) => modes[index] === null))
      await this.environment.sleep(POLL_MS)
    }
  }

  private introduce(modes: readonly string[]): void {
    for (const [index, { member, pid }] of this.processes.entries()) {
      const address = `${LOCAL_ENSEMBLE_HOST}:${member.clientPort}`.padEnd(15)
      const name = `server ${member.id}`.padEnd(9)
      this.environment.out(`${name}  ${(modes[index] ?? '').padEnd(8)}  ${address}  process ${pid}  ${member.directory}\n`)
    }
    if (this.consolePort !== null)
      this.environment.out(
        `Look inside: http://${LOCAL_ENSEMBLE_HOST}:${this.consolePort}/console/#token=${this.plan.consolePassword}\n`,
      )
    this.environment.out(`Connect with: tskeeper shell -server ${this.plan.connectString}   (Ctrl-C stops the ensemble)\n`)
  }

  private async reportEnd({ member, ended }: MemberProcess): Promise<void> {
    const how = await ended
    if (this.isStopping) return
    this.environment.out(`server ${member.id} has ended ${how}; to start it again: tskeeper serve ${member.configPath}\n`)
  }
}

async function startFailure(member: MemberProcess): Promise<CommandError> {
  return new CommandError(`server ${member.member.id} ended ${await member.ended} while it started:\n${member.logTail()}`)
}

function lateFailure(members: readonly MemberProcess[]): CommandError {
  const logs = members.map(({ member }) => `server ${member.id} (${member.logPath})`).join(', ')
  return new CommandError(`Not serving after ${READY_TIMEOUT_MS / 1000} s: ${logs}`)
}

/** Throws a `CommandError` that names the first planned port that is in use. */
async function checkPortsAreFree({ members }: EnsemblePlan): Promise<void> {
  for (const { id, clientPort, quorumPort, electionPort } of members) {
    for (const port of [clientPort, quorumPort, electionPort]) {
      const problem = await tryPort(port)
      if (problem === null) continue
      const user = isUsedByConnection(port) ? 'it is the local end of a connection' : 'another process listens there'
      const reason = problem === 'EADDRINUSE' ? user : problem
      throw new CommandError(`Port ${port}, which server ${id} needs, cannot be used: ${reason}. Choose others with --base-port.`)
    }
  }
}

/** The first free admin port, or null. Members whose admin port is taken run without an admin server. */
async function findConsolePort({ members }: EnsemblePlan): Promise<number | null> {
  for (const { adminPort } of members) if ((await tryPort(adminPort)) === null) return adminPort
  return null
}

/** Tries to listen on the port. Returns null on success, and otherwise the error code. */
function tryPort(port: number): Promise<string | null> {
  return new Promise((resolve) => {
    const server = createServer()
    server.once('error', (error) => resolve('code' in error ? String(error.code) : error.message))
    server.listen(port, LOCAL_ENSEMBLE_HOST, () => server.close(() => resolve(null)))
  })
}
