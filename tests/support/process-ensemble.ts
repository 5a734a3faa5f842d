// An ensemble of real server processes, each of them ours or Apache's. A member keeps its ports and directories when it stops,
// dies or changes to the other kind.

import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { assertThreadsStarted } from './io-threads.ts'
import { SHORT_LIVED_JAVA_FLAGS } from './java-flags.ts'
import { RawClient, type RawClientOptions } from './raw-client.ts'
import { ConnectionClosedError, TimedOutError } from './raw-connection.ts'
import {
  createServerDirectory,
  fourLetterWord,
  freePort,
  launchServer,
  releasePort,
  type ServerConfig,
  type ServerProcess,
  type ServerTarget,
} from './server-process.ts'
import { type DumpedNode, dumpTree } from './tree.ts'

const HOST = '127.0.0.1'
/** Apache's servers start a thread for each answer. */
const POLL_MS = 50
/** How long to wait for an expected state. Java starts slowly on a machine that other programs use, too. */
const PATIENCE_MS = 60_000
/** How often to check why a request has no answer. */
const WAKE_MS = 2000
const JAVA_FLAGS = ['-Xmx256m', ...SHORT_LIVED_JAVA_FLAGS, '-Dznode.container.checkIntervalMs=1000']

/** `super:test`, the administrator of these ensembles. */
export const SUPER_IDENTITY = 'super:test'
export const SUPER_DIGEST = 'super:D/InIHSb7yEEbrWz8b9l71RjZJU='

const DEFAULTS: ServerConfig = {
  tickTime: 500,
  initLimit: 20,
  syncLimit: 6,
  preAllocSize: 256,
  extendedTypesEnabled: 'true',
  'znode.container.checkIntervalMs': 1000,
  'DigestAuthenticationProvider.superDigest': SUPER_DIGEST,
}

/** The directories of ensembles that are not disposed of yet, so that this process removes them if it ends early. */
const directories = new Set<string>()

process.once('exit', () => {
  for (const directory of directories) rmSync(directory, { recursive: true, force: true })
})

export interface MemberPlan {
  readonly target: ServerTarget
  readonly role?: 'participant' | 'observer'
}

export interface MemberPorts {
  readonly quorum: number
  readonly election: number
  readonly client: number
}

/** The address of one member, as another one uses it; the real one unless proxies are between them. */
export type AddressOf = (from: number, to: number, ports: MemberPorts) => { readonly quorum: number; readonly election: number }

export interface EnsembleOptions {
  readonly config?: ServerConfig
  /** Additional lines in the configuration of a member. */
  readonly memberConfig?: (id: number) => ServerConfig
  /** System properties of a member; see `ServerOptions`. */
  readonly systemProperties?: (id: number) => Readonly<Record<string, string>>
  /** Additional environment variables of a member. */
  readonly environment?: (id: number) => Readonly<Record<string, string>>
  /** The checkout from which a member starts; see `ServerOptions`. */
  readonly checkout?: (id: number) => string | undefined
  /** Additional flags for the Java of Apache's servers. */
  readonly javaFlags?: readonly string[]
  /** The address at which a member finds another one. Default: its real one. */
  readonly addressOf?: AddressOf
  /** The directory for a member's data, if it is not the member's own directory. */
  readonly dataDirectory?: (id: number) => string
}

export class ProcessEnsemble implements AsyncDisposable {
  readonly directory: string = createServerDirectory('ensemble')
  readonly ports: Map<number, MemberPorts> = new Map()
  /** The current kind of each member. */
  readonly targets: Map<number, ServerTarget> = new Map()
  readonly #roles = new Map<number, 'participant' | 'observer'>()
  readonly #processes = new Map<number, ServerProcess>()
  readonly #started = new Set<number>()
  readonly #clients: RawClient[] = []
  readonly #options: EnsembleOptions

  private constructor(options: EnsembleOptions) {
    this.#options = options
    directories.add(this.directory)
  }

  /** Chooses ports and directories; the ids are 1, 2, ... */
  static async plan(members: readonly MemberPlan[], options: EnsembleOptions = {}): Promise<ProcessEnsemble> {
    const ensemble = new ProcessEnsemble(options)
    for (const member of members) await ensemble.add(member)
    return ensemble
  }

  /** Plans an ensemble, starts all members and waits until they serve. */
  static async start(members: readonly MemberPlan[], options: EnsembleOptions = {}): Promise<ProcessEnsemble> {
    const ensemble = await ProcessEnsemble.plan(members, options)
    try {
      await Promise.all(ensemble.ids.map((id) => ensemble.launch(id)))
      await ensemble.whenServing()
      return ensemble
    } catch (error) {
      await ensemble[Symbol.asyncDispose]()
      throw error
    }
  }

  get ids(): number[] {
    return [...this.ports.keys()]
  }

  get runningIds(): number[] {
    return this.ids.filter((id) => this.isRunning(id))
  }

  get voterIds(): number[] {
    return this.ids.filter((id) => this.#roles.get(id) === 'participant')
  }

  get clientPorts(): number[] {
    return [...this.ports.values()].map(({ client }) => client)
  }

  /** Adds a member. Configurations that are written from now on name it. */
  async add(member: MemberPlan): Promise<number> {
    const id = this.ports.size + 1
    const ports = { quorum: await freePort(), election: await freePort(), client: await freePort() }
    this.ports.set(id, ports)
    this.targets.set(id, member.target)
    this.#roles.set(id, member.role ?? 'participant')
    return id
  }

  isRunning(id: number): boolean {
    const server = this.#processes.get(id)
    return server !== undefined && server.exitStatus === null
  }

  process(id: number): ServerProcess {
    const server = this.#processes.get(id)
    if (server === undefined) throw new Error(`server ${id} has not been started`)
    return server
  }

  /** The kind of the server that has this client port at the moment. */
  targetOfPort(port: number): ServerTarget | undefined {
    const id = this.ids.find((each) => this.portsOf(each).client === port)
    return id === undefined ? undefined : this.targets.get(id)
  }

  portsOf(id: number): MemberPorts {
    const ports = this.ports.get(id)
    if (ports === undefined) throw new Error(`there is no server ${id}`)
    return ports
  }

  serverDirectory(id: number): string {
    return join(this.directory, `server-${id}`)
  }

  /** The line of a member in another member's configuration. `isComplete` adds the role and the client's address. */
  memberText(id: number, from: number = id): string {
    const ports = this.portsOf(id)
    const { quorum, election } = from === id ? ports : (this.#options.addressOf?.(from, id, ports) ?? ports)
    return `${HOST}:${quorum}:${election}:${this.#roles.get(id)};${HOST}:${ports.client}`
  }

  /**
   * Starts a member and does not wait for it. Only the first start writes the configuration, because a server changes its file
   * itself after a reconfiguration.
   */
  async launch(id: number, target: ServerTarget = this.targets.get(id) ?? 'ours'): Promise<ServerProcess> {
    this.targets.set(id, target)
    const directory = this.serverDirectory(id)
    const dataDirectory = this.#options.dataDirectory?.(id) ?? join(directory, 'data')
    mkdirSync(dataDirectory, { recursive: true })
    mkdirSync(directory, { recursive: true })
    writeFileSync(join(dataDirectory, 'myid'), `${id}\n`)
    const members = Object.fromEntries(this.ids.map((other) => [`server.${other}`, this.memberText(other, id)]))
    const config = {
      ...DEFAULTS,
      dataDir: dataDirectory,
      ...members,
      // The member's line contains the client's address.
      clientPort: null,
      clientPortAddress: null,
      ...(this.#roles.get(id) === 'observer' ? { peerType: 'observer' } : {}),
      ...this.#options.config,
      ...this.#options.memberConfig?.(id),
    }
    const keepsConfig = this.#started.has(id)
    this.#started.add(id)
    const server = await launchServer({
      target,
      checkout: this.#options.checkout?.(id),
      directory,
      port: this.portsOf(id).client,
      config,
      keepsConfig,
      environment: this.#options.environment?.(id) ?? {},
      javaFlags: [...JAVA_FLAGS, ...(this.#options.javaFlags ?? [])],
      systemProperties: this.#options.systemProperties?.(id) ?? {},
    })
    this.#processes.set(id, server)
    return server
  }

  /**
   * Makes the next start write a new configuration. An operator does this for a member that was removed and returns, because its
   * old file may not name it.
   */
  renewConfig(id: number): void {
    this.#started.delete(id)
  }

  /** Restarts one member after the other with a new configuration; the ensemble serves after each. */
  async renewEach(): Promise<void> {
    for (const id of this.ids) {
      await this.stop(id)
      await this.whenServing()
      this.renewConfig(id)
      await this.launch(id)
      await this.whenServing()
    }
  }

  async stop(id: number): Promise<void> {
    await this.#processes.get(id)?.stop()
  }

  async kill(id: number): Promise<void> {
    await this.#processes.get(id)?.kill()
  }

  /** The mode that a server shows; null while it serves no clients. */
  async mode(id: number): Promise<string | null> {
    const answer = await fourLetterWord(this.portsOf(id).client, 'srvr', 2000).catch(() => '')
    return /^Mode: (.*)$/m.exec(answer)?.[1] ?? null
  }

  /** Waits until these servers serve, by default all that run; returns the leader's id. */
  async whenServing(ids: readonly number[] = this.runningIds, timeoutMs: number = PATIENCE_MS): Promise<number> {
    const what = `servers ${ids.join(', ')} serve`
    const leader = await this.eventually(
      what,
      async () => {
        const gone = ids.find((id) => !this.isRunning(id))
        if (gone !== undefined) throw new Error(this.#describeEnd(gone))
        const modes = await Promise.all(ids.map((id) => this.mode(id)))
        const leaders = ids.filter((_, index) => modes[index] === 'leader')
        return modes.includes(null) || leaders.length !== 1 ? null : (leaders[0] ?? null)
      },
      timeoutMs,
    )
    for (const id of ids) assertThreadsStarted(() => this.process(id).log())
    return leader
  }

  #describeEnd(id: number): string {
    const { exitStatus, logPath } = this.process(id)
    const how = exitStatus === null ? 'has not been started' : `has ended (code ${exitStatus.code}, signal ${exitStatus.signal})`
    return `server ${id} (${this.targets.get(id)}) ${how}, log ${logPath}:\n${this.process(id).logTail()}`
  }

  /** Asks again and again until the answer is not null. */
  async eventually<T>(what: string, ask: () => Promise<T | null>, timeoutMs: number = PATIENCE_MS): Promise<T> {
    const deadlineMs = performance.now() + timeoutMs
    for (;;) {
      const answer = await ask()
      if (answer !== null) return answer
      if (performance.now() > deadlineMs)
        throw new Error(`timed out after ${timeoutMs} ms waiting until ${what}\n${this.logTails()}`)
      await new Promise((resolve) => setTimeout(resolve, POLL_MS))
    }
  }

  /** Reads while all members serve. Starts again if a member closes the connection, as it may in an election. */
  readWhenServing<T>(what: string, read: () => Promise<T>, timeoutMs: number = PATIENCE_MS): Promise<T> {
    const ask = async (): Promise<T | null> => {
      await this.whenServing(this.runningIds, timeoutMs)
      return read().catch((error: unknown) => (error instanceof ConnectionClosedError ? null : Promise.reject(error)))
    }
    return this.eventually(what, ask, timeoutMs)
  }

  logTails(characters = 1500): string {
    return this.ids
      .filter((id) => this.#processes.has(id))
      .map(
        (id) =>
          `--- server ${id} (${this.targets.get(id)}${this.isRunning(id) ? '' : ', ended'})\n${this.process(id).log().slice(-characters)}`,
      )
      .join('\n')
  }

  /** Opens a client of one server, with the administrator's identity. */
  async connect(id: number, options: RawClientOptions = {}): Promise<RawClient> {
    const client = await this.answerOf(
      id,
      RawClient.connect(HOST, this.portsOf(id).client, { connectTimeoutMs: 10_000, ...options }),
    )
    this.#clients.push(client)
    await client.auth('digest', SUPER_IDENTITY)
    return client
  }

  /** Waits for a server to open or close a session. After a timeout, the error names the server and has the logs. */
  async answerOf<T>(id: number, answer: Promise<T>): Promise<T> {
    const waker = setInterval(() => void this.#wakeApache(id).catch(() => {}), WAKE_MS)
    try {
      return await answer
    } catch (error) {
      if (!(error instanceof TimedOutError)) throw error
      throw new TimedOutError(`server ${id} (${this.targets.get(id)}): ${error.message}\n${this.logTails()}`)
    } finally {
      clearInterval(waker)
    }
  }

  /**
   * Apache's 3.8.0 can miss the wakeup for a commit, and then applies it only with the next request (ZOOKEEPER-4537). A client that
   * opens or closes its session sends none. The counters show that the commit has arrived, so this hides no fault of our leader.
   */
  async #wakeApache(id: number): Promise<void> {
    if (this.targets.get(id) !== 'apache') return
    const port = this.portsOf(id).client
    const text = await fourLetterWord(port, 'mntr')
    if (Number(metricIn(text, 'request_commit_queued')) > Number(metricIn(text, 'cnt_write_final_proc_time_ms')))
      this.#clients.push(await RawClient.connect(HOST, port))
  }

  /** The whole tree of this server with everything committed so far, except the node that servers write themselves. */
  async tree(id: number): Promise<DumpedNode[]> {
    const client = await this.connect(id)
    await client.sync('/')
    const nodes = await dumpTree(client)
    await client.close().catch(() => client.destroy())
    return nodes.filter(({ path }) => path !== '/zookeeper/config')
  }

  /**
   * Throws unless the trees of these servers are equal in all nodes and fields, and no server has found a wrong digest. Returns
   * the number of nodes.
   */
  async checkTrees(ids: readonly number[] = this.runningIds): Promise<number> {
    // Sessions and containers may still be expiring, so read all trees repeatedly until they agree.
    let difference = ''
    for (let attempt = 0; attempt < 5; attempt++) {
      const trees = await Promise.all(ids.map((id) => this.tree(id)))
      difference = firstDifference(ids, trees)
      if (difference === '') {
        await this.#checkDigests(ids)
        return trees[0]?.length ?? 0
      }
      await new Promise((resolve) => setTimeout(resolve, 1000))
    }
    throw new Error(`the trees differ: ${difference}`)
  }

  async #checkDigests(ids: readonly number[]): Promise<void> {
    const counts = new Map<number, number>()
    for (const id of ids) counts.set(id, await this.metric(id, 'digest_mismatches_count'))
    const wrong: number[] = []
    for (const [id, count] of counts) {
      if (count !== 0 && !this.#hasRepeatedTransactions(id) && !(await this.#hasCaughtUpWithSnapshot(id, count))) wrong.push(id)
    }
    if (wrong.length === 0) return
    const text = ids.map((id) => `${counts.get(id)} on server ${id} (${this.targets.get(id)})`).join(', ')
    throw new Error(`digests do not match: ${text}\n${wrong.map((id) => this.#whatLedToMismatch(id)).join('\n')}`)
  }

  /**
   * A leader's snapshot may contain later changes, and on the wire it does not say up to which zxid. Apache's followers compare
   * digests at once, under either kind of leader, so they count mismatches until they have applied those changes. True if this
   * member is Apache's, received a snapshot, and finds the right digest in a new transaction.
   */
  async #hasCaughtUpWithSnapshot(id: number, mismatches: number): Promise<boolean> {
    if (this.targets.get(id) !== 'apache' || !this.process(id).log().includes('Getting a snapshot from leader')) return false
    const client = await this.connect(id)
    await client.multi([{ op: 'check', path: '/', version: -1 }])
    await client.close()
    return (await this.metric(id, 'digest_mismatches_count')) === mismatches
  }

  /**
   * A follower of Apache's 3.8.0 that returns under load to a leader of its own kind can fail with this null pointer. Then its
   * log has some transactions twice, and it counts wrong digests when it reads them again. Our leaders do not cause this; the
   * suite mixed-roles checks it.
   */
  #hasRepeatedTransactions(id: number): boolean {
    if (this.targets.get(id) !== 'apache') return false
    // An earlier process of the member may have written the line, and each process has a log of its own.
    const logs = dirname(this.process(id).logPath)
    return readdirSync(logs).some((name) => readFileSync(join(logs, name), 'utf8').includes('because "pif" is null'))
  }

  #whatLedToMismatch(id: number): string {
    const lines = this.process(id).log().split('\n')
    const first = lines.findIndex((line) => /digests are not matching|digest mismatch/i.test(line))
    const before = lines.slice(0, first < 0 ? lines.length : first + 1)
    const said = before.filter((line) => /digest|snapshot|replayed|leader|truncat|diff/i.test(line)).slice(-20)
    return `--- server ${id}\n${said.join('\n')}`
  }

  /** Returns a number of `mntr` as soon as the server serves. On a busy machine it may have lost the others a moment ago. */
  async metric(id: number, name: string): Promise<number> {
    const text = await this.eventually(`server ${id} serves`, async () => {
      if ((await this.mode(id)) === null) return null
      const answer = await fourLetterWord(this.portsOf(id).client, 'mntr')
      return answer.includes('not currently serving') ? null : answer
    })
    const value = metricIn(text, name)
    if (value !== undefined) return Number(value)
    throw new Error(`server ${id} does not report ${name}:\n${text.slice(0, 300)}\n${this.process(id).log().slice(-3000)}`)
  }

  /** Kills all processes and removes their files. */
  async [Symbol.asyncDispose](): Promise<void> {
    for (const client of this.#clients) client.destroy()
    for (const server of this.#processes.values()) server.thaw()
    await Promise.all([...this.#processes.values()].map((server) => server.kill()))
    rmSync(this.directory, { recursive: true, force: true })
    directories.delete(this.directory)
    for (const { quorum, election, client } of this.ports.values())
      for (const port of [quorum, election, client]) releasePort(port)
  }
}

function metricIn(mntr: string, name: string): string | undefined {
  return new RegExp(`^zk_${name}\t(.*)$`, 'm').exec(mntr)?.[1]
}

function firstDifference(ids: readonly number[], trees: readonly (readonly DumpedNode[])[]): string {
  const [first = [], ...others] = trees
  const expected = new Map(first.map((node) => [node.path, nodeText(node)]))
  for (const [index, other] of others.entries()) {
    const who = `server ${ids[index + 1]} against server ${ids[0]}`
    for (const node of other) {
      const text = expected.get(node.path)
      if (text !== nodeText(node)) return `${who}: ${node.path}: ${nodeText(node)} against ${text ?? 'no such node'}`
    }
    const paths = new Set(other.map(({ path }) => path))
    const missing = first.find(({ path }) => !paths.has(path))
    if (missing !== undefined) return `${who}: ${missing.path} is missing`
  }
  return ''
}

function nodeText(node: DumpedNode): string {
  return JSON.stringify(node, (_key, value: unknown) => (typeof value === 'bigint' ? value.toString() : value))
}
