// Four kinds of clients on each member. A client knows only its member's address, so it returns there after a restart.

import { type ChildProcess, spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { connect, isZooKeeperError, silentLogger, type ZooKeeper } from '@tskeeper/client'
import { fetchCurator } from '../../compat/apache-release.ts'
import { killWithThisProcess } from '../../compat/child-processes.ts'
import { SHORT_LIVED_JAVA_FLAGS } from '../../support/java-flags.ts'
import { delay } from '../suite.ts'
import { type ClientKind, ClientRecord } from './client-record.ts'

const KINDS: readonly ClientKind[] = ['java', 'curator', 'kazoo', 'ours']
const JAVA_CLIENTS = fileURLToPath(new URL('JavaClients.java', import.meta.url))
const KAZOO_CLIENTS = fileURLToPath(new URL('kazoo_clients.py', import.meta.url))
/** The two programs have the same values. */
const SESSION_TIMEOUT_MS = 30_000
const BURST = 4
const PAUSE_MS = 20

export class Clients implements AsyncDisposable {
  readonly records: readonly ClientRecord[]
  private readonly addresses: readonly string[]
  private readonly programs: ChildProcess[] = []
  private readonly ours: ZooKeeper[] = []
  private readonly failures: string[] = []

  /** The ports are those of the members 1, 2, ... */
  constructor(ports: readonly number[]) {
    this.addresses = ports.map((port) => `127.0.0.1:${port}`)
    this.records = ports.flatMap((_, index) => KINDS.map((kind) => new ClientRecord(kind, index + 1)))
  }

  get violations(): string[] {
    return [...this.failures, ...this.records.flatMap(({ violations }) => violations.slice(0, 3))]
  }

  async start(): Promise<void> {
    const curator = fetchCurator()
    if ('problem' in curator) throw new Error(curator.problem)
    await using zk = await connect(this.addresses.join(','), { logger: silentLogger })
    for (const { name } of this.records) await zk.create(`/load/${name}`, '', { withParents: true })
    this.run('java', ['-Xmx256m', ...SHORT_LIVED_JAVA_FLAGS, '-cp', curator.classPath, JAVA_CLIENTS])
    // Debian's package python3-kazoo is for this interpreter.
    this.run('/usr/bin/python3', [KAZOO_CLIENTS])
    for (const record of this.records) {
      if (record.kind === 'ours') this.writeAndWatch(record).catch((error: unknown) => record.add(`failed ${String(error)}`))
    }
  }

  private run(command: string, programArguments: readonly string[]): void {
    const program = spawn(command, [...programArguments, ...this.addresses], { stdio: ['pipe', 'pipe', 'inherit'] })
    killWithThisProcess(program)
    this.programs.push(program)
    program.once('error', (error) => this.failures.push(error.message))
    program.once('exit', (code) => this.failures.push(`${command} has ended with code ${code}`))
    createInterface({ input: program.stdout }).on('line', (line) => {
      const record = this.records.find(({ name }) => line.startsWith(`${name} `))
      if (record === undefined) this.failures.push(`${command} printed: ${line}`)
      else record.add(line.slice(record.name.length + 1))
    })
  }

  /** Ends with an error when the client is closed. Without `retryWrites`, the client cannot hide a lost connection. */
  private async writeAndWatch(record: ClientRecord): Promise<never> {
    const options = { retryWrites: false, sessionTimeoutMs: SESSION_TIMEOUT_MS, logger: silentLogger }
    const zk = await connect(this.addresses[record.member - 1] as string, options)
    this.ours.push(zk)
    zk.on('state', ({ state, cause }) => {
      if (state !== 'connected') record.add(`disconnected ${cause?.message ?? state}`)
    })
    await zk.addWatch('/load', 'persistent-recursive', ({ type, zxid }) =>
      record.add(type === 'gap' ? 'disconnected with a gap in its watch' : `event ${zxid}`),
    )
    const write = async (call: number): Promise<string> => {
      try {
        const { version, mzxid } = await zk.set(`/load/${record.name}`, new Uint8Array(100))
        return `written ${call} ${version} ${mzxid}`
      } catch (error) {
        if (!isZooKeeperError(error, 'CONNECTION_LOSS')) throw error
        return `unknown ${call}`
      }
    }
    for (let first = 1; ; first += BURST) {
      for (const report of await Promise.all(Array.from({ length: BURST }, (_, index) => write(first + index))))
        record.add(report)
      await delay(PAUSE_MS)
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const program of this.programs) program.kill('SIGKILL')
    await Promise.all(this.ours.map((zk) => zk.close({ deadlineMs: 1_000 })))
  }
}
