// Bugs in the verdicts of `status` and `backup`.

import { SyncJudge } from '@tskeeper/server/internals'
import { type Mutant, mutant } from './mutant.ts'

export const TOOL_MUTANTS: readonly Mutant[] = [
  mutant('status-trusts-followers', 'a follower that is cut off counts as in sync', SyncJudge, 'whyDetached', () => () => null),
  mutant(
    'backup-trusts-followers',
    'a backup passes although it lacks a write of the leader',
    SyncJudge,
    'isComplete',
    () => () => true,
  ),
]
