// A standalone server. It keeps the same role until it stops, and interrupts it only to restore a backup.

import {
  type Database,
  endRestoredSessions,
  markRestored,
  planRestore,
  type RestoreRequest,
  runRemainingSteps,
} from '@tskeeper/core'
import { epochEnd, isEpochStart } from '@tskeeper/protocol/basics'
import { newClusterId, readClusterId, writeClusterId } from '@tskeeper/storage/directory/cluster-id'
import { DATA_DIRECTORY_EXIT_CODE } from '@tskeeper/storage/directory/data-directories'
import { recordStandaloneUse } from '@tskeeper/storage/directory/disk-owner'
import type { RecoveryResult } from '@tskeeper/storage/directory/recovery'
import { formatMemorySnapshotMessage } from '@tskeeper/storage/directory/swapped-directory'
import { DiskError } from '@tskeeper/storage/disk/disk'
import { StartupError } from '@tskeeper/storage/disk/startup-error'
import { estimateSnapshotBytes } from '@tskeeper/storage/snapshot/snapshot-space'
import { checkSpaceToRestore, RestoreRefusedError } from './admin/backup-control.ts'
import { loadReplica } from './persistence/load-replica.ts'
import type { Replica } from './persistence/replica.ts'
import type { Runtime } from './runtime/runtime.ts'
import { ServerEndpoints } from './serving/endpoints.ts'
import { ListeningServer } from './serving/listening-server.ts'
import type { RestoreTarget } from './serving/live-backup-control.ts'
import type { RunningServer, ServerDeps } from './serving/running-server.ts'
import { type ServingMode, ServingStack } from './serving/serving-stack.ts'
import type { ServerMode } from './status/server-view.ts'
import { ContainerReaper } from './writes/container-reaper.ts'
import { ProposingPipeline } from './writes/proposing-pipeline.ts'
import { standaloneReplication } from './writes/replication.ts'

/** The server id of every standalone server. */
const STANDALONE_SERVER_ID = 1
/** The pause between two attempts to save the only copy of the tree. */
const SAVE_RETRY_MS = 1000

export async function startStandaloneServer(deps: ServerDeps): Promise<RunningServer> {
  const onFailure = (error: Error): void => server?.fail(error)
  const { replica, recovery } = await loadReplica({ ...deps, onFailure })
  ensureClusterId(deps.runtime, replica.directories.snapshotDirectory)
  recordStandaloneUse(deps.runtime.disk, replica.directories.snapshotDirectory)
  const server: StandaloneServer = new StandaloneServer(deps, replica, recovery)
  await server.start()
  return server
}

/** Gives the data a cluster ID. If the data is later moved into an ensemble, the members use the id to tell it from their own data. */
function ensureClusterId({ disk, random }: Runtime, directory: string): void {
  if (readClusterId(disk, directory) === 0) writeClusterId(disk, directory, newClusterId(random))
}

/** The objects that serve clients. A restore replaces them along with the database. */
interface ServingComponents {
  readonly stack: ServingStack<ProposingPipeline>
  readonly reaper: ContainerReaper
}

class StandaloneServer extends ListeningServer implements RunningServer {
  private readonly deps: ServerDeps
  private readonly replica: Replica
  private readonly recovery: RecoveryResult<Database>
  protected readonly endpoints: ServerEndpoints
  private serving: ServingComponents
  private stopping: Promise<void> | null = null
  /** True once the server was asked to stop. It then stops waiting for disk space to save its tree. */
  private isStopRequested = false

  constructor(deps: ServerDeps, replica: Replica, recovery: RecoveryResult<Database>) {
    super()
    this.deps = deps
    this.replica = replica
    this.recovery = recovery
    const restoreTarget: RestoreTarget = {
      serverId: 0,
      forwardToLeader: () => null,
      replaceDatabase: (database, request, onInstalled) => this.replaceDatabase(database, request, onInstalled),
    }
    this.endpoints = new ServerEndpoints({ ...deps, replica, restoreTarget, moveLeader: null })
    this.serving = this.makeServingComponents()
  }

  private makeServingComponents(): ServingComponents {
    const { deps, replica, endpoints } = this
    const { metrics } = deps
    const { database } = replica
    metrics.stateObserver?.standaloneStarted(replica)
    const preparer = replica.newPreparer(endpoints.authentication)
    const mode: ServingMode<ProposingPipeline> = {
      sessionIdPrefix: STANDALONE_SERVER_ID,
      member: null,
      isReadOnly: false,
      makeWritePath: (commits) =>
        new ProposingPipeline(deps, {
          database,
          preparer,
          commits,
          log: replica.log,
          replication: standaloneReplication(metrics.stateObserver, (zxid, nowMs) => stack.writes.commit(zxid, nowMs)),
          onAppended: () => replica.snapshots.appended(),
          onCommitted: () => commits.sendReplies(),
          onFailure: (error) => this.fail(error),
        }),
    }
    const stack = new ServingStack({ ...deps, replica, endpoints }, mode)
    const reaper = new ContainerReaper({ ...deps, database, writes: stack.writes })
    return { stack, reaper }
  }

  get mode(): ServerMode | null {
    return this.endpoints.view.servingState === 'not serving' ? null : 'standalone'
  }

  expireSession(sessionId: bigint, done: () => void): boolean {
    return this.serving.stack.sessions.expireEarly(sessionId, done)
  }

  async start(): Promise<void> {
    const { endpoints, replica, recovery, deps } = this
    const { database } = replica
    if (recovery.lastZxid < 0) {
      throw new StartupError(
        `there is no data in ${replica.directories.snapshotDirectory} and ${this.emptyReason()}: create the file ${replica.directories.initializeFiles[0]} to allow an empty start`,
        1,
      )
    }
    if (recovery.isSnapshotNeeded) replica.snapshots.writeFirst()
    this.prepareToServe()
    try {
      await endpoints.listen()
    } catch (error) {
      // A program that embeds the server gets no object that it could stop.
      this.stopping = this.abort(error as Error)
      await this.stopping
      throw error
    }
    this.startTimers()
    endpoints.startMeasuring()
    replica.startMaintenance()
    // A background snapshot saves the next start from replaying the same log.
    if (recovery.replayedCount > 0) replica.snapshots.begin()
    deps.logger.info(
      `Serving on port ${endpoints.clientPort < 0 ? endpoints.secureClientPort : endpoints.clientPort}, last zxid 0x${database.lastZxid.toString(16)}, ${database.tree.nodeCount} nodes`,
    )
    // Test tools that start a server wait for this line, which Apache's server logs.
    deps.logger.info(`PrepRequestProcessor (sid:0) started, reconfigEnabled=${this.deps.config.reconfigEnabled}`)
  }

  /** Adopts the sessions of the current database, and routes new connections to it. */
  private prepareToServe(): void {
    const { replica, endpoints } = this
    const { stack } = this.serving
    replica.dropOrphanedEphemerals()
    stack.adoptSessions(replica.database, this.deps.runtime.clock.monotonicMs())
    // The watches of recovered sessions are unknown, so all recent changes are kept for them.
    replica.database.recent.keepOnlyFor(replica.database.sessions.keys())
    endpoints.serve(stack, 'serving')
  }

  private startTimers(): void {
    this.serving.stack.sessions.start()
    this.serving.reaper.start()
  }

  /** Stops accepting requests. Resolves when all accepted writes are committed and their replies are flushed. */
  private async endServing(): Promise<void> {
    const { endpoints } = this
    const { stack, reaper } = this.serving
    stack.service.stop()
    endpoints.stopServing()
    reaper.stop()
    stack.sessions.stop()
    await new Promise<void>((resolve) => stack.writes.whenIdle(resolve))
    stack.service.flushAll()
  }

  /**
   * Switches to the restored database. It gets a zxid higher than any that clients have seen, on this server or on the server
   * that made the backup.
   */
  private async replaceDatabase(
    database: Database,
    request: RestoreRequest,
    onInstalled: (restoredAt: number) => void,
  ): Promise<void> {
    const { replica, endpoints, deps } = this
    checkSpaceToRestore(replica.snapshots, estimateSnapshotBytes(database.tree))
    await this.endServing()
    endpoints.closeConnections()
    if (this.stopping !== null) throw new RestoreRefusedError(503, 'this server is stopping')
    const plan = planRestore(database, replica.database, request)
    const last = Math.max(replica.database.lastZxid, database.lastZxid, plan.skipsEpochs ? epochEnd(plan.epoch) : 0)
    const zxid = isEpochStart(last + 1) ? last + 2 : last + 1
    const nowMs = deps.runtime.clock.nowMs()
    database.createReservedNodes()
    // The backup may contain the membership of another ensemble.
    database.setConfig('', 0, nowMs)
    // No epochs need to be skipped later, because `zxid` is already beyond them.
    markRestored(database, { ...plan, zxid, skipsEpochs: false })
    runRemainingSteps(endRestoredSessions(database, replica.database, plan.sessions, zxid))
    database.lastZxid = zxid
    database.lastTransactionZxid = zxid
    database.compareDigestsFrom(zxid + 1)
    replica.installBackup(database)
    await new Promise<void>((resolve) => replica.snapshots.writeNow(resolve))
    if (this.stopping !== null) return
    onInstalled(zxid)
    this.serving = this.makeServingComponents()
    this.prepareToServe()
    this.startTimers()
    deps.logger.info(`Serving again, last zxid 0x${zxid.toString(16)}, ${database.tree.nodeCount} nodes`)
  }

  private emptyReason(): string {
    if (!this.deps.config.dbAutocreate) return 'zookeeper.db.autocreate=false'
    return `the history of this server was set aside when it was a member of an ensemble (${this.replica.directories.dataDir}/set-aside has the files and instructions to restore them)`
  }

  stop(): Promise<void> {
    this.isStopRequested = true
    this.stopping ??= this.shutDown()
    return this.stopping
  }

  private async shutDown(cause: Error | null = null): Promise<void> {
    const { endpoints, replica } = this
    this.deps.logger.info('Shutting down')
    endpoints.stop()
    await this.endServing()
    replica.stop()
    endpoints.closeConnections()
    // The log may have failed during the last writes.
    const { failure } = replica.log
    await this.end(replica.close() ?? failure ?? cause)
  }

  /** Stops the server. If the next start would not find the tree, saves it first. */
  private async end(error: Error | null): Promise<void> {
    const { replica } = this
    const { logger, runtime } = this.deps
    replica.integrityMonitor.checkFiles()
    const reason = replica.integrityMonitor.swap ?? replica.integrityMonitor.corruption
    if (reason === null || !replica.treeMatchesDisk) return this.settleClosed(error)
    // Close the disk record. If one directory was not replaced, its record stops a restart from silently serving older data than the saved
    // tree.
    replica.integrityMonitor.record.close()
    for (;;) {
      try {
        // Save the tree only when no long transaction, committed before the failure, is still being applied.
        if (replica.database.unfinished === null) {
          const text = `${reason}. ${formatMemorySnapshotMessage(replica.saveTree(reason), replica.database.lastZxid)}`
          return this.settleClosed(new StartupError(text, DATA_DIRECTORY_EXIT_CODE))
        }
      } catch (failure) {
        if (!(failure instanceof DiskError)) throw failure
        // Use only the error code. The error's path contains a timestamp, so each retry would be logged as a new problem.
        const problem = `The server has stopped serving, because ${reason}. It cannot save its tree in ${replica.directories.dataDir} (${failure.code})`
        if (this.isStopRequested) return this.settleClosed(new StartupError(problem, DATA_DIRECTORY_EXIT_CODE))
        const advice =
          'Its memory may have the only copy, so do not stop it: give it disk space and a dataDir that it can write to'
        this.deps.metrics.backgroundTasks.failed('repair', logger, `${problem}. ${advice}`)
      }
      await new Promise<void>((resolve) => runtime.timers.after(SAVE_RETRY_MS, resolve))
    }
  }

  /** Stops the server after a disk failure. No more writes may be acknowledged. */
  fail(error: Error): void {
    if (this.stopping !== null) return
    this.deps.metrics.failures.unrecoverable++
    this.deps.logger.error('Severe unrecoverable error, exiting: no write is acknowledged any more', { error })
    // If a data directory was replaced, the open log still works, so shut down gracefully and answer the accepted writes.
    const isOrderly =
      this.replica.log.failure === null && this.replica.treeMatchesDisk && this.replica.integrityMonitor.swap !== null
    this.stopping = isOrderly ? this.shutDown(error) : this.abort(error)
  }

  private abort(error: Error): Promise<void> {
    const { endpoints } = this
    const { stack, reaper } = this.serving
    stack.service.stop()
    endpoints.stopServing()
    endpoints.stop()
    reaper.stop()
    stack.sessions.stop()
    this.replica.stop()
    endpoints.closeConnections()
    return this.end(error)
  }
}
