// Calls into the application's code, which may throw or reject with any value.

import type { Logger } from '@tskeeper/protocol/basics'

/** Passes the exception or rejection of `call` to `onFailure`. Either would otherwise break the caller or end the process. */
export function callCatchingErrors(call: () => unknown, onFailure: (error: unknown) => void): void {
  try {
    const result = call()
    if (isThenable(result)) result.then(undefined, onFailure)
  } catch (error) {
    onFailure(error)
  }
}

/** Calls an application callback and logs its exception or rejection. */
export function callAndLogFailure(logger: Logger, message: string, call: () => unknown): void {
  callCatchingErrors(call, (error) => logger.error(message, { error }))
}

/** Inspects a thrown value. Returns `fallback` if that throws, too, as a getter, a proxy or a missing prototype can make it. */
export function inspected<T>(inspect: () => T, fallback: T): T {
  try {
    return inspect()
  } catch {
    return fallback
  }
}

/** The message of an error, or any other thrown value as text. Never throws. */
export function messageOf(thrown: unknown): string {
  return inspected(() => String(thrown instanceof Error ? thrown.message : thrown), 'a value that has no text')
}

/** Wraps a thrown value, unless it is an error. Never throws. */
export function asError(thrown: unknown): Error {
  return inspected(() => (thrown instanceof Error ? thrown : null), null) ?? new Error(messageOf(thrown), { cause: thrown })
}

function isThenable(value: unknown): value is PromiseLike<unknown> {
  return typeof value === 'object' && value !== null && typeof Reflect.get(value, 'then') === 'function'
}
