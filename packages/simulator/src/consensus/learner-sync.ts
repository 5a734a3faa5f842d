import { type Leader, type LearnerHistory, LearnerSync, type LearnerSyncKind, type LearnerSyncSink } from '@tskeeper/core'
import { QuorumPacketType } from '@tskeeper/protocol/server'
import type { RoleHost } from './schedule-context.ts'
import type { SimulatedLink } from './simulated-link.ts'
import { EMPTY_HISTORY, encodeToBytes, type Transaction } from './storage-model.ts'

/** Synchronises one learner in small steps, between which the leader commits, evicts and purges. */
export class SimulatedLearnerSync implements LearnerSyncSink {
  private readonly host: RoleHost
  private readonly leader: Leader<SimulatedLink>
  private readonly wire: SimulatedLink
  private readonly learner: LearnerHistory
  private readonly sync: LearnerSync
  private openingZxid = 0
  /** The log entries sent per step. The count doubles, so that even a long log takes only a few chunks. */
  private sliceCount = 1

  constructor(host: RoleHost, leader: Leader<SimulatedLink>, wire: SimulatedLink, learner: LearnerHistory) {
    this.host = host
    this.leader = leader
    this.wire = wire
    this.learner = learner
    this.sync = new LearnerSync(host.replica.window, learner.zxid, this)
  }

  start(): void {
    const { disk, replica, shared } = this.host
    const plan = this.sync.start({
      lastProcessed: this.lastProcessed,
      epochStart: Math.max(this.lastProcessed, replica.epochZxid),
      isSnapshotForced: this.learner.relation === 'other' || shared.random.isLikely(shared.settings.snapshotShare),
      isLogAllowed: true,
      hasClients: this.wire.greeting?.enclosure.hasClients === true,
    })
    if (plan === 'planned') this.open()
    else
      this.planFromLog(
        disk.log.slice(
          Math.max(
            disk.log.findLastIndex(({ zxid }) => zxid <= this.learner.zxid),
            0,
          ),
        ),
      )
  }

  private get lastProcessed(): number {
    return this.leader.phase === 'leading' ? this.host.replica.tree.zxid : this.host.disk.last.zxid
  }

  private later(step: () => void): void {
    const { runtime, shared } = this.host
    runtime.timers.after(shared.random.next() * shared.settings.chunkMs, () => {
      if (!this.wire.isOpen) return
      this.sliceCount *= 2
      step()
    })
  }

  private planFromLog(entries: Transaction[]): void {
    this.host.shared.reached.add('plan from log')
    this.leader.progressed(this.wire)
    const needsMore = entries.splice(0, this.sliceCount).every(({ zxid, bytes }) => this.sync.offerLogEntry(zxid, bytes.length))
    if (needsMore && entries.length > 0) return this.later(() => this.planFromLog(entries))
    this.sync.endOfLog(true, this.lastProcessed)
    this.open()
  }

  private open(): void {
    const { host, sync, wire, openingZxid } = this
    const kind = sync.kind ?? 'snap'
    if (!this.leader.beginSync(wire, kind)) return
    host.shared.reached.add(kind)
    if (kind === 'snap') {
      const history = host.replica.tree
      sync.snapshotBegins(history.zxid)
      wire.send(QuorumPacketType.snap, history.zxid, EMPTY_HISTORY.bytes, { history })
    } else {
      const local = kind === 'trunc' ? host.replica.transactionAt(openingZxid) : 'unknown'
      wire.send(
        QuorumPacketType[kind],
        openingZxid,
        typeof local === 'number' ? encodeToBytes((out) => out.writeInt(local)) : EMPTY_HISTORY.bytes,
      )
    }
    host.recordEvent('begins to feed')
    if (kind !== 'snap' && sync.isCaughtUp) this.proceed()
    else this.later(() => this.proceed())
  }

  private proceed(): void {
    const { sync, leader, wire } = this
    if (sync.isCaughtUp) {
      sync.sendRemaining()
      leader.syncQueued(wire)
      if (wire.greeting?.type === QuorumPacketType.followerInfo) sync.forwardProposed()
      return
    }
    const { lastQueued } = sync
    if (sync.isBehindWindow) this.sendFromLog()
    else sync.sendChunk()
    if (sync.lastQueued > lastQueued) leader.progressed(wire)
    this.later(() => this.proceed())
  }

  private sendFromLog(): void {
    const { sync, host } = this
    host.shared.reached.add('piece from log')
    for (const { zxid, bytes } of host.disk.log.filter((entry) => entry.zxid > sync.lastQueued).slice(0, this.sliceCount)) {
      if (!sync.isBehindWindow) return
      if (!sync.offerFollowing(zxid, bytes, 0, bytes.length)) return this.leader.close(this.wire, 'the log has a gap')
    }
  }

  // --- LearnerSyncSink --------------------------------------------------------------------------------

  begin(_kind: LearnerSyncKind, zxid: number): void {
    this.openingZxid = zxid
  }

  committed(zxid: number, bytes: Uint8Array, start: number, end: number): void {
    this.proposed(zxid, bytes, start, end)
    this.wire.send(QuorumPacketType.commit, zxid)
  }

  proposed(zxid: number, bytes: Uint8Array, start: number, end: number): void {
    this.wire.send(QuorumPacketType.proposal, zxid, bytes.slice(start, end))
  }

  planned(): void {}

  discard(): void {}
}
