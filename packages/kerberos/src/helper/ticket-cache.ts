// Gets and keeps service tickets. Each ticket from a keytab has a memory cache of its own, and is replaced only when its successor
// has arrived. The library's own renewal would make a login wait for the KDC although the old ticket is still valid.

import type { Credentials, KerberosClientLogin } from '../helper-protocol.ts'
import { KerberosError } from '../kerberos-error.ts'
import type { Gssapi, InitiatedGssContext } from './gssapi.ts'
import type { Krb5 } from './krb5.ts'

/** The minimum remaining lifetime of a usable ticket. */
const MARGIN_MS = 1000
/** The shortest time between two replacements of a rejected ticket. It protects the KDC from a peer that rejects every login. */
const REPLACEMENT_INTERVAL_MS = 2000
/** Newer libraries wait without limit for a KDC that has accepted the connection. After this time, another request may start. */
const REQUEST_TIMEOUT_MS = 60_000
/** The limit of concurrent KDC requests. It is below the thread pool's size, so that logins with a cached ticket find a thread. */
const KDC_REQUESTS_MAX = 24
/**
 * The limit of concurrent logins with a cached ticket: the pool threads that KDC requests leave free. The FFI library, koffi, fails calls
 * if too many are pending.
 */
const KEPT_TICKET_LOGINS_MAX = 8
/** How long a Kerberos call may wait for a pool thread. This bounds the queue while the KDC hangs. */
const QUEUE_TIMEOUT_MS = 10_000
/** A wall clock jump of this size triggers a ticket renewal, because the ticket's cache stores the clock offset to the KDC. */
const CLOCK_STEP_MS = 10_000
/** An outside program renews a ticket cache, so the cache is checked at this interval. */
const CACHE_CHECK_MS = 60_000

/** A cached service ticket. Its times are monotonic, so that a wall clock correction cannot postpone a renewal. */
interface Ticket {
  readonly cache: string
  readonly service: string
  readonly obtainedAt: number
  readonly expiresAt: number
  renewAt: number
  /** The wall-clock time minus the monotonic time, when the ticket arrived. */
  readonly clockOffset: number
  /** The number of logins that are reading the cache, plus one while this is the current ticket. */
  users: number
}

interface Slot {
  ticket: Ticket | null
  request: { readonly startedAt: number; readonly result: Promise<Ticket> } | null
}

export class TicketCache {
  private readonly gssapi: Pick<Gssapi, 'initiate'>
  private readonly krb5: Pick<Krb5, 'realmOfHost' | 'destroyCache' | 'keytabEntries'>
  private readonly now: () => number
  private readonly slots = new Map<string, Slot>()
  private lastCache = 0
  private readonly wallClock: () => number
  private readonly kdcRequests = new Limiter(KDC_REQUESTS_MAX, `the KDC has not answered ${KDC_REQUESTS_MAX} earlier requests`)
  private readonly keptTicketLogins = new Limiter(KEPT_TICKET_LOGINS_MAX, 'too many logins are waiting')

  constructor(
    gssapi: TicketCache['gssapi'],
    krb5: TicketCache['krb5'],
    now: () => number = () => performance.now(),
    wallClock: () => number = Date.now,
  ) {
    this.gssapi = gssapi
    this.krb5 = krb5
    this.now = now
    this.wallClock = wallClock
  }

  async initiate(credentials: Credentials, service: string): Promise<KerberosClientLogin> {
    const { principal, keytab, ticketCache } = credentials
    if (keytab === undefined) return { ...(await this.fromKdc(principal, { ccache: ticketCache }, service)), ticketAgeMs: null }
    const slot = this.slotOf(credentials, service)
    const kept = slot.ticket
    if (kept !== null && this.now() < kept.expiresAt - MARGIN_MS) {
      // Renew in the background and ignore errors. They are reported once the ticket has expired, or by `prepare`.
      if (this.isDue(kept)) this.renew(slot, credentials, service).catch(() => {})
      try {
        return await this.logInWith(kept)
      } catch (error) {
        // The library may consider the ticket expired, for example after the machine was suspended. A new ticket corrects that.
        if (isTemporary(error)) throw error
        if (slot.ticket !== null && slot.ticket !== kept) return this.logInWith(slot.ticket)
      }
    }
    return this.logInWith(await this.renew(slot, credentials, service))
  }

  async prepare(credentials: Credentials, service: string, isRejected: boolean): Promise<number> {
    if (credentials.keytab === undefined) {
      await this.initiate(credentials, service)
      return CACHE_CHECK_MS
    }
    const slot = this.slotOf(credentials, service)
    let { ticket } = slot
    if (ticket !== null && isRejected) ticket.renewAt = Math.min(ticket.renewAt, ticket.obtainedAt + REPLACEMENT_INTERVAL_MS)
    try {
      if (ticket === null || this.isDue(ticket)) ticket = await this.renew(slot, credentials, service)
    } catch (error) {
      // Drop a rejected ticket if the KDC refuses a new one, so that the next login reports the KDC's reason.
      if (isRejected && !isTemporary(error) && slot.ticket === ticket) this.replace(slot, null)
      throw error
    }
    return Math.max(ticket.renewAt - this.now(), 0)
  }

  private isDue({ renewAt, clockOffset }: Ticket): boolean {
    return this.now() >= renewAt || Math.abs(this.wallClock() - this.now() - clockOffset) >= CLOCK_STEP_MS
  }

  private async logInWith(ticket: Ticket): Promise<KerberosClientLogin> {
    const { cache, service, obtainedAt } = ticket
    ticket.users++
    try {
      const login = await this.keptTicketLogins.run(service, () =>
        this.gssapi.initiate(undefined, { ccache: cache }, () => service),
      )
      return { ...login, ticketAgeMs: this.now() - obtainedAt }
    } finally {
      this.release(ticket)
    }
  }

  private slotOf({ principal, keytab }: Credentials, service: string): Slot {
    if (principal === undefined) throw new KerberosError(`a login from the keytab ${keytab} needs a principal`)
    const key = JSON.stringify([principal, keytab, service])
    const slot = this.slots.get(key) ?? { ticket: null, request: null }
    this.slots.set(key, slot)
    return slot
  }

  /** Requests a new ticket from the KDC. Concurrent callers share one request. */
  private renew(slot: Slot, credentials: Credentials, service: string): Promise<Ticket> {
    if (slot.request !== null && this.now() - slot.request.startedAt < REQUEST_TIMEOUT_MS) return slot.request.result
    const result = this.obtain(slot, credentials, service).finally(() => {
      if (slot.request?.result === result) slot.request = null
    })
    slot.request = { startedAt: this.now(), result }
    return result
  }

  private async obtain(slot: Slot, { principal, keytab }: Credentials, name: string): Promise<Ticket> {
    // Check the keytab first. For a missing keytab or principal, the library would only report an empty cache.
    const names = new Set(this.krb5.keytabEntries(keytab).map((entry) => entry.principal))
    if (![...names].some((found) => found === principal || found.startsWith(`${principal}@`)))
      throw new KerberosError(`the keytab ${keytab} has no key for ${principal}, only for: ${[...names].join(', ') || 'nobody'}`)
    const cache = `MEMORY:tskeeper-${++this.lastCache}`
    try {
      const { service, seconds } = await this.fromKdc(principal, { client_keytab: keytab, ccache: cache }, name)
      const obtainedAt = this.now()
      const life = seconds * 1000
      const times = { obtainedAt, expiresAt: obtainedAt + life, renewAt: obtainedAt + life / 2 }
      const ticket = { cache, service, ...times, clockOffset: this.wallClock() - obtainedAt, users: 1 }
      this.replace(slot, ticket)
      return ticket
    } catch (error) {
      this.krb5.destroyCache(cache)
      throw error
    }
  }

  private fromKdc(
    principal: string | undefined,
    store: Parameters<Gssapi['initiate']>[1],
    service: string,
  ): Promise<InitiatedGssContext> {
    return this.kdcRequests.run(service, async () => {
      if (service.includes('@')) return await this.gssapi.initiate(principal, store, () => service)
      const realm = await this.krb5.realmOfHost(service.slice(service.indexOf('/') + 1))
      return await this.gssapi.initiate(
        principal,
        store,
        (client) => `${service}@${realm ?? client.slice(client.lastIndexOf('@') + 1)}`,
      )
    })
  }

  private replace(slot: Slot, ticket: Ticket | null): void {
    if (slot.ticket !== null) this.release(slot.ticket)
    slot.ticket = ticket
  }

  private release(ticket: Ticket): void {
    if (--ticket.users === 0) this.krb5.destroyCache(ticket.cache)
  }
}

function isTemporary(error: unknown): boolean {
  return error instanceof KerberosError && error.isTemporary
}

/** Limits the number of concurrent tasks. Further tasks wait in order, and fail with `reason` after a timeout. */
class Limiter {
  private readonly reason: string
  private readonly waiting = new Set<() => void>()
  private free: number

  constructor(limit: number, reason: string) {
    this.free = limit
    this.reason = reason
  }

  async run<Result>(service: string, task: () => Promise<Result>): Promise<Result> {
    if (this.free > 0) this.free--
    else await this.wait(service)
    try {
      return await task()
    } finally {
      const [next] = this.waiting
      if (next === undefined) this.free++
      else next()
    }
  }

  private wait(service: string): Promise<void> {
    return new Promise((resolve, reject) => {
      const start = (): void => {
        this.waiting.delete(start)
        clearTimeout(timer)
        resolve()
      }
      const timer = setTimeout(() => {
        this.waiting.delete(start)
        reject(new KerberosError(`cannot get a ticket for ${service}: ${this.reason}`, true))
      }, QUEUE_TIMEOUT_MS)
      this.waiting.add(start)
    })
  }
}
