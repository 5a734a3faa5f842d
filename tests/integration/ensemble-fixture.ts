// An ensemble in the test's own process, with raw clients. Its members use real sockets.

import { mkdtempSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { nodeRuntime, type Runtime } from '@tskeeper/server'
import type { Properties } from '@tskeeper/testing'
import { DEFAULT_WAIT_TIMEOUT_MS, eventually } from '../../packages/testing/src/eventually.ts'
import type { RawClient, RawClientOptions } from '../support/raw-client.ts'
import type { RecordingLogger } from '../support/recording-logger.ts'
import { fourLetterWord, freePort, freePortPair } from '../support/server-process.ts'
import { type DumpedNode, dumpTree } from '../support/tree.ts'
import { HOST, ServerFixture } from './server-fixture.ts'

/** Not shorter, because each poll opens a connection. */
const POLL_MS = 10
/** A timeout shows this many of each server's last log lines. */
const SHOWN_LINES = 12

const DEFAULTS: Properties = { tickTime: 500, initLimit: 20, syncLimit: 10 }

interface Ports {
  readonly client: number
  readonly quorum: number
  readonly election: number
}

export interface EnsembleOptions {
  readonly observers?: number
  readonly properties?: Properties
  /** Parts of every server's runtime to replace. */
  readonly runtime?: Partial<Runtime>
  /** Like `runtime`, for one server. */
  readonly runtimeOf?: (id: number) => Partial<Runtime>
  /** The host in a member's line. Its runtime must resolve it to loopback. */
  readonly hostOf?: (id: number) => string
  /** Adds the client ports to the members' lines. */
  readonly tellsClientPorts?: boolean
  /** Each admin port follows its client port, so that the consoles find each other. */
  readonly hasAdminPorts?: boolean
}

export class EnsembleFixture implements AsyncDisposable {
  readonly directory: string
  readonly #ports: readonly Ports[]
  readonly #servers: readonly ServerFixture[]

  private constructor(directory: string, ports: readonly Ports[], servers: readonly ServerFixture[]) {
    this.directory = directory
    this.#ports = ports
    this.#servers = servers
  }

  /** Starts all servers and waits until they serve. Server ids start with 1. */
  static async start(voters: number, options: EnsembleOptions = {}): Promise<EnsembleFixture> {
    const ensemble = await EnsembleFixture.prepare(voters, options)
    try {
      await Promise.all(ensemble.ids.map((id) => ensemble.startServer(id)))
      await ensemble.whenServing()
    } catch (error) {
      await ensemble[Symbol.asyncDispose]()
      throw error
    }
    return ensemble
  }

  /** Chooses ports and writes what the servers need, without starting one. */
  static async prepare(voters: number, options: EnsembleOptions = {}): Promise<EnsembleFixture> {
    const { observers = 0, properties, runtime = {}, tellsClientPorts = false, hasAdminPorts = false } = options
    const directory = mkdtempSync(join(tmpdir(), 'tskeeper-ensemble-'))
    const ports: Ports[] = []
    for (let i = 0; i < voters + observers; i++)
      ports.push({
        quorum: await freePort(),
        election: await freePort(),
        client: await (hasAdminPorts ? freePortPair() : freePort()),
      })
    const members = ports.map(({ client, quorum, election }, index) => {
      const role = index < voters ? 'participant' : 'observer'
      return [
        `server.${index + 1}`,
        `${options.hostOf?.(index + 1) ?? HOST}:${quorum}:${election}:${role}${tellsClientPorts ? `;${HOST}:${client}` : ''}`,
      ] as const
    })
    const disk = runtime.disk ?? nodeRuntime().disk
    const servers = ports.map(({ client }, index) => {
      const id = index + 1
      const dataDir = join(directory, `server-${id}`)
      disk.makeDirectory(dataDir)
      disk.writeFile(join(dataDir, 'myid'), new TextEncoder().encode(`${id}\n`))
      const admin = hasAdminPorts ? { 'admin.serverPort': client + 1 } : {}
      const ownProperties = { ...admin, ...Object.fromEntries(members), clientPort: client, dataDir }
      return ServerFixture.member(
        { ...DEFAULTS, ...properties },
        { id, port: client, directory, runtime: { ...runtime, ...options.runtimeOf?.(id) }, ownProperties },
      )
    })
    return new EnsembleFixture(directory, ports, servers)
  }

  get ids(): number[] {
    return this.#servers.map((_, index) => index + 1)
  }

  get runningIds(): number[] {
    return this.ids.filter((id) => this.server(id).isRunning)
  }

  get loggers(): RecordingLogger[] {
    return this.#servers.map(({ logger }) => logger)
  }

  server(id: number): ServerFixture {
    return this.#member(this.#servers, id)
  }

  clientPort(id: number): number {
    return this.#member(this.#ports, id).client
  }

  quorumPort(id: number): number {
    return this.#member(this.#ports, id).quorum
  }

  electionPort(id: number): number {
    return this.#member(this.#ports, id).election
  }

  #member<T>(values: readonly T[], id: number): T {
    const value = values[id - 1]
    if (value === undefined) throw new Error(`there is no server ${id}`)
    return value
  }

  /** The address of the web console of a server with the token that opens it; null without a console. */
  consoleUrl(id: number): string | null {
    return this.server(id).consoleUrl
  }

  /** The address of a server's admin server, for ensembles with `ADMIN` among their properties. */
  adminUrl(id: number): string {
    return this.server(id).adminUrl
  }

  logger(id: number): RecordingLogger {
    return this.server(id).logger
  }

  dataDirectory(id: number): string {
    return join(this.directory, `server-${id}`)
  }

  /** Starts one server; `more` adds to its configuration until it stops. */
  startServer(id: number, more: Properties = {}): Promise<void> {
    return this.server(id).start(more)
  }

  stopServer(id: number): Promise<void> {
    return this.server(id).stop()
  }

  /** The mode that the server shows; null while it serves no clients. */
  async mode(id: number): Promise<string | null> {
    const answer = await fourLetterWord(this.clientPort(id), 'srvr').catch(() => '')
    return /^Mode: (.*)$/m.exec(answer)?.[1] ?? null
  }

  /** Waits until these servers serve, by default all that run; returns the leader's id. */
  async whenServing(ids: readonly number[] = this.runningIds): Promise<number> {
    return this.eventually(`servers ${ids.join(', ')} serve`, async () => {
      const modes = await Promise.all(ids.map((id) => this.mode(id)))
      if (modes.includes(null)) return null
      return ids.find((_, index) => modes[index] === 'leader') ?? null
    })
  }

  /** Polls `ask` until it returns a non-null value. */
  eventually<T>(what: string, ask: () => Promise<T | null>): Promise<T> {
    const logs = (): string[] => this.ids.flatMap((id) => [`--- server ${id}`, ...this.logger(id).lines.slice(-SHOWN_LINES)])
    const describe = (): string => [`timed out waiting until ${what}`, ...logs(), '--- gave up'].join('\n')
    return eventually(ask, describe, DEFAULT_WAIT_TIMEOUT_MS, POLL_MS)
  }

  connect(id: number, options: RawClientOptions = {}): Promise<RawClient> {
    return this.server(id).connect(options)
  }

  /** The whole tree of this server with everything committed so far, except the node that servers write themselves. */
  async tree(id: number): Promise<DumpedNode[]> {
    const client = await this.connect(id)
    await client.sync('/')
    const nodes = await dumpTree(client)
    client.destroy()
    return nodes.filter(({ path }) => path !== '/zookeeper/config')
  }

  /** Returns one metric of `mntr`. */
  async metric(id: number, name: string): Promise<number> {
    const text = await fourLetterWord(this.clientPort(id), 'mntr')
    const value = new RegExp(`^zk_${name}\t(.*)$`, 'm').exec(text)?.[1]
    if (value === undefined) throw new Error(`server ${id} has no metric ${name}`)
    return Number(value)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#servers.map((server) => server.close()))
    await rm(this.directory, { recursive: true, force: true, maxRetries: 10 })
  }
}
