// The matrix cells with accepted failures, and those with fixed ones. The invariant checks make no exceptions for them.

import { LOST_SESSION_INVARIANT, type MatrixCellAndSeed } from './run-cell.ts'

export interface AcceptedFailure {
  readonly cause: string
  /** The cells that fail for this cause with some seeds. */
  readonly cells: readonly string[]
  readonly invariants: readonly string[]
  /** The longest outage that was measured, rounded up. A longer one fails. */
  readonly outageMs: number
  /** The behaviour of Apache's server in the same case, measured on real processes. */
  readonly apache: string
  /** The quote from guarantee-limits.md that documents this failure. */
  readonly manual: string
  /** A run that must keep failing, so that the entry is removed once its cause is fixed. */
  readonly example: MatrixCellAndSeed
}

export const ACCEPTED_FAILURES: readonly AcceptedFailure[] = [
  {
    cause: 'buffered replies hide from a slow reader that its server has stopped serving',
    cells: ['slow-reader+pause@leader', 'slow-reader+pause@follower'],
    invariants: [LOST_SESSION_INVARIANT],
    outageMs: 5000,
    apache: "Java's client loses its session, too",
    manual: 'notices a failed server only after it has read the replies',
    example: { cell: 'slow-reader+pause@follower', seed: 1 },
  },
  {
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
    cause: 'a suspect client believes a neighbour that calls its session expired, while its own ensemble has no quorum',
    cells: ['reused-address@follower+outgrown-disk@other'],
    invariants: [LOST_SESSION_INVARIANT],
    outageMs: 1000,
    apache: 'not measured',
    manual: 'gives up its session if a server of another ensemble calls it expired',
    example: { cell: 'reused-address@follower+outgrown-disk@other', seed: 770_413 },
  },
]

function atTwoMembers(first: string, second: string): string[] {
  return [`${first}@leader+${second}@follower`, `${first}@follower+${second}@leader`, `${first}@follower+${second}@other`]
}

export interface RegressionCell extends MatrixCellAndSeed {
  /** The planted bug that makes this cell fail again. */
  readonly mutant: string
}

export const REGRESSION_CELLS: readonly RegressionCell[] = [
  { cell: 'outgrown-disk@follower+empty-disk@other', seed: 2, mutant: 'fence-needs-quorum' },
  { cell: 'hung-disk@leader+move-leader@follower', seed: 1, mutant: 'move-suspends-failover' },
  { cell: 'shrink-to@leader+restart@leader', seed: 23, mutant: 'reply-before-activation' },
  { cell: 'empty-disk@leader+reused-address@follower', seed: 3, mutant: 'empty-member-passes-list' },
  { cell: 'inherited-address@follower+kill@leader', seed: 7, mutant: 'waits-at-old-address' },
  { cell: 'remove@leader+inherited-address@follower', seed: 130_000_000, mutant: 'waits-at-old-address' },
  { cell: 'slow-reader', seed: 1, mutant: 'replies-hide-pings' },
  { cell: 'slow-handshakes+kill@leader', seed: 3, mutant: 'handshake-ends-with-attempt' },
  { cell: 'standalone:large-session', seed: 1, mutant: 'snapshot-misses-session-end' },
  { cell: 'reset-links+pause@follower', seed: 1, mutant: 'server-ahead-shuns-winner' },
  { cell: 'hung-disk@follower+reset-links', seed: 1, mutant: 'winner-awaits-hung-follower' },
  { cell: 'brief-partition@leader+partition@follower', seed: 1, mutant: 'server-ahead-shuns-winner' },
]
