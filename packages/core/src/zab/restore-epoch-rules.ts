// The rules that follow from the mark that a restore leaves in the tree (`database/stored-restore-mark.ts`).
//
// A backup can be restored into servers that do not continue its history, as after the loss of an ensemble. The running clients have
// then seen zxids that no server knows: the lost range. So the restore skips epochs, and every new zxid is later than the lost ones.
//
//     epochs of the lost ensemble      ... b | lost range ...
//     epochs of the new ensemble     c | u |           skipped            E | E + 1 ...
//
// The backup is from epoch b. The leader of epoch c installs it, and records epoch E in the restore mark. A quorum stores the backup during
// epoch u, in which no client is served. Only then may a server accept a later epoch than E (the rule `skip-after-commit`). If accepted
// earlier, that epoch would outlive a failed restore, and the previous tree would then be served to the lost ensemble's clients as if it
// were newer than all they have seen.

import { COUNTER_EXHAUSTED, counterOf, epochOf } from '@tskeeper/protocol/basics'
import type { Database } from '../database/database.ts'
import type { SessionClosePolicy, SessionRestorePlan } from '../database/restored-sessions.ts'
import { isNeverUsedTree, type RestoreMark, restoreMarkOf } from '../database/stored-restore-mark.ts'
import { IMPORTED_EPOCH_MAX } from '../membership/reconfig.ts'
import { CTIME, CZXID, FIRST_CHILD } from '../nodes/node-fields.ts'
import { nextAfterSubtree } from '../nodes/node-links.ts'

/** How many epochs a restore skips. The lost ensemble is assumed to have had fewer leaders than this since its backup. */
export const SKIPPED_EPOCHS = 1000

/**
 * How many children of the root `continuesBackupHistory` compares. Missing a match is safe: the restore then only skips epochs needlessly.
 */
const COMPARED_CHILDREN_MAX = 1000

export interface RestoreRequest {
  readonly ending: SessionClosePolicy
  /** The number of epochs to skip, instead of `SKIPPED_EPOCHS`. Applies even if the current data seems to descend from the backup. */
  readonly skippedEpochs?: number | undefined
}

/** Checks an operator's number of epochs. The result continues a sentence that begins with the option's name. */
export function skippedEpochsProblem(text: string): string | null {
  const isValid = /^\d+$/.test(text) && Number(text) >= SKIPPED_EPOCHS && Number(text) <= IMPORTED_EPOCH_MAX
  return isValid ? null : `must be a whole number from ${SKIPPED_EPOCHS} to ${IMPORTED_EPOCH_MAX}, not ${text}`
}

export interface RestorePlan extends Omit<RestoreMark, 'zxid'> {
  /** The last epoch before the restored data is served. */
  readonly epoch: number
  readonly sessions: SessionRestorePlan
}

/** Decides how `backup` replaces `present`. */
export function planRestore(backup: Database, present: Database, { ending, skippedEpochs }: RestoreRequest): RestorePlan {
  const isContinued = continuesBackupHistory(present, backup)
  const count = skippedEpochs ?? (isContinued ? 0 : SKIPPED_EPOCHS)
  const presentEpoch = epochOf(present.lastZxid)
  const backupEpoch = epochOf(Math.max(backup.lastZxid, backup.restoredAt))
  const target = Math.min(Math.max(presentEpoch, backupEpoch) + count, IMPORTED_EPOCH_MAX)
  // Restoring the same backup again does not skip further epochs.
  const skipsEpochs = backupEpoch <= target && presentEpoch < Math.min(backupEpoch + count, target)
  return {
    epoch: skipsEpochs ? target : presentEpoch,
    backupZxid: isContinued && !skipsEpochs ? 0 : backup.lastZxid,
    endsSessions: !isContinued && ending !== 'none',
    skipsEpochs,
    sessions: { policy: ending, endsUnknown: isContinued || (ending === 'changed' && mayHaveClosedSessions(present, backup)) },
  }
}

/**
 * Whether these servers may have closed sessions of the backup. `continuesBackupHistory` cannot rule that out: a tree that held only locks
 * may have nothing left in common with its own backup, and a backup names no cluster ID. But the servers that made a backup with locks have
 * held data, and have passed its zxid. If this mistakes another ensemble for them, sessions expire, which is safe.
 */
function mayHaveClosedSessions(present: Database, backup: Database): boolean {
  return !isNeverUsedTree(present) && backup.lastZxid <= present.lastZxid
}

/** Whether `present` descends from `backup`: it once had the backup's state, and has applied every transaction since. */
function continuesBackupHistory(present: Database, backup: Database): boolean {
  if (backup.lastZxid < historyStartOf(present) || backup.lastZxid > present.lastZxid) return false
  // Zxids alone prove nothing, because every installation counts them from the start. Session ids and creation times differ.
  for (const id of backup.sessions.keys()) if (present.sessions.has(id)) return true
  const { tree } = backup
  let node = tree.nodes.getInt(tree.root, FIRST_CHILD)
  for (let left = COMPARED_CHILDREN_MAX; node !== 0 && left > 0; left--, node = nextAfterSubtree(tree.nodes, node, tree.root)) {
    const other = present.find(tree.path(node))
    const isSame = (field: number): boolean => tree.nodes.getNumber(node, field) === present.tree.nodes.getNumber(other, field)
    if (other !== 0 && tree.nodes.getNumber(node, CZXID) > 0 && isSame(CZXID) && isSame(CTIME)) return true
  }
  return false
}

/** The zxid from which on the data has one unbroken history. That is 0, unless the backup of another history was restored. */
function historyStartOf(present: Database): number {
  const mark = restoreMarkOf(present)
  return mark.backupZxid > 0 || mark.skipsEpochs ? mark.zxid : 0
}

/** Whether a client that has seen `zxid` may rely on a change of its ephemeral nodes that the restore has undone. */
export function isZxidLostByRestore(database: Database, zxid: number): boolean {
  const { restoredAt, lastZxid } = database
  // Apache's leaders skip no epochs, so their new zxids can be below `restoredAt`, too. Those zxids are not lost.
  if (zxid >= restoredAt || (lastZxid < restoredAt && counterOf(lastZxid) !== COUNTER_EXHAUSTED)) return false
  const mark = restoreMarkOf(database)
  return mark.endsSessions && zxid > mark.backupZxid
}

/**
 * The epoch that an ensemble in `epoch` must exceed before it serves, or null if it may serve. The result is raised by the epochs used
 * since the backup's epoch, so that `unskippedEpochForForeignDisk` never applies to an epoch of this ensemble.
 */
export function lastEpochSkippedByRestore({ zxid, backupZxid, skipsEpochs }: RestoreMark, epoch: number): number | null {
  if (!skipsEpochs || epoch > epochOf(zxid)) return null
  return epochOf(zxid) + Math.max(0, epoch - epochOf(backupZxid) - 1)
}

/**
 * For a disk from the lost ensemble, returns the leader's `epoch` minus the skipped epochs; otherwise null. Such a disk may have writes
 * that the backup lacks. Its server must not join if its epoch is later than the leader's, and skipped epochs must not hide that.
 */
export function unskippedEpochForForeignDisk(
  { zxid, backupZxid, skipsEpochs }: RestoreMark,
  epoch: number,
  adoptedEpoch: number,
): number | null {
  const lastSkipped = epochOf(zxid)
  const unskipped = epochOf(backupZxid) + epoch - lastSkipped
  return skipsEpochs && epoch > lastSkipped && adoptedEpoch > unskipped && adoptedEpoch <= lastSkipped ? unskipped : null
}
