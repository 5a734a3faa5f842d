// All checks of the running servers. The clients check their own answers (workload/client.ts).

import type { SeededRandom } from '@tskeeper/core'
import { epochOf, hexText } from '@tskeeper/protocol/basics'
import type { MemoryDisk } from '@tskeeper/server/internal/memory-disk'
import type { AuditLine, RestoredBackupState, ServerEventProbe, TransactionBytes } from '../probe/probe.ts'
import { SnapshotReplayChecker } from '../run/replay-monitor.ts'
import type { QuorumGroupsAndWeights } from '../scenario/base-settings.ts'
import type { FaultTriggerEvent, Scenario } from '../scenario/scenario.ts'
import type { World } from '../world/world.ts'
import { AuditMonitor } from './audit-monitor.ts'
import { KeeperModel } from './clickhouse-keeper-model.ts'
import { ClientTrafficChecker } from './client-traffic-checker.ts'
import { ConnectionRetentionChecker } from './connection-retention.ts'
import { CorruptionMonitor } from './corruption-monitor.ts'
import { type DiskChange, DiskReplacementTracker } from './disk-replacement-tracker.ts'
import { holdsTransactions, isDurable, isPurgeable, lastDurableZxidOn } from './durable-log.ts'
import { EpochDurabilityChecker } from './epoch-durability.ts'
import { checkBackupAgainstModel } from './model-comparison.ts'
import { NodeHistory } from './node-history.ts'
import { ProposalSizeChecker } from './proposal-size.ts'
import { isQuorum } from './quorum.ts'
import { ZabHistoryMonitor } from './replicated-history.ts'
import { SessionExpiryChecker } from './session-lifetimes.ts'
import { Violation } from './violation.ts'
import { readVote, VoteMonitor } from './vote-monitor.ts'

/** The share of acknowledgements and commits that are checked against the disks. Checking all of them would be slow. */
const DISK_CHECK_RATE = 0.03

/** By this time after its election, a leader has heard from the other members. */
const SETTLED_MS = 500

export interface InvariantDeps {
  readonly world: World
  readonly scenario: Scenario
  readonly random: SeededRandom
  /** The voters' names, starting with server 1. */
  readonly voters: readonly string[]
  readonly hierarchy: QuorumGroupsAndWeights | null
  readonly areMembersChanged: boolean
  /** The limits by server, if they differ from the defaults. */
  readonly requestBytesMax: ReadonlyMap<string, number>
  readonly diskOf: (server: string) => MemoryDisk
  /** Virtual time. */
  readonly nowMs: () => number
  readonly recordEvent: (who: string, what: string) => void
  readonly onViolation: (error: unknown) => void
}

export class Invariants implements ServerEventProbe {
  readonly history: ZabHistoryMonitor = new ZabHistoryMonitor()
  readonly nodes: NodeHistory = new NodeHistory()
  readonly keeper: KeeperModel = new KeeperModel(this.nodes.model)
  readonly replays: SnapshotReplayChecker = new SnapshotReplayChecker(this.history, this.nodes.model)
  readonly connections: ClientTrafficChecker
  readonly disks: DiskReplacementTracker
  readonly corruption: CorruptionMonitor
  /** Called for the events that can trigger faults. */
  onEvent: (event: FaultTriggerEvent, server: string) => void = () => {}
  /** Whether the server is an observer with `syncEnabled=false`. */
  isUnlogged: (server: string) => boolean = () => false
  private readonly votes = new VoteMonitor(this.history)
  private readonly retention: ConnectionRetentionChecker
  private readonly audit = new AuditMonitor(this.history)
  private readonly epochs = new EpochDurabilityChecker()
  private readonly readable: ProposalSizeChecker
  /** The time at which the last leader got its quorum. */
  private establishedMs = 0
  private readonly deps: InvariantDeps

  constructor(deps: InvariantDeps) {
    this.deps = deps
    this.retention = new ConnectionRetentionChecker(deps.world, deps.scenario, this.nodes, this.history)
    const lifetimes = new SessionExpiryChecker(deps.world, deps.scenario, this.nodes)
    this.connections = new ClientTrafficChecker(this.history, this.nodes, this.retention, lifetimes, (action) =>
      this.check(action),
    )
    if (deps.scenario.settings?.isAudited === true) this.connections.audit = this.audit
    this.retention.onResuming = (server) => this.onEvent('resumption', server)
    this.readable = new ProposalSizeChecker(deps.requestBytesMax)
    this.disks = new DiskReplacementTracker({ ...deps, history: this.history })
    this.corruption = new CorruptionMonitor(this.history, deps.diskOf)
    this.retention.reasons.wasCorrupted = (server) => this.corruption.wasCorrupted(server)
    this.history.onCommitted = (transaction) => {
      this.keeper.committing(transaction)
      this.nodes.committed(transaction)
      lifetimes.committed(transaction.sessionId, transaction.zxid)
    }
  }

  /**
   * Whether these disks may be replaced. That requires other servers to have every transaction that clients have seen or may
   * still see.
   */
  mayReplace(changes: readonly DiskChange[]): boolean {
    const { lastCommitted } = this.history
    const lastOfOwn = changes.map(({ server, origin }) => (origin === 'own' ? lastDurableZxidOn(this.deps.diskOf(server)) : 0))
    return this.disks.isSafe(
      changes,
      lastOfOwn.filter((zxid) => zxid > lastCommitted),
    )
  }

  /** Records that a server's disk was replaced or corrupted. The checks then treat the server as a new one. */
  diskReplaced(change: DiskChange): void {
    const { server } = change
    this.epochs.forget(server)
    if (change.origin === 'foreign') this.votes.strangers.add(server)
    this.disks.replaced(change, Math.max(lastDurableZxidOn(this.deps.diskOf(server)), this.corruption.heldBy(server)))
    if (change.origin !== 'damaged') this.corruption.diskReplaced(server)
  }

  /** Fails if a server deletes a file with transactions while its disk is not full, unless the file is old enough to be purged. */
  removing(server: string, path: string): void {
    const disk = this.deps.diskOf(server)
    const isFull = disk.capacityBytes !== Number.POSITIVE_INFINITY
    if (isFull || this.corruption.isCorrupt(server, path) || !holdsTransactions(disk, path)) return
    if (this.deps.scenario.settings?.isPurged === true && isPurgeable(disk, path)) return
    this.fail(new Violation('histories are kept', `${server} removes ${path}, which holds transactions`))
  }

  started(server: string): void {
    this.retention.reasons.started(server)
  }

  judged(server: string, lastZxid: number, loss: string | null): void {
    this.check(() => {
      if (loss === null) return this.corruption.judgedIntact(server, lastZxid)
      this.deps.recordEvent(server, 'finds its disk incomplete')
      this.corruption.alarmed(server, `finds it incomplete: ${loss}`)
      // Mark the disk as corrupt again: a restart may need an old file whose corruption has not mattered so far.
      this.diskReplaced({ server, origin: 'damaged', disk: this.deps.diskOf(server) })
    })
  }

  repairing(server: string, problem: string): void {
    this.check(() => this.corruption.alarmed(server, `reports: ${problem}`))
  }

  synced(server: string, zxid: number): void {
    this.corruption.holds(server, zxid)
  }

  /** A server writes to an election link. */
  electing(server: string, bytes: Uint8Array): void {
    const vote = readVote(bytes)
    if (vote === null) return
    this.onEvent('vote', server)
    if (this.isUnlogged(server)) this.epochs.mayFallBack(server)
    this.check(() => this.votes.voted(server, vote, this.disks.isCorrupt(server) ? null : this.deps.diskOf(server)))
  }

  audited(server: string, line: AuditLine): void {
    this.check(() => this.audit.written(server, line, this.deps.scenario.traits.requestBytesMax !== null))
  }

  proposed(server: string, epoch: number, transaction: TransactionBytes): void {
    this.onEvent('proposal', server)
    this.check(() => {
      this.readable.proposed(epoch, transaction)
      this.history.proposed(server, epoch, transaction)
    })
  }

  established(server: string, epoch: number, lastZxid: number): void {
    this.deps.recordEvent(server, `leads epoch ${epoch} from ${hexText(lastZxid)} on`)
    this.onEvent('established', server)
    this.establishedMs = this.deps.nowMs()
    this.check(() => {
      if (this.disks.isForeign(server)) {
        throw new Violation(
          'foreign histories stay outside',
          `${server} leads epoch ${epoch} with the data of another installation`,
        )
      }
      if (!this.corruption.hasCorruptMarker(server)) this.epochs.poll(server, this.deps.diskOf(server))
      this.history.established(server, epoch, lastZxid)
      this.retention.reasons.serving(server, epoch)
      this.replays.checkServer(server)
      // The new leader's initial history is committed now.
      if (this.history.lastCommitted > 0) this.checkQuorum(server, this.history.lastCommitted)
    })
  }

  beganAlone(server: string, lastZxid: number): void {
    this.deps.recordEvent(server, `stands alone, from ${hexText(lastZxid)} on`)
    this.check(() => {
      this.history.beganAlone(server, lastZxid)
      this.replays.checkServer(server)
    })
  }

  restored(server: string, before: number, backup: RestoredBackupState): void {
    this.deps.recordEvent(server, `has the data of a backup, at ${hexText(backup.database.lastZxid)}`)
    this.check(() => {
      checkBackupAgainstModel(this.nodes.model, backup.database, backup.zxid)
      this.history.restored(server, before, backup)
    })
  }

  committed(server: string, zxid: number): void {
    this.deps.recordEvent(server, `commits ${hexText(zxid)}`)
    this.check(() => {
      this.history.leaderCommits(server, zxid)
      if (this.history.leaderOf(this.history.lastEpoch) === server && !this.corruption.hasCorruptMarker(server))
        this.votes.committing(server, this.deps.voters, this.deps.diskOf)
      if (this.isDiskChecked()) this.checkQuorum(server, zxid)
    })
  }

  applied(server: string, before: number, transaction: TransactionBytes, mismatches: number): void {
    this.audit.applied(server, transaction.zxid)
    // Until the server has a leader's data, its own data does not belong to this ensemble.
    if (this.disks.isForeign(server)) return
    this.check(() => {
      this.history.applied(server, before, transaction)
      if (mismatches > 0) {
        throw new Violation(
          'equal digests',
          `${server} has a different tree from the proposer's after ${hexText(transaction.zxid)}`,
        )
      }
    })
  }

  sessionClosed(server: string, sessionId: bigint, leftOver: number): void {
    if (leftOver === 0) return
    this.fail(
      new Violation(
        'ephemerals go with their session',
        `${server} keeps ${leftOver} ephemeral nodes of the closed session ${sessionId.toString(16)}`,
      ),
    )
  }

  promised(server: string, leaderEpoch: number): void {
    this.onEvent('promise', server)
    if (this.disks.isCorrupt(server)) this.epochs.mayFallBack(server)
    if (this.corruption.hasCorruptMarker(server)) return
    this.check(() => this.epochs.promised(server, this.deps.diskOf(server), leaderEpoch))
  }

  adopted(server: string, leaderEpoch: number, lastZxid: number): void {
    this.disks.adopted(server)
    this.retention.reasons.adopted(server, leaderEpoch)
    this.check(() => this.checkHistory(server, leaderEpoch, lastZxid))
  }

  historyAcknowledged(server: string, leaderEpoch: number, lastZxid: number): void {
    this.onEvent('newleader', server)
    this.check(() => {
      this.corruption.holds(server, this.mustStore(server, leaderEpoch, lastZxid) ? lastZxid : 0)
      if (!this.corruption.hasCorruptMarker(server)) this.epochs.adopted(server, this.deps.diskOf(server), leaderEpoch)
      this.checkHistory(server, leaderEpoch, lastZxid)
      if (this.isUnlogged(server)) this.epochs.mayFallBack(server)
    })
  }

  /** Whether the server must persist its history. An observer without a log must do so only if a new leader counts it as a voter. */
  private mustStore(server: string, leaderEpoch: number, lastZxid: number): boolean {
    const { history } = this
    if (!this.isUnlogged(server)) return true
    const voters = history.leaderOf(leaderEpoch) === null ? history.votersAt(history.transactionAt(lastZxid)) : null
    return voters?.some((id) => server === `server ${id}`) === true
  }

  /** Whether the server has `zxid` on disk, or had it before a corruption that it may not have noticed yet. */
  private hasStored(server: string, zxid: number): boolean {
    return isDurable(this.deps.diskOf(server), zxid) || (this.disks.isCorrupt(server) && zxid <= this.corruption.heldBy(server))
  }

  private checkHistory(server: string, leaderEpoch: number, lastZxid: number): void {
    const zxid = this.history.transactionAt(lastZxid)
    if (zxid === 0 || !this.mustStore(server, leaderEpoch, lastZxid) || this.hasStored(server, zxid)) return
    throw new Violation(
      'durable acknowledgements',
      `${server} adopts epoch ${leaderEpoch}, although ${hexText(zxid)} is not on its disk`,
    )
  }

  acknowledged(server: string, zxid: number): void {
    if (!this.isDiskChecked()) return
    this.check(() => {
      if (this.hasStored(server, zxid)) return
      throw new Violation('durable acknowledgements', `${server} acknowledges ${hexText(zxid)}, which is not on its disk`)
    })
  }

  serving(server: string, epoch: number): void {
    this.deps.recordEvent(server, `serves in epoch ${epoch}`)
    this.onEvent('serving', server)
    this.disks.unproven.delete(server)
    this.readable.serving(server, epoch)
    this.check(() => this.replays.checkServer(server))
    this.retention.reasons.serving(server, epoch)
  }

  closing(clientPort: number, reason: string): void {
    this.retention.claimed(clientPort, reason)
  }

  answering(clientPort: number, xid: number): void {
    this.connections.answering(clientPort, xid)
  }

  roleEnded(server: string, reason: string): void {
    this.deps.recordEvent(server, `its role ends: ${reason}`)
    this.readable.ended(server)
    this.retention.reasons.roleEnded(server)
    const [, id, promise, epoch] =
      /^server ([0-9]+) has promised epoch ([0-9]+) and cannot follow in epoch ([0-9]+)/.exec(reason) ?? []
    // Resigning is allowed for a leader without a quorum, and for a new leader that may not have heard from the other members yet.
    const isSettled = this.deps.nowMs() - this.establishedMs >= SETTLED_MS
    if (!isSettled || !this.disks.isForeign(`server ${id}`) || this.history.leaderOf(Number(epoch)) !== server) return
    // Resigning is also allowed if server `id` accepted its epoch from an election winner of this ensemble, which may lead next.
    if (this.epochs.lastPromises.get(`server ${id}`) === Number(promise)) return
    this.fail(
      new Violation('foreign histories stay outside', `${server} resigns in favour of server ${id}, which has a foreign history`),
    )
  }

  private isDiskChecked(): boolean {
    return this.deps.random.next() < DISK_CHECK_RATE
  }

  /** A quorum must have each committed transaction durably. */
  private checkQuorum(server: string, zxid: number): void {
    // A standalone server is its own quorum.
    if (epochOf(zxid) === 0) return this.checkHistory(server, 0, zxid)
    const { voters, hierarchy } = this.deps
    const had = (voter: string): boolean => this.hasStored(voter, zxid) || this.disks.hadBefore(voter, zxid)
    const ids = voters.flatMap((voter, index) => (had(voter) ? [index + 1] : []))
    if (isQuorum(new Set(ids), voters.length, hierarchy)) return
    const listed = this.history.votersAt(zxid)
    if (listed !== null && isQuorum(new Set(ids.filter((id) => listed.includes(id))), listed.length, hierarchy)) return
    throw new Violation(
      'agreement',
      `${server} commits ${hexText(zxid)}, which is on the disks of only ${ids.length} of ${voters.length} voters${hierarchy === null ? '' : `: ${ids.join(' and ')}`}`,
    )
  }

  /** Ends the run if `what` throws. */
  check(what: () => void): void {
    try {
      what()
    } catch (error) {
      this.fail(error)
    }
  }

  /**
   * Ends the run after the current event. It does not throw, because the exception would reach the server's code and change its
   * behaviour.
   */
  private fail(error: unknown): void {
    this.deps.onViolation(error)
  }
}
