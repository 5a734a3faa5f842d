// Copies sequence counters. The protocol cannot set a counter, but each create raises the parent's counter by one. So a
// transaction creates and deletes a child that no client ever sees. Our leader jumps to the number in that child's name; other
// servers need one create-delete pair per number.

import { type OperationOptions, type Stat, TransactionError, type TransactionOperation, type ZooKeeper } from '@tskeeper/client'
import { childPath, counterChildName, formatSequence, SEQUENCE_MAX } from '@tskeeper/protocol'
import { ShellError } from '../command/shell-error.ts'
import { toShellError } from '../text/error-text.ts'
import { forEachConcurrently, ignoreErrorCodes } from './tree-walk.ts'

/** The default limit on create-delete pairs per command. A million take minutes, and over 100 MB of logs on each server. */
export const COUNTER_INCREMENTS_MAX = 1_000_000
/**
 * The counter value that a trial jump asks for. It is high enough that a server that only increments cannot reach it in the
 * trial.
 */
const TRIAL_COUNTER = 1000

/** `limited` is the default: up to `COUNTER_INCREMENTS_MAX`. */
export type CounterCopyPolicy = 'all' | 'limited' | 'none'

export const COUNTERS_OPTION_HELP =
  "all: copy the sequence counters even if that is slow, as it is on Apache's servers; none: do not copy them"

/** A counter that must be at least `to` before the command creates the node's children. */
export interface RequiredCounter {
  readonly path: string
  readonly to: number
  /**
   * The lowest safe counter. With a lower one, new sequential nodes would collide with the children that the command creates, or
   * sort before them.
   */
  readonly least: number
  /** The current counter; 0 for a new node. */
  readonly from: number
  /** True if the running command creates this node, or grants itself all permissions on it. */
  readonly isOwn: boolean
  /**
   * The node may be a container that has never had a child, and the command creates none. Raising its counter would make the
   * servers delete it.
   */
  readonly mayVanish?: boolean
  /** The counter was estimated from names that may not be sequential, so leaving it lower never stops a command. */
  readonly isGuess?: boolean
}

export interface CounterRaise extends RequiredCounter {
  readonly canJump: boolean
}

export interface CounterRaiseContext {
  readonly client: ZooKeeper
  readonly operation: OperationOptions
  readonly counters: CounterCopyPolicy
  readonly warn: (line: string) => void
  /** True if the command also deletes nodes, which may free enough quota to raise a counter. */
  readonly freesQuota?: boolean
  /** Whether a counter that cannot be raised is an error instead of a warning. */
  readonly refusesLowCounters?: boolean
}

/** Parses the value of the counters option. `name` is its spelling, for the error message. */
export function parseCounterPolicy(name: string, value: string | null): CounterCopyPolicy {
  if (value === null) return 'limited'
  if (value === 'all' || value === 'none') return value
  throw new ShellError(`${name} must be all or none, not ${value}`, { code: 'BAD_ARGUMENTS' })
}

/**
 * The number that the next sequential child gets. A Stat's cversion is twice the counter minus the number of children, in 32
 * bits. For ClickHouse Keeper the result is an upper bound.
 */
export function sequenceCounterOf({ cversion, numChildren }: Pick<Stat, 'cversion' | 'numChildren'>): number {
  return (cversion + numChildren) >>> 1
}

/**
 * The parent's sequence counter just after it issued this name. Returns 0 if the name has no number below `counter`, the parent's
 * current counter.
 */
export function sequenceCounterAfterChild(name: string, counter: number): number {
  const number = Number(/\d{10}$/.exec(name)?.[0])
  return number < counter ? number + 1 : 0
}

/**
 * Plans how far to raise each path's sequence counter, without changing anything. If raising one is forbidden or too slow, throws or
 * warns, as `refusesLowCounters` says; the policy `all` always throws if it is forbidden. `firstNew` is the first node to be created.
 */
export async function planCounterRaises(
  target: CounterRaiseContext,
  wanted: readonly RequiredCounter[],
  firstNew: string | null,
  option: string,
): Promise<Map<string, CounterRaise>> {
  const raises = new Map<string, CounterRaise>()
  const needed = target.counters === 'none' ? [] : wanted.filter(({ from, to }) => to > from)
  const isAll = target.counters === 'all'
  const warnings: string[] = []
  const leaveBehind = ({ path, least, isGuess }: RequiredCounter, reached: number, reason: string): void => {
    const risk =
      least > reached
        ? 'new sequential nodes may sort before its children, or fail because their name exists'
        : 'numbers may repeat'
    if (target.refusesLowCounters === true && isGuess !== true) {
      const message = `Nothing was changed: the sequence counter of ${path} would stay lower than the original's, so ${risk}: ${reason}`
      throw new ShellError(message, { code: 'LOW_COUNTER', path, remedy: `To copy without the counters, add ${option} none` })
    }
    warnings.push(`The sequence counter of ${path} stays lower than the original's, so ${risk}: ${reason}`)
  }
  const hasTrial = firstNew !== null && needed.some(({ isOwn }) => isOwn)
  const trial = hasTrial && (await tryJump(target, firstNew, TRIAL_COUNTER, true))
  // Under `acl.inherit`, a new node can get an ACL that forbids its creator to delete children.
  const isLockedOut = trial instanceof TransactionError && trial.code === 'NO_AUTH' && trial.failedIndex > 0
  const inNew = isLockedOut ? trial : trial === true
  await forEachConcurrently(needed, async (counter) => {
    const { path, from, to, isOwn, mayVanish = false } = counter
    if (mayVanish && !isAll && (await mayBeContainer(target, path)))
      return leaveBehind(
        counter,
        from,
        `the node may be a container, which the servers would then delete. ${option} all raises it anyway`,
      )
    const outcome = isOwn && hasTrial ? inNew : await tryJump(target, path, Math.min(to, SEQUENCE_MAX - 2), false)
    if (outcome instanceof TransactionError && (!isOwn || isLockedOut)) {
      if (!isAll) return leaveBehind(counter, from, `the servers refuse to create and delete a child (${outcome.code})`)
      const reason = toShellError(outcome, path).message
      const message = `Nothing was changed: the sequence counter of ${path} must rise from ${from} to ${to}, which takes creating and deleting a child`
      throw new ShellError(`${message}\n${reason}\nWith ${option} none, the counter stays lower`, { code: outcome.code, path })
    }
    raises.set(path, { ...counter, canJump: outcome === true })
  })
  const stepsOf = ({ from, to }: RequiredCounter): number => to - from
  const spareOf = ({ from, to, least }: RequiredCounter): number => to - Math.max(from, least)
  const stepped = [...raises.values()].filter(({ canJump }) => !canJump).sort((left, right) => spareOf(right) - spareOf(left))
  let steps = isAll ? 0 : stepped.reduce((sum, each) => sum + stepsOf(each), 0)
  // To stay within `COUNTER_INCREMENTS_MAX`, first lower the target values to their safe minimum, then skip the costliest counters.
  const lowered = new Map<CounterRaise, number>()
  for (const raise of stepped) {
    if (steps <= COUNTER_INCREMENTS_MAX || spareOf(raise) <= 0) break
    steps -= spareOf(raise)
    lowered.set(raise, raise.to - spareOf(raise))
  }
  const neededOf = (raise: CounterRaise): number => (lowered.get(raise) ?? raise.to) - raise.from
  for (const raise of stepped.toSorted((left, right) => neededOf(right) - neededOf(left))) {
    if (steps <= COUNTER_INCREMENTS_MAX) break
    steps -= neededOf(raise)
    lowered.set(raise, raise.from)
  }
  for (const [raise, to] of lowered) {
    if (to > raise.from) raises.set(raise.path, { ...raise, to })
    else raises.delete(raise.path)
    leaveBehind(raise, to, `it would take ${stepsOf(raise)} creates and deletes. ${option} all raises counters anyway`)
  }
  for (const line of warnings.sort()) target.warn(line)
  return raises
}

/** Apache's servers do not identify containers. */
async function mayBeContainer({ client, operation }: CounterRaiseContext, path: string): Promise<boolean> {
  return (await client.isContainer(path, operation).catch(ignoreErrorCodes('NO_AUTH', 'NO_NODE'))) !== false
}

/**
 * Tests whether the counter can jump to `to`, in a transaction that always fails. Returns the error if a child cannot be created
 * or deleted.
 */
async function tryJump(
  { client, operation, freesQuota = false }: CounterRaiseContext,
  path: string,
  to: number,
  isNew: boolean,
): Promise<boolean | TransactionError> {
  const prefix = childPath(path, '_tskeeper_trial-')
  const deletion = { type: 'delete', path: prefix + formatSequence(to) } as const
  const operations: TransactionOperation[] = [
    ...(isNew ? [{ type: 'create', path } as const] : []),
    ...counterRaiseOps(path, to),
    { type: 'create', path: prefix, mode: 'persistent-sequential' },
    deletion,
    deletion,
  ]
  try {
    await client.multi(operations, operation)
    return false
  } catch (error) {
    if (!(error instanceof TransactionError)) throw error
    if (freesQuota && error.code === 'QUOTA_EXCEEDED') return false
    const fromEnd = operations.length - error.failedIndex
    return fromEnd > 2 ? error : fromEnd === 1
  }
}

/** The create-delete pair that raises a counter. */
export function counterRaiseOps(parent: string, to: number): TransactionOperation[] {
  const path = childPath(parent, counterChildName(to))
  return [
    { type: 'create', path },
    { type: 'delete', path },
  ]
}

/** Throws if a counter did not jump, because a server that cannot jump may have become the leader after the trial. */
export async function verifyCountersRaised(
  client: ZooKeeper,
  raises: Iterable<CounterRaise>,
  operation: OperationOptions,
): Promise<void> {
  await forEachConcurrently(raises, async ({ path, to, canJump }) => {
    const stat = canJump ? await client.exists(path, operation) : null
    if (stat === null || sequenceCounterOf(stat) >= to) return
    const message = `The sequence counter of ${path} is ${sequenceCounterOf(stat)}, not ${to}: the leader or the node has changed meanwhile`
    throw new ShellError(message, { code: 'NOT_EQUAL', path })
  })
}
