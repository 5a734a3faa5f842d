// The environment variables of a container. Reads are recorded, so that unused variables can be reported.

import { CommandError } from '../command/command-error.ts'
import type { Environment } from '../command/environment.ts'

/** A variable, the zoo.cfg key that it sets, and the default value. */
export type EnvToConfigMapping = readonly [variable: string, key: string, usual?: string]

/** The variable names that ZooKeeper images use. */
const FAMILIES = /^(ZOO_|ZOOKEEPER_|KAFKA_|BITNAMI_|ALLOW_(ANONYMOUS_LOGIN|EMPTY_PASSWORD)|EXTRA_ARGS$)/
/** Variables that the launcher scripts or the server read later. */
const READ_LATER = /^ZOO_(CONF_DIR|LOG_DIR|LOG_LEVEL|LOG4J_PROP|NOEXEC|HC_TIMEOUT|DATADIR_AUTOCREATE_DISABLE)$/

/** Kubernetes adds variables for each service to every pod: `zookeeper-client` yields ZOOKEEPER_CLIENT_PORT=tcp://... */
function isServiceLink(name: string, value: string): boolean {
  return (
    /_SERVICE_(HOST|PORT)(_|$)|_PORT_\d+_(TCP|UDP|SCTP)(_|$)/.test(name) || /_PORT=(tcp|udp|sctp):\/\//.test(`${name}=${value}`)
  )
}

export class ContainerEnvVariables {
  private readonly values = new Map<string, string>()
  private readonly used = new Set<string>()
  private readonly readFile: (path: string) => string

  /** Empty variables count as unset. */
  constructor(variables: Environment['variables'], readFile: (path: string) => string) {
    this.readFile = readFile
    for (const [name, value = ''] of Object.entries(variables))
      if (value !== '' && !isServiceLink(name, value)) this.values.set(name, value)
  }

  /** The names of the variables that are set, sorted. */
  names(pattern: RegExp): string[] {
    return [...this.values.keys()].filter((name) => pattern.test(name)).toSorted()
  }

  /** The value, without counting the variable as used. */
  peek(name: string): string | null {
    return this.values.get(name) ?? null
  }

  text(name: string): string | null {
    this.used.add(name)
    return this.peek(name)
  }

  /** Reads a value that must fit on one line. The error message omits the value, which may be a password. */
  line(name: string): string | null {
    const value = this.text(name)?.trim() ?? null
    if (value !== null && /[\r\n]/.test(value)) throw new CommandError(`${name} has several lines, but must be a single line.`)
    return value
  }

  isYes(name: string, usual = false): boolean {
    const value = this.line(name)
    if (value === null) return usual
    if (!/^(yes|true|1|no|false|0)$/i.test(value)) throw new CommandError(`${name} is ${JSON.stringify(value)}: write yes or no.`)
    return /^(yes|true|1)$/i.test(value)
  }

  /** Reads a server id. */
  id(name: string): string | null {
    const value = this.line(name)
    if (value === null || /^\d+$/.test(value)) return value
    throw new CommandError(`${name} is ${JSON.stringify(value)}: write the number of this server, such as 1.`)
  }

  /** Copies each mapped variable to its zoo.cfg key in `settings`. A default does not replace an existing value. */
  apply(rows: readonly EnvToConfigMapping[], settings: Map<string, string>): void {
    for (const [name, key, usual] of rows) {
      const value = this.line(name) ?? settings.get(key) ?? usual
      if (value !== undefined) settings.set(key, value)
    }
  }

  /** For each variable NAME_FILE in `names`, reads the file and sets NAME to its content. Returns the variables that were set. */
  readFiles(names: readonly string[]): Map<string, string> {
    const found = new Map<string, string>()
    for (const name of names) {
      const path = this.values.get(name) ?? ''
      try {
        found.set(name.slice(0, -'_FILE'.length), this.readFile(path).replace(/[\r\n]+$/, ''))
      } catch (error) {
        // Do not print the path: the user may have put the secret itself into this variable.
        const reason = error instanceof Error && 'code' in error ? String(error.code) : 'no text'
        throw new CommandError(
          `The file named by ${name} cannot be read (${reason}). Mount it, readable for the container's user.`,
        )
      }
      this.values.delete(name)
    }
    for (const [name, value] of found) {
      if (value === '') this.values.delete(name)
      else this.values.set(name, value)
    }
    return found
  }

  isMissingFile(path: string): boolean {
    try {
      this.readFile(path)
      return false
    } catch (error) {
      return error instanceof Error && 'code' in error && error.code === 'ENOENT'
    }
  }

  unused(): string[] {
    return this.names(FAMILIES).filter((name) => !this.used.has(name) && !READ_LATER.test(name))
  }
}
