// Validation rules for the arguments that several recipes share. Each recipe declares its own options.
//
// Rules convert values whose meaning is certain, such as a number as a member's id.

import { internalChecks as checks, type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import type { AccessOptions } from './nodes/acl-options.ts'
import type { WaitOptions } from './session/cancellation.ts'
import type { LayoutOptions } from './wait-queue/node-name-layout.ts'

export { checks }
export const rules: typeof checks.rules = checks.rules
export const expectingErrors: typeof checks.expectingErrors = checks.expectingErrors
/** The description of the recipes' nodes, which `tskeeper locks` and the console share. */
export const layouts: typeof checks.layouts = checks.layouts
export type Rule = checks.rules.Rule
export type OptionRuleTable<T> = checks.rules.OptionRules<T>
type Signature = checks.rules.Signature

/** Validates a recipe constructor's arguments, and returns those after the client and the path. Missing options are undefined. */
export function checkRecipeArguments<const Rest extends readonly unknown[]>(
  recipe: string,
  signature: Signature,
  [zk, path, ...rest]: readonly [ZooKeeper, string, ...Rest],
): Rest {
  const all = { zk: checks.client, path: checks.path, ...signature }
  return checks.checkArguments(`new ${recipe}`, all, [zk, path, ...rest], zk).slice(2) as unknown as Rest
}

// ---- values

/** A string, or a value with a meaningful `toString`, such as a number or a URL. */
export const stringLikeRule: Rule = {
  check(value) {
    if (typeof value === 'string') return value
    const print: unknown = value === null || value === undefined ? null : Reflect.get(Object(value), 'toString')
    // Reject arrays and typed arrays. They share one `toString`, which only lists their elements.
    if (typeof print === 'function' && typeof value !== 'function' && print !== Reflect.get([], 'toString')) {
      const text = String(print.call(value))
      if (!text.startsWith('[object ')) return text
    }
    throw rules.mustBe('a string', value)
  },
}

function matching(pattern: RegExp, form: string): Rule {
  return {
    check(value, warn) {
      const text = stringLikeRule.check(value, warn) as string
      if (pattern.test(text)) return text
      throw rules.mustBe(form, value)
    },
  }
}

/** The name of a direct child. A name with a slash would not appear in the directory's list of children. */
export const childNameRule: Rule = matching(/^(?!\.\.?$)[^/]+$/, 'the name of a node, without a slash')
/** The start of a direct child's name. */
export const namePrefixRule: Rule = matching(/^[^/]*$/, 'the start of the name of a node, without a slash')

/** The rule for a count. It checks only the type, and each recipe checks the range. */
export const countRule: Rule = rules.rule('a whole number', (value) => typeof value === 'number')

/** Any value except a promise, which usually means a missing `await`. */
export const notPromiseRule: Rule = {
  ...rules.rule('the value itself', (value) => !rules.isPromise(value)),
  takesNull: true,
}

/** A codec needs only one of `encode` and `decode`, because a program may only write or only read. */
export const codecRule: Rule = rules.rule('a codec such as textCodec, integerCodec or jsonCodec((value) => value)', (value) =>
  ['encode', 'decode'].some((name) => typeof Reflect.get(Object(value), name) === 'function'),
)

/** Data that a recipe sends later. Bytes are copied, because the program may reuse its buffer. */
export const copiedDataRule: Rule = {
  ...checks.data,
  check(value, warn) {
    const data = checks.data.check(value, warn)
    return data instanceof Uint8Array ? new Uint8Array(data) : data
  },
}

const REASON_LENGTH_MAX = 1_000
const CAUSES_MAX = 10

/** Any thrown value as text of a limited length. Never throws. */
export function failureReasonText(thrown: unknown): string {
  try {
    return withCauses(thrown, new Set()).slice(0, REASON_LENGTH_MAX)
  } catch {
    return 'a value that has no text'
  }
}

/** Formats an error with its causes, because its own text often says little, as with "fetch failed" or "AggregateError". */
function withCauses(thrown: unknown, seen: Set<unknown>): string {
  const text = String(thrown)
  // Print only a few fields of a cause, because it may be a whole request with credentials.
  if (text.startsWith('[object ')) return JSON.stringify(thrown, seen.size === 0 ? null : ['name', 'message', 'code', 'status'])
  seen.add(thrown)
  // `error` and `suppressed` are the fields of a SuppressedError, which `using` throws.
  const { cause, errors, error, suppressed } = Object(thrown)
  const causes = [
    cause,
    ...(Array.isArray(errors) ? errors.slice(0, CAUSES_MAX) : []),
    ...(suppressed ? [suppressed, error] : []),
  ]
    .flatMap((each) =>
      each == null || seen.has(each) || seen.size > CAUSES_MAX ? [] : checks.inspected(() => [withCauses(each, seen)], []),
    )
    .join('; ')
  return causes === ''
    ? text
    : `${text.slice(0, Math.max(REASON_LENGTH_MAX / 2, REASON_LENGTH_MAX - causes.length - 3))} (${causes})`
}

// ---- options

export const ACL_OPTION_RULES: OptionRuleTable<AccessOptions> = { acl: checks.acl }
export const ACL_OPTIONS_RULE: Rule = rules.options<AccessOptions>(ACL_OPTION_RULES)
export const WAIT_QUEUE_OPTION_RULES: OptionRuleTable<AccessOptions & LayoutOptions> = {
  ...ACL_OPTION_RULES,
  layout: rules.neverIgnored(rules.withDefault('curator', rules.text), (value) => value === 'kazoo'),
}

export type UnknownOptionHints = NonNullable<checks.rules.OptionAdvice['instead']>

/** The rule for `WaitOptions` plus the options in `table`. */
export function waitOptionsRule<T>(
  table: OptionRuleTable<T>,
  instead: UnknownOptionHints = {},
  claims: (value: unknown) => boolean = () => false,
): Rule {
  const waits: OptionRuleTable<WaitOptions> = { signal: checks.signal, deadlineMs: checks.deadlineMs }
  return rules.options<object>({ ...table, ...waits }, { instead: { ...checks.waitAdvice, ...instead }, claims })
}

const WITHOUT_WAITING = 'use tryAcquire or poll, or write { deadlineMs: ... }'

/** Refuses other libraries' options that turn blocking off or limit it, because the call would wait for ever. */
export const BLOCKING_OPTION_HINTS: UnknownOptionHints = {
  ...rules.sameAdviceFor('blocking block', rules.errorWhenOff(WITHOUT_WAITING)),
  wait: (given, value, key) => {
    const isLimited = given['deadlineMs'] !== undefined || given['signal'] !== undefined
    if (rules.isOff(value) || (isTimeLimit(value) && !isLimited)) throw rules.unknownKeyError(key, WITHOUT_WAITING)
    return value === true ? null : WITHOUT_WAITING
  },
  ...rules.sameAdviceFor('nonBlocking noWait', rules.errorWhenSet(WITHOUT_WAITING)),
}

/** Whether a value in place of the options is meant as a time limit. Other libraries write "no limit" as -1 or Infinity. */
export function isTimeLimit(value: unknown): boolean {
  return typeof value === 'number' && value >= 0 && Number.isFinite(value)
}

/**
 * Like `waitOptionsRule`, for a call that acquires a lock or a permit. If it ignored `timeoutMs` it could wait forever, so that key
 * counts as `deadlineMs`. Keys without a unit, such as `timeout`, are refused, and so are the bare values that `claims` recognizes.
 */
export function acquireOptionsRule<T>(
  table: OptionRuleTable<T>,
  instead: UnknownOptionHints = {},
  claims: (value: unknown) => boolean = isTimeLimit,
): Rule {
  const inner = waitOptionsRule(table, { ...BLOCKING_OPTION_HINTS, ...instead }, claims)
  return {
    ...inner,
    check(value, warn) {
      const { timeoutMs, deadlineMs, signal } = Object(value)
      if (deadlineMs !== undefined || typeof timeoutMs !== 'number' || !(timeoutMs > 0)) return inner.check(value, warn)
      warn('timeoutMs counts as deadlineMs; write { deadlineMs: ... }')
      return inner.check({ ...Object(value), signal, timeoutMs: undefined, deadlineMs: timeoutMs }, warn)
    },
  }
}

export const ACQUIRE_OPTIONS_RULE: Rule = acquireOptionsRule({})
/** `tryAcquire(100)` is meant to wait for the lock, and would not. */
export const TRY_ACQUIRE_OPTIONS_RULE: Rule = waitOptionsRule({}, {}, (value) => typeof value === 'number' && value > 0)
export const WAIT_OPTIONS_RULE: Rule = waitOptionsRule({}, BLOCKING_OPTION_HINTS)
/** `wait(100)` is meant to give up, and would wait for ever. */
export const BLOCKING_OPTIONS_RULE: Rule = waitOptionsRule({}, BLOCKING_OPTION_HINTS, isTimeLimit)
export const NON_BLOCKING_OPTIONS_RULE: Rule = waitOptionsRule({})

/** Hints for calls that accept a signal but no deadline. */
export const NO_DEADLINE_OPTION_HINTS: checks.rules.OptionAdvice = {
  instead: { abortSignal: 'signal', ...rules.sameAdviceFor('deadlineMs timeoutMs', 'signal: AbortSignal.timeout(ms)') },
}

/** Whether a value is a finite amount above 0, and so would change the result if it were taken as a limit or a delay. */
export function isPositive(value: unknown): boolean {
  return rules.isNumeric(value) && Number(value) > 0 && Number.isFinite(Number(value))
}

const MISPLACED_KEY = Symbol('misplaced key')

/**
 * For a method whose callers may pass it a limit that belongs to the constructor, under one of `keys`. That is harmless if the constructor
 * got the limit too, as from a shared settings object. Only the method knows that, so it calls `refuseMisplacedLimit`.
 */
export function notingMisplacedLimit(keys: string, inner: Rule): Rule {
  const names = keys.split(' ')
  return {
    ...inner,
    check(value, warn) {
      const checked = inner.check(value, warn)
      const key = checked === value ? undefined : names.find((name) => isPositive(Object(value)[name]))
      return key === undefined ? checked : { ...Object(checked), [MISPLACED_KEY]: key }
    },
  }
}

/** Throws if a call got a limit that its recipe lacks. See `notingMisplacedLimit`. */
export function refuseMisplacedLimit(path: string, options: object | undefined, advice: string): void {
  const key: string | undefined = Object(options)[MISPLACED_KEY]
  if (key !== undefined)
    throw new ZooKeeperError('BAD_ARGUMENTS', `${path}: this call has no option "${key}"; ${advice}`, { path })
}

// ---- methods

type Rejecting = { readonly rejects: Signature; readonly isUnwrapped?: boolean }
type Throwing = { readonly throws: Signature }

/** The signature of a method that takes only `WaitOptions` and waits for other clients. */
export const BLOCKING_METHOD_SIGNATURE: Rejecting = { rejects: { options: BLOCKING_OPTIONS_RULE } }
/** The signature of a method that waits only for the servers, not for other clients. */
export const NON_BLOCKING_METHOD_SIGNATURE: Rejecting = { rejects: { options: NON_BLOCKING_OPTIONS_RULE } }

/** Whether an argument is meant as cleanup options. False for listener arguments such as 'SIGTERM', an error, or a lease. */
function isMeantAsLimits(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return typeof value === 'function'
  const isPlain = Object.getPrototypeOf(Object.getPrototypeOf(value) ?? value) === null
  return isPlain || 'deadlineMs' in value || 'throwIfAborted' in value
}

/** The signature of a cleanup method. It accepts any arguments, because a rejected cleanup would leak locks and registrations. */
export const CLEANUP_METHOD_SIGNATURE: Rejecting = {
  rejects: {
    options: {
      ignoresSurplus: true,
      check: (value, warn) =>
        checks.inspected(() => (isMeantAsLimits(value) ? checks.cleanupOptions.check(value, warn) : undefined), undefined),
    },
  },
}

export const LEASE_METHOD_SIGNATURES: { readonly release: Rejecting; readonly toJSON: null } = {
  release: { ...CLEANUP_METHOD_SIGNATURE, isUnwrapped: true },
  toJSON: null,
}

export const LOCK_METHOD_SIGNATURES: Readonly<Record<'acquire' | 'tryAcquire' | 'withLock', Rejecting>> = {
  acquire: { rejects: { options: ACQUIRE_OPTIONS_RULE } },
  tryAcquire: { rejects: { options: TRY_ACQUIRE_OPTIONS_RULE } },
  withLock: { rejects: { task: rules.callback, options: ACQUIRE_OPTIONS_RULE } },
}

// Some iterators take a signal and others `{ signal }`. All accept both forms, because an ignored signal would make a loop
// endless.
const SIGNAL_OPTIONS = rules.options<Pick<WaitOptions, 'signal'>>({ signal: checks.signal }, NO_DEADLINE_OPTION_HINTS)

function signalOf(value: unknown, warn: checks.rules.Warn): unknown {
  if (typeof Reflect.get(Object(value), 'addEventListener') === 'function') return value
  return (SIGNAL_OPTIONS.check(value, warn) as WaitOptions | undefined)?.signal
}

export const SIGNAL_ITERATOR_SIGNATURE: Throwing = { throws: { signal: { check: signalOf } } }
export const OPTIONS_ITERATOR_SIGNATURE: Throwing = {
  throws: { options: { check: (value, warn) => ({ signal: signalOf(value, warn) }) } },
}

/** Returns the client's logger, guarded against exceptions. Recipes must log only through it. */
export const loggerOf: typeof checks.loggerOf = checks.loggerOf
