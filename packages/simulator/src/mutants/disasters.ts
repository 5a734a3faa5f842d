// Bugs that show when a backup is restored after the loss of an ensemble.

import { Database, Leader, lastEpochSkippedByRestore, type MemberRuntimeState, RestoreEpochSkipper } from '@tskeeper/core'
import { SessionHandshakeHandler } from '@tskeeper/server/internals'
import { type Mutant, methodMutant } from './mutant.ts'

export const DISASTER_MUTANTS: readonly Mutant[] = [
  methodMutant(
    'restore-skips-no-epochs',
    'a new ensemble serves a backup in its own next epoch',
    ['clients come back', 'fencing tokens grow'],
    RestoreEpochSkipper,
    'begins',
    () => () => false,
  ),
  methodMutant(
    'skips-before-commit',
    'a leader begins the epoch after the skipped ones before a quorum has the restored data',
    ['only restored data skip epochs'],
    RestoreEpochSkipper,
    'epochToExceed',
    () =>
      function (this: { readonly info: MemberRuntimeState }): number {
        return lastEpochSkippedByRestore(this.info.restore, this.info.epochs.accepted) ?? this.info.epochs.accepted
      },
  ),
  methodMutant(
    'lost-range-resumes',
    'a session continues although its client has seen writes that the restore has lost',
    ['a restore leaves no false locks'],
    SessionHandshakeHandler,
    'isFromLostRange',
    () => () => false,
  ),
  methodMutant(
    'restore-fires-no-watches',
    'a server takes a restored tree for an exact continuation of what its clients have seen',
    ['watches miss nothing'],
    Database,
    'exactAfter',
    () => () => 0,
  ),
  methodMutant(
    'survivor-joins',
    'a disk from a skipped epoch joins and gives up its data',
    ['foreign histories stay outside'],
    Leader,
    'refusesPreRestoreDisk',
    () => () => false,
  ),
].map((bug) => ({ ...bug, needsDisaster: true }))
