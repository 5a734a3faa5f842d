// Changes the members of the ensemble through a client of its own, and makes sure that all members are back at the end.

import { isZooKeeperError, ZooKeeper } from '@tskeeper/client'
import { memberHost, serverConfigLine } from '../run/ensemble.ts'
import { SESSION_TIMEOUT_MS } from '../scenario/base-settings.ts'
import type { Scenario } from '../scenario/scenario.ts'
import type { Machine } from '../world/machine.ts'
import { machineClientRuntime } from '../world/machine-client-runtime.ts'
import { serverAddress } from '../world/server-node.ts'
import type { VirtualNetwork } from '../world/virtual-network.ts'

/** After this time without an answer the change is tried again. */
const DEADLINE_MS = 3000
/** The request deadline in runs that check availability. It outlasts the leader's disk test, so that the checker sees a refusal. */
const JUDGED_DEADLINE_MS = 8000
const RETRY_INTERVAL_MS = 200

export interface ReconfigClientDeps {
  readonly machine: Machine
  readonly network: VirtualNetwork
  readonly connectString: string
  readonly scenario: Scenario
  readonly recordEvent: (who: string, what: string) => void
  /** See `FaultConditionTracker.reconfiguring`. */
  readonly onRequest: (voters: readonly number[]) => (server: number | null) => void
  readonly onError: (error: unknown) => void
}

type Change = { readonly joining: string[] } | { readonly leaving: number[] } | { readonly members: string[] }

export function memberLine(id: number, role: 'participant' | 'observer', host?: string): string {
  return `server.${id}=${serverConfigLine(id, role, host)}`
}

export class ReconfigClient {
  /** Whether every server has its original role, as far as this client knows. */
  isDone = true
  /** The servers that this client has removed or made observers, until they are voters again. */
  away: readonly number[] = []
  private readonly deps: ReconfigClientDeps
  private readonly zk: ZooKeeper

  constructor(deps: ReconfigClientDeps) {
    this.deps = deps
    const { machine, network, connectString } = deps
    machine.boot()
    this.zk = new ZooKeeper(connectString, {
      runtime: machineClientRuntime(machine, network),
      retryWrites: false,
      sessionTimeoutMs: deps.scenario.judgedMs === undefined ? SESSION_TIMEOUT_MS : deps.scenario.traits.sessionTimeoutMs,
      renewSession: true,
    })
  }

  start(): void {
    this.zk.connect().catch(() => {})
  }

  /**
   * Removes the servers or makes them observers. Tries only once, because other faults may prevent it. Does nothing while another
   * server is away: two former members that restart with their initial files could form a majority of the members in those files.
   */
  sendAway(servers: readonly number[], becomesObserver: boolean): void {
    if (this.away.length > 0) return
    this.away = servers
    this.isDone = false
    this.reconfigure(servers, becomesObserver ? 'observer' : null).catch((error: unknown) => this.failed(error))
  }

  /** Undoes `sendAway` by making the servers voters again. Retries until it succeeds. */
  bringBack(servers: readonly number[]): void {
    if (this.away.join() !== servers.join()) return
    this.reconfigure(servers, 'participant').then(
      () => {
        this.away = []
        this.isDone = true
      },
      (error: unknown) => {
        this.failed(error)
        this.deps.machine.after(RETRY_INTERVAL_MS, () => this.bringBack(servers))
      },
    )
  }

  /** Returns a reconfig request, incremental or with the full member list, that gives the servers `role`. A null role removes them. */
  private changeTo(servers: readonly number[], role: 'participant' | 'observer' | null): Change {
    const { scenario } = this.deps
    const { voterCount, observerCount, traits } = scenario
    if (!traits.areMembersListed)
      return role === null
        ? { leaving: [...servers] }
        : { joining: servers.map((id) => memberLine(id, role, memberHost(scenario, 'main', id))) }
    const members: string[] = []
    for (let id = 1; id <= voterCount + observerCount; id++) {
      const usual = id > voterCount ? 'observer' : 'participant'
      const own = servers.includes(id) ? role : usual
      if (own !== null) members.push(memberLine(id, own, memberHost(scenario, 'main', id)))
    }
    return { members }
  }

  private async reconfigure(servers: readonly number[], role: 'participant' | 'observer' | null): Promise<void> {
    const change = this.changeTo(servers, role)
    this.deps.recordEvent(this.deps.machine.name, `asks for ${JSON.stringify(change)}`)
    const voters = Array.from({ length: this.deps.scenario.voterCount }, (_, index) => index + 1)
    const settle = this.deps.onRequest(voters.filter((id) => role === 'participant' || !servers.includes(id)))
    const deadlineMs = this.deps.scenario.judgedMs === undefined ? DEADLINE_MS : JUDGED_DEADLINE_MS
    const { stat } = await this.zk.reconfig({ ...change, deadlineMs }).catch((error: unknown) => {
      if (isZooKeeperError(error) && !error.mayHaveBeenApplied) settle(null)
      throw error
    })
    this.deps.recordEvent(this.deps.machine.name, `${JSON.stringify(change)}: version ${stat.mzxid.toString(16)}`)
    const asked = voters.find((id) => this.zk.server?.startsWith(`${serverAddress(id)}:`)) ?? 0
    // The reply to an addition does not promise that its sender has stored the list.
    settle(role === 'participant' ? 0 : asked)
  }

  private failed(error: unknown): void {
    if (!isZooKeeperError(error)) this.deps.onError(error)
    else this.deps.recordEvent(this.deps.machine.name, `a change of members failed: ${error.code}`)
  }
}
