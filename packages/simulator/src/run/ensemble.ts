// Creates the servers of a run.

import type { Logger, Runtime } from '@tskeeper/server'
import { memoryReserveOf } from '@tskeeper/server/internals'
import { INIT_LIMIT, SYNC_LIMIT } from '../scenario/base-settings.ts'
import { hasOperation, type Scenario } from '../scenario/scenario.ts'
import { CLIENT_PORT, ServerNode, serverAddress } from '../world/server-node.ts'
import type { VirtualNetwork } from '../world/virtual-network.ts'
import type { World } from '../world/world.ts'
import { RECENT_CHANGES_PAGE_KIB } from './small-limits.ts'

export const QUORUM_PORT = 2888
export const ELECTION_PORT = 3888
const ORACLE_PATH = '/oracle'
const ENSEMBLE_AUTH_PROVIDER = 'org.apache.zookeeper.server.auth.EnsembleAuthenticationProvider'
const OBSERVER_MASTER_PORT = 2191
/** A memory limit so small that the in-memory window holds only about ten committed transactions. */
const MEMORY_LIMIT_BYTES = 128 * 1024
/** Makes the reaper check often but delete slowly, so that clients can act between two deletions. */
const QUICK_REAPER: readonly (readonly [string, string])[] = [
  ['znode.container.checkIntervalMs', '150'],
  ['znode.container.maxPerMinute', '1000'],
]

/** The scenario's own ensemble, or the one beside it. */
export type EnsembleName = 'main' | 'neighbour'

export class Ensemble {
  readonly name: EnsembleName
  readonly nodes: readonly ServerNode[]
  /** The ids of the servers that are at their memory limit. */
  readonly outOfMemory: Set<number> = new Set()
  private readonly scenario: Scenario
  private readonly byName: ReadonlyMap<string, ServerNode>

  constructor(
    world: World,
    network: VirtualNetwork,
    scenario: Scenario,
    loggerOf: (server: string) => Logger,
    name: EnsembleName = 'main',
  ) {
    this.name = name
    this.scenario = scenario
    const count = scenario.voterCount + scenario.observerCount
    const properties = new Map([...serverProperties(scenario, name), ...rareProperties(scenario)])
    if (this.authName !== null) properties.set('ensembleAuthName', this.authName).set('authProvider.1', ENSEMBLE_AUTH_PROVIDER)
    const { closingServer, freeMemoryBytes, linkBytesPerMs, favouredServer } = scenario.settings ?? {}
    const systemProperties = new Map([
      ['zookeeper.forceSnapshotSync', String(scenario.isSnapshotForced)],
      // Skip ACL checks where a super user would be needed, to reconfigure or to write below a restricted root: simulations have none.
      ['zookeeper.skipACL', scenario.isReconfigEnabled || scenario.closedRoots !== undefined ? 'yes' : 'no'],
      ['zookeeper.enforceQuota', 'true'],
      ['readonlymode.enabled', String(scenario.traits.isReadOnlyServed)],
      ...(scenario.traits.isReaperQuick ? QUICK_REAPER : []),
    ])
    this.nodes = Array.from({ length: count }, (_, index) => {
      const id = index + 1
      const own = new Map(properties)
      if (id > scenario.voterCount) own.set('peerType', 'observer')
      if (id === closingServer) own.set('keepConnections', 'false')
      const requestBytesMax = scenario.traits.requestBytesMax?.[index]
      if (requestBytesMax !== undefined) own.set('jute.maxbuffer', String(requestBytesMax))
      const machineName = `${name === 'main' ? 'server' : name} ${id}`
      const logger = loggerOf(machineName)
      const node = new ServerNode(world, network, {
        id,
        name: machineName,
        properties: own,
        systemProperties,
        hasConfigFile: scenario.isReconfigEnabled,
        hasId: count > 1,
        areLogsApart: scenario.traits.areLogsApart,
        hasFanOut: scenario.traits.areEventsShared && scenario.traits.threadCount === 0,
        logger,
      })
      if (scenario.neighbour !== undefined) network.pool.add(network, node.machine, this.hostOf(id))
      node.machine.clockRate = scenario.clockRates[index] ?? 1
      if (freeMemoryBytes !== undefined)
        node.runtimeExtras = simulatedMemoryMeter(() => (this.outOfMemory.has(id) ? 0 : freeMemoryBytes))
      return node
    })
    if (favouredServer !== undefined) this.node(favouredServer).putFile('/', ORACLE_PATH, '1\n')
    this.byName = new Map(this.nodes.map((node) => [node.machine.name, node]))
    const addresses = this.nodes.map(({ machine }) => machine.address)
    if (linkBytesPerMs !== undefined) network.narrowAmong(addresses, linkBytesPerMs)
  }

  get connectString(): string {
    return this.nodes.map((node) => `${node.machine.address}:${CLIENT_PORT}`).join(',')
  }

  /** The name with which clients ask for this ensemble; null if it has none. */
  get authName(): string | null {
    return this.scenario.neighbour?.areEnsemblesNamed === true ? this.name : null
  }

  get hasOracle(): boolean {
    return this.scenario.settings?.favouredServer !== undefined
  }

  hostOf(id: number): string {
    return memberHost(this.scenario, this.name, id)
  }

  node(id: number): ServerNode {
    return this.nodes[id - 1] as ServerNode
  }

  named(name: string): ServerNode | null {
    return this.byName.get(name) ?? null
  }
}

function serverProperties(scenario: Scenario, name: EnsembleName): Map<string, string> {
  const { voterCount, observerCount, snapCount, isReconfigEnabled, traits } = scenario
  const properties = new Map([
    ['tickTime', String(traits.tickMs)],
    ['maxSessionTimeout', String(Math.max(20 * traits.tickMs, traits.sessionTimeoutMs))],
    ['initLimit', String(INIT_LIMIT)],
    ['syncLimit', String(scenario.settings?.syncLimit ?? SYNC_LIMIT)],
    ['admin.enableServer', 'false'],
    ['preAllocSize', '16'],
    ['snapCount', String(snapCount)],
    ['reconfigEnabled', String(isReconfigEnabled)],
    ['standaloneEnabled', String(voterCount === 1)],
    ['extendedTypesEnabled', 'true'],
    ['ioThreads', String(traits.threadCount)],
    ['localSessionsEnabled', String(traits.areSessionsLocal)],
    ['localSessionsUpgradingEnabled', String(traits.areSessionsLocal)],
  ])
  if (traits.recentPageCount !== null)
    properties.set('history.resumeSizeInKb', String(traits.recentPageCount * RECENT_CHANGES_PAGE_KIB))
  if (hasOperation(scenario, 'keeper-burst')) properties.set('keeper.extensions', 'true')
  if (traits.hasObserverMasters) properties.set('observerMasterPort', String(OBSERVER_MASTER_PORT))
  for (const [index, group] of (traits.hierarchy?.groups ?? []).entries()) properties.set(`group.${index + 1}`, group.join(':'))
  for (const [index, weight] of (traits.hierarchy?.weights ?? []).entries()) properties.set(`weight.${index + 1}`, String(weight))
  const count = voterCount + observerCount
  for (let id = 1; count > 1 && id <= count; id++) {
    properties.set(
      `server.${id}`,
      serverConfigLine(id, id > voterCount ? 'observer' : 'participant', memberHost(scenario, name, id)),
    )
  }
  return properties
}

function rareProperties({ settings = {} }: Scenario): Map<string, string> {
  const properties = new Map<string, string>()
  if (settings.outstandingLimit !== undefined) properties.set('globalOutstandingLimit', String(settings.outstandingLimit))
  if (settings.throttleLimit !== undefined) properties.set('requestThrottleLimit', String(settings.throttleLimit))
  if (settings.freeMemoryBytes !== undefined) properties.set('memoryLimit', String(MEMORY_LIMIT_BYTES))
  if (settings.isAudited === true) properties.set('audit.enable', 'true').set('log.dir', '/audit')
  if (settings.minSessionTimeoutMs !== undefined) properties.set('minSessionTimeout', String(settings.minSessionTimeoutMs))
  if (settings.isFailoverSlow === true) properties.set('leader.silenceLimitMs', '0')
  if (settings.isPurged === true) properties.set('autopurge.purgeInterval', '1s').set('history.retain', '0')
  if (settings.areObserversUnlogged === true) properties.set('syncEnabled', 'false')
  if (settings.initializesAtMs !== undefined) properties.set('db.autocreate', 'false')
  if (settings.favouredServer !== undefined) properties.set('oraclePath', ORACLE_PATH)
  if (settings.isLogPreferred === true) properties.set('snapshotSizeFactor', '0')
  if (settings.isLeaderIdle === true) properties.set('leaderServes', 'no')
  return properties
}

export function simulatedMemoryMeter(freeBytes: () => number): Pick<Runtime, 'memory'> {
  const limitBytes = MEMORY_LIMIT_BYTES
  const dataBytesMax = limitBytes - memoryReserveOf(limitBytes)
  return { memory: { read: () => ({ usedBytes: dataBytesMax - freeBytes(), limitBytes, limitedBy: 'memoryLimit' }) } }
}

/** The host in the member's line. Only members with a neighbour have names. */
export function memberHost({ neighbour }: Scenario, ensemble: EnsembleName, id: number): string {
  if (neighbour === undefined) return serverAddress(id)
  return neighbour.hasSameNames ? `zk${id}` : `zk${id}.${ensemble}`
}

/** The server's line in the configuration, without its key. */
export function serverConfigLine(id: number, role: 'participant' | 'observer', host: string = serverAddress(id)): string {
  return `${host}:${QUORUM_PORT}:${ELECTION_PORT}:${role};${CLIENT_PORT}`
}
