// Temporary copies of a backup hold all data and password digests. They must not outlive their command, even if a signal ends it.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { messageOf } from '@tskeeper/protocol/basics'
import { CommandError } from '../command/command-error.ts'

const STOP_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const
const lastActions = new Set<() => void>()

/** Runs `action` if one of the usual signals ends the process before the result is disposed of. The newest action runs first. */
export function registerSignalCleanup(action: () => void): Disposable {
  if (lastActions.size === 0) for (const signal of STOP_SIGNALS) process.on(signal, stop)
  lastActions.add(action)
  return {
    [Symbol.dispose](): void {
      lastActions.delete(action)
      if (lastActions.size === 0) for (const signal of STOP_SIGNALS) process.off(signal, stop)
    },
  }
}

function stop(signal: NodeJS.Signals): void {
  for (const action of [...lastActions].reverse()) action()
  for (const each of STOP_SIGNALS) process.off(each, stop)
  process.kill(process.pid, signal)
}

/** A temporary directory that only its owner can read. */
export function makeWorkDirectory(command: string): Disposable & { readonly path: string } {
  let path: string
  try {
    path = mkdtempSync(join(tmpdir(), `tskeeper-${command}-`))
  } catch (error) {
    throw new CommandError(`Cannot create a temporary directory: ${messageOf(error)}. Name another place in TMPDIR`)
  }
  const remove = (): void => rmSync(path, { recursive: true, force: true })
  const guard = registerSignalCleanup(remove)
  return {
    path,
    [Symbol.dispose](): void {
      remove()
      guard[Symbol.dispose]()
    },
  }
}
