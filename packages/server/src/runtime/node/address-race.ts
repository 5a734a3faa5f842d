// Connects to a host that may have several addresses, some of them unusable, as in RFC 8305. Each address gets a head start before
// the next is tried, and the first connection wins. Node's `autoSelectFamily` abandons an attempt when it begins the next, so it
// never reaches a host whose round trip is longer than the head start, unless the working address is the last.

import { isIPv6, Socket, type TcpNetConnectOpts } from 'node:net'
import { asError } from '@tskeeper/protocol/basics'
import type { LookUp } from '../network.ts'

const HEAD_START_MS = 250

export type RaceOptions = Pick<TcpNetConnectOpts, 'port' | 'noDelay' | 'keepAlive' | 'allowHalfOpen' | 'onread'> & {
  readonly host: string
  readonly lookUp: LookUp
}

/** Exactly one method is called, unless the race is cancelled first. */
export interface RaceOutcome {
  /** The socket keeps a listener that ignores errors, so that they cannot end the process. */
  connected(socket: Socket): void
  failed(error: Error): void
}

/** Has no timeout: the caller must `cancel` it. */
export class AddressRace {
  private readonly options: RaceOptions
  private readonly outcome: RaceOutcome
  private untried: string[] = []
  /** The open attempts and their addresses, oldest first. */
  private readonly attempts = new Map<Socket, string>()
  private readonly errors: NodeJS.ErrnoException[] = []
  private headStart: NodeJS.Timeout | undefined
  private isOver = false

  constructor(options: RaceOptions, outcome: RaceOutcome) {
    this.options = options
    this.outcome = outcome
    options.lookUp(options.host || 'localhost', (error, addresses) => {
      if (this.isOver) return
      if (error !== null) return outcome.failed(error)
      this.untried = alternateFamilies(addresses)
      this.tryNext()
    })
  }

  /** Closes all attempts. The winner belongs to the caller, and stays open. */
  cancel(): void {
    this.isOver = true
    clearTimeout(this.headStart)
    for (const socket of this.attempts.keys()) socket.destroy()
    this.attempts.clear()
  }

  private tryNext(): void {
    clearTimeout(this.headStart)
    const address = this.untried.shift()
    if (address === undefined) {
      if (this.attempts.size === 0) this.outcome.failed(combined(this.errors))
      return
    }
    const options = { ...this.options, host: address }
    const socket = new Socket(options)
    this.attempts.set(socket, address)
    socket.on('error', (error) => this.attemptFailed(socket, error))
    socket.once('connect', () => {
      if (!this.attempts.delete(socket)) return
      this.cancel()
      this.outcome.connected(socket)
    })
    if (this.untried.length > 0) this.headStart = setTimeout(() => this.tryNext(), HEAD_START_MS)
    try {
      socket.connect(options)
    } catch (error) {
      // The port is out of range.
      socket.destroy(asError(error))
    }
  }

  private attemptFailed(socket: Socket, error: NodeJS.ErrnoException): void {
    const address = this.attempts.get(socket)
    if (address === undefined) return
    if (isRefusal(error)) this.abandonAttemptsBefore(socket, address)
    this.attempts.delete(socket)
    this.errors.push(error)
    this.tryNext()
  }

  /**
   * A refusal comes from the host, which would have answered an earlier attempt by now. Waiting for that attempt would hide that the
   * server is down. But a refusal over IPv6 says nothing about IPv4: a nearby firewall may reject all of IPv6.
   */
  private abandonAttemptsBefore(refused: Socket, refusedAddress: string): void {
    for (const [socket, address] of this.attempts) {
      if (socket === refused) return
      if (isIPv6(refusedAddress) && !isIPv6(address)) continue
      this.attempts.delete(socket)
      socket.destroy()
    }
  }
}

/** Keeps the resolver's order within each family, and its choice of the first address. */
function alternateFamilies(addresses: readonly string[]): string[] {
  const unique = [...new Set(addresses)]
  const isPreferred = (address: string): boolean => isIPv6(address) === isIPv6(unique[0] ?? '')
  const preferred = unique.filter(isPreferred)
  const others = unique.filter((address) => !isPreferred(address))
  return unique.flatMap((_, index) => [preferred[index] ?? [], others[index] ?? []].flat())
}

function isRefusal({ code }: NodeJS.ErrnoException): boolean {
  return code === 'ECONNREFUSED'
}

/** Names the failure of each address. The code is that of an address at which the host has answered, if there is one. */
function combined(errors: readonly NodeJS.ErrnoException[]): Error {
  const telling = errors.find(({ code }) => code === 'ECONNRESET') ?? errors.find(isRefusal) ?? errors[0]
  if (telling === undefined) return new Error('the host name has no address')
  if (errors.length === 1) return telling
  return Object.assign(new Error(errors.map(({ message }) => message).join('; ')), { code: telling.code })
}
