// `tskeeper watch PATH -- COMMAND`. An observer reads only when it is asked for the next value, so awaiting the command gives one
// run at a time, and a last one for the last state.

import { type ChildProcess, spawn } from 'node:child_process'
import { closeSync, constants as fileFlags, openSync, writeSync } from 'node:fs'
import { constants } from 'node:os'
import { isZooKeeperError } from '@tskeeper/client'
import { shownText } from '@tskeeper/protocol/basics'
import { callerEnvVariables } from '../../command/caller-environment.ts'
import { descendantPids, readProcessStatus } from '../../command/process-status.ts'
import { dataJson } from '../../text/json-values.ts'
import type { CommandInvocation, CommandResult, SessionCommandContext } from '../command.ts'
import { observeNodeOrTree } from './watch-view.ts'

const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const
const EXIT_POLL_MS = 20
/** Linux's flag for a file without a name. Node has no constant for it. */
const O_TMPFILE = 0o20000000 | fileFlags.O_DIRECTORY

export async function watchAndRun(call: CommandInvocation, context: SessionCommandContext): Promise<CommandResult> {
  const [path = '', program = '', ...args] = call.words
  const { environment } = context
  const runsMax = (call.int('n') ?? Number.POSITIVE_INFINITY) + 1
  const stopped = new AbortController()
  let child: ChildProcess | null = null
  let runCount = 0
  let exitCode = 0
  // Track the command's descendants: if the command outlived this process, it could overlap with the command of the next `watch`. A
  // separate process group would detach it from the terminal, where sudo or ssh may ask for a password.
  let descendants: number[] = []
  const stop = (signal: NodeJS.Signals): void => {
    // Forward all signals but SIGINT to the descendants. They get Ctrl-C from the terminal, and background jobs ignore it.
    if (signal !== 'SIGINT' && child?.pid !== undefined)
      descendants = [...new Set([...descendants, ...descendantPids(child.pid)])]
    child?.kill(signal)
    if (signal !== 'SIGINT') for (const pid of descendants) signalIfAble(pid, signal)
    stopped.abort(signal)
  }
  for (const signal of SIGNALS) process.on(signal, stop)
  try {
    for await (const { nodes } of observeNodeOrTree(call, context.client, { signal: stopped.signal, resume: false })) {
      // `observeTree` omits unreadable nodes, so read a missing root directly to tell NO_AUTH from a deletion.
      if (call.has('R') && !nodes.has(path))
        await context.client.get(path, { signal: stopped.signal }).catch((error: unknown) => {
          if (isZooKeeperError(error, 'NO_AUTH')) throw error
        })
      if (stopped.signal.aborted) break
      if (!nodes.has(path) && !call.has('missing')) {
        context.warn(`${shownText(path)} does not exist, so the command waits for it. With -missing, it runs with empty input`)
        continue
      }
      const isJson = context.isJson || call.has('R')
      const lines = isJson ? [...nodes].map(([each, value]) => `${JSON.stringify({ path: each, ...dataJson(value) })}\n`) : []
      const env = { ...callerEnvVariables(environment.variables), TSKEEPER_WATCH_EXISTS: `${nodes.has(path)}` }
      const input = isJson ? Buffer.from(lines.sort().join('')) : (nodes.get(path)?.data ?? new Uint8Array())
      const file = fileInMemory(input)
      const running = spawn(program, args, {
        cwd: environment.workingDirectory,
        env,
        stdio: [file ?? 'pipe', 'inherit', 'inherit'],
      })
      if (file !== null) closeSync(file)
      child = running
      // Ignore write errors, because the command may exit without reading its input.
      running.stdin?.on('error', () => undefined).end(input)
      exitCode = await new Promise<number>((resolve, reject) => {
        running.on('error', reject).on('exit', (code, signal) => resolve(code ?? 128 + constants.signals[signal ?? 'SIGKILL']))
      }).finally(() => running.stdin?.destroy())
      child = null
      while (descendants.length > 0) {
        await environment.sleep(EXIT_POLL_MS)
        descendants = descendants.filter((pid) => readProcessStatus(`${pid}`)?.isZombie === false)
      }
      if (stopped.signal.aborted) break
      // If the command died of SIGPIPE, as in `watch /app -- cat | head -1`, write a line to test whether our stdout is closed.
      if (exitCode === 128 + constants.signals.SIGPIPE) context.print('')
      if (environment.isOutClosed?.()) return { json: null }
      if (exitCode !== 0) context.warn(`Warning: ${shownText(program)} has failed with exit code ${exitCode}`)
      if (++runCount >= runsMax) break
    }
  } catch (error) {
    const { syscall, code } = error as NodeJS.ErrnoException
    if (!syscall?.startsWith('spawn')) throw error
    context.warn(`${shownText(program)} cannot be run (${code})`)
    exitCode = code === 'ENOENT' ? 127 : 126
  } finally {
    for (const signal of SIGNALS) process.off(signal, stop)
  }
  if (!stopped.signal.aborted) return { json: null, exitCode }
  // Re-raise the signal, because a shell aborts its script on Ctrl-C only if the program died of the signal.
  const signal = stopped.signal.reason as NodeJS.Signals
  process.kill(process.pid, signal)
  return { json: null, exitCode: 128 + constants.signals[signal] }
}

function signalIfAble(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal)
  } catch {
    // The process has ended, or belongs to another user.
  }
}

/**
 * Returns the descriptor of an in-memory file with `data`, or null if none can be created. A child process can open such a file as
 * /dev/stdin, which fails on Linux for Node's pipes, because they are sockets.
 */
function fileInMemory(data: Uint8Array): number | null {
  if (process.platform !== 'linux') return null
  let file: number | null = null
  try {
    file = openSync('/dev/shm', O_TMPFILE | fileFlags.O_RDWR | fileFlags.O_EXCL, 0o600)
    // Writing at a position leaves the offset at the start.
    if (writeSync(file, data, 0, data.length, 0) === data.length) return file
  } catch {
    // /dev/shm is missing, read-only or full.
  }
  if (file !== null) closeSync(file)
  return null
}
