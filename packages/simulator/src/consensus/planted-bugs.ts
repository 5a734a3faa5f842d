// Bugs that the schedules must find. Each switches off one rule of the election or of Zab.

import {
  Broadcast,
  type DiskVerdict,
  DiskVotingPolicy,
  EpochAckDiskTracker,
  FastLeaderElection,
  Leader,
  Learner,
  LearnerController,
  LearnerSync,
  MemberLifecycle,
  MemberReplacements,
  type QuorumVerifier,
  ReplacedDiskFence,
} from '@tskeeper/core'
import { ElectionLinks } from '@tskeeper/server/internals'
import type { PlantedBug } from '../mutants/hunt.ts'
import { patchMethod } from '../probe/patch-method.ts'
import { ConsensusEnsemble } from './ensemble.ts'
import { SimulatedMemberProcess } from './member.ts'
import { SafetyChecker } from './safety-checker.ts'
import { quorumVerifierFromIds } from './settings.ts'

type Plant = PlantedBug['plant']
type Harm = PlantedBug['breaks']

/** A healthy quorum commits nothing, or a member never serves again. */
const OUTAGE: Harm = [/^liveness: (a healthy quorum|every member)/, 'I22']
/** A leader lacks a commit, or commits fork. */
export const LOST_COMMIT: Harm = ['I6', /^I4: all commits/]
/** A leader that was replaced still has a quorum, and commits or answers a sync. */
const STALE_LEADER: Harm = [...LOST_COMMIT, 'sync']

export function always(owner: Parameters<typeof patchMethod>[0], method: string, result?: unknown): Plant {
  return () => patchMethod(owner, method, () => () => result)
}

export function together(...plants: Plant[]): Plant {
  return () => {
    const removals = plants.map((plant) => plant())
    return () => {
      for (const remove of removals) remove()
    }
  }
}

const syncBeforeCommit = always(ReplacedDiskFence, 'hold')

const unfence = together(syncBeforeCommit, always(ConsensusEnsemble, 'mislead'))

/** Plants the bug and also disables commit-before-sync, which would mask it, and the stale votes, which need that rule. */
function unfenced(plant: Plant): PlantedBug {
  return { breaks: STALE_LEADER, plant: together(plant, unfence), plantControl: unfence }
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

export const PLANTED_BUGS: Readonly<Record<string, PlantedBug>> = {
  'miscounted-quorum': { breaks: [/^election: the supporters must be a quorum/, 'I5'], plant: miscountQuorums },
  // Also makes `SafetyChecker` accept minority quorums, so that a schedule runs on until another invariant breaks.
  'minority-quorum': {
    breaks: LOST_COMMIT,
    plant: together(miscountQuorums, () => patchMethod(SafetyChecker, 'isQuorum', () => isMinorityQuorum)),
  },
  'highest-id-wins': {
    breaks: [/^election: a voter must not support a candidate that is behind/],
    plant: () =>
      patchMethod(
        FastLeaderElection,
        'prefers',
        () => (one: { leader: number }, other: { leader: number }) => one.leader > other.leader,
      ),
  },
  'no-flush-at-newleader': {
    breaks: ['I9'],
    plant: () =>
      patchMethod(
        Learner,
        'flush',
        (originalMethod) =>
          function (this: Learner): void {
            if (this.stage === 'adopting') this['adoptEpoch']()
            else originalMethod.call(this)
          },
      ),
  },
  'stuck-winner-stays': { breaks: OUTAGE, plant: always(Leader, 'isQuorumJoining', true) },
  'rejoin-needs-same-round': {
    breaks: OUTAGE,
    plant: () =>
      patchMethod(
        FastLeaderElection,
        'lateSupporters',
        (original) =>
          function (this: FastLeaderElection, vote: { readonly round: number }, nowMs: number) {
            return [-1, vote.round].includes(this.currentVote.round) ? original.call(this, vote, nowMs) : null
          },
      ),
  },
  'winner-makes-room-at-once': {
    breaks: OUTAGE,
    plant: () =>
      patchMethod(
        Leader,
        'refuseAhead',
        (original) =>
          function (this: Leader<object>, ...args: unknown[]) {
            original.apply(this, args)
            this['yieldLeadership']()
          },
      ),
  },
  'waiting-winner-tells-nobody': { breaks: OUTAGE, plant: always(MemberLifecycle, 'announceWin') },
  'nobody-is-ahead': { breaks: LOST_COMMIT, plant: always(Leader, 'isAhead', false) },
  'sync-without-confirmation': { breaks: ['sync'], plant: always(Broadcast, 'isConfirmed', true) },
  'hopeless-proposal-waits': { breaks: OUTAGE, plant: always(Broadcast, 'canCommitWith', true) },
  'evicted-are-skipped': {
    breaks: [/^I4: .* right after its predecessor/, /^I9: .* exactly its leader's history/],
    plant: always(LearnerSync, 'isBehindWindow', false),
  },
  'sync-before-commit': { breaks: STALE_LEADER, plant: syncBeforeCommit },
  'fence-needs-serving-leader': { breaks: OUTAGE, plant: always(ReplacedDiskFence, 'answered') },
  'empty-disk-is-not-expected': { breaks: OUTAGE, plant: always(Leader, 'expectEmptyDisks', false) },
  'stale-answers-open-fence': {
    breaks: STALE_LEADER,
    plant: () =>
      patchMethod(
        ReplacedDiskFence,
        'answered',
        (originalMethod) =>
          function (this: ReplacedDiskFence, sid: number): void {
            originalMethod.call(this, sid, Number.POSITIVE_INFINITY)
          },
      ),
  },
  'quorum-opens-fence': {
    breaks: STALE_LEADER,
    plant: () =>
      patchMethod(
        ReplacedDiskFence,
        'awaitedBy',
        (originalMethod) =>
          function (this: ReplacedDiskFence, sid: number, verifiers: readonly QuorumVerifier[]): number[] {
            const awaited = originalMethod.call(this, sid, verifiers) as number[]
            // Require at least one real answer. Otherwise the bug would disable the fence completely for three voters.
            return verifiers.every(({ voters }) => voters.size - awaited.length > Math.max(voters.size / 2, 2)) ? [] : awaited
          },
      ),
  },
  'new-disk-supports-anyone': { breaks: ['new disk', 'I6'], plant: always(DiskVotingPolicy, 'maySupport', true) },
  'new-disk-joins-replaced-leader': unfenced(always(DiskVotingPolicy, 'mayHaveAcceptedEpochAfter', false)),
  'new-disk-never-forgets': { breaks: OUTAGE, plant: always(DiskVotingPolicy, 'forgetsBest', false) },
  'any-claim-is-met': {
    breaks: LOST_COMMIT,
    plant: () =>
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
  },
  'copied-disk-promises': { breaks: ['I1', 'I6'], plant: always(EpochAckDiskTracker, 'isCovered', true) },
  'lost-promise-awaited': { breaks: OUTAGE, plant: always(EpochAckDiskTracker, 'votersWithLostEpochAck', []) },
  'copied-disk-joins-anyone': unfenced(always(DiskVotingPolicy, 'mayLackAcceptedEpoch', false)),
  'no-late-supporters': { breaks: OUTAGE, plant: always(FastLeaderElection, 'lateSupporters', null) },
  'nobody-is-passed-over': { breaks: OUTAGE, plant: always(FastLeaderElection, 'excludeCandidate') },
  'standalone-winner-is-passed-over': { breaks: LOST_COMMIT, plant: always(LearnerController, 'keepLeader') },
  'replaced-machine-is-answered': {
    breaks: [/^replaced: .* must not answer/],
    plant: always(MemberReplacements, 'whyFormerMachine', null),
  },
  'replaced-disk-follows': { breaks: [/^replaced: .* must not join/], plant: always(MemberReplacements, 'diskZxidOf', 0) },
  'first-vote-is-repeated': { breaks: ['new disk', 'I6'], plant: always(ElectionLinks, 'replaceVotes') },
}
