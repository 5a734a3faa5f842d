import { type Logger, rules, silentLogger } from '@tskeeper/protocol/basics'
import { platformRuntime } from './runtime/default-runtime.ts'
import type { ClientRuntime } from './runtime/runtime.ts'

/**
 * The default logger. It emits errors as platform warnings, so that an exception in a callback is never silent, and drops all
 * other messages.
 */
export function warningLogger(runtime: Pick<ClientRuntime, 'warn'>): Logger {
  const known = loggers.get(runtime)
  if (known !== undefined) return known
  const error: Logger['error'] = (message, fields) => runtime.warn?.(`client: ${message}`, fields?.['error'] ?? null)
  const logger = { ...silentLogger, error }
  loggers.set(runtime, logger)
  return logger
}

/** One logger per runtime, shared by its clients. */
const loggers = new WeakMap<Pick<ClientRuntime, 'warn'>, Logger>()

/** The part of a client that receives warnings. */
export interface Warned {
  readonly logger?: Logger | undefined
  readonly runtime?: ClientRuntime | undefined
}

/**
 * Reports a mistake of the program, once. The default logger drops warnings, so without a custom logger the message is emitted as
 * a platform warning.
 */
export function warn(message: string, client: Warned | null): void {
  // For `connect`, `client` is the options object, which has not been validated yet.
  const runtime = typeof client?.runtime === 'object' && client.runtime !== null ? client.runtime : platformRuntime()
  if (runtime === null) return
  const logger = typeof client?.logger?.warn === 'function' ? client.logger : warningLogger(runtime)
  if (!rules.isNewWarning(logger, message)) return
  if (logger === warningLogger(runtime)) runtime.warn?.(`client: ${message}`, null)
  else logger.warn(message)
}
