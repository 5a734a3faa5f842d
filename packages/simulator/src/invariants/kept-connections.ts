// Checks that a member closes a session's connection only for one of the documented reasons. Most of them are facts that the simulator can
// see for itself. For the others the server must name the reason, and the reason must be possible.

import { LEADERLESS_MS } from '@tskeeper/server/internals'
import type { Scenario } from '../scenario/scenario.ts'
import type { ServerNode } from '../world/server-node.ts'
import type { World } from '../world/world.ts'
import type { NodeHistory } from './node-history.ts'
import { Violation } from './violation.ts'

/** The fastest clock of a server, compared with virtual time. */
const CLOCK_RATE_MAX = 1.02

/** What the check knows about one client connection. */
export class ConnectionFacts {
  readonly node: ServerNode
  readonly openedMs: number
  /** The session of a connection that the server has accepted. Null before that, and in read-only mode. */
  sessionId: bigint | null = null
  closedMs: number = Number.POSITIVE_INFINITY
  claimedReason: string | null = null

  constructor(node: ServerNode, openedMs: number) {
    this.node = node
    this.openedMs = openedMs
  }
}

export class KeptConnections {
  private readonly world: World
  private readonly scenario: Scenario
  private readonly nodes: NodeHistory
  private readonly byClientPort = new Map<number, ConnectionFacts>()
  /** For each session, the connections that have asked to resume it. */
  private readonly resumptions = new Map<bigint, ConnectionFacts[]>()
  /** The time at which each server last began to serve. */
  private readonly servingMs = new Map<string, number>()

  constructor(world: World, scenario: Scenario, nodes: NodeHistory) {
    this.world = world
    this.scenario = scenario
    this.nodes = nodes
  }

  opened(node: ServerNode, clientPort: number): ConnectionFacts {
    const connection = new ConnectionFacts(node, this.world.nowMs)
    this.byClientPort.set(clientPort, connection)
    return connection
  }

  asksToResume(connection: ConnectionFacts, sessionId: bigint): void {
    this.resumptions.set(sessionId, [...(this.resumptions.get(sessionId) ?? []), connection])
  }

  serving(server: string): void {
    this.servingMs.set(server, this.world.nowMs)
  }

  claimed(clientPort: number, reason: string): void {
    const connection = this.byClientPort.get(clientPort)
    if (connection !== undefined) connection.claimedReason ??= this.isPossible(connection, reason) ? reason : `${reason}, wrongly`
  }

  private isPossible({ node }: ConnectionFacts, reason: string): boolean {
    const { traits, mustKeepConnections } = this.scenario
    const servedForMs = this.world.nowMs - (this.servingMs.get(node.machine.name) ?? 0)
    if (mustKeepConnections === true) return false
    if (reason === 'leaderless') return servedForMs * CLOCK_RATE_MAX >= LEADERLESS_MS
    if (reason === 'opening' || reason === 'local') return traits.areSessionsLocal
    if (reason === 'master') return traits.hasObserverMasters
    if (reason === 'readOnly') return traits.isReadOnlyServed
    // A leader that has just started does not know whether the leaders before it have logged resumptions.
    return ['expiring', 'replaced', 'unlogged', 'refused', 'silent'].includes(reason)
  }

  closed(connection: ConnectionFacts): void {
    connection.closedMs = this.world.nowMs
  }

  /** The server closes the connection. */
  closes(connection: ConnectionFacts): void {
    const { node, sessionId, claimedReason } = connection
    const { voterCount, traits } = this.scenario
    // A standalone server also closes its connections for a restore.
    if (voterCount === 1 || traits.growsAtMs !== null) return
    if (sessionId === null || node.isStopping || !this.nodes.isAlive(sessionId) || this.mayHaveMoved(connection, sessionId))
      return
    if (claimedReason !== null && !claimedReason.endsWith('wrongly')) return
    const { incarnation, name } = node.machine
    // A server that fails closes its connections, and exits in the same event.
    this.world.after(0, () => {
      if (!incarnation.isAlive) return
      const what = `${name} closes the connection of the session ${BigInt.asUintN(64, sessionId).toString(16)}`
      this.world.fail(new Violation('connections are kept', `${what}; its reason: ${claimedReason ?? 'none'}`))
    })
  }

  private mayHaveMoved(connection: ConnectionFacts, sessionId: bigint): boolean {
    const others = (this.resumptions.get(sessionId) ?? []).filter((other) => other !== connection)
    // An unanswered request to resume the session can reach the leader at any later time.
    return others.some((other) => other.sessionId === null || other.closedMs >= connection.openedMs)
  }
}
