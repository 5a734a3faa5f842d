// Checks when sessions expire: not while their clients may still trust an answer, and soon after their clients have died.

import { hexText } from '@tskeeper/protocol/basics'
import type { Scenario } from '../scenario/scenario.ts'
import type { World } from '../world/world.ts'
import type { NodeHistory } from './node-history.ts'
import { Violation } from './violation.ts'

interface Lifetime {
  /** The last connection that the client has opened and a server has accepted. */
  readonly connection: object
  readonly openedMs: number
  readonly timeoutMs: number
  /** When the client sent the last request that was answered on `connection`. */
  askedMs: number
}

export class SessionExpiryChecker {
  readonly world: World
  private readonly scenario: Scenario
  private readonly nodes: NodeHistory
  private readonly sessions = new Map<bigint, Lifetime>()

  constructor(world: World, scenario: Scenario, nodes: NodeHistory) {
    this.world = world
    this.scenario = scenario
    this.nodes = nodes
    const { calmMs, silenceMsMax } = scenario
    if (silenceMsMax !== undefined) world.after(calmMs, () => this.checkEnded(silenceMsMax))
  }

  accepted(connection: object, sessionId: bigint, timeoutMs: number, openedMs: number): void {
    if (openedMs >= (this.sessions.get(sessionId)?.openedMs ?? 0))
      this.sessions.set(sessionId, { connection, openedMs, timeoutMs, askedMs: openedMs })
  }

  answered(connection: object, sessionId: bigint, askedMs: number): void {
    const session = this.sessions.get(sessionId)
    if (session?.connection === connection) session.askedMs = Math.max(session.askedMs, askedMs)
  }

  committed(sessionId: bigint, zxid: number): void {
    const { clockRates, traits } = this.scenario
    const session = this.sessions.get(sessionId)
    if (session === undefined || this.nodes.expiryOf(sessionId) !== zxid) return
    const silentMs = this.world.nowMs - session.askedMs
    // With observer masters, require only two thirds of the timeout. The leader cannot detect that an observer behind a master is
    // partitioned, so it does not extend the timeout by a third.
    const promisedMs = traits.hasObserverMasters ? (session.timeoutMs * 2) / 3 : session.timeoutMs
    if (silentMs * Math.max(...clockRates) >= promisedMs) return
    const what = `${hexText(zxid)} expires the session ${hexText(sessionId)} of ${session.timeoutMs} ms`
    this.world.fail(
      new Violation('sessions last their timeout', `${what} only ${Math.round(silentMs)} ms after an answered request`),
    )
  }

  private checkEnded(silenceMsMax: number): void {
    for (const [sessionId, { askedMs }] of this.sessions) {
      const silentMs = Math.round(this.world.nowMs - askedMs)
      if (silentMs > silenceMsMax && this.nodes.isAlive(sessionId))
        this.world.fail(
          new Violation('dead sessions end', `the session ${hexText(sessionId)} lives after ${silentMs} ms of silence`),
        )
    }
  }
}
