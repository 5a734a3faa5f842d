// Bugs that the schedules must find. Each switches off one rule of the election or of Zab.

import {
  Broadcast,
  type DiskVerdict,
  DiskVotingPolicy,
  EpochAckDiskTracker,
  FastLeaderElection,
  Leader,
  Learner,
  LearnerSync,
  MemberLifecycle,
  MemberReplacements,
  type QuorumVerifier,
  ReachableVoters,
  ReplacedDiskFence,
} from '@tskeeper/core'
import { ElectionLinks } from '@tskeeper/server/internals'
import { patchMethod } from '../probe/patch-method.ts'
import { ConsensusEnsemble } from './ensemble.ts'
import { SimulatedMemberProcess } from './member.ts'
import { SafetyChecker } from './safety-checker.ts'
import { quorumVerifierFromIds } from './settings.ts'

/** Returns a function that removes the bug. */
type Plant = () => () => void

function always(owner: Parameters<typeof patchMethod>[0], method: string, result?: unknown): Plant {
  return () => patchMethod(owner, method, () => () => result)
}

function together(...plants: Plant[]): Plant {
  return () => {
    const removals = plants.map((plant) => plant())
    return () => {
      for (const remove of removals) remove()
    }
  }
}

const syncBeforeCommit = always(ReplacedDiskFence, 'promised')

/**
 * Plants the bug and also disables commit-before-sync, which would mask it. Disabling that rule alone goes unnoticed without stale votes.
 */
function unfenced(plant: Plant): Plant {
  return together(plant, syncBeforeCommit, always(ConsensusEnsemble, 'mislead'))
}

function isMinorityQuorum({ voters }: QuorumVerifier, ids: ReadonlySet<number>): boolean {
  return [...ids].filter((id) => voters.has(id)).length >= Math.max(voters.size >> 1, 1)
}

const miscountQuorums: Plant = () =>
  patchMethod(
    quorumVerifierFromIds([1, 2, 3], []).constructor,
    'containsQuorum',
    () =>
      function (this: QuorumVerifier, ids: ReadonlySet<number>): boolean {
        return isMinorityQuorum(this, ids)
      },
  )

export const PLANTED_BUGS: Readonly<Record<string, Plant>> = {
  'miscounted-quorum': miscountQuorums,
  // Also makes `SafetyChecker` accept minority quorums, so that a schedule runs on until another invariant breaks.
  'minority-quorum': together(miscountQuorums, () => patchMethod(SafetyChecker, 'isQuorum', () => isMinorityQuorum)),
  'highest-id-wins': () =>
    patchMethod(
      FastLeaderElection,
      'prefers',
      () => (one: { leader: number }, other: { leader: number }) => one.leader > other.leader,
    ),
  'no-flush-at-newleader': () =>
    patchMethod(
      Learner,
      'flush',
      (originalMethod) =>
        function (this: Learner): void {
          if (this.stage === 'adopting') this['adoptEpoch']()
          else originalMethod.call(this)
        },
    ),
  'stuck-winner-stays': always(Leader, 'isQuorumJoining', true),
  'rejoin-needs-same-round': () =>
    patchMethod(
      FastLeaderElection,
      'lateSupporters',
      (original) =>
        function (this: FastLeaderElection, vote: { readonly round: number }, nowMs: number) {
          return [-1, vote.round].includes(this.currentVote.round) ? original.call(this, vote, nowMs) : null
        },
    ),
  'winner-makes-room-at-once': () =>
    patchMethod(
      Leader,
      'refuseAhead',
      (original) =>
        function (this: Leader<object>, ...args: unknown[]) {
          original.apply(this, args)
          this['yieldLeadership']()
        },
    ),
  'waiting-winner-tells-nobody': always(MemberLifecycle, 'announceWin'),
  'nobody-is-ahead': always(Leader, 'isAhead', false),
  'sync-without-confirmation': always(Broadcast, 'isConfirmed', true),
  'hopeless-proposal-waits': always(Broadcast, 'canCommitWith', true),
  'evicted-are-skipped': always(LearnerSync, 'isBehindWindow', false),
  'sync-before-commit': syncBeforeCommit,
  'fence-needs-serving-leader': always(ReplacedDiskFence, 'repliedSince', []),
  'empty-disk-is-not-expected': always(Leader, 'expectEmptyDisks', false),
  'stale-answers-open-fence': () =>
    patchMethod(
      ReplacedDiskFence,
      'ackEpochReceived',
      (originalMethod) =>
        function (this: ReplacedDiskFence, sid: number): void {
          originalMethod.call(this, sid, Number.POSITIVE_INFINITY)
        },
    ),
  'quorum-opens-fence': () =>
    patchMethod(
      ReachableVoters,
      'haveOthersReplied',
      (originalMethod) =>
        function (this: ReachableVoters<object>, sids: readonly number[], round: number): unknown {
          const answered = new Set([this['sid'], ...sids])
          // Require at least one real reply. Otherwise the bug would disable the fence completely for three voters.
          return (
            (answered.size > 2 &&
              this.verifiers.every(({ voters }) => 2 * [...voters].filter((id) => answered.has(id)).length > voters.size)) ||
            originalMethod.call(this, sids, round)
          )
        },
    ),
  'new-disk-supports-anyone': always(DiskVotingPolicy, 'maySupport', true),
  'new-disk-joins-replaced-leader': unfenced(always(DiskVotingPolicy, 'mayHaveAcceptedEpochAfter', false)),
  'new-disk-never-forgets': always(DiskVotingPolicy, 'forgetsBest', false),
  'any-claim-is-met': () =>
    patchMethod(
      SimulatedMemberProcess,
      'verdict',
      (originalMethod) =>
        function (this: SimulatedMemberProcess): DiskVerdict {
          const verdict = originalMethod.call(this) as DiskVerdict
          if (verdict.kind !== 'incomplete') return verdict
          return { ...verdict, claim: verdict.claim && { ...verdict.claim, epoch: 0, zxid: 0 } }
        },
    ),
  'copied-disk-promises': always(EpochAckDiskTracker, 'coversWithout', true),
  'copied-disk-confirms': unfenced(always(EpochAckDiskTracker, 'isConfirmed', true)),
  'lost-promise-awaited': always(EpochAckDiskTracker, 'votersWithLostEpochAck', []),
  'copied-disk-joins-anyone': unfenced(always(DiskVotingPolicy, 'mayLackAcceptedEpoch', false)),
  'no-late-supporters': always(FastLeaderElection, 'lateSupporters', null),
  'nobody-is-passed-over': always(FastLeaderElection, 'excludeCandidate'),
  'replaced-machine-is-answered': always(MemberReplacements, 'whyFormerMachine', null),
  'replaced-disk-follows': always(MemberReplacements, 'diskZxidOf', 0),
  'first-vote-is-repeated': always(ElectionLinks, 'replaceVotes'),
}
