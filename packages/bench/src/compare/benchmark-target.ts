import { existsSync, readdirSync } from 'node:fs'
import { basename, isAbsolute, join, resolve } from 'node:path'
import { UsageError } from '@tskeeper/harness/command-line'
import { APACHE_JAR, apacheCommand, tskeeperCommand } from '@tskeeper/harness/server-setup'

/** A kind of server: its name in the tables, and the command that runs it in the foreground. */
export interface BenchmarkTarget {
  readonly name: string
  /** Program and arguments; `{cfg}` stands for the path of the configuration. */
  readonly command: readonly string[]
}

/** Parses `ours`, `ours:DIRECTORY`, `apache`, `apache:DIRECTORY` or `cmd:PROGRAM ARGUMENTS {cfg}`. */
export function parseBenchmarkTarget(text: string): BenchmarkTarget {
  if (text === 'ours') return { name: 'tskeeper', command: [...tskeeperCommand(), '{cfg}'] }
  if (text.startsWith('ours:')) return otherCheckout(resolve(text.slice('ours:'.length)))
  if (text === 'apache') return apache('Apache', APACHE_JAR)
  if (text.startsWith('apache:')) return apacheRelease(resolve(text.slice('apache:'.length)))
  const words = text.startsWith('cmd:')
    ? text
        .slice(4)
        .split(' ')
        .filter((word) => word !== '')
    : []
  if (words.length === 0)
    throw new UsageError(`target ${text}: ours, ours:DIRECTORY, apache, apache:DIRECTORY or cmd:COMMAND {cfg} is expected`)
  return { name: words[0] as string, command: words.includes('{cfg}') ? words : [...words, '{cfg}'] }
}

function otherCheckout(directory: string): BenchmarkTarget {
  return { name: basename(directory), command: [...tskeeperCommand(directory), '{cfg}'] }
}

function apache(name: string, classPath: string): BenchmarkTarget {
  return { name, command: [...apacheCommand(classPath, ['-Xms1g', '-Xmx1g']), '{cfg}'] }
}

/** The release whose jars are in `directory`. Its name in the tables includes the version. */
function apacheRelease(directory: string): BenchmarkTarget {
  const files = existsSync(directory) ? readdirSync(directory) : []
  const version = files.map((file) => /^zookeeper-(\d[\d.]*)\.jar$/.exec(file)?.[1]).find((found) => found !== undefined)
  if (version === undefined) {
    throw new UsageError(`target apache:${directory}: a directory with zookeeper-VERSION.jar and its dependencies is expected`)
  }
  return apache(`Apache ${version}`, join(directory, '*'))
}

/** The target with another size of the Java heap. A target that is not Apache's server stays as it is. */
export function withJavaHeap(target: BenchmarkTarget, megabytes: number): BenchmarkTarget {
  return { ...target, command: target.command.map((word) => word.replace(/^(-Xm[sx])1g$/, `$1${megabytes}m`)) }
}

/** Checks before the measurement that the target's files exist. */
export function checkTargetInstalled(target: BenchmarkTarget): void {
  if (target.command.includes(APACHE_JAR) && !existsSync(APACHE_JAR)) {
    throw new UsageError(`${APACHE_JAR} is not there: install Debian's packages libzookeeper-java and default-jre-headless`)
  }
  const [program = ''] = target.command
  if (isAbsolute(program) && !existsSync(program)) throw new UsageError(`${program} is not there`)
}

/** The command with the path of the configuration. */
export function targetCommandLine(target: BenchmarkTarget, configPath: string): string[] {
  return target.command.map((word) => (word === '{cfg}' ? configPath : word))
}
