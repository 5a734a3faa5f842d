// The network between the members of one ensemble. Members talk through memory. So they need no ports, parallel tests cannot
// disturb each other, and a test can cut links.
//
// A cut behaves like a broken network, not like a closed connection. Sent bytes wait, no end learns that the other one has
// closed, and a new connection stays half open until its timeout. After the cut heals everything arrives, as with TCP.

import { clearTimeout, setImmediate, setTimeout } from 'node:timers'
import type { ConnectionAttempt, ConnectionHandler, ConnectOptions, NetworkConnection } from '@tskeeper/server'
import { createLinkPair, LinkEnd, type LinkNetwork, type MemberEndpoint } from './member-link.ts'
import type { PausableResource } from './server-lifecycle.ts'

interface MemberListener extends MemberEndpoint {
  readonly accept: (connection: NetworkConnection) => void
}

export class MemberNetwork implements LinkNetwork {
  readonly hosts: ReadonlySet<string>
  readonly #listeners = new Map<string, MemberListener>()
  readonly #ends = new Set<LinkEnd>()
  readonly #dials = new Set<Dial>()
  readonly #cuts = new Set<string>()
  #nextPort = 1

  constructor(hosts: Iterable<string>) {
    this.hosts = new Set(hosts)
  }

  /** Cuts the links between members of different groups. Hosts that are in no group keep all their links. */
  partition(groups: readonly (readonly string[])[]): void {
    for (const [index, group] of groups.entries()) {
      for (const host of group) {
        for (const other of groups.slice(index + 1).flat()) if (other !== host) this.#cuts.add(pairKey(host, other))
      }
    }
  }

  heal(): void {
    this.#cuts.clear()
    for (const end of this.#ends) end.deliverSoon()
    for (const dial of this.#dials) dial.tryNow()
  }

  isCut(one: string, other: string): boolean {
    return this.#cuts.has(pairKey(one, other))
  }

  /** Returns false if another server listens there already. */
  listen(endpoint: MemberEndpoint, port: number, accept: (connection: NetworkConnection) => void): boolean {
    const key = `${endpoint.host}:${port}`
    if (this.#listeners.get(key)?.life.isAlive === true) return false
    this.#listeners.set(key, { ...endpoint, accept })
    return true
  }

  close({ host, life }: MemberEndpoint, port: number): void {
    const key = `${host}:${port}`
    if (this.#listeners.get(key)?.life === life) this.#listeners.delete(key)
  }

  connect(
    endpoint: MemberEndpoint,
    options: ConnectOptions,
    handler: ConnectionHandler,
    ready: (error: Error | null, connection: NetworkConnection | null) => void,
  ): ConnectionAttempt {
    const dial = new Dial(this, endpoint, options, (error, end) => {
      if (end !== null) end.handler = handler
      ready(error, end)
    })
    this.#dials.add(dial)
    setImmediate(() => dial.tryNow())
    return dial
  }

  /** Opens a link to the server that listens there now; returns null if there is none. */
  link(from: MemberEndpoint, host: string, port: number): LinkEnd | null {
    const key = `${host}:${port}`
    const listener = this.#listeners.get(key)
    if (listener === undefined || !listener.life.isAlive) return null
    const { life } = listener
    const [near, far] = createLinkPair(this, from, { host, life }, this.#nextPort++)
    for (const end of [near, far]) this.#ends.add(end)
    life.dispatch(() => {
      if (this.#listeners.get(key) === listener) listener.accept(far)
      else far.destroy()
    })
    return near
  }

  ended(end: LinkEnd): void {
    this.#ends.delete(end)
  }

  concluded(dial: Dial): void {
    this.#dials.delete(dial)
  }
}

/** A connection attempt. */
class Dial implements ConnectionAttempt, PausableResource {
  readonly #network: MemberNetwork
  readonly #place: MemberEndpoint
  readonly #options: ConnectOptions
  readonly #ready: (error: Error | null, end: LinkEnd | null) => void
  readonly #timer: NodeJS.Timeout
  #isOver = false
  #isCancelled = false

  constructor(
    network: MemberNetwork,
    endpoint: MemberEndpoint,
    options: ConnectOptions,
    ready: (error: Error | null, end: LinkEnd | null) => void,
  ) {
    const { host, port, timeoutMs } = options
    this.#network = network
    this.#place = endpoint
    this.#options = options
    this.#ready = ready
    this.#timer = setTimeout(
      () => this.#conclude(new Error(`no connection to ${host}:${port} within ${timeoutMs} ms`)),
      timeoutMs,
    )
    endpoint.life.addResource(this)
  }

  tryNow(): void {
    const { host, port } = this.#options
    if (this.#isOver || this.#network.isCut(this.#place.host, host)) return
    const end = this.#network.link(this.#place, host, port)
    if (end === null) this.#conclude(Object.assign(new Error(`connect ECONNREFUSED ${host}:${port}`), { code: 'ECONNREFUSED' }))
    else this.#conclude(null, end)
  }

  cancel(): void {
    this.#isCancelled = true
    this.#finish()
  }

  held(): void {}

  lost(): void {
    this.cancel()
  }

  #conclude(error: Error | null, end: LinkEnd | null = null): void {
    if (this.#isOver) return
    this.#finish()
    this.#place.life.dispatch(() => {
      if (this.#isCancelled) end?.destroy()
      else this.#ready(error, end)
    })
  }

  #finish(): void {
    this.#isOver = true
    clearTimeout(this.#timer)
    this.#place.life.removeResource(this)
    this.#network.concluded(this)
  }
}

function pairKey(one: string, other: string): string {
  return one < other ? `${one} ${other}` : `${other} ${one}`
}
