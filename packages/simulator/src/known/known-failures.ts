// The failures that the simulator is known to find, and that stay unfixed. A run fails first, and is then compared with this list.
// See "Known failures" in docs/internals/simulator.md.

import type { ConsensusEnsemble } from '../consensus/ensemble.ts'
import type { MatrixCellAndSeed } from '../matrix/run-cell.ts'
import type { FailureKind } from '../mutants/hunt.ts'
import {
  copyNewestList,
  hasBlockedLeaderWonAgain,
  hasCongestedLeader,
  hasCopyElectedTwice,
  hasOldMachineKeptEpoch,
  hasOldMachineVoted,
  hasRejoinedBlockedLeader,
  hasTwoWinners,
  hasUnreachableCandidate,
  hasUnusedClusterId,
  isCallBackAwaited,
  isCutOffCopyAwaited,
  isDataBehindEmptyWinner,
  isFavouredServerMute,
  isListOnlyOnEmptyServers,
  isNewVoterAhead,
  isOldAddressAwaited,
  isOldMachineElectingOutsider,
  isReplacementUnfinished,
  isWipedCandidateAwaited,
  restartWaitersForWipedCandidate,
  type ScenarioEnd,
  startAbsentServers,
  unplugOldMachine,
} from './signs.ts'

const NO_COMMIT = /^liveness: a healthy quorum must commit/
export const STAYS_OUT: RegExp = /^liveness: every member must serve/
const LOST_SESSION = 'live clients keep their sessions'

/** Failures of availability. Any other failure breaks a safety rule. */
export const OUTAGES: readonly FailureKind[] = [
  NO_COMMIT,
  STAYS_OUT,
  LOST_SESSION,
  'clients are served',
  'a healthy quorum serves',
]

interface Entry<Example> {
  readonly cause: string
  readonly invariants: readonly FailureKind[]
  /** The words of the manual that document this failure. */
  readonly manual: string
  /** Their page in docs/, unless it is internals/guarantee-limits.md. */
  readonly page?: string
  /** The words in docs/using/guarantees.md for the premise that such a run has left. Without one, `invariants` may name only outages. */
  readonly leftPremise?: string
  /** A run that must keep failing, so that the entry is removed once its cause is fixed. */
  readonly example: Example
}

export interface CellFailure extends Entry<MatrixCellAndSeed> {
  readonly kind: 'cell'
  /** The cells that fail for this cause with some seeds. */
  readonly cells: readonly string[]
  /** The longest outage that was measured, rounded up. A longer one fails. */
  readonly outageMs: number
  /** The behaviour of Apache's server in the same case, measured on real processes. */
  readonly apache: string
}

export interface ScheduleFailure extends Entry<{ readonly seed: number; readonly timing?: number }> {
  readonly kind: 'schedule'
  readonly sign: (ensemble: ConsensusEnsemble) => boolean
  /** How an outage ends: by itself, counted from the failed check, or after this remedy. If it does not, its cause is another. */
  readonly ends?: 'within 5 s' | 'within initLimit' | ((ensemble: ConsensusEnsemble) => void)
}

/** The example is a file in test/run/golden/known/. */
export interface ScenarioFailure extends Entry<string> {
  readonly kind: 'scenario'
  readonly sign: (end: ScenarioEnd) => boolean
}

export type KnownFailure = CellFailure | ScheduleFailure | ScenarioFailure

export const KNOWN_FAILURES: readonly KnownFailure[] = [
  {
    kind: 'cell',
    cause: 'buffered replies hide from a slow reader that its server has stopped serving',
    cells: ['slow-reader+pause@leader', 'slow-reader+pause@follower'],
    invariants: [LOST_SESSION],
    outageMs: 5000,
    apache: "Java's client loses its session, too",
    manual: 'notices a failed server only after it has read the replies',
    example: { cell: 'slow-reader+pause@follower', seed: 1 },
  },
  {
    kind: 'cell',
    cause: 'after a long outage, a follower waits until initLimit for a winner whose port is or was blocked',
    cells: ['kill', 'power-off', 'pause', 'partition', 'cannot-send', 'cannot-receive', 'hung-disk']
      .flatMap((absence) => [...atTwoMembers('blocked-port', absence), ...atTwoMembers(absence, 'blocked-port')])
      .concat(
        ['leader', 'follower'].flatMap((role) => [
          `cut-peers@${role}+blocked-port@${role}`,
          `blocked-port@${role}+cut-peers@${role}`,
        ]),
        'blocked-port@leader+empty-disk@follower',
        'blocked-port@leader+blocked-port@follower',
      ),
    invariants: ['a healthy quorum serves'],
    outageMs: 23_000,
    apache: 'over 40 s, against our 19.6 s',
    manual: 'recovery can take `initLimit` after the port opens or an absent voter returns',
    example: { cell: 'blocked-port@leader+kill@follower', seed: 8 },
  },
  {
    kind: 'cell',
    cause: 'a suspect client believes a neighbour that calls its session expired, while its own ensemble has no quorum',
    cells: ['reused-address@follower+outgrown-disk@other'],
    invariants: [LOST_SESSION],
    outageMs: 1000,
    apache: 'not measured',
    manual: 'gives up its session if a server of another ensemble calls it expired',
    example: { cell: 'reused-address@follower+outgrown-disk@other', seed: 770_414 },
  },
  {
    kind: 'scenario',
    cause: 'followers keep a congested leader, because judging it by its delay would depose leaders on slow links',
    invariants: ['clients are served'],
    sign: hasCongestedLeader,
    manual: 'A leader whose links slow down gradually stays while heartbeats keep arriving in both directions',
    example: 'congested-leader-stays.json',
  },
  {
    kind: 'scenario',
    cause: 'a member waits for the old address of a voter to which it has had no link',
    invariants: ['a healthy quorum serves'],
    sign: isOldAddressAwaited,
    manual: 'may first wait 5 s for the old address',
    example: 'voter-returns-at-a-new-address.json',
  },
  {
    kind: 'scenario',
    cause:
      'the server that an oracle favours does not lead alone after it has heard a better vote from a partner that it cannot reach',
    invariants: ['a healthy quorum serves'],
    sign: isFavouredServerMute,
    manual: "while one hears the other's votes, but cannot reach it",
    example: 'oracle-with-a-one-way-partition.json',
  },
  {
    kind: 'schedule',
    cause: 'with leader.silenceLimitMs=0, two winners wait for each other',
    invariants: [NO_COMMIT],
    sign: hasTwoWinners,
    ends: 'within initLimit',
    manual: 'They can wait for each other until `initLimit`',
    example: { seed: 8369 },
  },
  {
    kind: 'schedule',
    cause: 'with groups, voters follow a candidate that reaches only a part of the quorum',
    invariants: [NO_COMMIT],
    sign: hasUnreachableCandidate,
    ends: 'within initLimit',
    manual: 'with groups, if a voter reaches only part of a quorum',
    example: { seed: 17_536 },
  },
  {
    kind: 'schedule',
    cause: 'only empty servers have the new member list, and a winner takes no list from them',
    invariants: [NO_COMMIT],
    sign: isListOnlyOnEmptyServers,
    ends: copyNewestList,
    manual: 'only empty servers have the new list, there may be no leader',
    example: { seed: 912_445 },
  },
  {
    kind: 'schedule',
    cause: 'after an interrupted reconfig, the winner needs a new voter that is ahead of it, and may not lead itself',
    invariants: [NO_COMMIT],
    sign: isNewVoterAhead,
    ends: startAbsentServers,
    manual: 'a new or formerly weightless voter can adopt an epoch that only absent voters of the old list have',
    example: { seed: 14_606 },
  },
  {
    kind: 'schedule',
    cause: 'the quorum needs a voter that has only the cluster ID of a failed first leader',
    invariants: [NO_COMMIT],
    sign: hasUnusedClusterId,
    ends: startAbsentServers,
    manual: 'a follower may have stored a cluster ID that the next leader does not use',
    example: { seed: 270_418_600 },
  },
  {
    kind: 'schedule',
    cause: 'a copied disk helps to elect a voter twice that cannot lead with it, while the former leader is ahead',
    invariants: [NO_COMMIT],
    sign: hasCopyElectedTwice,
    ends: 'within 5 s',
    manual: 'and then regains only the other members, recovery can exceed 5 s',
    example: { seed: 555_009_957 },
  },
  {
    kind: 'schedule',
    cause: 'a winner waits for a copied disk that was partitioned while it synchronised, and its rival waits for that winner',
    invariants: [NO_COMMIT],
    sign: isCutOffCopyAwaited,
    ends: 'within initLimit',
    manual: 'It can take `initLimit` if the leader does not serve yet',
    example: { seed: 141_072_290 },
  },
  {
    kind: 'schedule',
    cause: 'a leader with a blocked port is ahead of its successor, wins again, and is awaited twice as long',
    invariants: [NO_COMMIT],
    sign: hasBlockedLeaderWonAgain,
    ends: 'within 5 s',
    manual: 'or if that leader is ahead and wins again',
    example: { seed: 130_074_662 },
  },
  {
    kind: 'schedule',
    cause: 'a voter rejoins a leader with a blocked port that the others still follow, and waits twice as long for it',
    invariants: [NO_COMMIT],
    sign: hasRejoinedBlockedLeader,
    ends: 'within 5 s',
    manual: 'if a follower abandons and rejoins it',
    example: { seed: 141_134_760 },
  },
  {
    kind: 'schedule',
    cause: 'after a slow connect, a voter waits for a call back that has failed, and does not dial the winner',
    invariants: [NO_COMMIT],
    sign: isCallBackAwaited,
    ends: 'within 5 s',
    manual: 'waits up to `cnxTimeout` for the call back',
    example: { seed: 130_022_767 },
  },
  {
    kind: 'schedule',
    cause: 'a replaced machine that has learnt the new list takes over the election links of the new machine',
    invariants: [NO_COMMIT],
    sign: hasOldMachineVoted,
    ends: unplugOldMachine,
    manual: 'it can delay elections until it is stopped',
    example: { seed: 130_062_964, timing: 155 },
  },
  {
    kind: 'schedule',
    cause: 'a replaced machine that has learnt the new list keeps electing a member that has lost touch with the leader',
    invariants: [STAYS_OUT],
    sign: isOldMachineElectingOutsider,
    ends: unplugOldMachine,
    manual: 'or keep one member out while the others serve',
    example: { seed: 1_205_177_264 },
  },
  {
    kind: 'schedule',
    cause: 'empty voters remember a vote for a removed server, and do not learn that its disk was wiped',
    invariants: [STAYS_OUT],
    sign: isWipedCandidateAwaited,
    ends: restartWaitersForWipedCandidate,
    leftPremise: 'a majority of voters keep their disks',
    manual: 'even after that disk was wiped',
    example: { seed: 130_024_341 },
  },
  {
    kind: 'schedule',
    cause: 'an empty voter wins while the only voter with data follows another empty one',
    invariants: [/^new disk: an empty server must not win after a vote/],
    sign: isDataBehindEmptyWinner,
    leftPremise: 'a majority of voters keep their disks',
    manual: 'never lost while a majority of voters keep their disks',
    page: 'using/guarantees.md',
    example: { seed: 130_134_501, timing: 101 },
  },
  {
    kind: 'schedule',
    cause: 'a voter with an empty disk tells a replaced machine who leads, before that leader has seen the replacement finish',
    invariants: [/^replaced: the old machine must not join/, /^I1: two servers must not get a quorum of promises/],
    sign: isReplacementUnfinished,
    leftPremise: 'Keep a replaced machine off',
    manual: 'That machine is then refused only if a quorum excluding the new one saw the command finish',
    page: 'operating/runbook.md',
    example: { seed: 130_092_035 },
  },
  {
    kind: 'schedule',
    cause: 'a lagging voter tells the new list to a replaced machine that had already accepted the epoch of the leader',
    invariants: [/^replaced: the old machine must not join/],
    sign: hasOldMachineKeptEpoch,
    leftPremise: 'Keep a replaced machine off',
    manual: 'may later tell the old machine the new member list',
    page: 'operating/runbook.md',
    example: { seed: 141_136_246, timing: 66 },
  },
]

export const KNOWN_CELL_FAILURES: readonly CellFailure[] = KNOWN_FAILURES.filter((entry) => entry.kind === 'cell')

function atTwoMembers(first: string, second: string): string[] {
  return [`${first}@leader+${second}@follower`, `${first}@follower+${second}@leader`, `${first}@follower+${second}@other`]
}
