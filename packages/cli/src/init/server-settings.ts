// Reads the settings that the launcher scripts would give a server, for the commands that check or copy its configuration.

import { existsSync, readFileSync, statSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { messageOf, shellQuote } from '@tskeeper/protocol/basics'
import {
  entryOfProperty,
  mergeSettings,
  parseLaunchArguments,
  parseProperties,
  redactFlagName,
} from '@tskeeper/server/internal/config/index'
import { isSameDirectory } from '@tskeeper/server/internal/tools'
import { NON_ASCII, readText } from '@tskeeper/storage/disk/text-file'
import { CommandError } from '../command/command-error.ts'
import type { Environment } from '../command/environment.ts'

export interface SystemPropertyFlags {
  /** The environment variables, including the assignments in zookeeper-env.sh and java.env. */
  readonly variables: Environment['variables']
  readonly properties: ReadonlyMap<string, string>
  /** Why the flags may be wrong, with the remedy. */
  readonly problem: string | null
  /** Names the scripts that were read. */
  readonly sourceNote: string | null
  /** The flags that only Debian's file `environment` has. */
  readonly debianFlags: readonly string[]
  readonly debianNote: string | null
  /** Whether a JVM would get `-Djava.net.preferIPv4Stack=true`, also from Debian's file. */
  readonly prefersIpv4: boolean
}

/** Merges the file's settings and the known -D flags, with the same precedence as a starting server. */
export function readServerSettings(path: string, properties: Iterable<[string, string]>): Map<string, string> {
  try {
    return mergeSettings(
      parseProperties(readFileSync(path), path),
      [...properties].filter(([name]) => isServerSystemProperty(name)),
    )
  } catch (error) {
    throw new CommandError(`Cannot read ${path}: ${messageOf(error)}`)
  }
}

/** False for the flags of Java's logging, JMX, the JVM and other programs. */
export function isServerSystemProperty(name: string): boolean {
  if (entryOfProperty(name) !== null) return name !== 'zookeeper.log.dir'
  return /^zookeeper\.(?!(trace|audit)?log\.|jmx\.|root\.logger|console\.threshold)/.test(name)
}

/** Converts the name of a -D flag to its zoo.cfg key. */
export function configKeyOfProperty(name: string): string {
  const entry = entryOfProperty(name)
  return entry === null || entry.type === 'pattern' ? name.replace(/^zookeeper\./, '') : entry.key
}

/** Reads the -D flags from the environment, and from zookeeper-env.sh and java.env next to `path`, without executing those scripts. */
export function readSystemPropertyFlags(path: string, given: Environment['variables']): SystemPropertyFlags {
  const directory = resolve(path, '..')
  // Skip empty scripts, because the packages install empty ones that other users cannot read.
  const scripts = ['zookeeper-env.sh', 'java.env']
    .map((name) => join(directory, name))
    .filter((each) => existsSync(each) && statSync(each).size > 0)
  const names = scripts.join(' and ')
  const sourced = given['JVMFLAGS_SOURCE']
  const isSourced = sourced !== undefined && (resolve(sourced) === directory || isSameDirectory(sourced, directory))
  let problem = sourced === undefined || isSourced ? null : `The scripts in ${sourced} may have set another server's flags.`
  let assigned: Record<string, string> | null = null
  try {
    assigned = isSourced || names === '' ? {} : flagsAssignedBy(scripts.map(textOf).join('\n'), given)
    if (assigned === null) problem = `Only a shell can tell the flags in ${names}.`
  } catch (error) {
    problem = `Cannot read the flags in ${names}: ${messageOf(error)}.`
  }
  const variables = { ...given, ...assigned }
  const { properties } = parseLaunchArguments([], variables)
  const advice = `To get the right flags, ${launcherAdvice(directory)}`
  const sourceNote = assigned && names ? `Read the flags in ${names}. A start without a launcher from bin/ ignores them.` : null
  return { variables, properties, problem: problem && `${problem} ${advice}`, sourceNote, ...readDebianFlags(path, properties) }
}

/** Says how to let a shell run the scripts in `directory`. */
export function launcherAdvice(directory: string): string {
  return `run this command through the launcher bin/tskeeper, with ZOOCFGDIR=${shellQuote(directory)}`
}

function readDebianFlags(
  path: string,
  properties: SystemPropertyFlags['properties'],
): Pick<SystemPropertyFlags, 'debianFlags' | 'debianNote' | 'prefersIpv4'> {
  const file = join(path, '../environment')
  const note = (flags: string): string =>
    `tskeeper ignores ${flags} in ${file}. Move them to SERVER_JVMFLAGS in zookeeper-env.sh.`
  const ipv4Flag = properties.get('java.net.preferIPv4Stack')?.toLowerCase()
  try {
    const text = existsSync(file) ? textOf(file).replace(/(^|\s)#.*/g, '') : ''
    const names = [...new Set(text.match(/(?<=[\s"'=]-D)[\w.-]+/g))].filter(isServerSystemProperty)
    const debianFlags = names
      .filter((name) => !readServerSettings(path, properties).has(configKeyOfProperty(name)))
      .map((name) => `-D${redactFlagName(name)}`)
    const debianIpv4Flag = text
      .match(/(?<=[\s"'=]-Djava\.net\.preferIPv4Stack=)\w+/g)
      ?.at(-1)
      ?.toLowerCase()
    const prefersIpv4 = (ipv4Flag ?? debianIpv4Flag) === 'true'
    return { debianFlags, debianNote: debianFlags.length > 0 ? note(debianFlags.join(', ')) : null, prefersIpv4 }
  } catch {
    return { debianFlags: [], debianNote: note('any flags'), prefersIpv4: ipv4Flag === 'true' }
  }
}

function textOf(path: string): string {
  return readText(readFileSync(path), path, NON_ASCII)
}

/** Parses a script's plain assignments. Returns null for conditions, includes and the like: a wrong guess could drop security flags. */
function flagsAssignedBy(script: string, variables: Environment['variables']): Record<string, string> | null {
  const names = ['JVMFLAGS', 'SERVER_JVMFLAGS', 'JAVA_TOOL_OPTIONS', 'JDK_JAVA_OPTIONS', '_JAVA_OPTIONS']
  const values = Object.fromEntries(names.map((name) => [name, variables[name] ?? '']))
  const statement = /\s+|#.*|export +\w+$|(?:export +)?(\w+)=(?:'([^']*)'|"([^"`\\]*)"|([\w./:=,${}-]*))(?=\s|$)/gmy
  const rest = script.replace(statement, (_, name?: string, literal?: string, ...[inQuotes, bare]: (string | undefined)[]) => {
    const expanded = (inQuotes ?? bare)?.replace(/\$(\w+|\{\w+\})/g, (use) => values[use.replace(/\W/g, '')] ?? use)
    if (name !== undefined) values[name] = literal ?? expanded ?? ''
    return ''
  })
  return rest === '' && !/[$"']/.test(names.map((name) => values[name]).join('')) ? values : null
}
