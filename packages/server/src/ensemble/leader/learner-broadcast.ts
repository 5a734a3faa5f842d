// Packets that a leader sends to many learners: proposals and commits to followers, transactions to observers. The leader encodes each
// packet once.

import type { CommittedWindow } from '@tskeeper/core'
import { ByteWriter, QuorumPacketType, writeBarePacket, writeDataPacket } from '@tskeeper/protocol/server'
import type { ServerMetrics } from '../../telemetry/metrics/server-metrics.ts'
import type { WriteBatch } from '../../writes/write-batch.ts'
import { writeCommitAndActivate, writeInform } from '../link/learner-master-packets.ts'
import type { QuorumLink } from '../link/quorum-link.ts'

const COMMIT_PACKET_SIZE = 20

/** The current followers and observers. */
export interface BroadcastRecipients {
  readonly forwarding: readonly QuorumLink[]
  readonly observing: readonly QuorumLink[]
}

export interface LearnerBroadcastDeps {
  readonly audience: BroadcastRecipients
  readonly window: CommittedWindow
  readonly metrics: ServerMetrics
  /** True if proposals will be sent at the end of this turn. Commits can then be sent in the same socket write. */
  readonly isProposalDue: () => boolean
}

export class LearnerBroadcast {
  private readonly deps: LearnerBroadcastDeps
  private readonly shared = new ByteWriter(16 * 1024)
  /** Last zxid whose COMMIT was sent. */
  private sentCommit: number

  /** The learners already know that everything up to `lastCommitted` is committed. */
  constructor(deps: LearnerBroadcastDeps, lastCommitted: number) {
    this.deps = deps
    this.sentCommit = lastCommitted
  }

  propose(batch: WriteBatch): void {
    const { forwarding } = this.deps.audience
    if (forwarding.length === 0) return
    const { shared } = this
    shared.reset()
    const { bytes } = batch.entries
    for (let i = 0; i < batch.count; i++) {
      const start = batch.starts[i] as number
      const end = batch.ends[i] as number
      writeDataPacket(shared, QuorumPacketType.proposal, batch.firstZxid + i, bytes, start, end)
      this.deps.metrics.quorum.proposalSizes.record(end - start)
    }
    this.send(forwarding, batch.count)
  }

  /** Announces the commit of all transactions up to `zxid`. */
  commit(zxid: number): void {
    this.sendCommits(zxid)
    this.sendInforms(zxid, null)
    this.sentCommit = zxid
  }

  /** Announces the commit of the reconfiguration `zxid`. All earlier commits must already have been announced. */
  commitReconfig(zxid: number, designatedLeader: number): void {
    this.shared.reset()
    writeCommitAndActivate(this.shared, zxid, designatedLeader)
    this.send(this.deps.audience.forwarding, 1)
    this.sendInforms(zxid, designatedLeader)
    this.sentCommit = zxid
  }

  private sendCommits(zxid: number): void {
    const { forwarding } = this.deps.audience
    if (forwarding.length === 0) return
    const { shared } = this
    shared.reset()
    shared.ensure((zxid - this.sentCommit) * COMMIT_PACKET_SIZE)
    for (let next = this.sentCommit + 1; next <= zxid; next++) writeBarePacket(shared, QuorumPacketType.commit, next)
    if (this.deps.isProposalDue()) this.sendLater(forwarding, zxid - this.sentCommit)
    else this.send(forwarding, zxid - this.sentCommit)
  }

  private sendInforms(zxid: number, designatedLeader: number | null): void {
    const { audience, window } = this.deps
    if (audience.observing.length === 0) return
    const { shared } = this
    shared.reset()
    this.deps.metrics.stateObserver?.assume(
      window.lastEvicted <= this.sentCommit,
      'observers are informed before the window drops a transaction',
    )
    for (let i = window.indexAfter(this.sentCommit); i < window.size && window.zxidAt(i) <= zxid; i++)
      writeInform(shared, window.zxidAt(i), designatedLeader, window.chunkAt(i), window.startAt(i), window.endAt(i))
    this.send(audience.observing, zxid - this.sentCommit)
  }

  private send(links: readonly QuorumLink[], count: number): void {
    const packets = this.shared.written()
    for (const link of links) {
      link.queue?.add(count)
      link.out.writeBytes(packets)
      link.flush()
    }
  }

  private sendLater(links: readonly QuorumLink[], count: number): void {
    const packets = this.shared.written()
    for (const link of links) {
      link.queue?.add(count)
      link.out.writeBytes(packets)
      link.flushLater()
    }
  }
}
