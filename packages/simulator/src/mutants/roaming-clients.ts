// Bugs that only show with clients that number their requests from 1 on each connection.

import { ForwardedRequests } from '@tskeeper/server/internals'
import { type Mutant, mutant } from './mutant.ts'

export const ROAMING_MUTANTS: readonly Mutant[] = [
  mutant(
    'remembers-abandoned-writes',
    "a transaction of a session's new connection answers a write of the old one, and releases the syncs before it",
    ForwardedRequests,
    'forgetWritesOf',
    () => () => {},
  ),
]
