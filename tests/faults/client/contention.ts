// The common part of the suites for locks and elections: clients on connections that break, and sessions that end unexpectedly.

import { connect, isZooKeeperError, ZooKeeper } from '@tskeeper/client'
import type { SeededRandom } from '@tskeeper/protocol/basics'
import { removeServerDirectory, type ServerProcess, type ServerTarget, startServer } from '../../support/server-process.ts'
import { until } from '../../support/waiting.ts'
import { ChaosProxy } from './chaos-proxy.ts'

const CONNECT_MS = 60_000
/** Short, because clients queued behind a stalled client wait for most of this time. */
const SESSION_TIMEOUT_MS = 1_500
const END_MS = 60_000
/** The share of faults that pause the whole server, and the maximum length of a pause. */
const HANG_LIKELIHOOD = 0.04
const HANG_MS_MAX = 2_500

export class Contention implements AsyncDisposable {
  readonly proxy: ChaosProxy
  readonly clients: readonly ZooKeeper[]
  /** A client whose connection does not break. */
  readonly sure: ZooKeeper
  readonly #server: ServerProcess
  readonly #random: SeededRandom
  expiries = 0
  hangs = 0

  private constructor(server: ServerProcess, proxy: ChaosProxy, random: SeededRandom, sure: ZooKeeper, clients: ZooKeeper[]) {
    this.#server = server
    this.proxy = proxy
    this.#random = random
    this.sure = sure
    this.clients = clients
  }

  static async start(target: ServerTarget, random: SeededRandom, clientCount: number): Promise<Contention> {
    const config = { tickTime: 250, forceSync: 'no', maxSessionTimeout: 60_000, extendedTypesEnabled: 'true' }
    const server = await startServer({ target, config })
    const proxy = await new ChaosProxy(server.port, random.fork('proxy')).listen()
    const options = { sessionTimeoutMs: SESSION_TIMEOUT_MS, renewSession: true, deadlineMs: CONNECT_MS }
    const clients = await Promise.all(
      Array.from({ length: clientCount }, (_, index) => connect(proxy.address, { ...options, retryWrites: index % 2 === 0 })),
    )
    const sure = await connect(`127.0.0.1:${server.port}`, { sessionTimeoutMs: 30_000 })
    return new Contention(server, proxy, random, sure, clients)
  }

  /** The server's own address, without the proxy. */
  get address(): string {
    return `127.0.0.1:${this.#server.port}`
  }

  /** Starts a fault: a broken connection, the end of a session (in half of the cases the holder's), or a pause of the server. */
  async misbehave(holder: ZooKeeper): Promise<void> {
    if (this.#random.isLikely(HANG_LIKELIHOOD)) return this.#hang(this.#random.below(HANG_MS_MAX))
    if (!this.#random.isLikely(0.2)) return void this.proxy.breakSomething()
    this.expiries += 1
    await this.#expire(this.#random.isLikely(0.5) ? holder : this.#random.pick(this.clients))
  }

  /**
   * Stops the server's process without ending it: connections stay open and get no answers, perhaps for longer than sessions
   * live.
   */
  async #hang(durationMs: number): Promise<void> {
    this.hangs += 1
    await this.#server.freeze()
    await new Promise((resolve) => setTimeout(resolve, durationMs))
    this.#server.thaw()
  }

  /**
   * Ends a session like an expiry: another client takes it over and closes it. Its owner may take it back in between, so this
   * repeats until the server no longer knows the session.
   */
  async #expire(victim: ZooKeeper): Promise<void> {
    const session = { id: victim.sessionId, password: victim.password }
    if (session.id === 0n) return
    for (;;) {
      const thief = new ZooKeeper(`127.0.0.1:${this.#server.port}`, { session })
      try {
        await thief.connect({ deadlineMs: CONNECT_MS })
      } catch (error) {
        if (isZooKeeperError(error, 'SESSION_EXPIRED')) return
        throw error
      } finally {
        await thief.close()
      }
    }
  }

  /** Waits until a directory is empty while all clients are still connected. A leaked node would last as long as its session. */
  async checkNoOrphan(path: string): Promise<void> {
    let left: string[] = []
    await until(
      async () => {
        left = (await this.sure.exists(path)) === null ? [] : await this.sure.children(path)
        return left.length === 0
      },
      () => `left over in ${path}: ${left.join(', ')}`,
      END_MS,
    )
  }

  get story(): string {
    return `${this.expiries} sessions ended, ${this.hangs} times the server hung, ${this.proxy.count} connections, broken by ${this.proxy.story}`
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.clients, this.sure].map((zk) => zk.close({ deadlineMs: 1_000 })))
    await this.proxy[Symbol.asyncDispose]()
    await this.#server.stop()
    removeServerDirectory(this.#server.directory)
  }
}
