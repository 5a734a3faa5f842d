import {
  formatMembership,
  type MemberRole,
  mayNeedRemovedVoter,
  processReconfig,
  type QuorumVerifier,
  type ReconfigOutcome,
} from '@tskeeper/core'
import type { ServerConfig } from '../config/server-config.ts'
import type { Replica } from '../persistence/replica.ts'
import type { Clock } from '../runtime/runtime.ts'

/** Stores dynamic configurations on disk. Each change is durable before anything that the member logs or acknowledges later. */
export interface ConfigurationFiles {
  /** Stores a proposed configuration, which may never be committed. */
  proposed(config: QuorumVerifier): void
  /** Stores the committed configuration, and points the static configuration file to it. */
  activated(config: QuorumVerifier): void
  /** Deletes the stored proposed configuration. Called when it is no longer newer than the committed one. */
  nextDone(): void
  /** Calls `onIdle` when all changes so far are durable. Omitted by implementations that store changes synchronously. */
  whenIdle?(onIdle: () => void): void
  /** Called at the start of each file call in the background. */
  onProgress?: () => void
}

export interface EnsembleMembershipDeps extends Pick<ServerConfig, 'reconfigEnabled'> {
  readonly serverId: number
  /** Whether this server is an archive member, which stays an observer regardless of the member list. */
  readonly isArchive?: boolean
  readonly replica: { readonly database: Pick<Replica['database'], 'setConfig'> }
  readonly clock: Clock
  readonly currentLeader: () => number | null
  /** See `ClientFrontend.changeTree`. */
  readonly changeTree: (change: () => void) => void
  /** Called after a configuration change, to apply its effects other than updating the files and the tree. */
  readonly onChanged: (outcome: ReconfigOutcome) => void
  /**
   * Called when the proposed configuration has changed. The election must know it, because votes are also sent to the proposed
   * members.
   */
  readonly onProposed: () => void
  /** Null if the ensemble cannot change its configuration while it runs. */
  readonly files: ConfigurationFiles | null
}

/**
 * The configurations that a member knows: the one in force and the last proposed one. They determine the member's own role.
 */
export class EnsembleMembership {
  committed: QuorumVerifier
  lastSeen: QuorumVerifier
  role: MemberRole
  /** The last result of `activate`. */
  endsRole = false
  /** Whether a crash before `committed` is stored could make the ensemble wait for a voter that this list has removed. */
  mayNeedRemovedVoter = false
  /** The monotonic time at which storing a configuration last made progress. */
  progressMs = 0
  private readonly deps: EnsembleMembershipDeps

  constructor(committed: QuorumVerifier, lastSeen: QuorumVerifier, role: MemberRole, deps: EnsembleMembershipDeps) {
    this.committed = committed
    this.lastSeen = lastSeen
    this.role = deps.isArchive === true ? 'observer' : role
    this.deps = deps
    if (deps.files !== null) deps.files.onProgress = () => (this.progressMs = deps.clock.monotonicMs())
  }

  /** Calls back, perhaps at once, when both configurations are durable. */
  whenStored(onStored: () => void): void {
    const { files } = this.deps
    if (files?.whenIdle === undefined) onStored()
    else files.whenIdle(onStored)
  }

  /** Stores the last proposed configuration. */
  keepProposed(config: QuorumVerifier): void {
    if (!this.deps.reconfigEnabled || config.version <= this.lastSeen.version) return
    this.deps.files?.proposed(config)
    this.lastSeen = config
    this.deps.onProposed()
  }

  /** Drops the proposed configuration if it is newer than both the committed one and `known`, the leader's configuration. */
  dropProposed(known: QuorumVerifier): void {
    const { reconfigEnabled, files, onProposed } = this.deps
    const newest = known.version > this.committed.version ? known : this.committed
    if (!reconfigEnabled || newest.version >= this.lastSeen.version) return
    if (newest === this.committed) files?.nextDone()
    else files?.proposed(newest)
    this.lastSeen = newest
    onProposed()
  }

  /**
   * Commits the configuration and applies its effects, except for ending the role. Returns true if the role must end, because the
   * configuration changes the role or the leader.
   */
  activate(config: QuorumVerifier, suggestedLeader: number | null, zxid: number): boolean {
    this.endsRole = this.change(config, suggestedLeader, zxid, true).isMajor
    return this.endsRole
  }

  /** Adopts a configuration from a peer while this server looks for a leader. Returns true if the set of members has changed. */
  adopt(config: QuorumVerifier): boolean {
    const before = this.committed
    const outcome = this.change(config, null, config.version, false)
    return outcome.isNewer && !before.equals(config)
  }

  private change(
    config: QuorumVerifier,
    suggestedLeader: number | null,
    zxid: number,
    restartsElection: boolean,
  ): ReconfigOutcome {
    const { serverId, reconfigEnabled, files } = this.deps
    const state = {
      isReconfigEnabled: reconfigEnabled,
      sid: serverId,
      role: this.role,
      committed: this.committed,
      lastSeen: this.lastSeen,
      currentLeader: this.deps.currentLeader(),
    }
    const outcome = processReconfig(state, config, suggestedLeader, zxid, restartsElection)
    if (outcome.isNewer) this.mayNeedRemovedVoter = mayNeedRemovedVoter(this.committed, outcome.committed)
    this.committed = outcome.committed
    this.lastSeen = outcome.lastSeen
    if (this.deps.isArchive !== true) this.role = outcome.role
    if (outcome.isNewer) files?.activated(outcome.committed)
    if (outcome.isNextDone) files?.nextDone()
    if (outcome.writesConfigNode) this.writeConfigNode()
    this.deps.onChanged(outcome)
    return outcome
  }

  /** Writes the committed configuration to /zookeeper/config. */
  writeConfigNode(): void {
    const { replica, clock, changeTree } = this.deps
    changeTree(() => {
      const { membership, version } = this.committed
      replica.database.setConfig(formatMembership(membership), version, clock.nowMs())
    })
  }
}
