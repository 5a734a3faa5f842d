// The interfaces through which the client reaches time, timers, randomness, DNS and the network. `node-runtime.ts` implements
// them for Node. A simulator provides its own, on virtual time.

import type { Clock, Random, Timers } from '@tskeeper/protocol/basics'
import type { Transport } from '../transport/transport.ts'

export type { Clock, Random, TimerHandle, Timers } from '@tskeeper/protocol/basics'

/** Everything that the client needs from its platform. */
export interface ClientRuntime {
  readonly clock: Clock
  readonly timers: Timers
  readonly random: Random
  readonly transport: Transport
  readonly resolver: Resolver
  /** Receives the start and the end of each request. */
  readonly tracing?: Tracing
  /** Receives the end of each attempt at a queue's job. */
  readonly jobEnds?: { readonly hasSubscribers: boolean; publish(end: object): void }
  /**
   * Shows important messages to the user if a client has no logger; `cause` is the error behind the message, or null. Without
   * this function the client shows none.
   */
  readonly warn?: (message: string, cause: unknown) => void
}

/** Resolves host names to addresses. */
export interface Resolver {
  /** Calls `done` once, possibly synchronously, with the current addresses of `host` or with an error. */
  resolve(host: string, done: (error: Error | null, addresses: readonly string[]) => void): void
  /** Looks up the SRV records of `name`. Required for `dns-srv://name` connect strings. */
  resolveService?(name: string, done: (error: Error | null, servers: readonly ServiceRecord[]) => void): void
}

/** Host and port of one server in an SRV record. */
export interface ServiceRecord {
  readonly host: string
  readonly port: number
}

/** Receives the start and the end of each request; costs nothing while `isEnabled` is false. */
export interface Tracing {
  readonly isEnabled: boolean
  /** A request begins; `end` gets the same object. */
  start(request: TracedRequest): void
  /** The request succeeded (`error` is null) or failed. */
  end(request: TracedRequest, error: Error | null): void
}

/** A request as a tracer sees it. `start` and `end` get the same object. */
export interface TracedRequest {
  /** The protocol's name of the operation, such as `getData`. */
  readonly operation: string
  readonly path: string | null
  readonly sessionId: bigint
  readonly server: string | null
}
