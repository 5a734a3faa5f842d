// The Kerberos side of the ensemble's members: their principals, and this server's tickets for them. The tickets are fetched in
// advance and replaced after half of their life, so that an election does not depend on the KDC.

import type { Logger } from '@tskeeper/protocol/basics'
import { SaslError } from '@tskeeper/protocol/sasl'
import type { Runtime, TimerHandle } from '../../runtime/runtime.ts'
import { throwSaslError } from './kerberos-acceptor.ts'
import type { KerberosCredentials, KerberosLibrary } from './kerberos-package.ts'
import type { SaslClientExchange } from './mechanism.ts'

const HOST_PATTERN = /^([^/]*)\/_HOST(@.*)?$/
const MEMBER_PRINCIPAL = /^[^/@\\]+\/([^/@\\]+)@[^/@\\]+$/
const CHECK_MIN_MS = 1000
/** Tickets are checked at least this often, because they are lost if the library's process restarts. */
const CHECK_MAX_MS = 60_000

export interface KerberosPeerTicketsDeps {
  readonly library: KerberosLibrary
  /** Null if this server does not log in to the others with Kerberos. */
  readonly credentials: KerberosCredentials | null
  /** `quorum.auth.kerberos.servicePrincipal`. */
  readonly servicePrincipal: string
  /** Null if host names are used as the configuration has them. */
  readonly canonicalName: Runtime['canonicalName'] | null
  readonly timers: Runtime['timers']
  readonly logger: Logger
}

interface Host {
  /** The host in the member's principal. After the first lookup it is the last good answer, so a login does not wait for DNS. */
  name: Promise<string>
  timer: TimerHandle | null
  retryMs: number
  /** The last failure that was logged, until a ticket arrives. */
  problem: string | null
}

export class KerberosPeerTickets {
  private readonly deps: KerberosPeerTicketsDeps
  private readonly hosts = new Map<string, Host>()
  private hostsOf: () => readonly string[] = () => []
  private isClosed = false

  constructor(deps: KerberosPeerTicketsDeps) {
    this.deps = deps
  }

  /** See `PeerAuthentication.followMembers`. */
  follow(hostsOf: () => readonly string[]): void {
    if (this.isClosed) return
    this.hostsOf = hostsOf
    this.update()
  }

  close(): void {
    this.follow(() => [])
    this.isClosed = true
  }

  /** Rejects unless the principal has the host of a member. Like Apache's server, it accepts any first component and realm. */
  async authorize(principal: string): Promise<void> {
    this.update()
    const host = MEMBER_PRINCIPAL.exec(principal)?.[1]
    const isHost = (name: string): boolean => host === name || host === name.toLowerCase()
    if ([...this.hosts.keys()].some(isHost)) return
    // Do not wait for the names in turn: the first lookup of one member may hang while the others are known.
    const matches = [...this.hosts.values()].map(async ({ name }) => (isHost(await name) ? true : Promise.reject()))
    if (await Promise.any(matches).catch(() => false)) return
    const hosts = [...this.hosts.keys()].join(', ')
    throw new SaslError(`${principal} is not a member: its principal must be name/host@REALM with one of the hosts ${hosts}`)
  }

  connect(credentials: KerberosCredentials, host: string): SaslClientExchange {
    const { library } = this.deps
    let service = ''
    let exchange: ReturnType<KerberosLibrary['initiate']> | null = null
    return {
      start: async () => {
        this.update()
        service = await this.serviceOf(host)
        exchange = library.initiate(credentials, service)
        return exchange.start().catch(throwSaslError)
      },
      step: (token) => exchange?.step(token).catch(throwSaslError) ?? null,
      refused: () => {
        // Fetch a new ticket, because the member may have a new key. If that fails, the next login attempt reports it.
        library.prepare(credentials, service, true).catch(() => {})
        return `it does not accept this server's ticket for ${service}: its log gives the cause`
      },
    }
  }

  private async serviceOf(host: string): Promise<string> {
    const { servicePrincipal } = this.deps
    const [, name, realm = ''] = HOST_PATTERN.exec(servicePrincipal) ?? []
    if (name === undefined) return servicePrincipal
    // Refuse unknown hosts. A server outside the configuration announces its own host, and must not choose the service of a ticket.
    const known = this.hosts.get(host)
    if (known === undefined) throw new SaslError(`${host} is not the host of a member, so this server gets no ticket for it`)
    return `${name}/${(await known.name).toLowerCase()}${realm}`
  }

  private update(): void {
    const current = new Set(this.hostsOf())
    for (const [host, { timer }] of this.hosts) {
      if (current.has(host)) continue
      timer?.cancel()
      this.hosts.delete(host)
    }
    for (const host of current) {
      if (this.hosts.has(host)) continue
      const state: Host = { name: this.lookUp(host, host), timer: null, retryMs: CHECK_MIN_MS, problem: null }
      this.hosts.set(host, state)
      void this.check(host, state)
    }
  }

  private async lookUp(host: string, fallback: string): Promise<string> {
    return (await this.deps.canonicalName?.(host)) ?? fallback
  }

  /** Renews the host's ticket if it is due, and repeats while the host belongs to a member. */
  private async check(host: string, state: Host): Promise<void> {
    const { library, credentials, timers, logger } = this.deps
    const isCurrent = (): boolean => this.hosts.get(host) === state
    let waitMs = CHECK_MAX_MS
    try {
      const name = await state.name
      if (state.timer !== null) state.name = Promise.resolve(await this.lookUp(host, name))
      if (credentials !== null && isCurrent()) waitMs = await library.prepare(credentials, await this.serviceOf(host))
      if (state.problem !== null) logger.info(`This server has a Kerberos ticket for the member at ${host} again`)
      state.problem = null
      state.retryMs = CHECK_MIN_MS
    } catch (error) {
      const { message } = error as Error
      if (message !== state.problem && isCurrent())
        logger.warn(`No new Kerberos ticket for the member at ${host}, which an election may need: ${message}`)
      state.problem = message
      waitMs = state.retryMs
      state.retryMs = Math.min(2 * waitMs, CHECK_MAX_MS)
    }
    if (!isCurrent()) return
    state.timer = timers.after(Math.min(Math.max(waitMs, CHECK_MIN_MS), CHECK_MAX_MS), () => void this.check(host, state))
  }
}
