// Three servers in virtual time, and machines for the instances of a program.

import { type ClientOptions, silentLogger, ZooKeeper } from '@tskeeper/client'
import { Machine } from '../../../packages/simulator/src/world/machine.ts'
import { machineClientRuntime } from '../../../packages/simulator/src/world/machine-client-runtime.ts'
import { type ServerNode, serverAddress } from '../../../packages/simulator/src/world/server-node.ts'
import type { VirtualNetwork } from '../../../packages/simulator/src/world/virtual-network.ts'
import { World } from '../../../packages/simulator/src/world/world.ts'
import { createVirtualServers } from '../virtual-servers.ts'

export const SESSION_MS = 1_000

export class JobCluster {
  readonly world: World
  readonly network: VirtualNetwork
  readonly nodes: readonly ServerNode[]
  /** The servers that became the leader, in order. */
  readonly leaders: ServerNode[] = []
  /** The errors that the clients have logged. */
  readonly errors: string[] = []
  private machineCount = 0
  private readonly sessionMs: number

  constructor(seed: number, sessionMs = SESSION_MS) {
    this.sessionMs = sessionMs
    this.world = new World(seed)
    const loggerOf = (id: number) => ({
      ...silentLogger,
      info: (message: string) => message.startsWith('LEADING in epoch') && this.leaders.push(this.nodes.at(id - 1) as ServerNode),
    })
    const properties = { maxSessionTimeout: String(2 * sessionMs) }
    ;({ network: this.network, nodes: this.nodes } = createVirtualServers(this.world, 3, { loggerOf, properties }))
    for (const node of this.nodes) this.world.after(0, () => node.start())
  }

  /** A machine whose wall clock is wrong by `wallOffsetMs`. */
  addMachine(wallOffsetMs = 0): Machine {
    const machine = new Machine(this.world, `instance ${++this.machineCount}`, `10.0.2.${this.machineCount}`)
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
    program(zk).catch((error: unknown) => this.world.fail(error))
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
