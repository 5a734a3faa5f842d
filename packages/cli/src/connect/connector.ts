// How a command reaches the admin ports and the four-letter words of members. `session.ts` opens sessions with the same
// settings. The rules:
// - A login goes only to a port that the user named, or that has proved to be a member's.
// - With TLS settings, credentials and data go over HTTP only to loopback, or if the user wrote http://.
// - With --require-tls, no request goes over HTTP.

import { isUtf8 } from 'node:buffer'
import type { TlsOptions } from '@tskeeper/client'
import { addressText, messageOf, shellQuote } from '@tskeeper/protocol/basics'
import { CommandError } from '../command/command-error.ts'
import { splitCommaLists } from '../command/command-line.ts'
import type { Environment } from '../command/environment.ts'
import { withoutSecrets } from '../command/redact-secrets.ts'
import { ADMIN_COMMANDS_PATH, type AdminConnector, hostPortOf, parseAdminUrl, type SecureConnection } from './admin-client.ts'
import { sendFourLetterWord } from './four-letter-client.ts'
import { type HostPort, isOnLoopback } from './member-endpoints.ts'
import { type ConnectTarget, readAuthArguments } from './options.ts'
import { ConnectSettings } from './settings.ts'
import { connectTls, sendFourLetterWordOverTls, TlsError, tlsRefusalAdvice } from './tls-connection.ts'

/** The `Authorization` header without credentials: the server then authenticates the caller by IP address. */
const NO_LOGIN = 'ip'
/** The admin commands that carry no data of nodes. */
const WITHOUT_DATA = /\/(top|open_nodes|hash|move_leader)$/
const BUSY_TLS_TIMEOUT_MS = 20_000
const HTTPS_ADVICE =
  'On the servers, set admin.portUnification=true and ssl.quorum.keyStore.location, with a certificate that you trust'

export interface FourLetterReply {
  /** Empty if there is no answer. */
  readonly text: string
  /** The server accepted the connection and closed it without a reply. See `FourLetterResult`. */
  readonly isDropped?: boolean
  readonly tlsError?: TlsError
}

export class Connector extends ConnectSettings implements AdminConnector {
  readonly target: ConnectTarget
  /** A connector that sends no credentials, for admin commands that need no authentication. */
  readonly anonymous: AdminConnector = {
    secure: (url, signal) => this.connect(url, signal, false),
    authorization: () => NO_LOGIN,
  }
  /** The command's name and arguments, for advice; empty if unknown. */
  private readonly words: readonly string[]
  private readonly login: string
  private readonly loginSource: string
  /** The admin ports that were verified to belong to ensemble members, as `host:port`. */
  private readonly trusted = new Set<string>()
  /** The admin ports that the user named. They receive credentials without verification. */
  private readonly named = new Set<string>()
  /** For each client address that has replied, whether it used TLS. */
  private readonly protocols = new Map<string, boolean>()

  private constructor(target: ConnectTarget, environment: Environment, words: readonly string[]) {
    super({ ...target, server: undefined }, environment)
    this.target = target
    this.words = words
    const { logins, source } = readAuthArguments(target.auth ?? [], environment.variables)
    // Convert `digest:user:password`, which sessions also accept, to `digest user:password`. The same applies to `sasl`.
    this.login = logins.at(-1)?.replace(/^(digest|sasl):/, '$1 ') ?? NO_LOGIN
    this.loginSource = source
  }

  /** Throws a `CommandError` if an option is invalid. */
  static async open(target: ConnectTarget, environment: Environment, words: readonly string[] = []): Promise<Connector> {
    const connector = new Connector(target, environment, words)
    for (const text of splitCommaLists(target.admin ?? [])) {
      if (target['require-tls'] && /^http:/i.test(text)) throw new CommandError(`--require-tls needs https://, not ${text}`)
      connector.named.add(parseAdminUrl(text, '--admin').host)
    }
    if (connector.hasTlsOption || (await connector.wantsTls())) await connector.usableTls()
    return connector
  }

  /** Records whether credentials may be sent to an admin port. */
  trust({ host }: URL, isTrusted: boolean): void {
    if (isTrusted) this.trusted.add(host)
    else this.trusted.delete(host)
  }

  async secure(url: URL, signal: AbortSignal): Promise<SecureConnection | null> {
    const hasLogin = this.login !== NO_LOGIN && (this.trusted.has(url.host) || this.named.has(url.host))
    const isHttpNamed = splitCommaLists(this.target.admin ?? []).some((text) => /^http:/i.test(text))
    const isSensitive = hasLogin || !WITHOUT_DATA.test(url.pathname)
    const needsTls = isSensitive && !isHttpNamed && (await this.wantsTls()) && !(await isOnLoopback(hostPortOf(url).host))
    return this.connect(url, signal, needsTls)
  }

  private async connect(url: URL, signal: AbortSignal, needsTls: boolean): Promise<SecureConnection | null> {
    const { 'require-tls': isRequired = url.protocol === 'https:' } = this.target
    if (!isRequired && !needsTls && !this.asksForTls) return null
    // Only `--ca` replaces Node's default CAs, because a trust store is meant for the client port. Versions and suites are unrestricted.
    const { ca: authorities, ciphers: _ciphers, versionMin: _versionMin, ...tls } = await this.usableTls()
    const trust = this.pem.ca === null || authorities === undefined ? {} : { ca: authorities }
    return connectTls(hostPortOf(url), { ...tls, ...trust, maxVersion: 'TLSv1.3' }, signal).then(
      (socket) => ({ socket, refusalAdvice: () => tlsRefusalAdvice(tls) }),
      (error: TlsError) => {
        if (isRequired || error.kind !== 'no TLS') throw error
        if (!needsTls) return null
        throw new TlsError(
          error.kind,
          `${error.message}, but your settings ask for it. ${HTTPS_ADVICE}, or allow plain text: ${this.commandOverHttp(url)}`,
        )
      },
    )
  }

  /**
   * The user's command with `--admin http://...` in place of its servers, and without its login. It lists every admin port that may get
   * the login, so that a job still works while one member is down.
   */
  private commandOverHttp({ host, pathname }: URL): string {
    const path = pathname.replace(/\/[^/]*$/, '')
    const hosts = [...new Set([...this.named, ...this.trusted, host])]
    const option = `--admin ${hosts.map((each) => `http://${each}${path === ADMIN_COMMANDS_PATH ? '' : path}`).join()}`
    // The packaged backup unit defines this variable, and its command line is not the user's to edit.
    if (this.environment.variables['BACKUP_OPTIONS'] !== undefined)
      return `add BACKUP_OPTIONS="${option}" to /etc/default/tskeeper-backup`
    if (this.words.length === 0) return `name the servers with ${option}`
    const { server = [], admin = [], auth = [] } = this.target
    const kept = this.words
      .filter((word) => !/^--?(server|admin)(=|$)/.test(word) && !server.includes(word) && !admin.includes(word))
      .map((word) => (auth.includes(word) ? 'LOGIN' : withoutSecrets(word.replace(/^(--?auth=).*/s, '$1LOGIN'))))
    return `tskeeper ${kept.map(shellQuote).join(' ')} ${option}`
  }

  authorization({ host }: URL): string {
    const { login, loginSource } = this
    if (login === NO_LOGIN) return NO_LOGIN
    if (!this.trusted.has(host) && !this.named.has(host)) {
      this.warn(
        `${host} is asked without your login, because it has not proved to be a member's. Name it with --admin, or let a TLS client port vouch for it with --client-configuration FILE`,
      )
      return NO_LOGIN
    }
    // These errors do not quote the credentials, which contain a password.
    if (login.includes('\uFFFD')) throw new CommandError(`${loginSource} is not UTF-8. Convert it, for example with iconv`)
    if (/(?![\t\x80-\x9f])\p{Cc}/u.test(login))
      throw new CommandError(`${loginSource} has a line break or another control character, which HTTP cannot carry`)
    // Send Latin-1, which Apache's admin server reads, unless the text does not fit or the server would misread it as UTF-8. Then send
    // UTF-8.
    return isBeyondLatin1(login) || isUtf8(Buffer.from(login, 'latin1')) ? Buffer.from(login).toString('latin1') : login
  }

  onRefusal(): void {
    const { login, loginSource } = this
    if ((this.target.auth?.length ?? 0) > 1) this.warn('the admin port gets only the last --auth')
    if (!/^[^ ]+( [^ ]+( (digest|sasl|ip) [^ ]+)?)?$/.test(login.trim()))
      this.warn(`${loginSource} has a space in a name or password, which the admin port does not accept`)
    else if (isBeyondLatin1(login))
      this.warn(`${loginSource} has characters beyond Latin-1, which Apache's admin port does not accept`)
  }

  /** Sends a four-letter word. It holds no secret, so a port of unknown kind is tried with and without TLS. */
  async sendWord(address: HostPort, word: string): Promise<FourLetterReply> {
    if (!this.hasTls) return sendFourLetterWord({ ...address, isSecure: false }, word)
    const name = addressText(address)
    const known = address.isSecure ?? this.protocols.get(name)
    // Try the likelier of TLS and plain text first, because the wrong protocol leaves a warning in the server's log.
    const isTlsFirst = this.pem.cert !== null || this.target['client-configuration'] !== undefined
    let reply: FourLetterReply = { text: '' }
    for (const isSecure of known === undefined ? [isTlsFirst, !isTlsFirst] : [known]) {
      // Append a newline if the port's protocol is unknown, because a TLS port waits for a fifth byte before it closes.
      const next = isSecure
        ? await sendFourLetterWordOverTls(address, word, await this.usableTls())
        : await sendFourLetterWord({ ...address, isSecure }, known === undefined ? `${word}\n` : word)
      reply = {
        ...reply,
        ...(next instanceof TlsError ? { tlsError: next } : typeof next === 'string' ? { text: next } : next),
      }
      if (reply.text === '') continue
      this.protocols.set(name, isSecure)
      if (reply.tlsError?.kind === 'refused') this.warn(`${name} is asked in plain text, because ${reply.tlsError.message}`)
      break
    }
    // Retry TLS with a longer timeout if the port dropped plain text, and so is alive. Handshakes queue up after a failover.
    if (reply.isDropped !== true || reply.tlsError?.kind !== 'unreachable') return reply
    const late = await sendFourLetterWordOverTls(address, word, await this.usableTls(), BUSY_TLS_TIMEOUT_MS)
    if (late instanceof TlsError) return { ...reply, tlsError: late }
    this.protocols.set(name, true)
    return { text: late }
  }

  /** Whether this client port has answered a four-letter word over TLS. */
  speaksTls(address: string): boolean {
    return this.protocols.get(address) === true
  }

  /** Loads the TLS settings. If they are not the user's own, an error is just a warning: they may be a server's. */
  private async usableTls(): Promise<TlsOptions> {
    if (!this.hasTls) return {}
    return this.tls().catch(async (error: unknown) => {
      if (this.hasTlsOption || (await this.wantsTls())) throw new CommandError(messageOf(error))
      this.warn(`the TLS settings in Java's variables are not used: ${messageOf(error)}`)
      return {}
    })
  }
}

function isBeyondLatin1(text: string): boolean {
  return /[\u0100-\uffff]/.test(text)
}
