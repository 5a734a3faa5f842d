// A real server in virtual time, its operator, and programs whose timers, listeners and logs are counted.

import { getEventListeners } from 'node:events'
import {
  type ClientOptions,
  decodeText,
  encodeText,
  isZooKeeperError,
  OPEN_ACL,
  Perm,
  READ_ACL,
  type Stat,
  silentLogger,
  type Timers,
  ZooKeeper,
} from '@tskeeper/client'
import { WITHOUT_PIN } from '../../../packages/cli/src/subtree/pin-options.ts'
import { simulatedMemoryMeter } from '../../../packages/simulator/src/run/ensemble.ts'
import { Machine } from '../../../packages/simulator/src/world/machine.ts'
import { machineClientRuntime } from '../../../packages/simulator/src/world/machine-client-runtime.ts'
import { CLIENT_PORT, type ServerNode, serverAddress } from '../../../packages/simulator/src/world/server-node.ts'
import type { VirtualNetwork } from '../../../packages/simulator/src/world/virtual-network.ts'
import { World } from '../../../packages/simulator/src/world/world.ts'
import { type RoleContext, sleep, TOP } from '../../support/recipe-table/roles.ts'
import { createVirtualServers } from '../virtual-servers.ts'
import { FaultyLink } from './faulty-link.ts'

export const SESSION_MS = 1_000
const ADDRESS = `${serverAddress(1)}:${CLIENT_PORT}`
const QUOTA = `/zookeeper/quota${TOP}`
const WAIT_TIMEOUT_MS = 120_000
/** The server's free memory. With little, it is quickly filled, and has no room for a queue's index, so clients use the fallback. */
const FREE_BYTES = { leader: 64 << 20, fallback: 3_000 }

export type QueueRoute = keyof typeof FREE_BYTES
export const QUEUE_ROUTES: readonly QueueRoute[] = ['leader', 'fallback']

export interface Settings extends Pick<ClientOptions, 'renewSession' | 'retryWrites' | 'sessionTimeoutMs'> {
  /** The logger and the listeners always throw, and handlers do so at every other call. */
  readonly throws?: boolean
}

export class RecipeFixture {
  readonly world: World
  readonly network: VirtualNetwork
  readonly operator: ZooKeeper
  readonly machine: Machine
  private isMemoryFull = false
  private readonly node: ServerNode
  private readonly operatorAddress: string
  private readonly programs: Program[] = []
  private deadlineMs = 0
  private machineCount = 0

  constructor(seed = 1, route: QueueRoute = 'fallback') {
    this.world = new World(seed)
    const { network, nodes, clientMachine } = createVirtualServers(this.world, 1, {
      properties: { tickTime: '200', maxSessionTimeout: '60000', enforceQuota: 'true', '4lw.commands.whitelist': 'mntr' },
    })
    this.network = network
    this.node = nodes.at(0) as ServerNode
    this.node.isAlone = true
    this.node.runtimeExtras = simulatedMemoryMeter(() => (this.isMemoryFull ? 0 : FREE_BYTES[route]))
    this.world.after(0, () => this.node.start())
    this.operatorAddress = clientMachine.address
    this.operator = new ZooKeeper(ADDRESS, { runtime: machineClientRuntime(clientMachine, network), logger: silentLogger })
    this.machine = this.addMachine()
  }

  /** For a program that is killed or paused alone. */
  addMachine(): Machine {
    const machine = new Machine(this.world, `programs ${++this.machineCount}`, `10.0.2.${this.machineCount}`)
    machine.boot()
    this.network.addMachine(machine)
    return machine
  }

  /** Runs `task` on an empty tree, after closing the programs of the previous run. */
  async run<T>(task: () => Promise<T>): Promise<T> {
    let isDone = false
    const result = this.clear().then(task)
    void Promise.allSettled([result]).then(() => (isDone = true))
    this.recordPassedStep()
    await this.world.runUntil(Number.POSITIVE_INFINITY, () => isDone || this.world.nowMs > this.deadlineMs)
    if (!isDone) throw new Error('a call hangs')
    return result
  }

  /** Gives a long run more time. */
  recordPassedStep(): void {
    this.deadlineMs = this.world.nowMs + WAIT_TIMEOUT_MS
  }

  private async clear(): Promise<void> {
    this.world.afterEvent = () => {}
    await this.operator.connect()
    await Promise.all(this.programs.splice(0).map(({ zk }) => zk.close()))
    await this.operator.delete(TOP, { recursive: true, missingOk: true })
    await this.operator.create(TOP)
  }

  async start(settings: Settings = {}, machine: Machine = this.machine): Promise<Program> {
    const program = new Program(this, settings, machine)
    this.programs.push(program)
    await program.zk.connect()
    return program
  }

  pass(durationMs: number): Promise<void> {
    return sleep(this.operator, durationMs)
  }

  async nodes(path: string = TOP): Promise<(readonly [string, Stat])[]> {
    const found = await this.operator.childrenWithStat(path).catch(unlessGone)
    if (found === null) return []
    return [[path, found.stat], ...(await Promise.all(found.children.map((name) => this.nodes(`${path}/${name}`)))).flat()]
  }

  async nodesOf({ zk }: Program): Promise<(readonly [string, Stat])[]> {
    return (await this.nodes()).filter(([, { ephemeralOwner }]) => ephemeralOwner !== 0n && ephemeralOwner === zk.sessionId)
  }

  /** Deletes a program's ephemeral nodes. */
  async evict(program: Program): Promise<void> {
    await Promise.all((await this.nodesOf(program)).map(([path]) => this.operator.delete(path, { missingOk: true })))
  }

  async allowWrites(isAllowed: boolean): Promise<void> {
    const acl = isAllowed ? OPEN_ACL : [...READ_ACL, { scheme: 'ip', id: this.operatorAddress, perms: Perm.all }]
    await Promise.all((await this.nodes()).map(([path]) => this.operator.setAcl(path, acl, WITHOUT_PIN).catch(unlessGone)))
  }

  /** Sets a hard quota. -1 means no limit. */
  async setQuota(count: number, bytes: number): Promise<void> {
    const limits = `count=-1,bytes=-1=;countHardLimit=${count};byteHardLimit=${bytes}`
    await this.operator.create(`${QUOTA}/zookeeper_limits`, limits, { withParents: true })
    await this.operator.create(`${QUOTA}/zookeeper_stats`, 'count=0,bytes=0')
  }

  /** Lets the server reach its memory limit, and uses up the free places of its tree. */
  async fillMemory(): Promise<void> {
    this.isMemoryFull = true
    const create = (size = 0): Promise<string> =>
      this.operator.create(`${TOP}/ballast-`, new Uint8Array(size), { mode: 'persistent-sequential' })
    // The server measures its memory only after some megabytes.
    for (let path: string | null = ''; path !== null;) path = await create(256 << 10).catch(() => null)
    for (let isFull = false; !isFull;) {
      isFull = (await Promise.allSettled(Array.from({ length: 100 }, () => create()))).some(({ status }) => status === 'rejected')
    }
  }

  removeQuota(): Promise<void> {
    return this.operator.delete(QUOTA, { recursive: true })
  }

  async watchCount(): Promise<number> {
    let text = ''
    await new Promise((onClose) => {
      const target = { address: serverAddress(1), host: serverAddress(1), port: CLIENT_PORT, tls: null }
      const connection = this.operator.runtime.transport.connect(target, {
        onOpen: () => connection.write(encodeText('mntr'), 4),
        onData: (bytes, _, length) => (text += decodeText(bytes.subarray(0, length))),
        onDrain: () => {},
        onClose,
      })
    })
    const count = /^zk_watch_count\t(\d+)$/m.exec(text)?.[1]
    if (count === undefined) throw new Error(`mntr has no watch count: ${text}`)
    return Number(count)
  }
}

function unlessGone(error: unknown): null {
  if (!isZooKeeperError(error, 'NO_NODE')) throw error
  return null
}

/** Values that cannot be turned into text or JSON, or that look like no error at all. */
function oddValue(index: number): unknown {
  const circular = new Error('circular')
  circular.cause = circular
  const { proxy, revoke } = Proxy.revocable({}, {})
  revoke()
  return [circular, Object.create(null), undefined, Symbol('odd'), proxy, null][index % 6]
}

export class Program {
  readonly zk: ZooKeeper
  readonly link: FaultyLink
  readonly stage: RoleContext
  /** The warnings and errors. */
  readonly log: string[] = []
  private readonly timers = new Set<unknown>()
  private readonly listeners = new Set<unknown>()

  constructor(lab: RecipeFixture, { throws = false, ...options }: Settings, machine: Machine) {
    const runtime = machineClientRuntime(machine, lab.network)
    const fail = (): void => {
      if (throws) throw oddValue(lab.machine.random.next32())
    }
    const recordEvent = (message: string): void => {
      this.log.push(message)
      fail()
    }
    this.link = new FaultyLink(lab.world, runtime.transport)
    this.zk = new ZooKeeper(ADDRESS, {
      ...options,
      runtime: { ...runtime, transport: this.link, timers: this.counted(runtime.timers) },
      logger: { ...silentLogger, debug: fail, info: fail, warn: recordEvent, error: recordEvent },
      sessionTimeoutMs: options.sessionTimeoutMs ?? SESSION_MS,
    })
    this.zk.on('state', fail)
    this.zk.on('suspect', fail)
    this.countListeners()
    let calls = 0
    const wait = { signal: new AbortController().signal, deadlineMs: 15 * SESSION_MS }
    this.stage = { zk: this.zk, other: lab.operator, wait, stumble: () => void (calls++ % 2 === 0 && fail()) }
  }

  get held(): { timers: number; listeners: number } {
    return {
      timers: this.timers.size,
      listeners: this.listeners.size + getEventListeners(this.stage.wait.signal, 'abort').length,
    }
  }

  private counted(timers: Timers): Timers {
    return {
      soon: (callback) => timers.soon(callback),
      after: (delayMs, callback) => {
        const timer = timers.after(delayMs, () => {
          this.timers.delete(timer)
          callback()
        })
        this.timers.add(timer)
        return { cancel: () => void (this.timers.delete(timer) && timer.cancel()) }
      },
    }
  }

  private countListeners(): void {
    const on = this.zk.on.bind(this.zk)
    Reflect.set(this.zk, 'on', (...args: Parameters<typeof on>) => {
      const stop = on(...args)
      this.listeners.add(stop)
      return () => void (this.listeners.delete(stop) && stop())
    })
  }
}
