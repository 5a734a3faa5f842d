// The matrix cells whose failures are fixed.

import type { MatrixCellAndSeed } from './run-cell.ts'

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
