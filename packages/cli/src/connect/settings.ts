// Turns a command's options, the variables and the files that they name into servers, logins, TLS and limits. Every command that
// reaches a server begins here. An option wins over its variable, that over the file of --client-configuration, and that over the
// `-D` flags in Java's variables. Files and their parsers are loaded on demand, because most commands need none.

import type { ClientOptions, TlsOptions } from '@tskeeper/client'
import { messageOf } from '@tskeeper/protocol/basics'
import { CommandError } from '../command/command-error.ts'
import type { Environment } from '../command/environment.ts'
import type { ClientConfiguration } from './client-configuration.ts'
import { type ConnectOptionValues, explicitConnectString, JAVA_VARIABLES, JVM_FLAG_VARIABLES } from './options.ts'
import type { PemSources } from './pem-source.ts'

const SESSION_TIMEOUT_MS = 30_000
const DEFAULT_PACKET_BYTES = 0xfffff
const SECURE_FLAG = /-Dzookeeper\.client\.secure=/

export interface SessionSettings {
  readonly options: ClientOptions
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
  /** Whether `--admin` names an HTTPS port. */
  private readonly isHttpsNamed: boolean
  private readonly warnings = new Set<string>()
  private configuration: Promise<ClientConfiguration> | null = null
  private configured: Promise<ClientOptions> | null = null
  private tlsOptions: Promise<TlsOptions> | null = null

  constructor(
    values: ConnectOptionValues & { readonly admin?: string | readonly string[] | undefined },
    environment: Environment,
  ) {
    this.values = values
    this.environment = environment
    const pemSource = (name: keyof PemSources): PemSources['ca'] => {
      const variable = `TSKEEPER_${name.toUpperCase()}`
      const value = values[name] ?? (environment.variables[variable]?.trim() || undefined)
      return value === undefined ? null : { value, source: values[name] === undefined ? variable : `--${name}` }
    }
    this.pem = { ca: pemSource('ca'), cert: pemSource('cert'), key: pemSource('key') }
    this.asksForTls = values['require-tls'] === true || Object.values(this.pem).some((file) => file !== null)
    this.hasTlsOption = this.asksForTls || values['client-configuration'] !== undefined
    this.hasTls =
      this.hasTlsOption || this.hasFlag(/-D((zookeeper\.)?(ssl|tls)\.|zookeeper\.client\.secure=|javax\.net\.ssl\.trustStore=)/)
    this.isHttpsNamed = /(^|,)\s*https:/i.test(String(values.admin ?? ''))
  }

  /** The connect string of a session: `--server`, TSKEEPER_SERVER, this machine's zoo.cfg, or else localhost. */
  async servers(): Promise<string> {
    return (
      explicitConnectString(this.values, this.environment) ??
      (await import('./local-config.ts')).localClientAddress(
        this.environment,
        this.asksForTls || (await this.secureSwitch()) === true,
      )
    )
  }

  /** Whether the user's own settings mention TLS. Stores in JVMFLAGS and Java's variables may be a server's, and do not count. */
  async wantsTls(): Promise<boolean> {
    if (this.asksForTls || !this.hasConfiguration()) return this.asksForTls
    const configuration = await this.load()
    return configuration.hasOwnTlsKey() || configuration.isSecure() === true
  }

  /** Throws rather than let a session send a password in plain text while the admin port gets it over HTTPS. */
  async checkPlainLogin({ tls, auth = [] }: ClientOptions, servers: string): Promise<void> {
    if (!this.isHttpsNamed || tls !== undefined || auth.length === 0 || (await this.secureSwitch()) === false) return
    throw new CommandError(
      `--admin asks for HTTPS, but your login would go to the client port ${servers} in plain text. ` +
        'For TLS, add --require-tls. For plain text, set CLIENT_JVMFLAGS=-Dzookeeper.client.secure=false',
    )
  }

  /** The logins, TLS and limits of a session. Throws a `ShellError` for invalid settings. */
  async session(isSecure: boolean = this.asksForTls): Promise<SessionSettings> {
    const logins = (await import('./credentials.ts')).readCredentials(this.values.auth ?? [], this.environment.variables)
    this.configured ??= this.readConfigured()
    const options = await this.configured
    const tls = isSecure && { tls: await this.tls() }
    return { options: { sessionTimeoutMs: SESSION_TIMEOUT_MS, ...options, ...tls, ...logins } }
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

  private async readConfigured(): Promise<ClientOptions> {
    if (!this.hasConfiguration()) return {}
    const configuration = await this.load()
    const tls = configuration.isSecure() && { tls: await this.tls() }
    if (this.isConfiguredForZooKeeper()) {
      const sasl = await configuration.sasl()
      return { ...configuration.limits(0), ...tls, ...(sasl && { sasl }) }
    }
    // Flags that may be another program's can only raise the packet limit.
    try {
      const { maxPacketBytes } = configuration.limits(DEFAULT_PACKET_BYTES)
      return { ...(maxPacketBytes !== undefined && { maxPacketBytes }), ...tls }
    } catch (error) {
      this.warn(`a setting in Java's variables is not used: ${messageOf(error)}`)
      return { ...tls }
    }
  }

  private async secureSwitch(): Promise<boolean | null> {
    return this.hasConfiguration() ? (await this.load()).isSecure() : null
  }

  private hasConfiguration(): boolean {
    return this.isConfiguredForZooKeeper() || this.hasFlag(/-D(jute|zookeeper)\./)
  }

  /** False if all flags are in Java's own variables, and none decides on TLS. */
  private isConfiguredForZooKeeper(): boolean {
    return (
      this.values['client-configuration'] !== undefined || this.hasFlag(/-D/, JVM_FLAG_VARIABLES) || this.hasFlag(SECURE_FLAG)
    )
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
