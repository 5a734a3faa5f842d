// Argument validation that client and recipes share, built on the protocol package's `rules`.

import { type Acl, OPEN_ACL, Perm } from '@tskeeper/protocol'
import { rules } from '@tskeeper/protocol/basics'
import { badArgumentsError } from './argument-values.ts'
import { withCallerFrames } from './caller-stack.ts'
import type { OperationOptions } from './options.ts'
import { hooksOf } from './recipe-hooks.ts'
import { type WarningTarget, warn } from './warning-logger.ts'

function error(message: string, path: string | null): Error {
  return badArgumentsError(path, message)
}

/** Checks the arguments of a constructor or function, and returns them converted. Throws `BAD_ARGUMENTS`. */
export function checkArguments<const Values extends readonly unknown[]>(
  call: string,
  signature: rules.Signature,
  values: Values,
  client: WarningTarget | null = null,
): Values {
  const checked = [...values]
  validatorOf(call, signature)(checked, client)
  return checked as unknown as Values
}

/** Like `checkArguments`, for a caller that keeps the validator. It converts the arguments in place. */
export function validatorOf(call: string, signature: rules.Signature): (values: unknown[], client: WarningTarget | null) => void {
  return rules.createValidator(call, signature, { error, warn })
}

/**
 * Checks the arguments of all methods of a class, and adds the caller to the stack traces of their rejections. Call it in a static block,
 * where `clientOf` can read hidden fields.
 */
export function checkMethods<T extends object>(
  prototype: T,
  prefix: string,
  methods: rules.MethodSignatures<T>,
  clientOf: (owner: T) => WarningTarget | null = () => null,
): void {
  rules.checkMethods(
    prototype,
    prefix,
    methods,
    { error, warn: (message, owner) => warn(message, clientOf(owner)) },
    (result, owner) => withCallerFrames(result, hooksOf(clientOf(owner) ?? {})?.rethrow),
  )
}

/** Checks only the type. Each call checks the path's syntax, which depends on the create mode. */
export const path: rules.Rule = rules.rule('a string such as "/app/config"', (value) => typeof value === 'string')

export const data: rules.Rule = {
  takesNull: true,
  check(value) {
    if (typeof value === 'string' || value === null || value instanceof Uint8Array) return value
    if (rules.isBytes(value)) return new Uint8Array(value.buffer, value.byteOffset, value.length)
    throw rules.mustBe('a Uint8Array, a string or null; for JSON, use encodeJson(value)', value)
  },
}

/** Also accepts `false` and `''` as "not set", for options written as `condition && value`. */
export function orOff(inner: rules.Rule): rules.Rule {
  return { ...inner, check: (value, warning) => (value === false || value === '' ? undefined : inner.check(value, warning)) }
}

const anyClient = rules.implementing('a client, from await connect(...)', 'create', 'multi')

/** The client of a recipe. A copy has no hooks, which would otherwise show only halfway through a call, such as while it holds a lock. */
export const client: rules.Rule = {
  check(value, warning) {
    if (hooksOf(Object(anyClient.check(value, warning))) !== undefined) return value
    throw new rules.ValidationFailure('is a copy or a mock of a client; pass the client itself, from await connect(...)')
  },
}

export const signal: rules.Rule = rules.implementing('an AbortSignal, such as controller.signal', 'addEventListener')

export const deadlineMs: rules.Rule = { ...rules.duration(rules.rule('a number of milliseconds', isDeadline)), takesNull: true }

function isDeadline(value: unknown): boolean {
  return value === null || (typeof value === 'number' && !Number.isNaN(value))
}

export const version: rules.Rule = rules.rule(
  'a 32-bit whole number such as stat.version, or -1 for any',
  (value) => typeof value === 'number' && (value | 0) === value,
)

const ACL_ENTRY = "{ perms: Perm.read | Perm.write, scheme: 'world', id: 'anyone' }"

const aclEntry = rules.options<Acl>(
  {
    perms: rules.required(rules.numeric(rules.rule(`a number, as in ${ACL_ENTRY}; Perm.all is ${Perm.all}`, Number.isInteger))),
    scheme: rules.required(rules.text),
    id: rules.required(rules.secret(rules.rule('a string', (value) => typeof value === 'string' || value === null))),
  },
  { example: ACL_ENTRY },
)

const aclList = rules.list(`an array such as OPEN_ACL or [${ACL_ENTRY}]`, aclEntry)

export const acl: rules.Rule = { check: (value, warning) => (value === OPEN_ACL ? value : aclList.check(value, warning)) }

const retryPolicy = rules.implementing('a policy such as retries.bounded({ attemptsMax: 3 }), or retries.none', 'nextDelayMs')

/** `false` means no retries. */
export const retry: rules.Rule = {
  check: (value, warning) =>
    value === false ? { repeatsAmbiguousWrites: false, nextDelayMs: () => null } : retryPolicy.check(value, warning),
}

export const operationOptions: rules.OptionRules<OperationOptions> = { signal, deadlineMs, retry }

/**
 * The options of a call that iterates, or runs until it is stopped. A program may pass one `{ signal, deadlineMs }` to all its calls, so
 * the deadline is refused only if nothing else would end the call.
 */
export function endlessOptions<T>(table: rules.OptionRules<T>, hints: rules.OptionAdvice['hints'] = {}): rules.Rule {
  const advice = 'this call has no deadline: leave the key out, or stop the call with { signal: AbortSignal.timeout(ms) }'
  const inner = rules.options(table, { hints: { ...hints, deadlineMs: advice } })
  return {
    check(value, warning) {
      const given = Object(value)
      if (!given.signal || given.deadlineMs === undefined) return inner.check(value, warning)
      warning('deadlineMs is ignored: only the signal ends this call')
      return inner.check({ ...given, signal: given.signal, deadlineMs: undefined }, warning)
    },
  }
}

/** The options of `close` and `release`. They are never refused, because the locks would stay held. */
export const cleanupOptions: rules.Rule = {
  ...rules.lenient(
    'options',
    rules.options<Omit<OperationOptions, 'retry'>>(
      {
        signal: rules.lenient('signal', signal),
        deadlineMs: rules.lenient('deadlineMs', rules.numeric(deadlineMs)),
      },
      { isLenient: true },
    ),
  ),
  ignoresSurplus: true,
}
