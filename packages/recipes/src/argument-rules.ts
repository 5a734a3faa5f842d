// Validation rules for the arguments that several recipes share. Each recipe declares its own options.
//
// Rules convert values whose meaning is certain, such as a number as a member's id.

import { internalChecks as checks, OPEN_ACL, type ZooKeeper } from '@tskeeper/client'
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
  recipe: object,
  name: string,
  signature: Signature,
  [zk, path, ...rest]: readonly [ZooKeeper, string, ...Rest],
): Rest {
  const all = { zk: checks.client, path: checks.path, ...signature }
  const checked = checks.checkArguments(`new ${name}`, all, [zk, path, ...rest], zk).slice(2)
  const index = Object.keys(signature).indexOf('options')
  if (index >= 0) rememberOptions(recipe, rest[index], checked[index])
  return checked as unknown as Rest
}

// ---- options in the wrong place
//
// A program may pass one object to a constructor and to its calls, and each ignores the keys of the other. So a misplaced option is an
// error only if the right place lacks it, which shows at the call.

type Fields = Readonly<Record<string, unknown>>

/** Throws a `ValidationFailure` if an option of the call or of the constructor would have no effect. */
export type PlacementCheck = (call: Fields, constructed: Fields) => void

const constructorOptions = new WeakMap<object, Fields>()

/** Records the options with which `recipe` was constructed. `checked` lacks the unknown keys, and `given` may inherit the known ones. */
export function rememberOptions(recipe: object, given: unknown, checked: unknown): void {
  constructorOptions.set(recipe, { ...(rules.isOptionsObject(given) && given), ...Object(checked) })
}

/** Lets `part` of a recipe, such as one side of a lock, check its calls against the recipe's options. */
export function shareOptions(recipe: object, part: object): void {
  rememberOptions(part, undefined, constructorOptions.get(recipe))
}

/** Adds checks against the constructor's options to the rule for a method's options. */
export function withPlacement(inner: Rule, ...placements: readonly PlacementCheck[]): Rule {
  return {
    ...inner,
    crossCheck(value, recipe, values) {
      inner.crossCheck?.(value, recipe, values)
      const constructed = constructorOptions.get(Object(recipe))
      if (constructed !== undefined) for (const check of placements) check(Object(value), constructed)
    },
  }
}

/** For the constructor's limit `option`, which a call may get under one of `keys`. */
export function limitOfConstructor(option: string, keys: string, advice: string): PlacementCheck {
  const names = keys.split(' ')
  return (call, constructed) => {
    const key = names.find((name) => isPositive(call[name]))
    if (key !== undefined && !isPositive(constructed[option])) throw rules.unknownKeyError(key, advice)
  }
}

/** For options of the call, of which one can replace another. `table` has their rules, which tell the values without an effect. */
export function optionOfCall(table: Readonly<Record<string, Rule>>, aliases: readonly string[] = []): PlacementCheck {
  const keys = Object.keys(table)
  return (call, constructed) => {
    const key = keys.find((name) => constructed[name] != null && !rules.isDefaultValue(constructed[name], table[name]))
    if (key !== undefined && [...keys, ...aliases].every((name) => call[name] === undefined))
      throw new rules.ValidationFailure(`has no ${key}, and the constructor ignores its own; pass { ${key} } to this call`)
  }
}

const ACL_OF_CONSTRUCTOR: PlacementCheck = (call, constructed) => {
  if (checks.acl.claims?.(call['acl']) === true && aclText(call['acl']) !== aclText(constructed['acl'] ?? OPEN_ACL))
    throw rules.unknownKeyError('acl', 'pass this { acl } to the constructor')
}

function aclText(acl: unknown): string {
  const entries = Array.from(acl as Iterable<unknown>, (entry) =>
    ['perms', 'scheme', 'id'].map((key) => Object(entry)[key]).join(),
  )
  return entries.sort().join(' ')
}

/** For a call that waits for other clients, and would do so for ever. */
export const WAIT_LIMIT_OF_CALL: PlacementCheck = optionOfCall({ deadlineMs: checks.deadlineMs, signal: checks.signal }, [
  'timeoutMs',
])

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

const WAIT_OPTION_RULES: OptionRuleTable<WaitOptions> = { signal: checks.signal, deadlineMs: rules.numeric(checks.deadlineMs) }

/** The rule for `WaitOptions` plus the options in `table`. */
export function waitOptionsRule<T>(
  table: OptionRuleTable<T>,
  instead: UnknownOptionHints = {},
  claims: (value: unknown) => boolean = () => false,
): Rule {
  const rule = rules.options<object>(
    { ...table, ...WAIT_OPTION_RULES },
    { instead: { ...checks.waitAdvice, ...instead }, claims },
  )
  return withPlacement(rule, ACL_OF_CONSTRUCTOR)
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
  const inner = withPlacement(waitOptionsRule(table, { ...BLOCKING_OPTION_HINTS, ...instead }, claims), WAIT_LIMIT_OF_CALL)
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
/** These calls store no data of the program, so a misplaced `acl` is harmless. */
export const NON_BLOCKING_OPTIONS_RULE: Rule = rules.options(WAIT_OPTION_RULES, { instead: checks.waitAdvice })

/** Hints for calls that accept a signal but no deadline. */
export const NO_DEADLINE_OPTION_HINTS: checks.rules.OptionAdvice = { instead: checks.signalOnlyAdvice }

/** Whether a value is a finite amount above 0, and so would change the result if it were taken as a limit or a delay. */
export function isPositive(value: unknown): boolean {
  return rules.isNumeric(value) && Number(value) > 0 && Number.isFinite(Number(value))
}

// ---- methods

type Rejecting = { readonly rejects: Signature; readonly isUnwrapped?: boolean }
type Throwing = { readonly throws: Signature }

/** The signature of a method that takes only `WaitOptions` and waits for other clients. */
export const BLOCKING_METHOD_SIGNATURE: Rejecting = {
  rejects: { options: withPlacement(BLOCKING_OPTIONS_RULE, WAIT_LIMIT_OF_CALL) },
}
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
