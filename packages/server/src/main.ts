// The server process: parses arguments, handles signals, sets up logging and returns an exit code. The server itself is behind
// `startServer`.
//
// Exit codes: 0 stopped on request, 1 unexpected error, 2 configuration or arguments, 3 data directory, 4 admin server, and
// others that `startServer` attaches to its errors. A one-line summary goes to stderr for scripts; the log on stdout has the
// details.

import { diskStallDetector } from '@tskeeper/storage/disk/stall-detector'
import { StartupError } from '@tskeeper/storage/disk/startup-error'
import { explainConfig } from './config/explain-config.ts'
import { listeningPorts } from './config/listening-ports.ts'
import { configFromProperties, loadConfig } from './config/load-config.ts'
import { findLogFormat } from './config/log-format.ts'
import { QUICKSTART_OPTION, quickstartConfigFromArgs } from './config/quickstart.ts'
import { hasClientTls, type ServerConfig } from './config/server-config.ts'
import {
  type LaunchArguments,
  logLevelOf,
  parseLaunchArguments,
  warnOfJavaAgents,
  warnOfJavaLogging,
} from './config/system-properties.ts'
import { SERVER_VERSION, VERSION_TEXT } from './config/version.ts'
import { ConsoleLogger, type LogFormat, type LogLevel } from './runtime/node/console-logger.ts'
import { defaultIoThreadCount, permissionModelProblem, supportsReusePort, tuneV8 } from './runtime/node/engine-tuning.ts'
import { explainListenError } from './runtime/node/listen-errors.ts'
import { keepSpareDescriptors, nodeRuntime } from './runtime/node/node-runtime.ts'
import { nodeClock } from './runtime/node/node-timers.ts'
import { NonBlockingStdio } from './runtime/node/non-blocking-stdio.ts'
import { countProcessors } from './runtime/node/system-info.ts'
import type { Runtime, Supervisor } from './runtime/runtime.ts'
import { LOOPBACK_REMEDY, startupLoopbackWarning, whyOnLoopbackOnly } from './security/loopback-check.ts'
import { startServer } from './server.ts'
import type { RunningServer } from './serving/running-server.ts'
import { type SignalSource, StopSignals } from './stop-signals.ts'

const STDOUT = 1
const STDERR = 2
/** Standard output and error by file descriptor, each opened on first use. */
const outputs = new Map<number, NonBlockingStdio>()
/** With `log.format=json`, this logger wraps non-log output in JSON too, because supervisors merge stdout and stderr. */
let printer: ConsoleLogger | null = null

const HELP = `Usage: tskeeper serve CONFIG
       tskeeper serve CLIENT_PORT DATA_DIR [TICK_TIME [MAX_CLIENT_CNXNS]]
       tskeeper serve --quickstart [--port N]
       tskeeper serve --explain-config CONFIG

Runs a server in the foreground until it is stopped, and logs to standard output.
  CONFIG            a configuration file, for example conf/zoo_sample.cfg
  --quickstart      runs without a configuration file, for local clients only
  --port            the client port for --quickstart (default 2181)
  --explain-config  prints the timeouts that a configuration implies, and exits
  -Dname=value      a system property, for example -Dzookeeper.snapCount=50000`

const EXIT_UNEXPECTED = 1
const EXIT_BAD_ARGUMENTS = 2

/** The summary on stderr for each exit code. Other codes are explained only in the log. */
const SHORT_LINES: Readonly<Record<number, string>> = {
  2: 'Invalid config, exiting abnormally',
  3: 'Unable to access datadir, exiting abnormally',
  4: 'Unable to start AdminServer, exiting abnormally',
}

/** Lets a launcher, such as the one for Kubernetes pods, control when the server stops. */
export interface Launcher {
  readonly signals: SignalSource
  readonly intent: () => string
  readonly supervisor: Supervisor
}

/** Runs a server until it stops, and returns the exit code. See `HELP` for the arguments. */
export async function runServer(argv: readonly string[], launcher?: Launcher): Promise<number> {
  const exitCode = await runUntilStopped(argv, launcher)
  await diskStallDetector.whenIdle()
  finishOutputs()
  return exitCode
}

async function runUntilStopped(argv: readonly string[], launcher: Launcher | undefined): Promise<number> {
  const launch = parseLaunchArguments(argv, process.env)
  if (launch.rest.some((argument) => argument === '--help' || argument === '-h')) {
    print(STDOUT, HELP)
    return 0
  }
  const supervisor = launcher?.supervisor ?? supervisorFromEnvironment()
  const runtime = { ...nodeRuntime(), supervisor, ...(launcher !== undefined && { intent: launcher.intent }) }
  const isQuickstart = launch.rest.includes(QUICKSTART_OPTION)
  const isExplanation = launch.rest[0] === '--explain-config'
  // With --explain-config, stdout is reserved for the explanation, so warnings go to stderr.
  const logger = isExplanation
    ? makeLogger(launch, 'text', 'WARN', STDERR)
    : makeLogger(
        launch,
        findLogFormat(launch.properties, launch.rest.length === 1 ? launch.rest : []),
        isQuickstart ? 'WARN' : 'INFO',
        STDOUT,
      )
  const signals = new StopSignals(launcher?.signals ?? process, (code) => diskStallDetector.exit(code))
  let config: ServerConfig | null = null
  try {
    if (!isExplanation) announceVersion(logger)
    config = readConfig(isExplanation ? launch.rest.slice(1) : launch.rest, launch, runtime, logger)
    if (config === null) return refuseArguments(launch.rest, logger)
    // If the configuration came from a pipe, its log format is known only now.
    if (!isExplanation && config.logFormat === 'json') useJson(logger)
    const obstacle = permissionModelProblem()
    if (obstacle !== null) throw new StartupError(obstacle, EXIT_BAD_ARGUMENTS)
    if (isExplanation) {
      print(STDOUT, explainConfig(config).join('\n'))
      return 0
    }
    warnOfJavaAgents(launch.agents, config, logger)
    warnOfJavaLogging(launch, process.env, logger)
    announceRole(config, logger, isQuickstart)
    // Not awaited, because a slow name server must not delay the start.
    void whyOnLoopbackOnly(config).then((reason) => {
      startupLoopbackWarning.reason = reason
      if (reason !== null) logger.warn(`${reason} ${LOOPBACK_REMEDY}`)
    })
    tuneV8()
    keepSpareDescriptors()
    const server = await startServer(withThreads(config), { runtime, logger })
    if (isQuickstart) greet(config, server)
    stopWaitingForHost(logger)
    await notifyServiceManager(logger)
    return await serve(server, signals, logger, config)
  } catch (error) {
    const exitCode = explainFailure(error, logger, config)
    if (isQuickstart && explainListenError(error, []) !== null)
      print(STDOUT, 'For another port add --port N, for example npm start -- --port 2182')
    return exitCode
  } finally {
    beginExit(logger)
  }
}

/** Applies the default of `ioThreads`. Embedded servers do not get it, because they share the processors with their program. */
function withThreads(config: ServerConfig): ServerConfig {
  const usualCount = supportsReusePort() ? defaultIoThreadCount(hasClientTls(config), countProcessors()) : 0
  return { ...config, ioThreads: config.ioThreads ?? usualCount }
}

function makeLogger(launch: LaunchArguments, format: LogFormat, usualLevel: LogLevel, descriptor: number): ConsoleLogger {
  const level = logLevelOf(launch, process.env)
  const output = outputOf(descriptor)
  const logger = new ConsoleLogger({ level: level ?? usualLevel, clock: nodeClock, write: (line) => output.write(line) })
  if (format === 'json') useJson(logger)
  output.onLost = (count) => logger.linesLost(count)
  logLevelOf(launch, process.env, (message) => logger.warn(message))
  process.on('uncaughtException', (error) => exitAbnormally(error, logger))
  return logger
}

/** Switches the log to JSON. Also wraps writes to stdout and stderr: Node's warnings, any thread's console, preloaded modules. */
function useJson(logger: ConsoleLogger): void {
  logger.format = 'json'
  printer = logger
  const node = logger.forComponent('node')
  for (const [stream, descriptor, level] of [
    [process.stdout, STDOUT, 'INFO'],
    [process.stderr, STDERR, 'WARN'],
  ] as const)
    stream.write = (chunk: string | Uint8Array, ...rest: unknown[]): boolean => {
      outputOf(descriptor).write(node.wrap(level, Buffer.from(chunk).toString()))
      const done = rest.at(-1)
      if (typeof done === 'function') process.nextTick(done)
      return true
    }
}

/** Exits without returning to the event loop, because the server's state is unknown. */
function exitAbnormally(error: unknown, logger: ConsoleLogger): never {
  beginExit(logger)
  finishOutputs()
  logger.error('Unexpected exception, exiting abnormally', { error })
  finishOutputs()
  return diskStallDetector.exit(EXIT_UNEXPECTED)
}

/** Call once the server has started. Makes output non-blocking, and starts logging operations that stall the process. */
function stopWaitingForHost(logger: ConsoleLogger): void {
  const layout = logger.warningLayout
  diskStallDetector.allowWatchdog(layout === null ? null : { descriptor: outputOf(STDOUT).descriptor, ...layout })
  for (const descriptor of [STDOUT, STDERR]) outputOf(descriptor).goToBackground()
}

function beginExit(logger: ConsoleLogger): void {
  diskStallDetector.beginExit(({ operation, path, durationMs }) =>
    logger.error(
      `The disk hangs: a ${operation} of ${path} has been pending for ${Math.floor(durationMs / 1000)} s. The process ends without waiting for it`,
    ),
  )
}

/** Returns null if the arguments match none of the known forms. */
function readConfig(
  rest: readonly string[],
  launch: LaunchArguments,
  runtime: Runtime,
  logger: ConsoleLogger,
): ServerConfig | null {
  const sources = {
    disk: runtime.disk,
    logger: logger.forComponent('config'),
    workingDirectory: process.cwd(),
    properties: launch.properties,
  }
  if (rest.includes(QUICKSTART_OPTION)) return quickstartConfigFromArgs(rest, sources)
  const [first, second, tickTime, maxClientCnxns, ...more] = rest
  if (first === undefined || more.length > 0) return null
  if (second === undefined) return loadConfig(first, sources)
  const properties = new Map([
    ['clientPort', first],
    ['dataDir', second],
  ])
  if (tickTime !== undefined) properties.set('tickTime', tickTime)
  if (maxClientCnxns !== undefined) properties.set('maxClientCnxns', maxClientCnxns)
  return configFromProperties(properties, sources)
}

/** Logs the version in the format of Apache's server, which log collectors look for. */
function announceVersion(logger: ConsoleLogger): void {
  logger.info(`Server environment:zookeeper.version=${VERSION_TEXT}`)
  logger.info(`Server environment:node.version=${process.version} on ${process.platform} ${process.arch}`)
}

function refuseArguments(rest: readonly string[], logger: ConsoleLogger): number {
  logger.error('Invalid arguments, exiting abnormally', {
    error: new StartupError(`Invalid number of arguments:[${rest.join(', ')}]`, EXIT_BAD_ARGUMENTS),
  })
  logger.info('Usage: QuorumPeerMain configfile | clientPort dataDir [tickTime [maxClientCnxns]] | --quickstart [--port N]')
  print(STDERR, 'Usage: QuorumPeerMain configfile')
  return EXIT_BAD_ARGUMENTS
}

function announceRole(config: ServerConfig, logger: ConsoleLogger, isQuickstart: boolean): void {
  if (config.isDistributed) {
    logger.setMyId(config.myId ?? 0)
    logger.info(`Starting quorum peer, myid=${config.myId}`)
  } else if (!isQuickstart) logger.warn('Either no config or no quorum defined in config, running in standalone mode')
}

function greet(config: ServerConfig, server: RunningServer): void {
  const address = `127.0.0.1:${server.clientPort}`
  print(STDOUT, `tskeeper ${SERVER_VERSION} is ready for ZooKeeper clients at ${address}`)
  print(STDOUT, `Its data are in ${config.dataDir}`)
  print(STDOUT, `Connect with any ZooKeeper client, for example zkCli.sh -server ${address}; Ctrl-C stops the server`)
  if (server.consoleUrl !== null) print(STDOUT, `Look inside with a browser: ${server.consoleUrl}`)
}

function isSystemdService(): boolean {
  return Boolean(process.env['NOTIFY_SOCKET'])
}

function supervisorFromEnvironment(): Supervisor | undefined {
  if (isSystemdService()) return { kind: 'systemd' }
  // `zkServer.sh start` sets this variable.
  return process.env['TSKEEPER_DAEMON'] === undefined ? undefined : { kind: 'daemon' }
}

/**
 * Reports readiness to systemd without waiting for a quorum. Waiting would block the machine's boot, and would keep an operator
 * from starting the members one after another.
 */
async function notifyServiceManager(logger: ConsoleLogger): Promise<void> {
  if (!isSystemdService()) return
  const { notifySystemdReady } = await import('./runtime/node/systemd-notify.ts')
  notifySystemdReady((error) => logger.warn('Cannot notify systemd that the server is ready, so systemd will stop it', { error }))
}

/** Waits until the server fails or is stopped by a signal. Returns the exit code. */
async function serve(server: RunningServer, signals: StopSignals, logger: ConsoleLogger, config: ServerConfig): Promise<number> {
  signals.onFirst((signal) => {
    logger.info(`Received ${signal}, stopping`)
    beginExit(logger)
    server.stop().catch((error: unknown) => exitAbnormally(error, logger))
  })
  const failure = await server.closed
  if (failure !== null) return explainFailure(failure, logger, config)
  logger.info('Stopped')
  return 0
}

function explainFailure(error: unknown, logger: ConsoleLogger, config: ServerConfig | null): number {
  const exitCode = error instanceof StartupError ? error.exitCode : EXIT_UNEXPECTED
  const shortLine = SHORT_LINES[exitCode]
  const explanation = explainListenError(error, config === null ? [] : listeningPorts(config))
  if (explanation !== null) logger.error(explanation)
  // A `StartupError` is logged in addition to the explanation, because its message names the port.
  const headline = error instanceof StartupError && explanation === null ? 'Cannot continue' : 'Unexpected exception'
  if (explanation === null || error instanceof StartupError)
    logger.error(shortLine ?? `${headline}, exiting abnormally`, { error })
  if (shortLine !== undefined) print(STDERR, shortLine)
  return exitCode
}

/** Prints a line that is not a log line. */
function print(descriptor: number, line: string): void {
  outputOf(descriptor).write(printer?.wrap(descriptor === STDERR ? 'ERROR' : 'INFO', line) ?? `${line}\n`)
}

/** Lets a launcher print before `runServer`. A stalled or broken stderr must not keep the server from starting. */
export function writeToStandardError(text: string): void {
  outputOf(STDERR).write(text)
}

function outputOf(descriptor: number): NonBlockingStdio {
  const output = outputs.get(descriptor) ?? new NonBlockingStdio(descriptor)
  outputs.set(descriptor, output)
  return output
}

function finishOutputs(): void {
  for (const output of outputs.values()) output.finish()
}
