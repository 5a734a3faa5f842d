// Replaces the data of an ensemble with a backup.
//
// Only the leader does this. The backup is like one more transaction that is not committed yet: either the other members get it, or they
// continue with their old data.
//
//     hold back writes, and end sessions in the new data                 only if both have the same sessions: see `restored-sessions.ts`
//     write the new data into a snapshot without its final name          clients still use the old data
//     forbid early failover                                              the next step blocks for more than 20 syncs
//     stop serving clients, and give the snapshot its final name         from now on a restart finds the new data
//     close the links to the learners, and look for a leader             this server has the latest zxid, and wins
//     lead in a new epoch                                                the others get a snapshot, because no log leads to the new data
//
// The new data gets the last zxid of the epoch that ends. No transaction ever has this zxid, so it is unique, and it is known before
// the role ends. So the others are without a leader for no longer than after any other failover, however large the data is. If they
// elect another server nevertheless, the old data wins, and this server gets it back from the new leader.
//
// A backup from another cluster or a diverged log takes one more election, which skips epochs: see `restore-epoch-rules.ts`.

import {
  type Database,
  endRestoredSessions,
  markRestored,
  planRestore,
  type RestoreRequest,
  restoreDependsOnLiveSessions,
  type SessionRestorePlan,
} from '@tskeeper/core'
import { epochEnd, hexText } from '@tskeeper/protocol/basics'
import { isDiskFullError } from '@tskeeper/storage/disk/full-disk'
import { SnapshotWriter } from '@tskeeper/storage/snapshot/snapshot-writer'
import { checkSpaceToRestore, type RestoreOptions, RestoreRefusedError } from '../../admin/backup-control.ts'
import { writeSnapshotInSteps } from '../../persistence/snapshot-service.ts'
import type { TimerHandle } from '../../runtime/runtime.ts'
import { Scheduler, TaskPriority, type TaskSteps } from '../../runtime/scheduler.ts'
import type { RestoreTarget } from '../../serving/live-backup-control.ts'
import type { EpochStore } from '../epoch-store.ts'
import type { MemberDeps } from '../member-deps.ts'
import { type LeaderControls, type Role, runOrFailServer } from '../role.ts'
import { sendBackup } from './backup-sender.ts'

/** The interval at which the leader checks whether its followers have answered. */
const REPLY_POLL_MS = 20
/** While new writes are paused, how often the leader checks whether the earlier writes have been applied. */
const HOLD_WAIT_MS = 5
/** How long a restore waits for the ensemble to have a leader, as a multiple of `initLimit`. */
const TIMEOUT_INIT_LIMITS = 3
const TIMEOUT_MS_MIN = 30_000

/**
 * A safety factor for the measured time to write the snapshot. Every other member must write the same snapshot within the
 * leader's `initLimit`.
 */
const WRITING_MARGIN = 1.5

const STOPS = 'this server is stopping'
const DEPOSED = 'this server is no longer the leader: nothing was changed'
const NO_SPACE = 'the disk of the leader has no space for the backup in addition to its current data: nothing was changed'
const LOST = 'the members elected another leader meanwhile, and kept their previous data: try again'

/** The member whose data is replaced. The methods return its current state. */
export interface EnsembleRestoreDeps extends Omit<MemberDeps, 'endpoints'> {
  readonly epochs: EpochStore
  /** Returns the current role if it serves clients. Returns null otherwise, or if the server is stopping. */
  servingRole(): Role | null
  /** True while this member synchronises learners or is being synchronised. */
  isSynchronising(): boolean
  leaderId(): number | null
}

/** A restore whose snapshot is being written. */
interface PendingRestore {
  readonly database: Database
  readonly backupZxid: number
  readonly role: LeaderControls
  /** The writer of the restored snapshot. Null until `endRestoredSessions` has finished. */
  writer: SnapshotWriter | null
  /** Releases the held writes if the snapshot takes too long. */
  release: TimerHandle | null
  /** The snapshot file, or null until it is complete. */
  file: { readonly path: string; readonly name: string } | null
  readonly onInstalled: (restoredAt: number) => void
  readonly resolve: () => void
  readonly reject: (error: Error) => void
}

/** A caller that waits until this server serves the restored data with this zxid. */
interface Expectation {
  readonly zxid: number
  /** The epoch in which the backup was installed. The next epoch decides whether the restore has succeeded. */
  readonly epoch: number
  readonly settle: (error: Error | null) => void
}

export class EnsembleRestore implements RestoreTarget {
  private readonly member: EnsembleRestoreDeps
  private pendingRestore: PendingRestore | null = null
  private readonly expectations = new Set<Expectation>()
  private isStopped = false

  constructor(member: EnsembleRestoreDeps) {
    this.member = member
  }

  get serverId(): number {
    return this.member.serverId
  }

  // --- RestoreTarget ---------------------------------------------------------------------------

  forwardToLeader(chunks: AsyncIterable<Uint8Array>, options: RestoreOptions): Promise<number> | null {
    const role = this.member.servingRole()
    if (role !== null && role.leadership !== null) return null
    const leaderId = this.member.leaderId()
    if (role === null || leaderId === null) throw notServing()
    return this.handTo(leaderId, role, chunks, options)
  }

  /** The time that a new leader may take for each step until it serves. */
  private get initLimitMs(): number {
    return this.member.config.tickTimeMs * this.member.config.initLimit
  }

  private async handTo(
    leaderId: number,
    role: Role,
    chunks: AsyncIterable<Uint8Array>,
    options: RestoreOptions,
  ): Promise<number> {
    const { member } = this
    const { serverId, config, runtime, membership } = member
    const epoch = member.epochs.current
    member.logger.info(`Forwarding a backup to the leader, server ${leaderId}`)
    const { backupZxid, restoredAt } = await sendBackup({
      runtime,
      serverId,
      leaderId,
      options,
      juteMaxBuffer: config.juteMaxBuffer,
      addresses: membership.committed.member(leaderId)?.addresses ?? [],
      isFollowed: () => member.servingRole() === role,
      chunks,
    })
    await this.served(restoredAt, epoch)
    return backupZxid
  }

  replaceDatabase(database: Database, request: RestoreRequest, onInstalled: (restoredAt: number) => void): Promise<void> {
    const { member } = this
    const { epochs, runtime, replica } = member
    const role = member.servingRole()?.leadership ?? null
    if (role === null) throw new RestoreRefusedError(503, DEPOSED)
    checkSpaceToRestore(replica.snapshots, 0)
    const backupZxid = database.lastZxid
    const zxid = epochEnd(epochs.current)
    const plan = planRestore(database, replica.database, request)
    database.createReservedNodes()
    markRestored(database, { ...plan, zxid: epochEnd(plan.epoch) })
    database.lastZxid = zxid
    database.lastTransactionZxid = zxid
    database.compareDigestsFrom(zxid + 1)
    return new Promise((resolve, reject) => {
      const pendingRestore: PendingRestore = {
        database,
        backupZxid,
        role,
        writer: null,
        release: null,
        file: null,
        onInstalled,
        resolve,
        reject,
      }
      this.pendingRestore = pendingRestore
      Scheduler.of(runtime).run(this.write(pendingRestore, plan.sessions), TaskPriority.LOW)
    })
  }

  /** Closes sessions in the restored database and then writes its snapshot, so that a restart finds both changes or neither. */
  private *write(pendingRestore: PendingRestore, sessions: SessionRestorePlan): TaskSteps {
    const { initLimitMs } = this
    const { runtime, replica } = this.member
    const { database, role } = pendingRestore
    // Hold writes during the snapshot, or a lock that changes owner would be missed. The restore would undo those writes anyway.
    const holdsWrites = restoreDependsOnLiveSessions(database, replica.database, sessions.policy)
    while (holdsWrites && this.pendingRestore === pendingRestore && !role.holdWrites(true)) yield HOLD_WAIT_MS
    const steps = endRestoredSessions(database, replica.database, sessions, database.lastZxid)
    while (this.pendingRestore === pendingRestore && steps.next(true).done !== true) yield
    if (this.pendingRestore !== pendingRestore) return
    const beganMs = runtime.clock.monotonicMs()
    // Release the writes at the deadline. The restore is then refused, and the snapshot continues only to measure its duration.
    pendingRestore.release = runtime.timers.after(initLimitMs / WRITING_MARGIN + HOLD_WAIT_MS, () => role.holdWrites(false))
    const publish = (path: string, name: string): void => {
      pendingRestore.file = { path, name }
    }
    const written = (error: Error | null): void => {
      pendingRestore.release?.cancel()
      const neededMs = WRITING_MARGIN * (runtime.clock.monotonicMs() - beganMs)
      if (error === null && neededMs <= initLimitMs) this.install(pendingRestore)
      else if (error === null) this.giveUp(new RestoreRefusedError(409, tooLarge(neededMs, initLimitMs)))
      else if (this.pendingRestore === pendingRestore)
        this.giveUp(isDiskFullError(error) ? new RestoreRefusedError(409, NO_SPACE) : error)
    }
    const options = { ...replica.snapshots.writerOptions(database), publish, keepsReserve: true, isUrgent: true }
    pendingRestore.writer = new SnapshotWriter(options, written)
    yield* writeSnapshotInSteps(pendingRestore.writer)
  }

  /** Replaces the data once a quorum has recently answered the leader. Without a quorum, no ensemble would serve the new data. */
  private install(pendingRestore: PendingRestore): void {
    // The restore was cancelled because the leader role ended, and its snapshot is already deleted.
    if (this.pendingRestore !== pendingRestore) return
    if (!pendingRestore.role.isAnswered) {
      this.member.runtime.timers.after(REPLY_POLL_MS, () => this.install(pendingRestore))
      return
    }
    pendingRestore.role.endAfter('an operator replaces the data of the ensemble', () => this.take(pendingRestore))
  }

  /** Switches to the new data. Runs after this server has stopped serving clients, and before the learners notice. */
  private take(pendingRestore: PendingRestore): void {
    // The restore was cancelled, because the server has failed.
    if (this.pendingRestore !== pendingRestore) return
    const { database, backupZxid, file, onInstalled, resolve, reject } = pendingRestore
    const { member } = this
    const { replica, epochs, membership } = member
    const zxid = database.restoredAt
    this.pendingRestore = null
    const isInstalled = runOrFailServer(
      member,
      () => {
        if (file === null) return false
        member.metrics.stateObserver?.restored(replica.lastZxid, backupZxid, database)
        replica.installBackup(database, file)
        membership.writeConfigNode()
        replica.dropOrphanedEphemerals()
        return true
      },
      false,
    )
    if (!isInstalled) {
      reject(new RestoreRefusedError(503, 'this server has failed'))
      return
    }
    this.served(zxid, epochs.current).then(resolve, reject)
    onInstalled(zxid)
  }

  // --- events of the member --------------------------------------------------------------------

  /** Call when a role has ended. */
  roleEnded(): void {
    this.giveUp(new RestoreRefusedError(503, DEPOSED))
  }

  /** Cancels the restore in progress, and deletes its unpublished snapshot. */
  private giveUp(reason: Error): void {
    const { pendingRestore, member } = this
    this.pendingRestore = null
    if (pendingRestore === null) return
    pendingRestore.writer?.cancel()
    pendingRestore.release?.cancel()
    pendingRestore.role.holdWrites(false)
    const { file } = pendingRestore
    try {
      if (file !== null) member.runtime.disk.remove(file.path)
    } catch (error) {
      member.logger.warn('Could not remove the snapshot of a cancelled restore. The next start removes it', { error })
    }
    pendingRestore.reject(reason)
  }

  /** Call when the member begins to serve in this epoch. */
  synchronised(epoch: number): void {
    for (const expectation of this.expectations) {
      if (epoch > expectation.epoch) this.settle(expectation)
    }
  }

  private settle({ zxid, settle }: Expectation): void {
    const { replica, runtime } = this.member
    const error = replica.database.restoredAt === zxid ? null : new RestoreRefusedError(503, LOST)
    // Wait one turn of the event loop, because the member accepts clients only later in this turn.
    runtime.timers.soon(() => settle(error))
  }

  /** Settles when this server serves the data with this zxid. Rejects if it serves other data, or if there is no leader for a long time. */
  private served(zxid: number, epoch: number): Promise<void> {
    const { initLimitMs } = this
    const { runtime, replica } = this.member
    return new Promise((resolve, reject) => {
      const expectation: Expectation = {
        zxid,
        epoch,
        settle: (error) => {
          if (!this.expectations.delete(expectation)) return
          timeoutTimer.cancel()
          if (error === null) resolve()
          else reject(error)
        },
      }
      const timeoutMs = Math.max(TIMEOUT_INIT_LIMITS * initLimitMs, TIMEOUT_MS_MIN)
      const lose = (): void => {
        // Keep waiting during a synchronisation, which takes long for large data.
        if (this.member.isSynchronising()) timeoutTimer = runtime.timers.after(timeoutMs, lose)
        else expectation.settle(undecided(zxid, timeoutMs))
      }
      let timeoutTimer = runtime.timers.after(timeoutMs, lose)
      this.expectations.add(expectation)
      if (this.isStopped) expectation.settle(notServing())
      else if (replica.database.restoredAt === zxid && this.member.servingRole() !== null) this.settle(expectation)
    })
  }

  /** Rejects all pending restores, because the server is stopping. */
  stop(): void {
    this.isStopped = true
    this.giveUp(new RestoreRefusedError(503, STOPS))
    for (const { settle } of this.expectations) settle(new RestoreRefusedError(503, STOPS))
  }
}

function tooLarge(neededMs: number, initLimitMs: number): string {
  const seconds = (ms: number): string => `${Math.ceil(ms / 1000)} s`
  return `the members would need about ${seconds(neededMs)} to write data of this size, and initLimit gives them ${seconds(initLimitMs)}: nothing was changed. Raise initLimit in the configuration of all members first`
}

function notServing(): RestoreRefusedError {
  return new RestoreRefusedError(503, 'this server is not serving clients at the moment: no leader has a majority of the members')
}

function undecided(zxid: number, timeoutMs: number): RestoreRefusedError {
  return new RestoreRefusedError(
    503,
    `no leader has been found for ${Math.round(timeoutMs / 1000)} s. The backup is on the former leader's disk as ${hexText(zxid)}. When a majority is connected again, either all members get the backup or all keep the previous data`,
  )
}
