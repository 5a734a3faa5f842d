import { type Logger, silentLogger } from '@tskeeper/server'
import type { Machine } from '../../packages/simulator/src/world/machine.ts'
import { type ServerNode, serverAddress } from '../../packages/simulator/src/world/server-node.ts'
import type { VirtualNetwork } from '../../packages/simulator/src/world/virtual-network.ts'
import { World } from '../../packages/simulator/src/world/world.ts'
import { RawClient, type Request } from './raw-client.ts'
import { createVirtualServers, type VirtualServersOptions } from './virtual-servers.ts'

const SERVER_IDS = [1, 2, 3]
/** A packet takes half a millisecond. So after this time a request has reached every server that needs it. */
export const ARRIVAL_MS = 5
/** The shortest time of a write while the disks are slow. */
const SYNC_MS = 50

type PerServerProperties = NonNullable<VirtualServersOptions['perServerProperties']>

/** Three voters, one of which leads, and perhaps observers. */
export class ThreeVoterEnsemble {
  readonly world: World = new World(1)
  readonly nodes: readonly ServerNode[]
  readonly network: VirtualNetwork
  /** The leading server, 0 for none, and the number of followers. */
  leaderId = 0
  private followerCount = 0
  /** The lines of level info from all servers. */
  readonly log: string[] = []
  readonly warnings: string[] = []
  readonly errors: string[] = []
  /** The machine of the clients. */
  readonly machine: Machine

  private constructor(
    properties: Readonly<Record<string, string>>,
    observerCount: number,
    perServerProperties: PerServerProperties,
  ) {
    const placed = createVirtualServers(this.world, SERVER_IDS.length + observerCount, {
      properties,
      perServerProperties,
      observerCount,
      loggerOf: (id) => this.loggerOf(id),
    })
    this.network = placed.network
    this.nodes = placed.nodes
    this.machine = placed.clientMachine
    Object.assign(this.network.weather, { latencyMinMs: 0.5, latencyMaxMs: 0.5, splitRate: 0 })
  }

  /** Server 1 starts `firstLateMs` after the others. */
  static async start(
    settings: Readonly<Record<string, string>> = {},
    observerCount = 0,
    firstLateMs = 0,
    overrides: PerServerProperties = {},
  ): Promise<ThreeVoterEnsemble> {
    const ensemble = new ThreeVoterEnsemble(settings, observerCount, overrides)
    for (const node of ensemble.nodes) ensemble.world.after(node.id === 1 ? firstLateMs : 0, () => node.start())
    await ensemble.until(() => ensemble.leaderId > 0 && ensemble.followerCount === 2)
    return ensemble
  }

  private loggerOf(id: number): Logger {
    const info = (message: string): void => {
      this.log.push(message)
      if (message.startsWith('LEADING in epoch')) this.leaderId = id
      if (message.startsWith('FOLLOWING in epoch')) this.followerCount++
    }
    const warn = (message: string): void => void this.warnings.push(message)
    return { ...silentLogger, info, warn, error: (message) => void this.errors.push(message) }
  }

  get followerIds(): readonly [number, number] {
    const [one = 0, other = 0] = SERVER_IDS.filter((id) => id !== this.leaderId)
    return [one, other]
  }

  node(id: number): ServerNode {
    return this.nodes.at(id - 1) as ServerNode
  }

  /** Makes all disks slow, except that of server `fastId`. */
  slowDown(syncMs: number = SYNC_MS, fastId = 0): void {
    for (const { disk, id } of this.nodes) if (id !== fastId) Object.assign(disk.pace, { syncMinMs: syncMs, syncMaxMs: syncMs })
  }

  /** The follower loses its leader for a moment and follows it again. */
  async followAgain(id: number): Promise<void> {
    const count = this.followerCount
    this.network.reset(serverAddress(id), serverAddress(this.leaderId))
    await this.until(() => this.followerCount > count)
  }

  async until(isDone: () => boolean): Promise<void> {
    if (!(await this.world.runUntil(this.world.nowMs + 20_000, isDone)))
      throw new Error('timed out waiting until the condition holds')
  }

  async pass(durationMs: number): Promise<void> {
    await this.world.runUntil(this.world.nowMs + durationMs)
  }

  /** A connection that asks for this session, 0 for a new one, and sends these requests together with it. */
  connect(serverId: number, sessionId: bigint, ...requests: readonly Request[]): RawClient {
    return new RawClient(this.network, this.machine, serverId, sessionId, requests)
  }

  /** A client that has a session with this server. */
  async openSession(serverId: number, timeoutMs?: number): Promise<{ readonly old: RawClient; readonly sessionId: bigint }> {
    const old = new RawClient(this.network, this.machine, serverId, 0n, [], timeoutMs)
    await this.until(() => old.sessionId !== null)
    return { old, sessionId: old.sessionId ?? 0n }
  }
}
