// Connects a learner to the elected leader, or an observer to an observer master if those are configured.

import type { Member, MemberAddress } from '@tskeeper/core'
import type { NetworkConnection } from '../../runtime/network.ts'
import type { TimerHandle } from '../../runtime/runtime.ts'
import { LeaderConnector } from '../link/leader-connector.ts'
import type { RoleDeps } from '../role.ts'

/**
 * The number of retries to reach a new leader that is not listening yet. The pauses between them add up to about five times the
 * longest pause.
 */
const LEADER_PAUSE_COUNT = 8
/**
 * The most reconnects after a connection closes without data. A proxy may accept and then close connections before the leader
 * listens.
 */
const EARLY_ENDS_MAX = 6
const FIRST_EARLY_PAUSE_MS = 5

export interface LearnerRoleDeps extends RoleDeps {
  readonly leaderId: number
  readonly isObserver: boolean
}

type SearchDeps = Pick<LearnerRoleDeps, 'config' | 'runtime' | 'logger' | 'membership' | 'leaderId' | 'isObserver'>

/** For each search, `LearnerMasterConnector` calls either `found` or `failed`. */
export interface LearnerMasterCallbacks {
  found(connection: NetworkConnection): void
  failed(reason: string): void
}

export class LearnerMasterConnector {
  /** The server to which the learner has connected, -1 before. */
  masterId = -1
  private readonly deps: SearchDeps
  /** The name of the role, for logs. */
  private readonly name: string
  private readonly outcome: LearnerMasterCallbacks
  private connecting: LeaderConnector | null = null
  /** The timer of a delay before connecting. */
  private pause: TimerHandle | null = null
  private earlyEnds = 0

  constructor(deps: SearchDeps, name: string, outcome: LearnerMasterCallbacks) {
    this.deps = deps
    this.name = name
    this.outcome = outcome
  }

  start(): void {
    const { config, runtime, isObserver } = this.deps
    const delayMs = isObserver ? config.quorum.observerReconnectDelayMs : 0
    if (delayMs <= 0) this.begin()
    else this.pause = runtime.timers.after(runtime.random.below(delayMs), () => this.begin())
  }

  /** Reconnects after a connection closed before the leader sent anything. Returns false if that has happened too often. */
  retry(): boolean {
    if (this.earlyEnds >= EARLY_ENDS_MAX) return false
    this.pause = this.deps.runtime.timers.after(FIRST_EARLY_PAUSE_MS * 2 ** this.earlyEnds++, () => this.start())
    return true
  }

  cancel(): void {
    this.pause?.cancel()
    this.connecting?.cancel()
  }

  private begin(): void {
    const { membership, leaderId } = this.deps
    const masters = this.mastersToTry()
    if (masters !== null) {
      this.tryMasters(masters)
      return
    }
    const leader = membership.committed.member(leaderId)
    if (leader === null) this.outcome.failed(`the elected server ${leaderId} is not in the configuration`)
    else
      this.connect(leader, leader.addresses, LEADER_PAUSE_COUNT, (reason) =>
        this.outcome.failed(`server ${leaderId} cannot be reached: ${reason}`),
      )
  }

  private connect(
    target: Member,
    addresses: readonly MemberAddress[],
    pauseCount: number,
    failed: (reason: string) => void,
  ): void {
    const { config, runtime, logger } = this.deps
    logger.info(`${this.name}: connecting to server ${target.id}`)
    const limitMs = config.tickTimeMs * (config.quorum.connectToLearnerMasterLimit || config.initLimit)
    const pauses = { longestMs: config.quorum.leaderConnectDelayMs, count: pauseCount }
    this.connecting = new LeaderConnector(runtime, addresses, limitMs, pauses, (error, connection) => {
      this.connecting = null
      if (connection === null) failed(error?.message ?? 'no connection')
      else {
        this.masterId = target.id
        this.outcome.found(connection)
      }
    })
  }

  /** Returns the observer masters in random order, or null if this server connects to the leader directly. */
  private mastersToTry(): Member[] | null {
    const { config, isObserver, membership, runtime } = this.deps
    // An archive skips observer masters, because only the leader sends old logs and measures an archive's lag.
    if (!isObserver || config.quorum.isArchive || config.quorum.observerMasterPort === null) return null
    const masters: Member[] = []
    for (const id of membership.committed.voters) {
      const member = membership.committed.member(id)
      if (member !== null) masters.splice(runtime.random.below(masters.length + 1), 0, member)
    }
    return masters
  }

  private tryMasters(masters: readonly Member[]): void {
    const [next, ...others] = masters
    const port = this.deps.config.quorum.observerMasterPort
    if (next === undefined || port === null) {
      this.outcome.failed('no observer master can be reached')
      return
    }
    const addresses = next.addresses.map((address) => ({ ...address, quorumPort: port }))
    this.connect(next, addresses, 0, () => this.tryMasters(others))
  }
}
