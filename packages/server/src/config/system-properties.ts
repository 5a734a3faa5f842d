// Parses system properties, the alternative to the configuration file. They are `-Dname=value` items in the
// server's arguments, or in the environment variables that Apache's scripts and Java read.

import type { Logger } from '@tskeeper/protocol/basics'
import { type LogLevel, parseLogLevel } from '../runtime/node/console-logger.ts'
import { PROMETHEUS_PROVIDER } from './admin-settings.ts'
import { IPV4_PROPERTY } from './ipv4-settings.ts'
import type { ServerConfig } from './server-config.ts'

/** The result of parsing a process's arguments and environment. */
export interface LaunchArguments {
  /** Properties by full name; a later item wins over an earlier one, arguments over the environment. */
  readonly properties: ReadonlyMap<string, string>
  /**
   * The flags that would open a port in a JVM, each with its origin, for a warning. Their options are omitted because they may
   * hold secrets.
   */
  readonly agents: readonly string[]
  /** The remaining arguments. */
  readonly rest: readonly string[]
}

/** Extracts the `-D` items from the arguments and the environment. */
export function parseLaunchArguments(
  argv: readonly string[],
  environment: Readonly<Record<string, string | undefined>>,
): LaunchArguments {
  const properties = new Map<string, string>()
  // Apache's launch script passes ZOO_LOG_DIR as this property.
  const logDirectory = environment['ZOO_LOG_DIR'] ?? ''
  if (logDirectory !== '') properties.set('zookeeper.log.dir', logDirectory)
  addJavaVariables(properties, environment)
  // Java's own variables often apply to a whole machine, so this flag may be meant for another program.
  properties.delete(IPV4_PROPERTY)
  for (const name of SCRIPT_VARIABLES) {
    for (const item of (environment[name] ?? '').split(/\s+/)) addProperty(properties, item)
  }
  const rest = argv.filter((argument) => !addProperty(properties, argument) && agentsIn(argument).length === 0)
  const agents = [
    ...[...SCRIPT_VARIABLES, ...JAVA_VARIABLES].flatMap((name) =>
      agentsIn(environment[name] ?? '').map((flag) => `${flag} in ${name}`),
    ),
    ...argv.flatMap(agentsIn),
    ...(environment['JMXPORT'] ? ['JMXPORT'] : []),
  ]
  return { properties, agents, rest }
}

/** Adds the properties in the variables that Java itself reads, and returns the map. */
export function addJavaVariables(
  properties: Map<string, string>,
  environment: Readonly<Record<string, string | undefined>>,
): Map<string, string> {
  for (const name of JAVA_VARIABLES) {
    for (const item of splitQuoted(environment[name] ?? '')) addProperty(properties, item)
  }
  return properties
}

/** The variables that Apache's launch script passes to Java, in its order: JVMFLAGS wins. */
const SCRIPT_VARIABLES = ['SERVER_JVMFLAGS', 'JVMFLAGS']
/** The variables that Java itself reads, in its order. */
const JAVA_VARIABLES = ['JAVA_TOOL_OPTIONS', 'JDK_JAVA_OPTIONS', '_JAVA_OPTIONS']

/** Splits at spaces outside quotes and removes the quotes, as Java does with its own variables. */
function splitQuoted(text: string): string[] {
  return (text.match(/(?:"[^"]*"|'[^']*'|\S)+/g) ?? []).map((item) => item.replace(/"([^"]*)"|'([^']*)'/g, '$1$2'))
}

function agentsIn(flags: string): string[] {
  return flags.match(/(?<=^|[\s"'])-(?:(?:javaagent|agentlib|agentpath):[^=\s]*|Dcom\.sun\.management\.jmxremote\.port)/g) ?? []
}

/** Adds the item and returns true if it is a property. `-Dname` alone sets an empty value. */
function addProperty(properties: Map<string, string>, item: string): boolean {
  if (!item.startsWith('-D') || item.length === 2) return false
  const equals = item.indexOf('=')
  const name = item.slice(2, equals < 0 ? undefined : equals)
  const value = equals < 0 ? '' : unquote(item.slice(equals + 1))
  // Merge the values: the startup error suggests adding this flag, so one left from an earlier data loss must not override it.
  const earlier = name === 'zookeeper.acceptLoss' ? properties.get(name) : undefined
  properties.set(name, earlier === undefined ? value : `${earlier},${value}`)
  return true
}

/** Removes enclosing quotes. Scripts often quote a value inside a variable, where the shell does not remove them. */
function unquote(value: string): string {
  const quote = value.at(0)
  const isQuoted = value.length >= 2 && (quote === '"' || quote === "'") && value.endsWith(quote)
  return isQuoted ? value.slice(1, -1) : value
}

/**
 * Java agents and remote JMX export metrics on their own port. That port does not exist without a JVM, so we tell the operator
 * why. `agents` comes from `LaunchArguments`.
 */
export function warnOfJavaAgents(agents: readonly string[], config: ServerConfig, logger: Logger): void {
  for (const agent of agents) logger.warn(`${agent} has no effect: this server has no JVM and no JMX. ${metricsAdvice(config)}`)
}

/** The log level from `ZOO_LOG_LEVEL` or the logging properties; null if no valid level is set. */
export function logLevelOf(
  { properties }: LaunchArguments,
  environment: Readonly<Record<string, string | undefined>>,
  warn: (message: string) => void = () => undefined,
): LogLevel | null {
  const wanted =
    environment['ZOO_LOG_LEVEL'] ??
    properties.get('zookeeper.root.logger')?.split(',')[0] ??
    properties.get('zookeeper.console.threshold')
  const level = wanted === undefined ? null : parseLogLevel(wanted)
  if (wanted !== undefined && level === null) warn(`There is no log level ${wanted}: use TRACE, DEBUG, INFO, WARN, ERROR or OFF`)
  return level
}

/** The properties that name a configuration of Java's logging libraries. */
const JAVA_LOG_PROPERTIES = [
  'log4j.configuration',
  'log4j.configurationFile',
  'log4j2.configurationFile',
  'logback.configurationFile',
]

export function warnOfJavaLogging(
  { properties }: LaunchArguments,
  environment: Readonly<Record<string, string | undefined>>,
  logger: Logger,
): void {
  const flags = JAVA_LOG_PROPERTIES.filter((name) => properties.has(name)).map((name) => `-D${name}`)
  for (const name of environment['ZOO_LOG4J_PROP'] ? ['ZOO_LOG4J_PROP', ...flags] : flags)
    logger.warn(
      `${name} has no effect: this server logs to standard output. Set the level with ZOO_LOG_LEVEL, and the format with log.format`,
    )
}

function metricsAdvice({ admin, metricsEndpoint }: ServerConfig): string {
  const metricsAt = (port: number | null | undefined): string => `Metrics for Prometheus are at /metrics on port ${port}`
  if (metricsEndpoint.isEnabled) return metricsAt(metricsEndpoint.port ?? metricsEndpoint.secure?.port)
  const settings = `set metricsProvider.className=${PROMETHEUS_PROVIDER} and metricsProvider.httpPort`
  return admin.isEnabled
    ? `${metricsAt(admin.port)}, the admin server. For a separate port, ${settings}`
    : `For Prometheus metrics at /metrics, ${settings}`
}
