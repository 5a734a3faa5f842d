// Checks that a member closes a session's connection only for one of the documented reasons. Most of them are facts that the simulator can
// see for itself. For the others the server must name the reason, and the reason must be true (close-reason-checker.ts).

import type { Scenario } from '../scenario/scenario.ts'
import type { ServerNode } from '../world/server-node.ts'
import type { World } from '../world/world.ts'
import { CloseReasonChecker, ObservedConnection } from './close-reason-checker.ts'
import type { NodeHistory } from './node-history.ts'
import type { ZabHistoryMonitor } from './replicated-history.ts'
import { Violation } from './violation.ts'

export class ConnectionRetentionChecker {
  readonly reasons: CloseReasonChecker
  onResuming: (server: string) => void = () => {}
  private readonly world: World
  private readonly scenario: Scenario
  private readonly nodes: NodeHistory
  private readonly byClientPort = new Map<number, ObservedConnection>()
  /** For each session, the connections that have asked to resume it. */
  private readonly resumptions = new Map<bigint, ObservedConnection[]>()

  constructor(world: World, scenario: Scenario, nodes: NodeHistory, history: ZabHistoryMonitor) {
    this.reasons = new CloseReasonChecker(world, scenario, history)
    this.world = world
    this.scenario = scenario
    this.nodes = nodes
  }

  opened(node: ServerNode, clientPort: number): ObservedConnection {
    const connection = new ObservedConnection(node, this.world.nowMs)
    this.byClientPort.set(clientPort, connection)
    return connection
  }

  asksToResume(connection: ObservedConnection, sessionId: bigint): void {
    this.onResuming(connection.node.machine.name)
    this.resumptions.set(sessionId, [...(this.resumptions.get(sessionId) ?? []), connection])
  }

  claimed(clientPort: number, reason: string): void {
    const connection = this.byClientPort.get(clientPort)
    if (connection === undefined || connection.hasReason) return
    connection.hasReason = true
    const { sessionId } = connection
    if (sessionId === null) return
    const isTrue = reason === 'moved' ? this.mayHaveMoved(connection, sessionId) : this.reasons.isTrue(connection, reason)
    if (!isTrue) this.fail(connection, sessionId, `${reason}, wrongly`)
  }

  closed(connection: ObservedConnection): void {
    connection.closedMs = this.world.nowMs
  }

  /** The server closes the connection. */
  closes(connection: ObservedConnection): void {
    const { node, sessionId, hasReason } = connection
    const { voterCount, faults } = this.scenario
    // A standalone server also closes its connections for a restore.
    if (hasReason || ((voterCount === 1 || node.isAlone) && faults.some(({ kind }) => kind === 'restore'))) return
    if (sessionId === null || node.isStopping || !this.nodes.isAlive(sessionId) || this.mayHaveMoved(connection, sessionId))
      return
    this.fail(connection, sessionId, 'none')
  }

  private fail({ node }: ObservedConnection, sessionId: bigint, reason: string): void {
    const { incarnation, name } = node.machine
    // Report only if the server is still alive afterwards. A failing server closes its connections and exits in the same event.
    this.world.after(0, () => {
      if (!incarnation.isAlive) return
      const what = `${name} closes the connection of the session ${BigInt.asUintN(64, sessionId).toString(16)}`
      this.world.fail(new Violation('connections are kept', `${what}; its reason: ${reason}`))
    })
  }

  private mayHaveMoved(connection: ObservedConnection, sessionId: bigint): boolean {
    const others = (this.resumptions.get(sessionId) ?? []).filter((other) => other !== connection)
    // An unanswered request to resume the session can reach the leader at any later time.
    return others.some((other) => other.sessionId === null || other.closedMs >= connection.openedMs)
  }
}
