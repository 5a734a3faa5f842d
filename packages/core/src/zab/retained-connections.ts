// Decides which client connections of a member outlive a leader change. `models/requests.pml` checks the named rules.
//
// Keeping a connection is safe for these reasons:
//
// - While clients are connected, the tree gets only committed transactions. The rest of the log waits in `Replica.unapplied`.
// - A leader logs each resumption of a session before the client gets its response (the rule `log-resumptions`). A member closes the
//   abandoned connection at that record, so after the next leader's history it sends only the writes of current connections again.
// - Only a leader with a quorum renews leases.
//
// `FAILOVER_CLOSE_REASONS` lists the cases in which that is not enough.

import type { Session } from '../session/session.ts'

/** A member without a leader closes its connections after this time, so that their clients can move to a member that serves. */
export const LEADERLESS_TIMEOUT_MS = 5000
/**
 * A shorter `LEADERLESS_TIMEOUT_MS` for a member whose log fsync is still pending. The member cannot vote until the fsync ends, and with
 * such a slow disk a failover takes longer than `LEADERLESS_TIMEOUT_MS`.
 */
const UNSYNCED_MS = 1000
/** Multiplies `LEADERLESS_TIMEOUT_MS` for a member that is receiving its leader's history. */
const CATCHING_UP_FACTOR = 3

/** The reasons for which a connection does not outlive a leader change, with their texts for the log. */
export const FAILOVER_CLOSE_REASONS = {
  opening: 'the session was being created or resumed',
  expiring: 'the session was expiring',
  local: 'the session is local',
  moved: 'the session was resumed on another connection',
  replaced: 'the data of this server are replaced or loaded again',
  backlog: 'the transactions that this server has missed do not fit into its memory',
  unlogged: 'a leader runs another release, or has keepConnections=false',
  master: 'the observer master has changed',
  leaderless: 'this server has had no leader for 5 s',
  disk: 'this server has no leader, and waits for its disk',
  readOnly: 'this server enters read-only mode',
  notServing: 'this server leads and has leaderServes=no',
  keeper: 'the new leader differs in keeper.extensions, so ClickHouse must ask for the features again',
  off: 'this server has keepConnections=false',
} as const
export type FailoverCloseReason = keyof typeof FAILOVER_CLOSE_REASONS

/** The facts about a leader that decide whether connections may stay. */
export interface LeaderTerm {
  readonly epoch: number
  /** The latest epoch whose leader may not have logged session resumptions. Equals `epoch` if this leader does not log them. */
  readonly unloggedEpoch: number
  readonly isBehindObserverMaster: boolean
  /** Whether the leader supports ClickHouse Keeper's operations. See `Extension`. */
  readonly hasKeeper: boolean
}

export interface RetainedConnection {
  readonly session: Pick<Session<never>, 'id' | 'isLocal' | 'isClosing'> | null
  readonly isCloseRequested: boolean
  readonly hasKeeperFlags: boolean | null
  readonly localResumptionZxid: number
  readonly lastResumptionZxid: number
}

export interface RetainedConnectionEffects {
  hasClients(): boolean
  isLogSyncing(): boolean
  /** Whether the session's createSession is applied. */
  hasSession(sessionId: bigint): boolean
  closeAll(reason: FailoverCloseReason): void
  closeEach(reasonOf: (connection: RetainedConnection, isConnecting: boolean) => FailoverCloseReason | null): void
  /** Calls `timerFired` after this time, unless the member has a leader by then. */
  startTimer(delayMs: number): void
}

/** Whether the member has applied a newer session resumption than this connection's, which must then close (rule `close-at-resumption`). */
export function hasSessionMoved(connection: RetainedConnection): boolean {
  return connection.lastResumptionZxid > connection.localResumptionZxid
}

export class RetainedConnections {
  private readonly effects: RetainedConnectionEffects
  /** The setting `keepConnections`. */
  private readonly isEnabled: boolean
  private state: 'leaderless' | 'catchingUp' | 'served' = 'leaderless'
  /** How many `LEADERLESS_TIMEOUT_MS` periods have passed since the leader was lost; -1 while the `UNSYNCED_MS` timer runs. */
  private waitedCount = 0
  /** The leader under which the connections were last served. Only `attach` sets it. */
  servedTerm: LeaderTerm | null = null
  /** The last leader whose history this process has adopted. */
  private adoptedTerm: LeaderTerm | null = null

  constructor(effects: RetainedConnectionEffects, isEnabled: boolean) {
    this.effects = effects
    this.isEnabled = isEnabled
  }

  /** Handles the end of this member's role. `isGivingUp` is true if the caller closes all connections anyway. */
  detach(isGivingUp: boolean): void {
    const lost = this.state === 'served' ? this.servedTerm : null
    this.state = 'leaderless'
    if (lost === null || isGivingUp) return
    if (!this.isEnabled) this.effects.closeAll('off')
    else if (lost.unloggedEpoch === lost.epoch) this.effects.closeAll('unlogged')
    else this.effects.closeEach((connection, isConnecting) => this.reasonToClose(connection, isConnecting))
    const isSyncing = this.effects.isLogSyncing()
    this.waitedCount = isSyncing ? -1 : 0
    this.effects.startTimer(isSyncing ? UNSYNCED_MS : LEADERLESS_TIMEOUT_MS)
  }

  private reasonToClose(connection: RetainedConnection, isConnecting: boolean): FailoverCloseReason | null {
    const { session, isCloseRequested } = connection
    if (session === null || isConnecting) return 'opening'
    if (session.isLocal) return 'local'
    // The upgrade from a local to a global session may be lost. The client's writes would then create ephemeral nodes without a session.
    if (!this.effects.hasSession(session.id)) return 'opening'
    if (session.isClosing && !isCloseRequested) return 'expiring'
    return hasSessionMoved(connection) ? 'moved' : null
  }

  timerFired(): void {
    if (this.waitedCount < 0) {
      this.waitedCount = 0
      if (this.state === 'leaderless' && this.effects.isLogSyncing()) this.effects.closeAll('disk')
      this.effects.startTimer(LEADERLESS_TIMEOUT_MS - UNSYNCED_MS)
    } else if (this.state === 'catchingUp' && ++this.waitedCount < CATCHING_UP_FACTOR)
      this.effects.startTimer(LEADERLESS_TIMEOUT_MS)
    else this.effects.closeAll('leaderless')
  }

  /** Call when a leader begins to send its history. */
  catchUp(): void {
    this.state = 'catchingUp'
  }

  /** The `unloggedEpoch` that this server announces if it leads with the history of `currentEpoch`; undefined if it logs no resumptions. */
  unloggedEpochAfter(currentEpoch: number): number | undefined {
    if (!this.isEnabled) return undefined
    // Epochs between `currentEpoch` and the new one can be ignored: had their leaders had a quorum, this server could not lead.
    return this.adoptedTerm?.epoch === currentEpoch ? this.adoptedTerm.unloggedEpoch : currentEpoch
  }

  /** Call when this server adopts a leader's history, before any of it is applied. */
  adopt(term: LeaderTerm): void {
    const { effects, servedTerm } = this
    this.adoptedTerm = term
    if (servedTerm === null || !effects.hasClients()) return
    // The previous observer master may still forward requests, and the leader still treats it as the owner of the sessions.
    const isMasterInvolved = term.isBehindObserverMaster || servedTerm.isBehindObserverMaster
    // This leader, and every leader since the connections were last served, must log session resumptions (rule `log-resumptions`).
    if (term.unloggedEpoch > servedTerm.epoch || term.unloggedEpoch === term.epoch) effects.closeAll('unlogged')
    else if (term.epoch === servedTerm.epoch && isMasterInvolved) effects.closeAll('master')
  }

  /** Resumes serving the retained connections. Call when the member has applied this leader's history. */
  attach(term: LeaderTerm, localState: { readonly isServing: boolean; readonly hasKeeper: boolean }): void {
    if (!localState.isServing) this.effects.closeAll('notServing')
    // Close clients with outdated Keeper feature flags. They could send unsupported requests, or would never use the extensions.
    if (localState.hasKeeper)
      this.effects.closeEach(({ hasKeeperFlags }) => (hasKeeperFlags === !term.hasKeeper ? 'keeper' : null))
    this.state = 'served'
    this.servedTerm = term
  }
}
