import { initialRootAclOf, type LearnerController } from '@tskeeper/core'
import {
  type ByteWriter,
  type Extension,
  type FirstRoot,
  type HistoryFacts,
  type TransactionMark,
} from '@tskeeper/protocol/server'
import { type DiskJob } from '@tskeeper/storage/disk/disk-job'
import { logEntryReadLimitBytes } from '../../writes/transaction-limits.ts'
import { writeAckEpoch, writeLearnerInfo } from '../link/learner-packets.ts'
import { type QuorumLink } from '../link/quorum-link.ts'
import type { LearnerRoleDeps } from './learner-master-connector.ts'

type Comparison = Pick<HistoryFacts, 'agreement' | 'marks'>

/** Describes a learner and its data to its leader, so that the leader can check that both have the same history. */
export class LearnerHistoryReporter {
  /** The state of this server's root node before the synchronisation. */
  readonly firstRoot: FirstRoot | undefined
  private readonly deps: LearnerRoleDeps
  private readonly controller: LearnerController
  /** The leader's last transaction when the link began, or null if the leader did not send it. */
  private leadersLast: TransactionMark | null = null
  /** Only tskeeper leaders compare histories. */
  private comparesHistories = false
  /** The comparison with the leader's history. Null until the logs are read, which overlaps with storing the accepted epoch. */
  private comparison: Comparison | null = null
  private onCompared: (() => void) | null = null

  constructor(deps: LearnerRoleDeps, controller: LearnerController) {
    this.controller = controller
    this.deps = deps
    this.firstRoot = initialRootAclOf(deps.replica.database)
  }

  writeLearnerInfo(out: ByteWriter, zxid: number, hasAdoptedEpoch: boolean): void {
    const { isObserver, serverId, membership, config, clients } = this.deps
    const reported = this.deps.policy.introduce(zxid, membership.committed.version)
    const flags = {
      hasClients: clients.hasClients,
      hasAdoptedEpoch,
      closesConnections: !config.quorum.keepsConnections,
      identity: this.deps.neighbours.identity,
    }
    writeLearnerInfo(out, isObserver, reported.zxid, serverId, reported.version, logEntryReadLimitBytes(config), flags)
  }

  /** `extension` is null for an Apache leader. */
  leaderGreeted(link: QuorumLink, extension: Extension | null): void {
    this.leadersLast = extension?.lastTransaction ?? null
    this.comparesHistories = extension !== null
    this.deps.localHistory.runFor(link, this.compare(), (comparison) => {
      this.comparison = comparison
      this.onCompared?.()
    })
  }

  private *compare(): DiskJob<Comparison> {
    const { localHistory } = this.deps
    const agreement = this.leadersLast === null ? 'unknown' : yield* localHistory.agreementWith(this.leadersLast)
    return { agreement, marks: yield* localHistory.latestMarks(this.leadersLast?.zxid) }
  }

  /** Whether ACKEPOCH waits for this server's disk. */
  get isWaiting(): boolean {
    return this.onCompared !== null
  }

  sendAckEpoch(link: QuorumLink, lastZxid: number, epoch: number): void {
    this.onCompared = this.comparison === null ? () => this.sendAckEpoch(link, lastZxid, epoch) : null
    if (this.comparison === null) return
    const { localHistory, policy } = this.deps
    const { agreement, marks } = this.comparison
    const promise = this.controller.ackEpochFields(lastZxid, epoch, {
      agreement,
      comparesHistories: this.comparesHistories,
      // An Apache leader may leave a differing root ACL in place, open or restricted.
      mayKeepOtherRoot: this.leadersLast === null && (this.firstRoot === 'closed' || !this.comparesHistories),
      needsSnapshot: policy.needsSnapshot,
    })
    writeAckEpoch(link.out, promise.lastZxid, promise.currentEpoch, {
      ...promise,
      firstRoot: this.firstRoot,
      agreement,
      historyId: localHistory.id,
      marks,
    })
    link.flushLater()
  }
}
