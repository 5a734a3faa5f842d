// Turns a command's options, the variables and the files that they name into servers, logins, TLS and limits. Every command that
// reaches a server begins here. An option wins over its variable, that over the file of --client-configuration, and that over the
// `-D` flags in Java's variables. Files and their parsers are loaded on demand, because most commands need none.

import type { ClientOptions, TlsOptions } from '@tskeeper/client'
import { messageOf } from '@tskeeper/protocol/basics'
import type { Environment } from '../command/environment.ts'
import type { ClientConfiguration } from './client-configuration.ts'
import { type ConnectOptionValues, DEFAULT_CLIENT_ADDRESS, explicitConnectString, JVM_FLAG_VARIABLES } from './options.ts'
import type { PemSources } from './pem-source.ts'

const SESSION_TIMEOUT_MS = 30_000
const DEFAULT_PACKET_BYTES = 0xfffff
/** Environment variables that every JVM reads, so their flags may be meant for another program on the machine. */
const JAVA_VARIABLES = ['JAVA_TOOL_OPTIONS', 'JDK_JAVA_OPTIONS', '_JAVA_OPTIONS']
const SECURE_FLAG = /-Dzookeeper\.client\.secure=/
const KEY_STORE_FLAG = /-Dzookeeper\.ssl\.(client\.)?keyStore\.location=/

export interface SessionSettings {
  readonly options: ClientOptions
  /** The error from loading the TLS settings. `preflightTls` throws it unless the session falls back to plain text. */
  readonly tlsFault?: unknown
  /** If SASL authentication fails, connect again without SASL. */
  readonly isSaslOptional?: boolean
}

export class ConnectSettings {
  readonly values: ConnectOptionValues
  readonly environment: Environment
  readonly pem: PemSources
  /** Whether a command-line option or its environment variable enables TLS, overriding `zookeeper.client.secure`. */
  readonly asksForTls: boolean
  /** True if `asksForTls` is set or --client-configuration is given. */
  readonly hasTlsOption: boolean
  /** The user has given TLS settings of any kind. */
  readonly hasTls: boolean
  /** Whether a session may use a plaintext loopback port although the JVM flags ask for TLS. Release 0.3.0 ignored those flags. */
  readonly mayBePlain: boolean
  /** If true, errors in the JVM flags are only warnings. Set for the invocations in which release 0.5.0 ignored those flags. */
  private readonly areFlagsOptional: boolean
  private readonly warnings = new Set<string>()
  private configuration: Promise<ClientConfiguration> | null = null
  private configured: Promise<SessionSettings> | null = null
  private tlsOptions: Promise<TlsOptions> | null = null

  /** Only `shell` and `revert` pass `command`, to keep the handling of JVM flags that they had in earlier releases. */
  constructor(values: ConnectOptionValues, environment: Environment, command?: 'shell' | 'revert') {
    this.values = values
    this.environment = environment
    const pemSource = (name: keyof PemSources): PemSources['ca'] => {
      const variable = `TSKEEPER_${name.toUpperCase()}`
      const value = values[name] ?? (environment.variables[variable]?.trim() || undefined)
      return value === undefined ? null : { value, source: values[name] === undefined ? variable : `--${name}` }
    }
    this.pem = { ca: pemSource('ca'), cert: pemSource('cert'), key: pemSource('key') }
    const [hasFile, isShell] = [values['client-configuration'] !== undefined, command === 'shell']
    this.asksForTls = values['require-tls'] === true || Object.values(this.pem).some((file) => file !== null)
    this.hasTlsOption = this.asksForTls || hasFile
    this.hasTls = this.hasTlsOption || this.hasFlag(/-D(zookeeper\.(ssl\.|client\.secure=)|javax\.net\.ssl\.trustStore=)/)
    this.mayBePlain = command !== undefined && !this.hasTlsOption && !(isShell && this.hasFlag(SECURE_FLAG, JVM_FLAG_VARIABLES))
    this.areFlagsOptional = !hasFile && !this.hasFlag(SECURE_FLAG) && !(isShell && this.hasFlag(/-D/, JVM_FLAG_VARIABLES))
  }

  /** The connect string of a session. */
  get servers(): string {
    return explicitConnectString(this.values, this.environment) ?? DEFAULT_CLIENT_ADDRESS
  }

  /** Like `servers`, but the server in this machine's zoo.cfg comes before the default. */
  async serversOrLocal(): Promise<string> {
    return (
      explicitConnectString(this.values, this.environment) ??
      (await import('./local-config.ts')).localClientAddress(this.environment)
    )
  }

  /** The logins, TLS and limits of a session. Throws a `ShellError` for invalid settings. */
  async session(isSecure: boolean = this.asksForTls): Promise<SessionSettings> {
    const logins = (await import('./credentials.ts')).readCredentials(this.values.auth ?? [], this.environment.variables)
    this.configured ??= this.readConfigured(logins.sasl !== undefined || (logins.auth?.length ?? 0) > 0)
    const { options, ...rest } = await this.configured
    const tls = isSecure && { tls: await this.tls() }
    return { ...rest, options: { sessionTimeoutMs: SESSION_TIMEOUT_MS, ...options, ...tls, ...logins } }
  }

  /** Loads and caches the TLS options that all TLS connections share. */
  tls(): Promise<TlsOptions> {
    this.tlsOptions ??= this.load().then((configuration) => configuration.tls(this.pem))
    return this.tlsOptions
  }

  /** Loads only the client's private key and certificate. */
  async identity(): Promise<TlsOptions> {
    return (await this.load()).identity(this.pem)
  }

  /** Prints each distinct warning only once, even if the command connects many times. */
  warn(text: string): void {
    if (!this.warnings.has(text)) this.environment.error(`Warning: ${text}\n`)
    this.warnings.add(text)
  }

  private async readConfigured(hasLogin: boolean): Promise<SessionSettings> {
    const isOptional = this.areFlagsOptional
    const hasOwnFlags = this.hasFlag(/-D/, JVM_FLAG_VARIABLES)
    if (isOptional && !hasOwnFlags && !this.hasFlag(/-D(jute|zookeeper)\./)) return { options: {} }
    const read = <T>(part: (configuration: ClientConfiguration) => T | Promise<T>): Promise<T | null> =>
      this.load()
        .then(part)
        .catch((error: unknown) => {
          if (!isOptional) throw error
          this.warn(`a setting in Java's variables is not used: ${messageOf(error)}`)
          return null
        })
    const { requestTimeoutMs, ...size } = (await read((each) => each.limits(isOptional ? DEFAULT_PACKET_BYTES : 0))) ?? {}
    const limits = isOptional || requestTimeoutMs === undefined ? size : { ...size, requestTimeoutMs }
    if (isOptional && this.hasFlag(/-Dzookeeper\.request\.timeout=[1-9]/, JVM_FLAG_VARIABLES))
      this.warn('zookeeper.request.timeout has no effect on this command. Put it into a file of --client-configuration')
    const secure: { tls?: TlsOptions; tlsFault?: unknown } = {}
    if (await read((each) => each.isSecure(this.asksForTls)))
      secure.tls = await this.tls().catch((fault: unknown) => {
        if (!this.mayBePlain) throw fault
        secure.tlsFault = fault
        return {}
      })
    const { tlsFault, ...tls } = secure
    // Skip optional SASL if the client has another identity: an `auth::cdrwa` ACL would expand to the SASL identity as well.
    const hasKeyStore = this.asksForTls && this.pem.cert === null && this.hasFlag(KEY_STORE_FLAG)
    const sasl = isOptional && (hasLogin || hasKeyStore || !hasOwnFlags) ? null : await read((each) => each.sasl())
    return { options: { ...limits, ...tls, ...(sasl && { sasl }) }, tlsFault, isSaslOptional: isOptional && sasl !== null }
  }

  private load(): Promise<ClientConfiguration> {
    this.configuration ??= import('./client-configuration.ts').then(
      ({ ClientConfiguration }) =>
        new ClientConfiguration(this.values['client-configuration'], this.environment, (text) => this.warn(text)),
    )
    return this.configuration
  }

  private hasFlag(flag: RegExp, names: readonly string[] = [...JVM_FLAG_VARIABLES, ...JAVA_VARIABLES]): boolean {
    return names.some((name) => flag.test(this.environment.variables[name] ?? ''))
  }
}
