// Validation rules for the arguments that several recipes share. Each recipe declares its own options.
//
// Rules convert values whose meaning is certain, such as a number as a member's id.

import type { ZooKeeper } from '@tskeeper/client'
import * as checks from '@tskeeper/client/internal/argument-checks'
import { inspected } from '@tskeeper/client/internal/callback-errors'
import { rules } from '@tskeeper/protocol/basics'
import type { AccessOptions } from './nodes/acl-options.ts'
import type { WaitOptions } from './session/cancellation.ts'
import type { LayoutOptions } from './wait-queue/node-name-layout.ts'

export { rules }
export type Rule = rules.Rule
export type OptionRuleTable<T> = rules.OptionRules<T>
type Signature = rules.Signature

/** By class, because a program may construct a lock for each call. */
const constructorValidators = new Map<string, ReturnType<typeof checks.validatorOf>>()

/**
 * Validates a recipe constructor's arguments, and returns those after the client and the path. Missing options are undefined. A `name`
 * must always come with the same signature.
 */
export function checkRecipeArguments<const Rest extends readonly unknown[]>(
  name: string,
  signature: Signature,
  given: readonly [ZooKeeper, string, ...Rest],
): Rest {
  let validate = constructorValidators.get(name)
  if (validate === undefined) {
    validate = checks.validatorOf(`new ${name}`, { zk: checks.client, path: checks.path, ...signature })
    constructorValidators.set(name, validate)
  }
  const values: unknown[] = given.slice()
  validate(values, given[0])
  return values.slice(2) as unknown as Rest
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
      each == null || seen.has(each) || seen.size > CAUSES_MAX ? [] : inspected(() => [withCauses(each, seen)], []),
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
  layout: rules.text,
}

export type UnknownOptionHints = NonNullable<rules.OptionAdvice['hints']>

const WAIT_OPTION_RULES: OptionRuleTable<WaitOptions> = { signal: checks.signal, deadlineMs: rules.numeric(checks.deadlineMs) }

/** The rule for `WaitOptions` plus the options in `table`. */
export function waitOptionsRule<T>(table: OptionRuleTable<T>, hints: UnknownOptionHints = {}): Rule {
  return rules.options<object>({ ...table, ...WAIT_OPTION_RULES }, { hints: { acl: 'only constructors take it', ...hints } })
}

export const WAIT_OPTIONS_RULE: Rule = waitOptionsRule({})

export const ACQUIRE_HINTS: UnknownOptionHints = { 'blocking block wait': 'tryAcquire does not wait' }
export const ACQUIRE_OPTIONS_RULE: Rule = waitOptionsRule({}, ACQUIRE_HINTS)

// ---- methods

type Rejecting = { readonly rejects: Signature; readonly isUnwrapped?: boolean }
type Throwing = { readonly throws: Signature }

/** The signature of a method that takes only `WaitOptions`. */
export const WAIT_METHOD_SIGNATURE: Rejecting = { rejects: { options: WAIT_OPTIONS_RULE } }

/** Whether an argument is meant as cleanup options. False for listener arguments such as 'SIGTERM', an error, or a lease. */
function isMeantAsLimits(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return typeof value === 'function'
  return rules.isPlainObject(value) || 'deadlineMs' in value || 'throwIfAborted' in value
}

/** The signature of a cleanup method. It accepts any arguments, because a rejected cleanup would leak locks and registrations. */
export const CLEANUP_METHOD_SIGNATURE: Rejecting = {
  rejects: {
    options: {
      ignoresSurplus: true,
      check: (value, warn) =>
        inspected(() => (isMeantAsLimits(value) ? checks.cleanupOptions.check(value, warn) : undefined), undefined),
    },
  },
}

export const LEASE_METHOD_SIGNATURES: { readonly release: Rejecting; readonly toJSON: null } = {
  release: { ...CLEANUP_METHOD_SIGNATURE, isUnwrapped: true },
  toJSON: null,
}

export const LOCK_METHOD_SIGNATURES: Readonly<Record<'acquire' | 'tryAcquire' | 'withLock', Rejecting>> = {
  acquire: { rejects: { options: ACQUIRE_OPTIONS_RULE } },
  tryAcquire: { rejects: { options: WAIT_OPTIONS_RULE } },
  withLock: { rejects: { task: rules.callback, options: ACQUIRE_OPTIONS_RULE } },
}

// Some iterators take a signal and others `{ signal }`. All accept both forms, because an ignored signal would make a loop
// endless.
const SIGNAL_OPTIONS = checks.endlessOptions({ signal: checks.signal })

function signalOf(value: unknown, warn: rules.Warn): unknown {
  if (typeof Reflect.get(Object(value), 'addEventListener') === 'function') return value
  return (SIGNAL_OPTIONS.check(value, warn) as WaitOptions | undefined)?.signal
}

export const SIGNAL_ITERATOR_SIGNATURE: Throwing = { throws: { signal: { check: signalOf } } }
export const OPTIONS_ITERATOR_SIGNATURE: Throwing = {
  throws: { options: { check: (value, warn) => ({ signal: signalOf(value, warn) }) } },
}
