// Replaces a learner's tree: with the leader's snapshot, and with the state on disk if the role ends while the two differ.

import { type Database, initialRootAclOf } from '@tskeeper/core'
import { asError } from '@tskeeper/protocol/basics'
import type { FirstRoot } from '@tskeeper/protocol/server'
import { OPEN_ROOT_ACL_WARNING } from '../../persistence/replica.ts'
import { storeOrFailServer } from '../role.ts'
import type { ActiveLearner } from './active-learner.ts'
import type { LearnerRoleDeps } from './learner-master-connector.ts'

export function installSnapshot(deps: LearnerRoleDeps, database: Database, formerRoot: FirstRoot | undefined): void {
  // The snapshot is fuzzy: it contains parts of transactions that this server has yet to receive. Digests cannot match before
  // those are applied.
  database.compareDigestsFrom(Number.POSITIVE_INFINITY)
  storeOrFailServer(deps, () => deps.replica.replaceDatabase(database))
  deps.logger.info(`Took the leader's snapshot of 0x${database.lastZxid.toString(16)}`)
  if (formerRoot === 'closed' && initialRootAclOf(database) === 'open')
    deps.logger.warn(`The leader's tree replaces the closed root of "tskeeper init". ${OPEN_ROOT_ACL_WARNING}`)
}

/** Syncs the log, reloads a database that does not match it, and reports the end of the role. */
export function syncAndReloadData(deps: LearnerRoleDeps, serving: ActiveLearner | null, isDatabaseBroken: boolean): void {
  const { replica } = deps
  const finish = isDatabaseBroken || replica.isUnloaded ? (): void => reload(deps) : deps.onEnded
  if (serving === null) finish()
  else
    serving.pipeline.stop((unapplied) => {
      replica.keepUnapplied(unapplied)
      finish()
    })
}

function reload({ replica, onEnded, onFailure }: LearnerRoleDeps): void {
  replica.reload().then(
    () => {
      replica.dropOrphanedEphemerals()
      onEnded()
    },
    (error: unknown) => onFailure(asError(error)),
  )
}
