// Opens a server's directories, loads its replica, and continues with incomplete data if an operator has accepted the loss.

import { assert, COMMITTED_ENTRIES_MIN, CommittedWindow, Database, markRestored } from '@tskeeper/core'
import { epochOf, epochStart } from '@tskeeper/protocol/basics'
import { locateDirectories, openDirectories } from '@tskeeper/storage/directory/data-directories'
import { formatAcceptLossValue, formatDataLoss } from '@tskeeper/storage/directory/disk-inspection'
import { checkLogLocation } from '@tskeeper/storage/directory/log-location'
import { finishHistorySwitch, type HistoryStore } from '@tskeeper/storage/directory/quarantine/history-switch'
import { type RecoveryResult } from '@tskeeper/storage/directory/recovery'
import type { ServerConfig } from '../config/server-config.ts'
import { MemoryGuard } from '../writes/memory-guard.ts'
import { incompleteDataError } from './data-directory-errors.ts'
import type { ReplicaDeps } from './database-loading.ts'
import { isIntact, registerDiskFullCleanup } from './disk-full-cleanup.ts'
import { DiskIntegrityMonitor } from './disk-integrity-monitor.ts'
import { Replica } from './replica.ts'

/**
 * Opens the directories and loads the database. Throws a `StartupError` if a standalone server's data is incomplete. A member must
 * check `disk.loss`.
 */
export async function loadReplica(
  deps: ReplicaDeps,
): Promise<{ readonly replica: Replica; readonly recovery: RecoveryResult<Database> }> {
  const { config, runtime, logger, metrics } = deps
  const logLocation = checkLogLocation({
    ...runtime,
    directories: locateDirectories(config.dataDir, config.dataLogDir),
    isDistributed: config.isDistributed,
    logger,
  })
  const directories = openDirectories({
    disk: runtime.disk,
    dataDir: config.dataDir,
    dataLogDir: config.dataLogDir,
    isAutocreateAllowed: config.dataDirAutocreate,
    logger,
  })
  const store: HistoryStore = { disk: runtime.disk, directories, clock: runtime.clock, logger }
  let integrityMonitor: DiskIntegrityMonitor | undefined
  registerDiskFullCleanup(config, store, deps.ownFiles, () => integrityMonitor === undefined || isIntact(integrityMonitor))
  finishHistorySwitch(store)
  const beganMs = runtime.clock.monotonicMs()
  const window = new CommittedWindow(Math.max(config.quorum.committedLogCount, COMMITTED_ENTRIES_MIN))
  const { memory: meter, clock } = runtime
  const memory = new MemoryGuard({ meter, memoryLimitBytes: config.memoryLimitBytes, clock, logger, metrics: metrics.prep })
  window.capacityOf = (heldBytes) => memory.windowCapacity(heldBytes)
  integrityMonitor = new DiskIntegrityMonitor(deps, directories, logLocation)
  const recovery = await integrityMonitor.load(window)
  metrics.snapshots.databaseInitTimeMs.record(runtime.clock.monotonicMs() - beganMs)
  metrics.snapshots.startupSnapshotLoadTimeMs.record(recovery.snapshotLoadMs)
  metrics.snapshots.startupTxnsLoadTimeMs.record(recovery.replayMs)
  metrics.snapshots.startupTxnsLoaded.record(recovery.replayedCount)
  const replica = new Replica(deps, integrityMonitor, recovery, window, memory)
  const { loss } = integrityMonitor
  if (loss !== null && !config.isDistributed) {
    if (!isDataLossAccepted(replica, config)) throw incompleteDataError(store, loss, recovery, loss.cause === logLocation.doubt)
    acceptLoss(replica, config)
  }
  // The server keeps this result for its lifetime. `database` is a getter, so that the result does not keep the first tree in
  // memory after the tree is replaced.
  return {
    replica,
    recovery: {
      ...recovery,
      get database(): Database {
        return replica.database
      },
    },
  }
}

/** Whether the operator has accepted this disk's current data loss in the configuration. */
export function isDataLossAccepted({ integrityMonitor: { loss } }: Replica, config: ServerConfig): boolean {
  return loss !== null && config.acceptedLosses.includes(formatAcceptLossValue(loss))
}

/** Marks an incomplete disk as intact with the data that could be loaded, and quarantines its old files. */
export function acceptLoss(replica: Replica, config: ServerConfig): void {
  const { database } = replica
  const { loss, store } = replica.integrityMonitor
  assert(loss !== null, 'only an incomplete disk has a loss')
  store.logger.warn(`An operator has accepted that ${formatDataLoss(loss)}`)
  if (!config.isDistributed) {
    // Skip to the next epoch as after a restore, because clients have seen the lost zxids. For a member, the next election does that.
    const zxid = epochStart(epochOf(loss.missingZxid) + 1) + 1
    markRestored(database, { zxid, backupZxid: loss.lastZxid, endsSessions: true, skipsEpochs: false })
    database.lastZxid = zxid
    database.compareDigestsFrom(zxid + 1)
  }
  replica.writeReplacement()
}
