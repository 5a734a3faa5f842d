// Starts, watches and kills one real server process. The same call starts our server or Apache's, so that each suite can test
// both.

import { type ChildProcess, spawn } from 'node:child_process'
import {
  closeSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { connect as connectSocket, createServer, type Server } from 'node:net'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { PATIENCE_MS } from '../../packages/testing/src/waiting.ts'
import { assertThreadsStarted, TEST_THREADS } from './io-threads.ts'

export type ServerTarget = 'ours' | 'apache'

/** Values of zoo.cfg; null removes a line of the template. */
export type ServerConfig = Readonly<Record<string, string | number | null>>

export interface ServerOptions {
  readonly target: ServerTarget
  /** The built checkout whose server is `ours`. Default: this one. */
  readonly checkout?: string | undefined
  /** Lines in addition to the template; see `configTemplate`. */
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

export interface ExitStatus {
  readonly code: number | null
  readonly signal: string | null
}

const REPOSITORY = join(dirname(fileURLToPath(import.meta.url)), '..', '..')
const APACHE_JAR = '/usr/share/java/zookeeper.jar'
/** Gives Apache's server a log on stderr. Without it the server logs nothing. */
const APACHE_LOGGING_JAR = '/usr/share/java/slf4j-simple.jar'
/** Debian's package leaves this jar out. Without it the server has no admin server. */
const APACHE_SERVLET_JAR = '/usr/share/java/servlet-api.jar'
const POLL_INTERVAL_MS = 15
/** The end of a failed server's log, for our error messages. */
const LOG_TAIL_CHARACTERS = 4000

const running = new Set<ChildProcess>()

process.once('exit', () => {
  for (const child of running) child.kill('SIGKILL')
})
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.once(signal, () => process.exit(1))

/** The server did not start. `exit` is null if it still ran but did not serve in time. */
export class ServerStartError extends Error {
  readonly exit: ExitStatus | null
  readonly log: string

  constructor(message: string, exit: ExitStatus | null, log: string) {
    super(`${message}\n${tail(log)}`)
    this.name = 'ServerStartError'
    this.exit = exit
    this.log = log
  }
}

/** One process of a server, from its start to its exit. Another start in the same directory is a new process. */
export class ServerProcess {
  readonly target: ServerTarget
  readonly host = '127.0.0.1'
  readonly port: number
  readonly pid: number
  readonly directory: string
  /** The output of this process. */
  readonly logPath: string
  /** `performance.now()` just before the start of the process. */
  readonly launchedAtMs: number
  /** `performance.now()` at its first successful answer; NaN before that. */
  servingAtMs = Number.NaN
  /** Resolves when the process has ended, for any reason. */
  readonly exited: Promise<ExitStatus>
  exitStatus: ExitStatus | null = null
  private readonly child: ChildProcess

  constructor(target: ServerTarget, port: number, directory: string, logPath: string, child: ChildProcess) {
    // Without a handler, a missing program would end this process instead of failing this call.
    child.once('error', () => undefined)
    if (child.pid === undefined) throw new Error(`${child.spawnfile} could not be started`)
    this.target = target
    this.port = port
    this.pid = child.pid
    this.directory = directory
    this.logPath = logPath
    this.launchedAtMs = performance.now()
    this.child = child
    running.add(child)
    this.exited = new Promise((resolve) => {
      child.once('exit', (code, signal) => {
        running.delete(child)
        this.exitStatus = { code, signal }
        resolve(this.exitStatus)
      })
    })
  }

  /** The complete output of this process. */
  log(): string {
    return existsSync(this.logPath) ? readFileSync(this.logPath, 'utf8') : ''
  }

  logTail(): string {
    return tail(this.log())
  }

  /** Sends SIGTERM, and SIGKILL if the process runs after `graceMs`. */
  async stop(graceMs = 10_000): Promise<ExitStatus> {
    this.signal('SIGTERM')
    const timer = setTimeout(() => this.signal('SIGKILL'), graceMs)
    const status = await this.exited
    clearTimeout(timer)
    return status
  }

  /** Sends SIGKILL and waits until the process has ended. */
  kill(): Promise<ExitStatus> {
    this.signal('SIGKILL')
    return this.exited
  }

  signal(signal: NodeJS.Signals): void {
    if (this.exitStatus === null) this.child.kill(signal)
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
  if (!isKept) writeFileSync(configPath, configText({ ...configTemplate(directory, port), ...threads, ...options.config }))
  mkdirSync(join(directory, 'logs'), { recursive: true })
  const logPath = join(directory, 'logs', `server-${port}-${Date.now()}.log`)
  const logFile = openSync(logPath, 'a')
  const [command, commandArguments] = commandLine(options, configPath)
  const child = spawn(command, commandArguments, {
    cwd: directory,
    stdio: ['ignore', logFile, logFile],
    env: {
      ...process.env,
      ZOO_LOG_DIR: join(directory, 'logs'),
      SERVER_JVMFLAGS: propertyFlags(options).join(' '),
      ...options.environment,
    },
  })
  closeSync(logFile)
  return new ServerProcess(options.target, port, directory, logPath, child)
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

/** Returns a port on which no program listens at the moment. */
export async function freePort(): Promise<number> {
  // A long run needs more ports than there are, so it uses the oldest ones again.
  for (const port of given) {
    if (given.size * 2 <= OWN_COUNT) break
    given.delete(port)
  }
  const first = Math.floor(Math.random() * OWN_COUNT)
  for (let i = 0; i < OWN_COUNT; i++) {
    const port = OWN_MIN + ((first + i) % OWN_COUNT)
    if (await take(port)) return port
  }
  throw new Error(`no port from ${OWN_MIN} to ${OWN_MIN + OWN_COUNT - 1} is free`)
}

/**
 * Returns a free client port whose successor is free for the admin server. Consoles on one machine find each other by this
 * offset.
 */
export async function freePortPair(): Promise<number> {
  for (let attempt = 0; attempt < OWN_COUNT; attempt++) {
    const port = await freePort()
    if (port + 1 < OWN_MIN + OWN_COUNT && (await take(port + 1))) return port
    returnPort(port)
  }
  throw new Error(`no two ports in a row from ${OWN_MIN} to ${OWN_MIN + OWN_COUNT - 1} are free`)
}

/** Reserves the port before probing it, so that a concurrent caller does not get it too. */
async function take(port: number): Promise<boolean> {
  if (given.has(port)) return false
  given.add(port)
  if (await isFree(port)) return true
  given.delete(port)
  return false
}

/** The caller of `freePort` no longer needs this port. */
export function returnPort(port: number): void {
  given.delete(port)
}

/**
 * These ports are below the system's range for outgoing connections. Otherwise a connection of another test could take a port
 * before its server does. Suites that run at the same time get separate ranges (`TSKEEPER_TEST_PORTS=12000-22000`), because a
 * killed server's port is free until it starts again.
 */
const [PORT_MIN, PORT_MAX] = portRange(process.env['TSKEEPER_TEST_PORTS'] ?? '12000-32000')
/** For the same reason each parallel worker has a part of the range. */
const PARTS = process.env['VITEST_POOL_ID'] === undefined ? 1 : 20
const OWN_COUNT = Math.floor((PORT_MAX - PORT_MIN) / PARTS)
const OWN_MIN = PARTS === 1 ? PORT_MIN : await claimPart(Number(process.env['VITEST_POOL_ID']))
const given = new Set<number>()

/**
 * Vitest can give two running workers the same pool id. So a worker listens on the first port of its part until it ends, and returns
 * that port. Workers share a part only if all are taken.
 */
async function claimPart(poolId: number): Promise<number> {
  for (let step = 0; ; step++) {
    const port = PORT_MIN + ((poolId + step) % PARTS) * OWN_COUNT
    const claim = await listenOn(port)
    claim?.unref()
    if (claim !== null || step === PARTS) return port
  }
}

function portRange(text: string): readonly [number, number] {
  const [first = 0, last = 0] = (/^(\d+)-(\d+)$/.exec(text)?.slice(1) ?? []).map(Number)
  if (first < 1024 || last <= first || last > 65_535)
    throw new Error(`TSKEEPER_TEST_PORTS=${text}: expected a port range such as 12000-22000`)
  return [first, last]
}

export async function isFree(port: number): Promise<boolean> {
  const probe = await listenOn(port)
  if (probe !== null) await new Promise((resolve) => probe.close(resolve))
  return probe !== null
}

/** Null if the port is taken. */
function listenOn(port: number): Promise<Server | null> {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy())
    server.once('error', () => resolve(null)).listen(port, '127.0.0.1', () => resolve(server))
  })
}

/** Sends a four-letter word and returns the whole answer. */
export function fourLetterWord(port: number, word: string, timeoutMs: number = PATIENCE_MS): Promise<string> {
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = []
    const socket = connectSocket({ port, host: '127.0.0.1' }, () => socket.write(word))
    socket.setTimeout(timeoutMs, () => socket.destroy(new Error(`no answer to ${word} in ${timeoutMs} ms`)))
    socket.on('data', (chunk) => chunks.push(chunk))
    socket.once('error', reject)
    socket.once('close', () => resolve(Buffer.concat(chunks).toString('utf8')))
  })
}

function configTemplate(directory: string, port: number): ServerConfig {
  return {
    dataDir: join(directory, 'data'),
    clientPort: port,
    clientPortAddress: '127.0.0.1',
    tickTime: 500,
    maxClientCnxns: 0,
    '4lw.commands.whitelist': '*',
    'admin.enableServer': 'false',
  }
}

function configText(config: ServerConfig): string {
  const lines: string[] = []
  for (const [key, value] of Object.entries(config)) if (value !== null) lines.push(`${key}=${withSlashes(value)}`)
  return `${lines.join('\n')}\n`
}

/** The backslashes of a Windows path would be escapes. */
function withSlashes(value: string | number): string {
  return /^[A-Z]:\\/i.test(`${value}`) ? `${value}`.replaceAll('\\', '/') : `${value}`
}

function commandLine(options: ServerOptions, configPath: string): [string, string[]] {
  if (options.target === 'ours' && process.platform === 'win32')
    return [process.execPath, [join(REPOSITORY, 'packages/cli/dist/bundle/main.js'), 'server', 'start-foreground', configPath]]
  if (options.target === 'ours')
    return [join(options.checkout ?? REPOSITORY, 'bin', 'zkServer.sh'), ['start-foreground', configPath]]
  const debianClassPath = [APACHE_JAR, APACHE_LOGGING_JAR, APACHE_SERVLET_JAR].filter((jar) => existsSync(jar)).join(':')
  const classPath = otherClassPath() ?? debianClassPath
  const flags = [...(options.javaFlags ?? ['-Xmx512m']), ...propertyFlags(options)]
  return ['java', [...flags, '-cp', classPath, 'org.apache.zookeeper.server.quorum.QuorumPeerMain', configPath]]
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

function tail(text: string): string {
  return text.length > LOG_TAIL_CHARACTERS ? `... ${text.slice(-LOG_TAIL_CHARACTERS)}` : text
}

function delay(durationMs: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, durationMs))
}
