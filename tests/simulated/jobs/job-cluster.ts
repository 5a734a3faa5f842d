// Three servers in virtual time, and machines for the instances of a program.

import { type ClientOptions, silentLogger, ZooKeeper } from '@tskeeper/client'
import { Replica } from '@tskeeper/server/internals'
import { onTestFinished } from 'vitest'
import { patchMethod } from '../../../packages/simulator/src/probe/patch-method.ts'
import { Machine } from '../../../packages/simulator/src/world/machine.ts'
import { machineClientRuntime } from '../../../packages/simulator/src/world/machine-client-runtime.ts'
import { type ServerNode, serverAddress } from '../../../packages/simulator/src/world/server-node.ts'
import type { VirtualNetwork } from '../../../packages/simulator/src/world/virtual-network.ts'
import { World } from '../../../packages/simulator/src/world/world.ts'
import { withQueueFallback } from '../../support/queue-fallback.ts'
import { createVirtualServers } from '../virtual-servers.ts'

export const SESSION_MS = 1_000

/** Who chooses a queue's jobs and looks its keys up: the leader, or the clients, as with Apache's servers. */
export const ROUTES = ['leader', 'fallback'] as const
/** `mixed`: every second machine uses the fallback. `changing leaders`: every second leader lacks the extension for queues. */
export const ALL_ROUTES = [...ROUTES, 'mixed', 'changing leaders'] as const
export type Route = (typeof ALL_ROUTES)[number]

export interface ClusterOptions {
  readonly sessionMs?: number
  readonly route?: Route
  readonly serverCount?: number
  /** More lines of zoo.cfg. */
  readonly properties?: Readonly<Record<string, string>>
}

export class JobCluster {
  readonly world: World
  readonly network: VirtualNetwork
  readonly nodes: readonly ServerNode[]
  /** The servers that became the leader, in order. */
  readonly leaders: ServerNode[] = []
  /** The errors that the clients have logged. */
  readonly errors: string[] = []
  readonly onFallback = new Set<Machine>()
  private machineCount = 0
  private readonly sessionMs: number
  private readonly route: Route

  constructor(seed: number, { sessionMs = SESSION_MS, route = 'leader', serverCount = 3, ...more }: ClusterOptions = {}) {
    this.route = route
    this.sessionMs = sessionMs
    this.world = new World(seed)
    const loggerOf = (id: number) => ({
      ...silentLogger,
      info: (message: string) => message.startsWith('LEADING in epoch') && this.leaders.push(this.nodes.at(id - 1) as ServerNode),
    })
    const properties = { maxSessionTimeout: String(2 * sessionMs), ...more.properties }
    ;({ network: this.network, nodes: this.nodes } = createVirtualServers(this.world, serverCount, { loggerOf, properties }))
    for (const node of this.nodes) node.isAlone = serverCount === 1
    for (const node of this.nodes) this.world.after(0, () => node.start())
    if (route === 'changing leaders') this.alternateLeaders()
  }

  /** The first leader has the extension. Members always have it, so their clients cannot know the leader's kind. */
  private alternateLeaders(): void {
    const { nodes } = this
    let count = 0
    const restore = patchMethod(Replica, 'newPreparer', (original) => {
      return function (this: Replica, ...args: unknown[]): unknown {
        const preparer = original.apply(this, args)
        const isOwn = nodes.some(({ server }) => Object(server).endpoints?.deps.replica === this)
        if (isOwn && ++count % 2 === 0) Object(preparer).options.rewriteMulti = undefined
        return preparer
      }
    })
    onTestFinished(restore)
  }

  /** A machine whose wall clock is wrong by `wallOffsetMs`. */
  addMachine(wallOffsetMs = 0): Machine {
    const number = ++this.machineCount
    const machine = new Machine(this.world, `instance ${number}`, `10.0.${2 + (number >> 8)}.${number & 255}`)
    if (this.route === 'fallback' || (this.route === 'mixed' && number % 2 === 0)) this.onFallback.add(machine)
    machine.wallOffsetMs = wallOffsetMs
    this.network.addMachine(machine)
    return machine
  }

  /** Starts a process with a client. If the program rejects, the run fails. */
  boot(machine: Machine, program: (zk: ZooKeeper) => Promise<unknown>, retryWrites = true, more: ClientOptions = {}): void {
    machine.boot()
    const zk = new ZooKeeper(this.nodes.map(({ id }) => `${serverAddress(id)}:2181`).join(','), {
      runtime: machineClientRuntime(machine, this.network),
      logger: { ...silentLogger, error: (message) => this.errors.push(message) },
      sessionTimeoutMs: this.sessionMs,
      renewSession: true,
      retryWrites,
      ...more,
    })
    if (this.onFallback.has(machine)) withQueueFallback(zk)
    program(zk).catch((error: unknown) => this.world.fail(error))
  }

  /** Adds this time to each round trip between the machine and the servers. */
  distance(machine: Machine, roundTripMs: number): void {
    for (const { id } of this.nodes) this.network.delay(machine.address, serverAddress(id), roundTripMs)
  }

  /** Each transaction then stays prepared for at least this long. */
  slowDisks(syncMs: number): void {
    for (const { disk } of this.nodes) Object.assign(disk.pace, { syncMinMs: syncMs, syncMaxMs: syncMs })
  }

  kill(machine: Machine): void {
    machine.kill()
    this.network.crashed(machine)
  }

  /** Kills, pauses or disconnects the machine, or kills or pauses the leader, for `durationMs`. `kind` is 0 to 5. */
  async disturb(machine: Machine, kind: number, durationMs: number, reboot: () => void): Promise<void> {
    const leader = this.leaders.at(-1)
    const servers = this.nodes.map(({ id }) => serverAddress(id))
    const cut = (): void => {
      for (const server of servers) this.network.cut(server, machine.address)
    }
    const faults: readonly (readonly [begin: () => unknown, end: () => unknown])[] = [
      [() => this.kill(machine), reboot],
      [() => machine.pause(), () => machine.resume()],
      [cut, () => this.network.mendAll()],
      [() => leader?.killProcess(), () => leader?.start()],
      [() => leader?.machine.pause(), () => leader?.machine.resume()],
      [cut, () => [...servers.map((server) => this.network.reset(server, machine.address)), this.network.mendAll()]],
    ]
    faults[kind]?.[0]()
    await this.pass(durationMs)
    faults[kind]?.[1]()
  }

  async pass(durationMs: number): Promise<void> {
    await this.world.runUntil(this.world.nowMs + durationMs)
  }
}
