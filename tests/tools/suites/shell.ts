// Runs a line of bash with a time limit.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { constants } from 'node:os'
import type { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'

export interface ShellOptions {
  readonly cwd: string
  readonly env: NodeJS.ProcessEnv
  /** A file descriptor. A pipe would stay open as long as any process that a failed command left behind. */
  readonly output: number | 'inherit'
  readonly limitMs: number
}

export type Outcome = 'passed' | 'failed' | 'timed out'

/** The time between SIGTERM and SIGKILL, in which a suite can unmount its disks and remove its files. */
const GRACE_MS = 3_000

/**
 * Starts `$1` in a new process group, and prints the group's id to descriptor 3. Node's `detached` would also start a new session.
 * Linux shares the processor equally among sessions, so `nice` in a suite's command would have no effect on other suites.
 */
const IN_NEW_GROUP = 'set -m; bash -c "$1" 3>&- & set +m; echo $! >&3; exec 3>&- 2>/dev/null; wait $!'

/** The process groups of the running commands. */
const groups = new Set<number>()

/** The command gets a process group of its own, which ends with it. So the servers of a hung suite cannot disturb the next one. */
export async function runShell(command: string, { cwd, env, output, limitMs }: ShellOptions): Promise<Outcome> {
  const child = spawn('bash', ['-c', IN_NEW_GROUP, 'bash', command], { cwd, env, stdio: ['ignore', output, output, 'pipe'] })
  const exit = once(child, 'exit')
  const group = Number.parseInt(await text(child.stdio[3] as Readable), 10)
  groups.add(group)
  const outcome = await Promise.race([
    exit.then(([code]): Outcome => (code === 0 ? 'passed' : 'failed')),
    sleep<Outcome>(limitMs, 'timed out', { ref: false }),
  ])
  if (outcome === 'timed out') {
    signalGroup(group, 'SIGTERM')
    await sleep(GRACE_MS)
  }
  signalGroup(group, 'SIGKILL')
  groups.delete(group)
  return outcome
}

/** A terminal sends Ctrl-C only to its foreground group, so this process must pass it on before it exits. */
export function forwardSignals(): void {
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    process.on(signal, () => {
      for (const group of groups) signalGroup(group, signal)
      process.exit(128 + constants.signals[signal])
    })
  }
}

function signalGroup(group: number, signal: NodeJS.Signals): void {
  try {
    process.kill(-group, signal)
  } catch {
    // The group has no process any more.
  }
}
