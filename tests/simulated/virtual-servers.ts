// The servers of one ensemble on machines of a virtual world, and a machine for their clients. No server has started.

import { type Logger, silentLogger } from '@tskeeper/server'
import { Machine } from '../../packages/simulator/src/world/machine.ts'
import { CLIENT_PORT, ServerNode, serverAddress } from '../../packages/simulator/src/world/server-node.ts'
import { VirtualNetwork } from '../../packages/simulator/src/world/virtual-network.ts'
import type { World } from '../../packages/simulator/src/world/world.ts'

export interface VirtualServersOptions {
  /** Lines of zoo.cfg, which may replace the defaults. */
  readonly properties?: Readonly<Record<string, string>>
  /** More lines for single servers, by id. */
  readonly perServerProperties?: Readonly<Record<number, Readonly<Record<string, string>>>>
  readonly systemProperties?: ReadonlyMap<string, string>
  readonly hasConfigFile?: boolean
  readonly loggerOf?: (id: number) => Logger
  /** The number of observers, which have the highest ids. */
  readonly observerCount?: number
}

export interface VirtualServers {
  readonly network: VirtualNetwork
  /** The servers. Their ids start with 1. */
  readonly nodes: readonly ServerNode[]
  readonly clientMachine: Machine
}

export function createVirtualServers(world: World, count: number, options: VirtualServersOptions = {}): VirtualServers {
  const { systemProperties = new Map<string, string>(), loggerOf = () => silentLogger, observerCount = 0 } = options
  const network = new VirtualNetwork(world)
  const ids = Array.from({ length: count }, (_, index) => index + 1)
  const properties = new Map(
    Object.entries({
      tickTime: '100',
      initLimit: '10',
      syncLimit: '5',
      'admin.enableServer': 'false',
      preAllocSize: '16',
      ...options.properties,
    }),
  )
  const { hasConfigFile = false } = options
  for (const id of ids) {
    const role = id > count - observerCount ? 'observer' : 'participant'
    properties.set(`server.${id}`, `${serverAddress(id)}:2888:3888:${role}${hasConfigFile ? `;${CLIENT_PORT}` : ''}`)
  }
  const common = { systemProperties, hasConfigFile, hasId: true }
  const nodes = ids.map((id) => {
    const own = new Map([...properties, ...Object.entries(options.perServerProperties?.[id] ?? {})])
    return new ServerNode(world, network, { ...common, properties: own, id, logger: loggerOf(id) })
  })
  const clientMachine = new Machine(world, 'client', '10.0.1.1')
  clientMachine.boot()
  network.addMachine(clientMachine)
  return { network, nodes, clientMachine }
}
