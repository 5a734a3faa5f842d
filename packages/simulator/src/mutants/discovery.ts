// Bugs in the election of a leader and the choice of its epoch.

import { FastLeaderElection, Leader } from '@tskeeper/core'
import { LeaderRole, LearnerRole } from '@tskeeper/server/internals'
import { type Mutant, methodMutant } from './mutant.ts'

interface LeaderFields {
  readonly quorum: { addAck(sid: number): void }
  readonly state: string
  establish(): void
}

function skipStore(this: Partial<Record<'leader' | 'learner', { epochStored(): void }>>): void {
  const machine = this.leader ?? this.learner
  machine?.epochStored()
}

export const DISCOVERY_MUTANTS: readonly Mutant[] = [
  methodMutant(
    'wrong-vote-order',
    'votes ignore the history: the largest id wins',
    ['leader completeness', 'a healthy quorum serves'],
    FastLeaderElection,
    'lookForLeader',
    (original) =>
      function (this: object, _lastZxid: number, _epoch: number, nowMs: number): unknown {
        return original.call(this, 0, 0, nowMs)
      },
  ),
  methodMutant(
    'no-accepted-epoch',
    'a learner promises an epoch without storing it',
    [/^epoch promises: .* its acceptedEpoch would be/],
    LearnerRole,
    'persistAcceptedEpoch',
    () => skipStore,
  ),
  methodMutant(
    'no-current-epoch',
    'a learner adopts an epoch without storing it',
    [/^epoch promises: .* its currentEpoch would be/],
    LearnerRole,
    'persistCurrentEpoch',
    () => skipStore,
  ),
  methodMutant(
    'leader-keeps-epoch',
    'a leader announces its epoch without storing it as accepted',
    [/^assumptions of the roles: .* an epoch is durable before it is announced/],
    LeaderRole,
    'persistAcceptedEpoch',
    () => skipStore,
  ),
  methodMutant(
    'same-epoch',
    'a new leader reuses the largest reported epoch instead of the next one',
    // Learners do not count for an epoch that they have accepted before, so only the leader's own assertion can notice it.
    [/^a new epoch must be greater than the accepted epoch/],
    Leader,
    'considerEpoch',
    (original) =>
      function (this: object, sid: number, acceptedEpoch: number): unknown {
        return original.call(this, sid, acceptedEpoch === 0 ? 0 : acceptedEpoch - 1)
      },
  ),
  methodMutant(
    'leader-without-followers',
    'a leader does not wait for a quorum that has its history',
    ['agreement', 'leader completeness'],
    Leader,
    'countNewLeader',
    () =>
      function (this: LeaderFields, sid: number): void {
        this.quorum.addAck(sid)
        if (this.state === 'newLeader') this.establish()
      },
  ),
]
