// A directory with a configuration, and the scripts of `bin` in an installation of their own.

import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePort } from '../../support/server-process.ts'

/** On a busy machine processes start slowly. */
export const PATIENCE_MS = 60_000

export interface Outcome {
  readonly exitCode: number | string | null
  readonly stdout: string
  readonly stderr: string
}

type Variables = Readonly<Record<string, string>>

export class LauncherStage implements AsyncDisposable {
  readonly directory: string = mkdtempSync(join(tmpdir(), 'tskeeper-stage-'))
  readonly config: string = join(this.directory, 'zoo.cfg')
  readonly dataDir: string = join(this.directory, 'data')
  readonly pidFile: string = join(this.dataDir, 'zookeeper_server.pid')
  readonly logDirectory: string = join(this.directory, 'logs')
  readonly port: number
  private readonly installation: string
  private readonly children: ChildProcess[] = []

  private constructor(installation: string, port: number) {
    this.installation = installation
    this.port = port
  }

  static async open(installation: string): Promise<LauncherStage> {
    const stage = new LauncherStage(installation, await freePort())
    stage.writeConfig({ clientPort: stage.port, clientPortAddress: '127.0.0.1' })
    return stage
  }

  writeConfig(keys: Readonly<Record<string, string | number>>): void {
    const all = { tickTime: 2000, dataDir: this.dataDir, preAllocSize: 64, 'admin.enableServer': 'false', ...keys }
    const lines = Object.entries(all).map(([key, value]) => `${key}=${value}\n`)
    writeFileSync(this.config, lines.join(''))
  }

  /** Runs a script to its end. */
  run(script: string, args: readonly string[], more: Variables = {}): Promise<Outcome> {
    return new Promise((resolve) => {
      const options = { cwd: this.directory, env: this.environment(more), timeout: PATIENCE_MS }
      execFile(join(this.installation, 'bin', script), args, options, (error, stdout, stderr) => {
        resolve({ exitCode: error === null ? 0 : (error.code ?? error.signal ?? null), stdout, stderr })
      })
    })
  }

  /** Starts a script and does not wait for its end. */
  launch(script: string, args: readonly string[], more: Variables = {}): ChildProcess {
    const path = join(this.installation, 'bin', script)
    return this.keep(spawn(path, args, { cwd: this.directory, env: this.environment(more), stdio: ['ignore', 'pipe', 'pipe'] }))
  }

  /** Kills the process when the stage closes. */
  keep(child: ChildProcess): ChildProcess {
    this.children.push(child)
    return child
  }

  /** Calls `status` until it prints the expected text. */
  async untilStatus(pattern: RegExp, more: Variables = {}): Promise<Outcome> {
    const deadlineMs = performance.now() + PATIENCE_MS / 2
    for (;;) {
      const outcome = await this.run('zkServer.sh', ['status', this.config], more)
      if (pattern.test(outcome.stdout)) return outcome
      if (performance.now() > deadlineMs) throw new Error(`status does not say ${pattern}, but: ${outcome.stdout}`)
    }
  }

  private environment(more: Variables): Record<string, string> {
    return { PATH: process.env['PATH'] ?? '', HOME: this.directory, USER: 'tester', ZOO_LOG_DIR: this.logDirectory, ...more }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (existsSync(this.pidFile)) await this.run('zkServer.sh', ['stop', this.config])
    for (const child of this.children) {
      child.kill('SIGKILL')
      if (child.exitCode === null && child.signalCode === null) await new Promise((resolve) => child.once('exit', resolve))
    }
    rmSync(this.directory, { recursive: true, force: true })
  }

  log(name: string): string {
    return readFileSync(join(this.logDirectory, name), 'utf8')
  }
}
