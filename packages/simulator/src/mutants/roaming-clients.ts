// Bugs that only show with clients that number their requests from 1 on each connection.

import { ForwardedRequests } from '@tskeeper/server/internals'
import { type Mutant, methodMutant } from './mutant.ts'

export const ROAMING_CLIENT_MUTANTS: readonly Mutant[] = [
  methodMutant(
    'remembers-abandoned-writes',
    "a transaction of a session's new connection answers a write of the old one, and releases the syncs before it",
    ['linearizable sync'],
    ForwardedRequests,
    'forgetWritesOf',
    () => () => {},
  ),
]
