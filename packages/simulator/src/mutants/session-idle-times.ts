// Bugs in the session idle times that members report to a new leader.

import { SessionIdleTimes, SessionTracker } from '@tskeeper/core'
import { type Mutant, methodMutant } from './mutant.ts'

const nothing = (): (() => void) => () => {}

export const SESSION_IDLE_TIME_MUTANTS: readonly Mutant[] = [
  methodMutant(
    'restarts-timeouts',
    'each leader gives a dead session its full timeout',
    ['dead sessions end'],
    SessionTracker,
    'carry',
    nothing,
  ),
  methodMutant(
    'silence-of-old-member',
    'a member that a session has left reports it as silent',
    ['sessions last their timeout'],
    SessionIdleTimes,
    'forget',
    nothing,
  ),
  methodMutant(
    'silence-despite-pings',
    'a member reports an active session as silent',
    ['sessions last their timeout'],
    SessionIdleTimes,
    'heard',
    nothing,
  ),
]
