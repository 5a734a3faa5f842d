import { linkSync, mkdirSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { ProcessGroup } from '@tskeeper/harness/logged-process'
import { freePort } from '@tskeeper/harness/ports'
import { writeServerConfig } from '@tskeeper/harness/server-setup'
import { type BenchmarkTarget, targetCommandLine } from './benchmark-target.ts'
import { residentMb } from './process-sampler.ts'
import { LOOPBACK_HOST, probeWithRead, sleep } from './server-probes.ts'

/** Additional lines of the configuration. */
export type ExtraConfig = Readonly<Record<string, string | number>>

const START_TIMEOUT_MS = 600000
const POLL_INTERVAL_MS = 3

/** A server or ensemble to load: its addresses, separated by commas, and the processes whose resources count. */
export interface ServerUnderLoad {
  readonly name: string
  readonly address: string
  readonly groupIds: readonly number[]
}

/** One server process on the loopback, with its own directory and port. */
export class MeasuredServer implements ServerUnderLoad {
  readonly name: string
  readonly port: number
  private readonly target: BenchmarkTarget
  private readonly directory: string
  private group: ProcessGroup | null = null

  private constructor(target: BenchmarkTarget, directory: string, port: number) {
    this.name = target.name
    this.target = target
    this.directory = directory
    this.port = port
  }

  static async create(target: BenchmarkTarget, directory: string): Promise<MeasuredServer> {
    return new MeasuredServer(target, directory, await freePort())
  }

  get address(): string {
    return `${LOOPBACK_HOST}:${this.port}`
  }

  get groupIds(): readonly number[] {
    if (this.group === null) throw new Error(`${this.name} is not running`)
    return [this.group.pid]
  }

  /** Removes the data of earlier runs. */
  clear(): void {
    rmSync(this.directory, { recursive: true, force: true })
  }

  /** Replaces the server's data with hard links to these logs and snapshots. That is safe: a server never changes an earlier file. */
  seed(files: readonly string[]): void {
    this.clear()
    mkdirSync(this.folder, { recursive: true })
    for (const file of files) linkSync(file, join(this.folder, basename(file)))
  }

  /** Starts the process. Returns the milliseconds until it first answers a read of `path`. */
  async start(extra: ExtraConfig = {}, path = '/'): Promise<number> {
    const startedMs = performance.now()
    this.launch(extra)
    return (await this.untilServing(path)) - startedMs
  }

  startEmpty(): Promise<number> {
    this.clear()
    return this.start()
  }

  /** Starts the process without waiting for it. `number` is its server id in an ensemble. */
  launch(extra: ExtraConfig, number: number | null = null): void {
    mkdirSync(this.dataDirectory, { recursive: true })
    if (number !== null) writeFileSync(join(this.dataDirectory, 'myid'), `${number}\n`)
    const configPath = join(this.directory, 'zoo.cfg')
    writeServerConfig(configPath, this.port, { tickTime: 2000, ...extra })
    const command = targetCommandLine(this.target, configPath)
    this.group = new ProcessGroup({ command, directory: this.directory, logPath: join(this.directory, 'server.log') })
  }

  /** Waits for the first answer to a read of `path`. Returns its time on the clock of `performance.now`. */
  async untilServing(path = '/'): Promise<number> {
    const group = this.group
    if (group === null) throw new Error(`${this.name} is not running`)
    const startedMs = performance.now()
    for (;;) {
      const repliedMs = await probeWithRead(this.port, path)
      if (repliedMs !== null) return repliedMs
      if (group.exitStatus !== null)
        throw new Error(`${this.name} exited before it served requests; its log ends with:\n${group.logTail()}`)
      if (performance.now() - startedMs > START_TIMEOUT_MS) {
        throw new Error(`${this.name} does not serve after ${START_TIMEOUT_MS} ms; its log ends with:\n${group.logTail()}`)
      }
      // Poll less often as the startup goes on, so that polling takes little CPU time from the server.
      await sleep(Math.max(POLL_INTERVAL_MS, (performance.now() - startedMs) / 100))
    }
  }

  async stop(): Promise<void> {
    const group = this.group
    this.group = null
    if (group !== null) await group.stop()
  }

  /** Kills the process, like a crash. */
  async kill(): Promise<void> {
    const group = this.group
    this.group = null
    if (group !== null) await group.kill()
  }

  signal(signal: NodeJS.Signals): void {
    for (const id of this.groupIds) process.kill(-id, signal)
  }

  residentMb(): number {
    return residentMb(this.groupIds)
  }

  /** Names and sizes in bytes of the snapshots that the server has written. */
  snapshots(): Map<string, number> {
    const { folder } = this
    const names = readdirSync(folder).filter((name) => name.startsWith('snapshot.'))
    return new Map(names.map((name) => [name, statSync(join(folder, name)).size]))
  }

  /** The directory of the server's logs and snapshots. */
  get folder(): string {
    return join(this.dataDirectory, 'version-2')
  }

  private get dataDirectory(): string {
    return join(this.directory, 'data')
  }
}

/** Stops servers or ensembles, and removes their data. */
export async function stopAndDeleteData(servers: readonly Pick<MeasuredServer, 'stop' | 'clear'>[]): Promise<void> {
  for (const server of servers) {
    await server.stop()
    server.clear()
  }
}
