// Bugs that show in a reconnect storm.

import { SessionTracker } from '@tskeeper/core'
import { ConnectionState, ConnectQueue, SessionOpLimiter } from '@tskeeper/server/internals'
import { type Mutant, methodMutant } from './mutant.ts'

export const OVERLOAD_MUTANTS: readonly Mutant[] = [
  methodMutant(
    'no-session-window',
    'connect requests and expiries go to the leader without a limit',
    ['writes go on'],
    SessionOpLimiter,
    'add',
    () => () => {},
  ),
  methodMutant(
    'abandoned-attempts-start',
    'a server forwards the connect requests of clients that have left',
    ['clients return', 'overload ends'],
    ConnectQueue,
    'add',
    (original) =>
      function (this: ConnectQueue, ...[attempt, isReturning]: Parameters<ConnectQueue['add']>): unknown {
        const connection = { isOpen: true, destroy: () => {} }
        if (this.size === 0) return original.call(this, attempt, isReturning)
        attempt.connection.state = ConnectionState.CONNECTING
        return original.call(this, { ...attempt, sessionId: 0n, connection }, isReturning)
      },
  ),
  methodMutant(
    'queued-sessions-expire',
    'a queued connect request does not count as activity',
    ['waiting is not silence'],
    SessionTracker,
    'touchWaiting',
    () => () => {},
  ),
].map((bug) => ({ ...bug, needsStorm: true }))
