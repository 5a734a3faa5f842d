// Gets and keeps service tickets. Each ticket from a keytab has a memory cache of its own, and is replaced only when its successor
// has arrived. The library's own renewal would make a login wait for the KDC although the old ticket is still valid.

import type { Credentials, Established } from '../calls.ts'
import { KerberosError } from '../kerberos-error.ts'
import type { Gssapi, Initiated } from './gssapi.ts'
import type { Krb5 } from './krb5.ts'

/** A ticket with less life left is not used. */
const MARGIN_MS = 1000
/** The shortest time between two replacements of a rejected ticket. It protects the KDC from a peer that rejects every login. */
const REPLACEMENT_INTERVAL_MS = 2000
/** Newer libraries wait without limit for a KDC that has accepted the connection. After this time, another request may start. */
const REQUEST_PATIENCE_MS = 60_000
/** Fewer than the threads of the pool, so that logins with a kept ticket always find a thread. */
const KDC_REQUESTS_MAX = 24
/** An outside program renews a ticket cache, so the cache is checked at this interval. */
const CACHE_CHECK_MS = 60_000

/** The times are wall-clock times, like the ticket's own. */
interface Ticket {
  readonly cache: string
  readonly service: string
  readonly obtainedAt: number
  readonly expiresAt: number
  renewAt: number
  /** The number of logins that are reading the cache, plus one while this is the current ticket. */
  users: number
}

interface Slot {
  ticket: Ticket | null
  request: { readonly startedAt: number; readonly result: Promise<Ticket> } | null
}

export class Tickets {
  private readonly gssapi: Pick<Gssapi, 'initiate'>
  private readonly krb5: Pick<Krb5, 'realmOfHost' | 'destroyCache' | 'keytabEntries'>
  private readonly now: () => number
  private readonly slots = new Map<string, Slot>()
  private lastCache = 0
  private kdcRequests = 0

  constructor(gssapi: Tickets['gssapi'], krb5: Tickets['krb5'], now: () => number = Date.now) {
    this.gssapi = gssapi
    this.krb5 = krb5
    this.now = now
  }

  async initiate(credentials: Credentials, service: string): Promise<Established> {
    const { principal, keytab, ticketCache } = credentials
    if (keytab === undefined) return this.fromKdc(principal, { ccache: ticketCache }, service)
    const slot = this.slotOf(credentials, service)
    let { ticket } = slot
    if (ticket === null || this.now() >= ticket.expiresAt - MARGIN_MS) ticket = await this.renew(slot, credentials, service)
    // A failure of this renewal is reported when the ticket has expired, or by `prepare`.
    else if (this.now() >= ticket.renewAt) this.renew(slot, credentials, service).catch(() => {})
    const { cache, service: target } = ticket
    ticket.users++
    try {
      return await this.gssapi.initiate(undefined, { ccache: cache }, () => target)
    } catch (error) {
      // The library may judge the ticket's life differently, for example after a step of the clock.
      if (slot.ticket === ticket) this.replace(slot, null)
      throw error
    } finally {
      this.release(ticket)
    }
  }

  async prepare(credentials: Credentials, service: string, isRejected: boolean): Promise<number> {
    if (credentials.keytab === undefined) {
      await this.initiate(credentials, service)
      return CACHE_CHECK_MS
    }
    const slot = this.slotOf(credentials, service)
    let { ticket } = slot
    if (ticket !== null && isRejected) ticket.renewAt = Math.min(ticket.renewAt, ticket.obtainedAt + REPLACEMENT_INTERVAL_MS)
    if (ticket === null || this.now() >= ticket.renewAt) ticket = await this.renew(slot, credentials, service)
    return Math.max(ticket.renewAt - this.now(), 0)
  }

  private slotOf({ principal, keytab }: Credentials, service: string): Slot {
    if (principal === undefined) throw new KerberosError(`a login from the keytab ${keytab} needs a principal`)
    const key = JSON.stringify([principal, keytab, service])
    const slot = this.slots.get(key) ?? { ticket: null, request: null }
    this.slots.set(key, slot)
    return slot
  }

  /** Concurrent callers share one request. */
  private renew(slot: Slot, credentials: Credentials, service: string): Promise<Ticket> {
    if (slot.request !== null && this.now() - slot.request.startedAt < REQUEST_PATIENCE_MS) return slot.request.result
    const result = this.obtain(slot, credentials, service).finally(() => {
      if (slot.request?.result === result) slot.request = null
    })
    slot.request = { startedAt: this.now(), result }
    return result
  }

  private async obtain(slot: Slot, { principal, keytab }: Credentials, name: string): Promise<Ticket> {
    // For a missing keytab or principal, the library would only report the empty cache.
    const names = new Set(this.krb5.keytabEntries(keytab).map((entry) => entry.principal))
    if (![...names].some((found) => found === principal || found.startsWith(`${principal}@`)))
      throw new KerberosError(`the keytab ${keytab} has no key for ${principal}, only for: ${[...names].join(', ') || 'nobody'}`)
    const cache = `MEMORY:tskeeper-${++this.lastCache}`
    try {
      const { service, seconds } = await this.fromKdc(principal, { client_keytab: keytab, ccache: cache }, name)
      const obtainedAt = this.now()
      const life = seconds * 1000
      const ticket = { cache, service, obtainedAt, expiresAt: obtainedAt + life, renewAt: obtainedAt + life / 2, users: 1 }
      this.replace(slot, ticket)
      return ticket
    } catch (error) {
      this.krb5.destroyCache(cache)
      throw error
    }
  }

  private async fromKdc(
    principal: string | undefined,
    store: Parameters<Gssapi['initiate']>[1],
    service: string,
  ): Promise<Initiated> {
    if (this.kdcRequests >= KDC_REQUESTS_MAX)
      throw new KerberosError(
        `cannot get a ticket for ${service}: the KDC has not answered ${KDC_REQUESTS_MAX} earlier requests`,
        true,
      )
    this.kdcRequests++
    try {
      if (service.includes('@')) return await this.gssapi.initiate(principal, store, () => service)
      const realm = await this.krb5.realmOfHost(service.slice(service.indexOf('/') + 1))
      return await this.gssapi.initiate(
        principal,
        store,
        (client) => `${service}@${realm ?? client.slice(client.lastIndexOf('@') + 1)}`,
      )
    } finally {
      this.kdcRequests--
    }
  }

  private replace(slot: Slot, ticket: Ticket | null): void {
    if (slot.ticket !== null) this.release(slot.ticket)
    slot.ticket = ticket
  }

  private release(ticket: Ticket): void {
    if (--ticket.users === 0) this.krb5.destroyCache(ticket.cache)
  }
}
