// Turns process signals into an orderly abort, so that a command can remove its temporary ACL entries and report its changes.

import { isZooKeeperError, type OperationOptions } from '@tskeeper/client'
import type { Environment } from '../command/environment.ts'
import { ShellError } from '../command/shell-error.ts'

const STOP_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const

/** The part of a command's context that a change of a subtree needs. */
export interface SubtreeChangeContext {
  /** The options for all requests. Aborting their `signal` interrupts the command. */
  readonly operation: OperationOptions
  readonly environment: Pick<Environment, 'progress'>
  readonly warn: (line: string) => void
}

/**
 * Runs `work` with a context that the process's signals interrupt, too. A signal that nobody else handles still ends the process,
 * but only after `work` has ended and its error is printed. Only a second Ctrl-C ends it at once: a closing
 * terminal sends SIGHUP twice, and `timeout` and npm repeat SIGTERM.
 */
export async function runInterruptibly<Context extends SubtreeChangeContext, Result>(
  context: Context,
  work: (context: Context) => Promise<Result>,
): Promise<Result> {
  const stop = new AbortController()
  const fatal = STOP_SIGNALS.filter((name) => process.listenerCount(name) === 0)
  const onSignal = (name: NodeJS.Signals): void => stop.abort(name)
  for (const name of STOP_SIGNALS) process[name === 'SIGINT' ? 'once' : 'on'](name, onSignal)
  const signal = AbortSignal.any([stop.signal, context.operation.signal ?? stop.signal])
  let lastWords = 'The command had finished before the signal could stop it'
  try {
    return await work({ ...context, operation: { signal } })
  } catch (error) {
    // A raw ABORTED error comes from the planning stage, before any change, because `applyPlan` wraps its own errors.
    const failure = isZooKeeperError(error, 'ABORTED') ? interruptedError('. No node was changed') : error
    lastWords = failure instanceof Error ? failure.message : String(failure)
    throw failure
  } finally {
    const name = fatal.find((each) => each === stop.signal.reason)
    if (name !== undefined) context.warn(lastWords)
    for (const each of STOP_SIGNALS) process.off(each, onSignal)
    if (name !== undefined) process.kill(process.pid, name)
  }
}

export function interruptedError(more = ''): ShellError {
  return new ShellError(`Interrupted${more}`, { code: 'ABORTED' })
}
