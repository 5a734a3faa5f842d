// Puts the awaiting functions into the stack trace of a failed call.
//
// Most errors are created while a reply is parsed or a timer fires, when the stack holds none of the program's functions. Capturing a
// stack at every call would cost more than the request itself. But inside a promise callback, V8 appends the async functions that await
// the callback's result. So these errors start without frames, and a rejection handler of the public method captures them.

import { framelessErrors, isZooKeeperError, stackApi, type ZooKeeperError } from './errors.ts'
import { runInMicrotask } from './runtime/microtask.ts'

/** A rejection handler of a public method. */
export type Rethrow = (error: unknown) => never

/** True within `expectingErrors`. */
export let isExpectingErrors = false
/** The number of promises that `rejectWithCallerFrames` and `resolveInOrder` have yet to settle. */
let delayedCount = 0

/** Wraps the result of a public method. Successes and failures both take one more microtask, so its calls still settle in order. */
export function withCallerFrames<T>(result: Promise<T>, handler: Rethrow = rethrowWithCallerFrames): Promise<T> {
  return isExpectingErrors ? result : result.then(undefined, handler)
}

/**
 * Like `withCallerFrames`, for a request whose own promise goes to the program. A wrapper would slow pipelined reads by 4 to 7 %, so the
 * rejection takes one more microtask instead.
 */
export function rejectWithCallerFrames(
  resolve: (result: never) => void,
  reject: (error: ZooKeeperError) => void,
  error: ZooKeeperError,
): void {
  delayedCount++
  const settle = (): void => {
    delayedCount--
    addCallerFrames(error, settle)
    reject(error)
  }
  // `resolve` has no effect after the rejection. V8 follows it from `settle` to the functions that await the request.
  void Promise.resolve()
    .then(settle)
    .then(resolve as () => void)
}

/** Keeps a result from overtaking an error of `rejectWithCallerFrames`. */
export function resolveInOrder<T>(resolve: (result: T) => void, result: T): void {
  if (delayedCount === 0) resolve(result)
  else resolveLater(resolve, result)
}

/** Calls a listener or a watch in a microtask, behind the handlers of all earlier results and errors. */
export function notifyInOrder(callback: () => void): void {
  resolveInOrder(runInMicrotask, callback)
}

function resolveLater<T>(resolve: (result: T) => void, result: T): void {
  delayedCount++
  void Promise.resolve().then(() => {
    delayedCount--
    resolve(result)
  })
}

/**
 * Runs library code that handles errors such as `NODE_EXISTS` itself. The calls that it makes before its first `await` capture no stack
 * trace, and do not count as the program's in `SessionErrors`. An error that it passes on gets both from the enclosing public method.
 */
export function expectingErrors<T>(call: () => T): T {
  const wasExpecting = isExpectingErrors
  isExpectingErrors = true
  try {
    return call()
  } finally {
    isExpectingErrors = wasExpecting
  }
}

/** Whether the running code was called within `expectingErrors`, and so by the library. */
export function isLibraryCall(): boolean {
  return isExpectingErrors
}

/**
 * Like `withCallerFrames`, for the `catch` block of an async method, where it costs successes nothing. Call it before the first `await`.
 */
export function callerRethrower(handler: Rethrow): Rethrow {
  return isExpectingErrors ? rethrow : handler
}

function rethrow(error: unknown): never {
  throw error
}

/** Makes a rejection handler that also shows the error to `observe`. It leaves the program's own errors as they are. */
export function makeRethrow(observe: (error: ZooKeeperError) => void): Rethrow {
  return function handler(error) {
    if (isZooKeeperError(error)) {
      observe(error)
      addCallerFrames(error, handler)
    }
    throw error
  }
}

export const rethrowWithCallerFrames: Rethrow = makeRethrow(() => {})

/** Leaves out the frame of `handler`, the calling function. */
function addCallerFrames(error: Error, handler: unknown): void {
  try {
    if (framelessErrors.delete(error)) return stackApi.captureStackTrace?.(error, handler)
    // Keep the existing frames: the error may come from a call in the program's callback, or reject several calls.
    const here = { stack: '' }
    stackApi.captureStackTrace?.(here, handler)
    const { stack = '' } = error
    const [, ...frames] = here.stack.split('\n')
    error.stack = [stack, ...frames.filter((frame) => !stack.includes(frame))].join('\n')
  } catch {
    // A frozen error, or the program's `Error.prepareStackTrace`, must not change the call's outcome.
  }
}
