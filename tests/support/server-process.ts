// Starts, watches and kills one real server process. The same call starts our server or Apache's, so that each suite can test
// both.

import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { connect as connectSocket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  type ExitStatus,
  killProcessesOnExit,
  type LaunchOptions,
  LoggedProcess,
  tailOfLogText,
} from '@tskeeper/harness/logged-process'
import { freePort, freePortPair, isPortFree, releasePort } from '@tskeeper/harness/ports'
import { APACHE_JAR, apacheCommand, type ServerConfig, tskeeperCommand, writeServerConfig } from '@tskeeper/harness/server-setup'
import { DEFAULT_WAIT_TIMEOUT_MS } from '../../packages/testing/src/eventually.ts'
import { assertThreadsStarted, TEST_THREADS } from './io-threads.ts'

export { type ExitStatus, freePort, freePortPair, isPortFree, releasePort, type ServerConfig }

export type ServerTarget = 'ours' | 'apache'

export interface ServerOptions {
  readonly target: ServerTarget
  /** The built checkout whose server is `ours`. Default: this one. */
  readonly checkout?: string | undefined
  /** Lines in addition to the template; see `writeServerConfig`. */
  readonly config?: ServerConfig
  /** Keeps the zoo.cfg of an earlier start, because a member of an ensemble may have changed it. */
  readonly keepsConfig?: boolean
  /** The directory for zoo.cfg, the log and, unless the configuration names another one, the data. Default: a new one. */
  readonly directory?: string
  /** The client port. Default: any free port. */
  readonly port?: number
  readonly environment?: Readonly<Record<string, string>>
  /** JVM flags for Apache's server, instead of `-Xmx512m`. */
  readonly javaFlags?: readonly string[]
  /** System properties, passed as in an installation: in `SERVER_JVMFLAGS` for our server, as JVM flags for Apache's. */
  readonly systemProperties?: Readonly<Record<string, string>>
  /** How long the server may take until it serves. */
  readonly readyTimeoutMs?: number
}

/** Gives Apache's server a log on stderr. Without it the server logs nothing. */
const APACHE_LOGGING_JAR = '/usr/share/java/slf4j-simple.jar'
/** Debian's package leaves this jar out. Without it the server has no admin server. */
const APACHE_SERVLET_JAR = '/usr/share/java/servlet-api.jar'
const POLL_INTERVAL_MS = 15

killProcessesOnExit()

/** The server did not start. `exit` is null if it still ran but did not serve in time. */
export class ServerStartError extends Error {
  readonly exit: ExitStatus | null
  readonly log: string

  constructor(message: string, exit: ExitStatus | null, log: string) {
    super(`${message}\n${tailOfLogText(log)}`)
    this.name = 'ServerStartError'
    this.exit = exit
    this.log = log
  }
}

/** One process of a server, from its start to its exit. Another start in the same directory is a new process. */
export class ServerProcess extends LoggedProcess {
  readonly target: ServerTarget
  readonly host = '127.0.0.1'
  readonly port: number
  readonly directory: string
  /** `performance.now()` at the start of the process. */
  readonly launchedAtMs = performance.now()
  /** `performance.now()` at its first successful answer; NaN before that. */
  servingAtMs = Number.NaN

  constructor(target: ServerTarget, port: number, launch: LaunchOptions) {
    super(launch)
    this.target = target
    this.port = port
    this.directory = launch.directory
  }

  /** Stops the process without ending it, and waits until no thread of it runs, not even inside the kernel. Linux only. */
  async freeze(): Promise<void> {
    this.signal('SIGSTOP')
    const deadlineMs = performance.now() + 10_000
    while (this.exitStatus === null && !this.isFrozen()) {
      if (performance.now() > deadlineMs) throw new Error(`process ${this.pid} does not stop`)
      await delay(1)
    }
  }

  thaw(): void {
    if (process.platform !== 'win32') this.signal('SIGCONT')
  }

  private isFrozen(): boolean {
    try {
      return readdirSync(`/proc/${this.pid}/task`).every((thread) => {
        const status = readFileSync(`/proc/${this.pid}/task/${thread}/stat`, 'utf8')
        return /^[Tt]/.test(status.slice(status.lastIndexOf(')') + 2))
      })
    } catch {
      // A thread ended after it was listed.
      return false
    }
  }

  /** Returns the exit status, or null if the process still runs after `timeoutMs`. */
  async exitWithin(timeoutMs: number): Promise<ExitStatus | null> {
    let timer: NodeJS.Timeout | undefined
    const late = new Promise<null>((resolve) => {
      timer = setTimeout(() => resolve(null), timeoutMs)
    })
    const status = await Promise.race([this.exited, late])
    clearTimeout(timer)
    return status
  }

  /** The current resident memory in MiB; NaN after the end of the process. Linux only. */
  residentMiB(): number {
    return this.statusFieldMiB('VmRSS')
  }

  /** The highest resident memory since the start, in MiB. */
  residentPeakMiB(): number {
    return this.statusFieldMiB('VmHWM')
  }

  private statusFieldMiB(field: string): number {
    try {
      const match = new RegExp(`^${field}:\\s+(\\d+) kB`, 'm').exec(readFileSync(`/proc/${this.pid}/status`, 'utf8'))
      return match === null ? Number.NaN : Number(match[1]) / 1024
    } catch {
      // The process ended meanwhile.
      return Number.NaN
    }
  }

  /** Waits until the server answers that it serves. */
  async whenServing(timeoutMs = 30_000): Promise<this> {
    const deadlineMs = performance.now() + timeoutMs
    for (;;) {
      if (this.exitStatus !== null) {
        const { code, signal } = this.exitStatus
        throw new ServerStartError(
          `the server ended before it served (code ${code}, signal ${signal})`,
          this.exitStatus,
          this.log(),
        )
      }
      const answer = await fourLetterWord(this.port, 'srvr', 1000).catch(() => '')
      if (answer.includes('Mode:')) {
        this.servingAtMs = performance.now()
        assertThreadsStarted(() => this.log())
        return this
      }
      if (performance.now() > deadlineMs) {
        throw new ServerStartError(`the server does not serve after ${timeoutMs} ms`, null, this.log())
      }
      await delay(POLL_INTERVAL_MS)
    }
  }
}

/** Starts the process and returns at once; `whenServing` and `exited` report its progress. */
export async function launchServer(options: ServerOptions): Promise<ServerProcess> {
  assertSoftware(options.target)
  const directory = options.directory ?? createServerDirectory()
  const port = options.port ?? (await freePort())
  const configPath = join(directory, 'zoo.cfg')
  const isKept = options.keepsConfig === true && existsSync(configPath)
  const threads = { ioThreads: options.target === 'ours' ? TEST_THREADS : null }
  if (!isKept) writeServerConfig(configPath, port, { tickTime: 500, ...threads, ...options.config })
  mkdirSync(join(directory, 'logs'), { recursive: true })
  return new ServerProcess(options.target, port, {
    command: [...serverCommand(options), configPath],
    directory,
    logPath: join(directory, 'logs', `server-${port}-${Date.now()}.log`),
    environment: {
      ZOO_LOG_DIR: join(directory, 'logs'),
      SERVER_JVMFLAGS: propertyFlags(options).join(' '),
      ...options.environment,
    },
  })
}

/** Starts a server and waits until it serves. Rejects with `ServerStartError`. */
export async function startServer(options: ServerOptions): Promise<ServerProcess> {
  const attemptsMax = options.port === undefined ? 3 : 1
  for (let attempt = 1; ; attempt++) {
    const server = await launchServer(options)
    try {
      return await server.whenServing(options.readyTimeoutMs)
    } catch (error) {
      await server.kill()
      // Another program may have taken the port before the server did.
      if (attempt < attemptsMax && /EADDRINUSE|Address already in use/.test(server.log())) continue
      throw error
    }
  }
}

/** A new empty directory for a server, in the system's temporary directory. */
export function createServerDirectory(name = 'server'): string {
  return mkdtempSync(join(tmpdir(), `tskeeper-${name}-`))
}

export function removeServerDirectory(directory: string): void {
  rmSync(directory, { recursive: true, force: true })
}

/** Sends a four-letter word and returns the whole answer. */
export function fourLetterWord(port: number, word: string, timeoutMs: number = DEFAULT_WAIT_TIMEOUT_MS): Promise<string> {
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = []
    const socket = connectSocket({ port, host: '127.0.0.1' }, () => socket.write(word))
    socket.setTimeout(timeoutMs, () => socket.destroy(new Error(`no answer to ${word} in ${timeoutMs} ms`)))
    socket.on('data', (chunk: Buffer) => chunks.push(chunk))
    socket.once('error', reject)
    socket.once('close', () => resolve(Buffer.concat(chunks).toString('utf8')))
  })
}

function serverCommand(options: ServerOptions): string[] {
  if (options.target === 'ours') return tskeeperCommand(options.checkout)
  const debianClassPath = [APACHE_JAR, APACHE_LOGGING_JAR, APACHE_SERVLET_JAR].filter((jar) => existsSync(jar)).join(':')
  const classPath = otherClassPath() ?? debianClassPath
  const flags = [...(options.javaFlags ?? ['-Xmx512m']), ...propertyFlags(options)]
  return apacheCommand(classPath, flags)
}

function propertyFlags({ systemProperties = {} }: ServerOptions): string[] {
  return Object.entries(systemProperties).map(([name, value]) => `-D${name}=${value}`)
}

/**
 * The class path of another version of Apache's server than Debian's, if set. It has all jars, for example as `lib/*`, including
 * one for logging.
 */
export function otherClassPath(): string | null {
  return process.env['APACHE_CLASS_PATH'] ?? null
}

function assertSoftware(target: ServerTarget): void {
  if (target === 'apache' && otherClassPath() === null && !existsSync(APACHE_JAR)) {
    throw new Error(
      `${APACHE_JAR} is missing: Apache's server comes with the Debian package zookeeper (apt-get install zookeeper)`,
    )
  }
}

function delay(durationMs: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, durationMs))
}
