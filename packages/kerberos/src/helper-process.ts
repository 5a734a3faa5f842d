// Runs the Kerberos library in a child process. A thread would not do: the library takes its configuration from the environment, and a call
// that waits for the KDC cannot be cancelled, so it would occupy libuv's pool or delay the exit. The child process also isolates a crash of
// the native code that parses the tokens of unauthenticated clients.

import { type ChildProcess, fork } from 'node:child_process'
import { accessSync, constants } from 'node:fs'
import { fileURLToPath } from 'node:url'
import type { HelperCalls, HelperReply, HelperRequest } from './helper-protocol.ts'
import { KerberosError } from './kerberos-error.ts'

/** The helper's entry point. This relative path works from both `src` and `dist`. */
const MAIN = new URL('../dist/helper.js', import.meta.url)
/** The timeout of a helper call. It exceeds the time that the Kerberos library spends on trying one KDC. */
const CALL_TIMEOUT_MS = 45_000
/** A running helper is replaced if it is silent for this long during a call that does not need the KDC. */
const SILENCE_SECONDS_MAX = 10
/** The shortest time between two starts, so that a helper that always crashes costs little. */
const RESTART_INTERVAL_MS = 1000
/** Each request to the KDC occupies one thread of the helper's pool. */
const HELPER_THREADS = 32

interface PendingCall {
  resolve(result: unknown): void
  reject(error: KerberosError): void
  readonly timer: NodeJS.Timeout
}

export class HelperProcess {
  private readonly configFile: string | undefined
  private readonly pending = new Map<number, PendingCall>()
  private child: ChildProcess | null = null
  private startedAt = Number.NEGATIVE_INFINITY
  private lastReplyAt = 0
  private watchdog: NodeJS.Timeout | undefined
  private lastId = 0
  private isClosed = false

  constructor(configFile: string | undefined) {
    this.configFile = configFile
  }

  /** Starts the process if necessary. Only a pending call keeps the program alive, through its timer. */
  call<Name extends keyof HelperCalls>(
    name: Name,
    ...parameters: Parameters<HelperCalls[Name]>
  ): Promise<Awaited<ReturnType<HelperCalls[Name]>>> {
    return new Promise((resolve, reject) => {
      if (this.isClosed) throw new KerberosError('Kerberos has been closed')
      const child = this.child ?? this.start()
      const id = ++this.lastId
      const sentAt = performance.now()
      const mayWaitForKdc = name === 'initiate' || name === 'prepare'
      // A process that is still starting may be slow, so only the call's timeout applies until its first reply.
      if (!mayWaitForKdc && this.lastReplyAt > this.startedAt) this.watch(child)
      const timer = setTimeout(() => {
        this.pending.delete(id)
        const silent = mayWaitForKdc ? 'the KDC' : 'the Kerberos helper process'
        reject(new KerberosError(`${silent} did not answer within ${CALL_TIMEOUT_MS / 1000} s`, true))
        if (!mayWaitForKdc && this.lastReplyAt < sentAt) this.stop(child, 'the Kerberos helper process did not answer')
      }, CALL_TIMEOUT_MS)
      this.pending.set(id, { resolve, reject, timer })
      child.send({ id, name, parameters } satisfies HelperRequest)
    })
  }

  close(): void {
    this.isClosed = true
    if (this.child !== null) this.stop(this.child, 'Kerberos has been closed')
  }

  private start(): ChildProcess {
    if (performance.now() - this.startedAt < RESTART_INTERVAL_MS)
      throw new KerberosError('the Kerberos helper process has just ended, and restarts with the next login', true)
    this.startedAt = performance.now()
    const child = fork(fileURLToPath(MAIN), [], {
      // In a single executable, `process.execPath` would start this program again instead of Node.
      execPath: process.getBuiltinModule?.('node:sea')?.isSea() ? 'node' : process.execPath,
      execArgv: [],
      env: this.environment(),
      serialization: 'advanced',
      // Do not inherit stdio, because a shared pipe would become blocking for the parent, too.
      stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
    })
    child.on('message', (reply: HelperReply) => this.settle(reply))
    child.on('error', ({ message }) => this.stop(child, `the Kerberos helper process failed: ${message}`))
    child.on('exit', (code, signal) => this.stop(child, `the Kerberos helper process ended with ${signal ?? `code ${code}`}`))
    child.unref()
    child.channel?.unref?.()
    if (child.pid === undefined) throw new KerberosError(`cannot start ${child.spawnfile} as the Kerberos helper process`, true)
    this.child = child
    return child
  }

  /** Starts the watchdog. It counts timer ticks, so that a pause of this process is not mistaken for a silent helper. */
  private watch(child: ChildProcess): void {
    let seconds = 0
    this.watchdog ??= setInterval(() => {
      if (++seconds >= SILENCE_SECONDS_MAX) this.stop(child, `the Kerberos helper process did not answer within ${seconds} s`)
    }, 1000).unref()
  }

  private endWatch(): void {
    clearInterval(this.watchdog)
    this.watchdog = undefined
  }

  private environment(): NodeJS.ProcessEnv {
    // Drop NODE_OPTIONS, which could make the helper open a debugger port or load an agent.
    const { NODE_OPTIONS: _, ...environment } = process.env
    environment['UV_THREADPOOL_SIZE'] = String(HELPER_THREADS)
    if (this.configFile !== undefined) environment['KRB5_CONFIG'] = this.configFile
    // The replay cache is a file in TMPDIR or /var/tmp. In a container with a read-only root, only /dev/shm may be writable.
    environment['KRB5RCACHEDIR'] ??= [environment['TMPDIR'] ?? '', '/var/tmp', '/tmp', '/dev/shm'].find(isWritable)
    return environment
  }

  private settle(reply: HelperReply): void {
    this.lastReplyAt = performance.now()
    this.endWatch()
    const call = this.pending.get(reply.id)
    if (call === undefined) return
    this.pending.delete(reply.id)
    clearTimeout(call.timer)
    if (reply.failure === null) call.resolve(reply.result)
    else call.reject(new KerberosError(reply.failure, reply.isTemporary))
  }

  private stop(child: ChildProcess, failure: string): void {
    if (this.child !== child) return
    this.child = null
    this.endWatch()
    child.kill('SIGKILL')
    for (const id of this.pending.keys()) this.settle({ id, failure, isTemporary: !this.isClosed })
  }
}

function isWritable(directory: string): boolean {
  try {
    accessSync(directory, constants.W_OK)
    return true
  } catch {
    return false
  }
}
