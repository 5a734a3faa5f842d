import { firstRootOf, hasRefusedTruncation, type Joining, promiseOf } from '@tskeeper/core'
import {
  type ByteWriter,
  EPOCH_ALREADY_ACKED,
  type Extension,
  type FirstRoot,
  type TransactionMark,
} from '@tskeeper/protocol/server'
import { readableBytesMax } from '../../../writes/transaction-limits.ts'
import { writeAckEpoch, writeLearnerInfo } from '../link/learner-packets.ts'
import type { MasterSearchParts } from './master-search.ts'

/** Describes a learner and its data to its leader, so that the leader can check that both have the same lineage. */
export class LearnerIntroduction {
  /** The root of this server before the synchronisation. */
  readonly firstRoot: FirstRoot | undefined
  readonly joining: Joining
  private readonly parts: MasterSearchParts
  /** The leader's last transaction when the link began, or null if the leader did not send it. */
  private leadersLast: TransactionMark | null = null
  /** Only tskeeper leaders compare lineages. */
  private comparesHistories = false
  private wasApproved = false

  constructor(parts: MasterSearchParts) {
    this.joining = { leaderId: parts.leaderId, currentEpoch: parts.epochs.current }
    this.parts = parts
    this.firstRoot = firstRootOf(parts.replica.database)
  }

  writeLearnerInfo(out: ByteWriter, zxid: number, hasAdoptedEpoch: boolean): void {
    const { isObserver, serverId, membership, config, clients } = this.parts
    const told = this.parts.policy.introduce(zxid, membership.committed.version)
    const flags = { hasClients: clients.hasClients, hasAdoptedEpoch, closesConnections: !config.quorum.keepsConnections }
    writeLearnerInfo(out, isObserver, told.zxid, serverId, told.version, readableBytesMax(config), flags)
  }

  /** `extension` is null for an Apache leader. */
  leaderGreeted(extension: Extension | null): void {
    this.leadersLast = extension?.lastTransaction ?? null
    this.comparesHistories = extension !== null
  }

  /** Whether an operator has approved the disk since ACKEPOCH, which alone can tell the leader. */
  get isOutdated(): boolean {
    return !this.wasApproved && this.parts.newDiskPermission.isGranted()
  }

  writeAckEpoch(out: ByteWriter, lastZxid: number, epoch: number): void {
    const { newDiskPermission, lineage, member, admission, policy } = this.parts
    const agreement = this.leadersLast === null ? 'unknown' : lineage.agreementWith(this.leadersLast)
    if (agreement === 'other') member.foreignData({ kind: 'contradicted' })
    this.wasApproved = newDiskPermission.isGranted()
    const promise = promiseOf(member.disk, {
      ...admission,
      lastZxid,
      currentEpoch: this.joining.currentEpoch,
      isRepeated: epoch === EPOCH_ALREADY_ACKED,
      comparesHistories: this.comparesHistories,
      // Apache's leader does so with either root, and releases before 0.5.0 with the open one.
      mayKeepOtherRoot: this.leadersLast === null && (this.firstRoot === 'closed' || !this.comparesHistories),
      wantsReplacement: policy.needsSnapshot || hasRefusedTruncation(this.joining, lineage.refusedTruncation),
    })
    writeAckEpoch(out, promise.lastZxid, promise.currentEpoch, {
      ...promise,
      firstRoot: this.firstRoot,
      agreement,
      historyId: lineage.id,
      isNewDiskApproved: this.wasApproved,
      marks: lineage.latestMarks(),
    })
  }
}
