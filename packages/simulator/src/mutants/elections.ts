// Bugs that leave a healthy quorum without a leader.

import { FastHeartbeats, FastLeaderElection, LeaderController, LearnerController } from '@tskeeper/core'
import { DnsCachingNetwork, ElectionLinks, ElectionListener, QuorumPortBindMonitor } from '@tskeeper/server/internals'
import { patchMethod } from '../probe/patch-method.ts'
import { type Mutant, methodMutant, OUTAGE } from './mutant.ts'

type Method = readonly [Parameters<typeof patchMethod>[0], string]

/** Creates a bug that replaces methods with stubs that return `result`. */
function stubbingMutant(
  name: string,
  description: string,
  breaks: Mutant['breaks'],
  methods: readonly Method[],
  result?: unknown,
): Mutant {
  return { name, description, breaks, plant: () => stub(methods, result) }
}

function stub(methods: readonly Method[], result?: unknown): () => void {
  const undos = methods.map(([owner, method]) => patchMethod(owner, method, () => () => result))
  return () => {
    for (const undo of undos) undo()
  }
}

const CANDIDATE_EXCLUSION_METHODS: readonly Method[] = [
  [FastLeaderElection, 'excludeCandidate'],
  [FastLeaderElection, 'leaderMissed'],
]

export const ELECTION_MUTANTS: readonly Mutant[] = [
  stubbingMutant(
    'winner-not-passed-over',
    'an unreachable winner is elected again and again',
    OUTAGE,
    CANDIDATE_EXCLUSION_METHODS,
  ),
  stubbingMutant('waits-for-silent-winner', 'followers wait for a silent winner until initLimit', OUTAGE, [
    [LearnerController, 'awaitLeader'],
  ]),
  methodMutant(
    'successor-not-passed-over',
    'the unreachable successor of a handover also wins the next election',
    [/^connections are kept: .* leaderless, wrongly/, 'a healthy quorum serves'],
    FastLeaderElection,
    'assumeRole',
    (original) =>
      function (this: { isYielding: boolean }, ...call: never[]): void {
        original.apply(this, call)
        this.isYielding = false
      },
  ),
  stubbingMutant(
    'deaf-leader-stays',
    'followers do not learn that the leader cannot hear them',
    OUTAGE,
    [[FastHeartbeats, 'isUnheard']],
    false,
  ),
  stubbingMutant(
    'waits-for-lost-supporters',
    'an election winner and the other voters keep waiting for dead servers that voted for the winner',
    OUTAGE,
    [
      [FastLeaderElection, 'lateSupporters'],
      [LeaderController, 'voterIsLooking'],
    ],
    null,
  ),
  methodMutant(
    'keeps-silent-links',
    'a dead election link is never replaced',
    OUTAGE,
    ElectionLinks,
    'sendExpectingReply',
    () =>
      function (this: ElectionLinks, serverId: number, frame: Uint8Array): void {
        this.send(serverId, frame)
      },
  ),
  methodMutant(
    'forgets-addresses',
    'every connection between members needs the name server',
    OUTAGE,
    DnsCachingNetwork,
    'resolve',
    (original) =>
      function (this: { readonly names: Map<string, unknown> }, ...call: never[]): unknown {
        this.names.clear()
        return original.apply(this, call)
      },
  ),
  stubbingMutant(
    'gives-up-own-name',
    'a server exits if its own name does not resolve yet',
    OUTAGE,
    [[ElectionListener, 'isNameAwaited']],
    false,
  ),
  // The member and the other voters each have a protection against this bug, so disable both protections.
  {
    ...stubbingMutant('elected-without-port', 'a member that cannot listen is elected again and again', OUTAGE, [
      [QuorumPortBindMonitor, 'failed'],
      ...CANDIDATE_EXCLUSION_METHODS,
    ]),
    plantControl: () => stub(CANDIDATE_EXCLUSION_METHODS),
  },
]
