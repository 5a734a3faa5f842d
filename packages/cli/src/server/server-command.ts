// `tskeeper server <verb>` and `zkServer.sh <verb>`. They differ only for an unknown verb: the script prints its usage and exits
// with 0, as Apache's does.

import { nearestName, shownLines } from '@tskeeper/protocol/basics'
import { EXIT_COMMAND_NOT_FOUND } from '../command/command-error.ts'
import type { Environment } from '../command/environment.ts'
import { isAutocreateDisabled, type LaunchSettings, printLauncherBanner, readLaunchSettings } from '../command/launch-settings.ts'

/** Runs a verb and returns the exit code. */
type Verb = (settings: LaunchSettings, environment: Environment, args: ParsedArguments) => Promise<number>

interface ParsedArguments {
  readonly configDirectory: string | null
  /** The subcommand, such as `start`; null if none was given. */
  readonly verb: string | null
  readonly configFile: string | null
  /** Everything after the verb, for verbs with options. */
  readonly rest: readonly string[]
}

const QUICKSTART = '--quickstart'
const EXPLAIN = '--explain-config'

const verbs: ReadonlyMap<string, Verb> = new Map<string, Verb>(
  Object.entries({
    start: async (settings, environment) => (await import('./start.ts')).start(settings, environment),
    'start-foreground': async (settings, environment) => {
      const { runServer } = await import('@tskeeper/server/internal/launcher-api')
      const properties = isAutocreateDisabled(environment) ? ['-Dzookeeper.datadir.autocreate=false'] : []
      return runServer([...properties, settings.configPath])
    },
    stop: async (settings, environment) => (await import('./stop.ts')).stop(settings, environment),
    restart: async (settings, environment) => (await import('./restart.ts')).restart(settings, environment),
    status: async (settings, environment) => (await import('./status.ts')).status(settings, environment),
    'print-cmd': async (settings, environment) => (await import('./print-start-command.ts')).printCommand(settings, environment),
    version: async (_settings, environment) => {
      const { BUILT_ON, SERVER_VERSION, COMPATIBLE_RELEASE } = await import('../command/version.ts')
      environment.out(`Apache ZooKeeper, version ${COMPATIBLE_RELEASE}-tskeeper.${SERVER_VERSION} ${BUILT_ON} UTC\n`)
      return 0
    },
    [EXPLAIN]: async (settings) =>
      (await import('@tskeeper/server/internal/launcher-api')).runServer([EXPLAIN, settings.configPath]),
  } satisfies Record<string, Verb>),
)

/** Runs `tskeeper server`. */
export async function runServerCommand(args: readonly string[], environment: Environment): Promise<number> {
  const parsed = parseArguments(args)
  const { verb } = parsed
  if (verb === null || isCallForHelp(parsed)) {
    environment.out(usage('tskeeper server'))
    return 0
  }
  if (verb === 'start-foreground' && parsed.rest.includes(QUICKSTART)) {
    const { runServer } = await import('@tskeeper/server/internal/launcher-api')
    return runServer(parsed.rest)
  }
  if (verb === 'init') return (await import('./initialize.ts')).runInitialize(parsed.rest, parsed.configDirectory, environment)
  if (!verbs.has(verb)) {
    const meant = nearestName(verb, verbs.keys())
    environment.error(
      `There is no server ${verb}.${meant === null ? '' : ` Did you mean server ${meant}?`}\n${usage('tskeeper server')}`,
    )
    return EXIT_COMMAND_NOT_FOUND
  }
  return runVerb(parsed, environment, 'tskeeper server')
}

/** Runs `zkServer.sh`. The first argument is the name that the script was called by. */
export async function runServerScript(args: readonly string[], environment: Environment): Promise<number> {
  const [script = 'zkServer.sh', ...rest] = args
  const parsed = parseArguments(rest)
  if (parsed.verb === 'init')
    return (await import('./initialize.ts')).runInitialize(parsed.rest, parsed.configDirectory, environment)
  return runVerb(parsed, environment, script)
}

async function runVerb(parsed: ParsedArguments, environment: Environment, program: string): Promise<number> {
  const settings = readLaunchSettings(parsed, environment)
  if (parsed.verb === 'start-foreground' && !isCallForHelp(parsed)) {
    const { writeToStandardError } = await import('@tskeeper/server/internal/launcher-api')
    const { launcherLog, reportLauncherFailure } = await import('./launcher-log.ts')
    const log = launcherLog(environment.variables, [settings.configPath])
    printLauncherBanner(settings, { ...environment, error: (text) => writeToStandardError(shownLines(log.wrap('INFO', text))) })
    try {
      if (!(await hasDirectories(settings, { ...environment, out: (text) => environment.out(log.wrap('ERROR', text)) }))) return 1
    } catch (error) {
      return reportLauncherFailure(error, log, environment)
    }
  } else {
    printLauncherBanner(settings, environment)
    if (!(await hasDirectories(settings, environment))) return 1
  }
  const verb = parsed.verb === null || isCallForHelp(parsed) ? undefined : verbs.get(parsed.verb)
  if (verb !== undefined) return verb(settings, environment, parsed)
  environment.error(usage(program))
  return 0
}

/** The import is lazy, because a server in this process would keep a second copy of the configuration code in memory. */
async function hasDirectories(settings: LaunchSettings, environment: Environment): Promise<boolean> {
  if (!isAutocreateDisabled(environment)) return true
  return (await import('../command/config-values.ts')).checkDataDirectories(settings, environment)
}

/** `init` is excluded because it prints its own help. */
function isCallForHelp({ verb, rest }: ParsedArguments): boolean {
  return verb !== 'init' && [verb, ...rest].some((word) => word === '--help' || word === '-h')
}

function parseArguments(args: readonly string[]): ParsedArguments {
  const hasDirectory = args[0] === '--config' && args[1] !== undefined
  const [verb, ...rest] = hasDirectory ? args.slice(2) : args
  return {
    configDirectory: hasDirectory ? (args[1] ?? null) : null,
    verb: verb ?? null,
    configFile: rest.find((argument) => !argument.startsWith('-')) ?? null,
    rest,
  }
}

function usage(program: string): string {
  return `Usage: ${program} [--config <conf-dir>] {start|start-foreground|stop|version|restart|status|print-cmd}\n`
}
