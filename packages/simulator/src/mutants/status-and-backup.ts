// Bugs in the verdicts of `status` and `backup`.

import { SyncJudge } from '@tskeeper/server/internals'
import { type Mutant, methodMutant } from './mutant.ts'

export const STATUS_AND_BACKUP_MUTANTS: readonly Mutant[] = [
  methodMutant(
    'status-trusts-followers',
    'a follower that is cut off counts as in sync',
    [/^tools tell the truth: status .* cut off/],
    SyncJudge,
    'whyDetached',
    () => () => null,
  ),
  methodMutant(
    'backup-trusts-followers',
    'a backup passes although it lacks a write of the leader',
    [/^tools tell the truth: backup accepts/],
    SyncJudge,
    'isComplete',
    () => () => true,
  ),
]
