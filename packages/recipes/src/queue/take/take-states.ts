// The states of a call that takes jobs, and what leads from one to the next.
//
//   state            what it does                                              what it watches
//   asking           asks the member which jobs are free
//   claiming         lets the leader claim, and asks again in that round trip
//   waiting          nothing                                                   its place in the member's wait queue
//   naming           claims the member's choice by name, as the fallback does
//
//   alone            lists the queue, and claims its first jobs                the pause and the limits
//   idle             joins the wait queue, and claims when it is first         the waiter ahead, or as the first the queue
//   taking turns     the same while jobs are free, so it is less patient
//   paused           nothing                                                   the pause
//
//   no queue         waits for a producer                                      the missing directory of jobs
//   short of quota   backs off
//
// The first four use the servers' extension for queues, the next four are the fallback, and the last two serve both.

import { isZooKeeperError } from '@tskeeper/client'
import { isQuotaOrMemoryError, isSessionExpiredError } from '../../session/retry.ts'
import type { CrashIsolation } from './crash-isolation.ts'
import type { TakenEntry } from './taken-entry.ts'

export type TakeState = ExtensionState | FallbackState | 'no queue' | 'short of quota'
type ExtensionState = 'asking' | 'claiming' | 'waiting' | 'naming'
export type FallbackState = 'alone' | 'idle' | 'taking turns' | 'paused'

/** A worker that has waited this long for a job is *rested*: see `WorkerSlots.rest`. */
export const REST_MS = 100

/**
 * What a step has found.
 *
 *   free        jobs are free, besides any that it has claimed
 *   last        it has claimed jobs, and knows of no others
 *   none        no job may be claimed now
 *   missing     the queue has no directory of jobs
 *   deferred    crash isolation holds all due jobs back
 *   rivals      other workers claim by name, too
 *   refused     the servers have refused the leader's claims
 *   paused      the fallback has seen a pause
 *   no space    a quota, a full memory or an ACL keeps it from claiming or from waiting
 *   again       nothing, as after a lost connection
 */
export type Finding = 'free' | 'last' | 'none' | 'missing' | 'deferred' | 'rivals' | 'refused' | 'paused' | 'no space' | 'again'

export interface Step {
  readonly finding: Finding
  readonly jobs?: readonly TakenEntry[]
}

/** A worker's current capacity for new jobs. */
export interface WorkerSlots {
  readonly concurrency: number
  readonly free: number
  readonly isolation: CrashIsolation | null
  /** Resolves when the worker may claim a job. Null if it may now. */
  untilFree?(signal: AbortSignal): Promise<void> | null
  /** Lowers `free` to one. It grows again with each job, so idle workers share a burst of jobs, and busy ones still claim batches. */
  rest?(): void
}

/** After a finding that is not listed, the call starts again with its route's first state. */
const NEXT: Readonly<Record<TakeState, Partial<Record<Finding, TakeState>>>> = {
  asking: { free: 'claiming', none: 'waiting' },
  claiming: { free: 'claiming', none: 'waiting', refused: 'naming' },
  waiting: { free: 'claiming' },
  naming: {},
  alone: { none: 'idle', rivals: 'taking turns', paused: 'paused' },
  idle: { rivals: 'taking turns', paused: 'paused' },
  'taking turns': { rivals: 'taking turns', paused: 'paused' },
  paused: {},
  'no queue': {},
  'short of quota': {},
}

/** `hasExtension` is whether the servers can claim for this call now, or null if the connection's member has not said so yet. */
export function nextState(state: TakeState, finding: Finding, hasExtension: boolean | null): TakeState {
  if (finding === 'no space') return 'short of quota'
  if (finding === 'missing') return 'no queue'
  return stateOnRoute(NEXT[state][finding] ?? null, hasExtension)
}

/** What a step's error means. Null if the call cannot go on. `mayRenew` is whether the client will get a new session. */
export function findingOf(error: unknown, state: TakeState, mayRenew: boolean): 'again' | 'no space' | null {
  if (isQuotaOrMemoryError(error)) return 'no space'
  if (isSessionExpiredError(error)) return mayRenew ? 'again' : null
  // Without rights, a worker would wait for ever, and look healthy. But one that has lost a race can claim without a turn.
  return isZooKeeperError(error, 'NO_AUTH') && state === 'taking turns' ? 'no space' : null
}

/** Whether a call in this state creates nodes in order to wait. Without room for them, it polls instead. */
export function isJoiningState(state: TakeState): boolean {
  return state === 'idle' || state === 'taking turns'
}

/** The state itself if the servers still suit it, or else the first state for these servers. */
export function stateOnRoute(state: TakeState | null, hasExtension: boolean | null): TakeState {
  if (state === 'no queue' || state === 'short of quota') return state
  if (state === null || hasExtension === null || usesExtension(state) !== hasExtension)
    return hasExtension === false ? 'alone' : 'asking'
  return state
}

function usesExtension(state: TakeState): boolean {
  return state === 'asking' || state === 'claiming' || state === 'waiting' || state === 'naming'
}

/** Whether a call stays in this state until the queue changes. `poll` ends there. */
export function isWaitingState(state: TakeState): boolean {
  return state === 'waiting' || state === 'idle' || state === 'paused' || state === 'no queue'
}
