// A machine with the real client, which runs a visitor's commands.

import { isZooKeeperError, type StateChange, type WatchEvent, ZooKeeper } from '@tskeeper/client'
import { asError } from '@tskeeper/protocol/basics'
import { type Lease, Lock } from '@tskeeper/recipes'
import { CLIENT_PORT, Machine, machineClientRuntime, serverAddress, type VirtualNetwork } from '@tskeeper/simulator'
import { parseCommand, type SandboxCommand } from './commands.ts'
import { runMaster, runWorker } from './master-worker.ts'

export const SESSION_TIMEOUT_MS = 6000

export interface CommandExecution {
  readonly line: string
  readonly beganMs: number
  endedMs: number | null
  /** Either `result` or `error` is set when the call has ended. */
  result: string | null
  error: string | null
}

export interface SandboxClientDeps {
  readonly network: VirtualNetwork
  readonly index: number
  /** The server that the client tries first. */
  readonly homeId: number
  readonly serverCount: number
  readonly recordEvent: (who: string, text: string) => void
}

export class SandboxClient {
  readonly letter: string
  readonly machine: Machine
  readonly calls: CommandExecution[] = []
  /** The changes of the connection's state, across restarts of the process. */
  readonly changes: (StateChange & { readonly atMs: number })[] = []
  zk: ZooKeeper | null = null
  /** The last lock that the client got. Its signal tells whether the client still believes that it holds it. */
  lease: Lease | null = null
  /** The client's role in a recipe, such as `master`. */
  part = ''
  /** Ends the latest wait for a lock. */
  private waiting = new AbortController()
  private readonly deps: SandboxClientDeps

  constructor(deps: SandboxClientDeps) {
    this.deps = deps
    this.letter = String.fromCharCode(65 + deps.index)
    this.machine = new Machine(deps.network.world, `client ${this.letter}`, `10.0.1.${deps.index + 1}`)
    deps.network.addMachine(this.machine)
  }

  start(): void {
    const { network, homeId, serverCount } = this.deps
    this.machine.boot()
    const all = Array.from({ length: serverCount }, (_, index) => serverAddress(index + 1))
    // The client picks a random server, but lessons need a known one. So the first DNS lookup returns only the server `homeId`.
    let lookups = 0
    const runtime = machineClientRuntime(this.machine, network)
    const zk = new ZooKeeper(`ensemble:${CLIENT_PORT}`, {
      sessionTimeoutMs: SESSION_TIMEOUT_MS,
      renewSession: true,
      // The lessons show what the servers do with an unanswered write, which a resent one would hide.
      retryWrites: false,
      runtime: { ...runtime, resolver: { resolve: (_, done) => done(null, lookups++ === 0 ? [serverAddress(homeId)] : all) } },
    })
    this.zk = zk
    zk.on('state', (change) => {
      const isResumed = change.previous === 'suspended'
      this.changes.push({ ...change, atMs: network.world.nowMs })
      if (change.state === 'connected') this.say(isResumed ? 'is connected again, with the same session' : 'has a new session')
      if (change.state === 'suspended') this.say('has lost its connection')
      if (change.state === 'expired') this.say('learns that its session has expired')
    })
    zk.connect().catch((error: unknown) => this.say(`cannot connect: ${asError(error).message}`))
  }

  killProcess(): void {
    this.machine.kill()
    this.deps.network.crashed(this.machine)
    Object.assign(this, { zk: null, lease: null, part: '' })
    for (const call of this.calls)
      if (call.endedMs === null) Object.assign(call, { endedMs: this.machine.world.nowMs, error: 'the client was killed' })
  }

  /** Runs a command line. If the client's process is paused, the command runs when it resumes. */
  type(line: string): void {
    const { zk, machine } = this
    if (zk === null) return this.say(`is down, and cannot run ${line}`)
    const call: CommandExecution = { line, beganMs: machine.world.nowMs, endedMs: null, result: null, error: null }
    this.calls.push(call)
    const end = (outcome: Partial<CommandExecution>): void => {
      Object.assign(call, outcome, { endedMs: machine.world.nowMs })
      this.say(`${line} → ${call.result ?? `fails: ${call.error}`}`)
    }
    const onError = (error: unknown): void => end({ error: errorText(error) })
    const begin = (): void => void this.execute(zk, parseCommand(line)).then((result) => end({ result }), onError)
    machine.deliver(machine.incarnation, begin)
  }

  private async execute(zk: ZooKeeper, { verb, flags, path, data }: SandboxCommand): Promise<string> {
    const options = flags.includes('-w') ? { watch: this.watcher } : {}
    const life = flags.includes('-e') ? 'ephemeral' : 'persistent'
    const mode = flags.includes('-s') ? (`${life}-sequential` as const) : life
    if (verb === 'create') return `created ${await zk.create(path, data, { mode })}`
    if (verb === 'get') return `"${(await zk.get(path, options)).text()}"`
    if (verb === 'set') return `version ${(await zk.set(path, data)).version}`
    if (verb === 'delete') return zk.delete(path).then(() => 'deleted')
    if (verb === 'ls') return `[${(await zk.children(path, options)).sort().join(', ')}]`
    if (verb === 'sync') return zk.sync(path).then(() => 'up to date')
    if (verb === 'unlock') return this.unlock()
    if (this.part !== '') {
      const remedy = this.part.endsWith(' lock') ? 'type unlock' : 'kill and start it'
      throw new Error(`this client is busy (${this.part}); ${remedy}, or use another one`)
    }
    return verb === 'lock' ? this.lock(zk, path) : this.launch(zk, verb === 'master' ? runMaster : runWorker)
  }

  private async unlock(): Promise<string> {
    if (this.part === 'wants lock') {
      this.waiting.abort()
      return 'no longer waits'
    }
    if (this.part !== 'holds lock' || this.lease === null) throw new Error('this client holds no lock')
    this.become('')
    return this.lease.release().then(() => 'released')
  }

  private async lock(zk: ZooKeeper, path: string): Promise<string> {
    // The constructor refuses an invalid path, so it runs before the client counts as busy.
    const lock = new Lock(zk, path)
    this.waiting = new AbortController()
    this.become('wants lock')
    const lease = await lock.acquire({ signal: this.waiting.signal }).finally(() => this.become(''))
    this.lease = lease
    this.become('holds lock')
    lease.signal.addEventListener('abort', () => {
      if (this.part !== 'holds lock') return
      this.become('')
      this.say('learns that it has lost the lock')
      // The session may survive the outage. Its node would then block the other clients for good.
      lease.release().catch((error: unknown) => this.say(`cannot release the lock: ${errorText(error)}`))
    })
    return `holds the lock, with token ${lease.fencingToken}`
  }

  private launch(zk: ZooKeeper, program: typeof runMaster): string {
    this.become('starting')
    program({ zk, name: this.letter, say: this.say, become: this.become }).catch((error: unknown) => {
      this.become('')
      this.say(`ends its program: ${errorText(error)}`)
    })
    return 'started'
  }

  private readonly become = (part: string): void => void (this.part = part)
  private readonly say = (text: string): void => this.deps.recordEvent(this.machine.name, text)

  private readonly watcher = (event: WatchEvent): void => {
    if (event.type === 'none') return
    this.say(`gets a watch event: ${event.path} ${event.type === 'children' ? 'has other children' : event.type}`)
  }
}

function errorText(error: unknown): string {
  return isZooKeeperError(error) && error.code !== 'BAD_ARGUMENTS' ? error.code : asError(error).message
}
