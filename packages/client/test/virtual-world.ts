// A simulated environment for one client: virtual time, seeded randomness and scripted servers.

import { SeededRandom } from '@tskeeper/protocol/basics'
import { ManualTime } from '../../../tests/support/manual-time.ts'
import type {
  ClientOptions,
  ClientRuntime,
  Transport,
  TransportConnection,
  TransportHandler,
  TransportTarget,
} from '../src/portable.ts'
import { ZooKeeper } from '../src/portable.ts'
import { FakeServer } from './fake-server.ts'

export class VirtualWorld {
  /** The addresses of host names. Other names resolve to themselves. */
  readonly addresses = new Map<string, readonly string[]>()
  /** The SRV records of each name. A name without an entry does not exist. */
  readonly services = new Map<string, readonly { readonly host: string; readonly port: number }[]>()
  /** How often SRV records were asked for. */
  serviceLookups = 0
  readonly runtime: ClientRuntime
  readonly #servers = new Map<string, FakeServer>()
  readonly #time = new ManualTime()

  constructor(seed = 1) {
    const transport: Transport = { connect: (target, handler) => this.#connect(target, handler) }
    this.nowMs = 1_000
    this.runtime = {
      clock: this.#time,
      timers: this.#time,
      random: new SeededRandom(seed),
      transport,
      resolver: {
        resolve: (host, done) => done(null, this.addresses.get(host) ?? [host]),
        resolveService: (name, done) => {
          this.serviceLookups++
          const servers = this.services.get(name)
          done(servers === undefined ? new Error('ENOTFOUND') : null, servers ?? [])
        },
      },
    }
  }

  get nowMs(): number {
    return this.#time.passedMs
  }

  /** Makes the clock jump: no timer fires. */
  set nowMs(nowMs: number) {
    this.#time.passedMs = nowMs
  }

  /** Timers that are set. */
  get timerCount(): number {
    return this.#time.timerCount
  }

  /** The server at `host:port`, created on first use. */
  server(name: string): FakeServer {
    const known = this.#servers.get(name)
    if (known !== undefined) return known
    const server = new FakeServer(this.runtime.timers)
    this.#servers.set(name, server)
    return server
  }

  client(connectString = 'a:2181', options: ClientOptions = {}): ZooKeeper {
    return new ZooKeeper(connectString, { sessionTimeoutMs: 9_000, runtime: this.runtime, ...options })
  }

  /** Lets time pass and fires the timers that are due in it, each at its time. */
  async run(durationMs = 0): Promise<void> {
    const endMs = this.nowMs + durationMs
    do await this.settle()
    while (this.#time.step(endMs))
  }

  /** Runs all pending work without advancing time. */
  async settle(): Promise<void> {
    // All microtasks have run when the next turn of the real loop begins.
    do await new Promise((resolve) => setImmediate(resolve))
    while (this.#time.runSoon())
  }

  #connect(target: TransportTarget, handler: TransportHandler): TransportConnection {
    return this.server(`${target.address}:${target.port}`).connect(handler)
  }
}

/** The state of a promise, which a test can inspect at any time. */
export interface Outcome<T> {
  value: T | undefined
  error: unknown
  isSettled: boolean
}

export function outcomeOf<T>(promise: Promise<T>): Outcome<T> {
  const outcome: Outcome<T> = { value: undefined, error: undefined, isSettled: false }
  promise.then(
    (value) => Object.assign(outcome, { value, isSettled: true }),
    (error: unknown) => Object.assign(outcome, { error, isSettled: true }),
  )
  return outcome
}
