import type { HostPort } from '../connect-string.ts'
import type { Random } from '../runtime/runtime.ts'
import { shuffled } from './shuffled.ts'

/**
 * The servers in the order in which they are tried. The list is shuffled once and then used round robin, so that clients spread
 * over the ensemble.
 *
 * When the list is replaced, each client moves with a probability that keeps the load balanced. While a client moves (`#move` is
 * set), an attempt picks a new server with probability `newProbability`, and otherwise a remaining old one. After each has been
 * tried once, round robin resumes.
 */
export class HostList {
  readonly #random: Random
  #hosts: HostPort[]
  /** Index of the server that `next` returned last, or -1. */
  #current = -1
  /** The number of attempts since the last successful connection. */
  #tries = 0
  #move: Move | null = null

  constructor(hosts: readonly HostPort[], random: Random) {
    this.#random = random
    this.#hosts = shuffled(hosts, random)
  }

  get all(): readonly HostPort[] {
    return this.#hosts
  }

  get size(): number {
    return this.#hosts.length
  }

  /** How often the whole list was tried without success. */
  get roundsFailed(): number {
    return Math.floor(this.#tries / this.#hosts.length)
  }

  /** Whether the attempts since the last connection add up to complete passes through the server list. */
  get isRoundOver(): boolean {
    return this.#tries % this.#hosts.length === 0
  }

  /** Whether the list has exactly these servers, in any order. */
  includes(hosts: readonly HostPort[]): boolean {
    return hosts.length === this.size && hosts.every((host) => this.#hosts.some((known) => isSameServer(known, host)))
  }

  /** Whether the list has a server that is not in `hosts`. */
  hasOtherThan(hosts: readonly HostPort[]): boolean {
    return this.#hosts.some((known) => !hosts.some((host) => isSameServer(known, host)))
  }

  /** The number of complete, failed passes through the server list before the current attempt. */
  get roundsBefore(): number {
    return Math.floor(Math.max(0, this.#tries - 1) / this.#hosts.length)
  }

  /** The server to try next. */
  next(): HostPort {
    this.#tries += 1
    const moved = this.#move === null ? null : this.#nextOfMove(this.#move)
    if (moved !== null) return moved
    this.#current = (this.#current + 1) % this.#hosts.length
    return this.#at(this.#current)
  }

  /** Records that the current attempt succeeded. */
  connected(): void {
    this.#tries = 0
    this.#move = null
  }

  /** Restarts the count of attempts after a connection is lost. */
  lost(): void {
    this.#tries = 0
  }

  /** Makes `next` return `host` next. */
  prefer(host: HostPort): void {
    const index = this.#hosts.findIndex((known) => isSameServer(known, host))
    if (index < 0) return
    this.#move = null
    this.#current = (index + this.#hosts.length - 1) % this.#hosts.length
  }

  /** Every server but `current`, in the order in which they would be tried. */
  others(current: HostPort): HostPort[] {
    return this.#hosts.filter((host) => !isSameServer(host, current))
  }

  /** Replaces the list. Returns true if the client should leave `current` and connect to `next()`. */
  update(hosts: readonly HostPort[], current: HostPort | null): boolean {
    const old = this.#hosts
    this.#hosts = shuffled(hosts, this.#random)
    const staying = this.#hosts.filter((host) => old.some((known) => isSameServer(known, host)))
    const fresh = this.#hosts.filter((host) => !staying.includes(host))
    this.#tries = 0
    this.#move = null
    this.#current = current === null ? -1 : this.#hosts.findIndex((host) => isSameServer(host, current))
    const isListed = this.#current >= 0
    const newProbability = this.#moveProbability(old.length, staying.length, fresh.length, isListed)
    if (newProbability === null) return false
    this.#move = { fresh, staying: staying.filter((host) => current === null || !isSameServer(host, current)), newProbability }
    return true
  }

  /**
   * Returns the probability that this client moves to a newly added server instead of one that was already listed. Returns null
   * if the client stays on its server.
   */
  #moveProbability(oldCount: number, staying: number, fresh: number, isListed: boolean): number | null {
    const count = staying + fresh
    if (count > oldCount) return isListed && this.#random.next() <= oldCount / count ? null : 1
    if (isListed) return null
    // The list shrank or kept its size. Clients of removed servers first bring the remaining servers up to their fair share.
    const leaving = oldCount - staying
    return leaving === 0 ? 1 : 1 - (staying * (oldCount - count)) / (count * leaving)
  }

  #nextOfMove(move: Move): HostPort | null {
    const takesFresh = move.fresh.length > 0 && (move.staying.length === 0 || this.#random.next() < move.newProbability)
    const host = takesFresh ? move.fresh.shift() : move.staying.shift()
    if (host !== undefined) {
      this.#current = this.#hosts.indexOf(host)
      return host
    }
    this.#move = null
    return null
  }

  #at(index: number): HostPort {
    const host = this.#hosts[index]
    if (host === undefined) throw new RangeError('the list of servers must not be empty')
    return host
  }
}

/** The servers not yet tried during a move. */
interface Move {
  readonly fresh: HostPort[]
  readonly staying: HostPort[]
  readonly newProbability: number
}

export function isSameServer(a: HostPort, b: HostPort): boolean {
  return a.port === b.port && a.host === b.host
}
