// An in-process server, a proxy in front of it, and a test's clients. Disposing of the `World` closes them all.
//
// With TSKEEPER_TEST_SERVER=host:port in the environment the tests run against that server instead, each under a root of its own.

import { type ClientOptions, type ClientState, connect, isZooKeeperError, ZooKeeper } from '@tskeeper/client'
import { startServer } from '@tskeeper/testing'
import { withQueueFallback } from '../../../../tests/support/queue-fallback.ts'
import { fourLetterWord } from '../../../../tests/support/server-process.ts'
import { UnreliableProxy } from '../../../../tests/support/unreliable-proxy.ts'

const CONNECT_MS = 20_000
const HOST = '127.0.0.1'

type Settings = Readonly<Record<string, number | boolean | string>>

/** Set by `queue-routes.ts` while one of its tests runs. */
export const queueRoute: { current: 'leader' | 'fallback' | null } = { current: null }

/** The server that a test talks to. */
interface TestServer {
  readonly port: number
  /** The clients' chroot, or an empty string. */
  readonly chroot: string
  stop(): Promise<void>
}

export class World implements AsyncDisposable {
  readonly proxy: UnreliableProxy
  readonly #server: TestServer
  readonly #clients: ZooKeeper[] = []

  private constructor(server: TestServer, proxy: UnreliableProxy) {
    this.#server = server
    this.proxy = proxy
  }

  /** A test that passes settings, or needs the leader's route for queues, always gets a server of its own. */
  static async start(settings?: Settings): Promise<World> {
    const external = settings === undefined && queueRoute.current !== 'leader' ? process.env['TSKEEPER_TEST_SERVER'] : undefined
    const server = external === undefined ? await startOwnServer(settings) : await useServer(external)
    return new World(server, await new UnreliableProxy(server.port).listen())
  }

  /** A client that bypasses the proxy. `root` is its chroot. */
  async client(options: ClientOptions = {}, root = ''): Promise<ZooKeeper> {
    return this.#keep(await connect(this.#direct + root, { deadlineMs: CONNECT_MS, ...options }))
  }

  /**
   * A client that is connected through the proxy. Recipes must recover lost replies themselves where servers report no outcomes, so
   * `retryWrites` is off unless the options set it.
   */
  async proxied(options: ClientOptions = {}): Promise<ZooKeeper> {
    return this.#keep(
      await connect(this.proxy.address + this.#server.chroot, { deadlineMs: CONNECT_MS, retryWrites: false, ...options }),
    )
  }

  /** Cuts all connections through the proxy, and waits until these clients have noticed and are back. */
  async cutAndReconnect(...clients: readonly ZooKeeper[]): Promise<void> {
    const suspended = clients.map((zk) => stateOf(zk, 'suspended'))
    this.proxy.cut()
    await Promise.all(suspended)
    await Promise.all(clients.map((zk) => zk.connect({ deadlineMs: CONNECT_MS })))
  }

  /** Ends a client's session from outside, and waits until the client has noticed. */
  async expire(zk: ZooKeeper): Promise<void> {
    const ended = stateOf(zk, 'expired')
    await this.expireUnreachable(zk)
    await ended
  }

  /**
   * Ends a client's session from outside: another client resumes the session and closes it. The first client may resume it in
   * between, so this repeats until the server reports the session as expired.
   */
  async expireUnreachable(zk: ZooKeeper): Promise<void> {
    const session = { id: zk.sessionId, password: zk.password }
    for (;;) {
      const thief = new ZooKeeper(this.#direct, { session })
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

  /** The watches of all clients. It needs a server of the test's own. */
  async watchCount(): Promise<number> {
    return Number(/^zk_watch_count\t(\d+)$/m.exec(await fourLetterWord(this.#server.port, 'mntr'))?.[1])
  }

  get #direct(): string {
    return `${HOST}:${this.#server.port}${this.#server.chroot}`
  }

  #keep(zk: ZooKeeper): ZooKeeper {
    this.#clients.push(zk)
    // Only another server has a chroot, and it refuses the extension itself.
    return queueRoute.current === 'fallback' && this.#server.chroot === '' ? withQueueFallback(zk) : zk
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.proxy.unblock()
    await Promise.all(this.#clients.map((zk) => zk.close({ deadlineMs: 1_000 })))
    await this.proxy[Symbol.asyncDispose]()
    await this.#server.stop()
  }
}

async function startOwnServer(settings: Settings | undefined): Promise<TestServer> {
  const server = await startServer({ properties: { tickTime: 200, ...settings } })
  return { port: server.port, chroot: '', stop: () => server[Symbol.asyncDispose]() }
}

async function useServer(address: string): Promise<TestServer> {
  await using zk = await connect(address, { deadlineMs: CONNECT_MS })
  const chroot = await zk.create('/recipes-', '', { mode: 'persistent-sequential' })
  return { port: Number(address.slice(address.lastIndexOf(':') + 1)), chroot, stop: () => Promise.resolve() }
}

/** Settles at the next change to a state. */
function stateOf(zk: ZooKeeper, wanted: ClientState): Promise<void> {
  return new Promise((resolve) => {
    const unsubscribe = zk.on('state', ({ state }) => {
      if (state !== wanted) return
      unsubscribe()
      resolve()
    })
  })
}

export { until } from '../../../../tests/support/waiting.ts'

/** A promise and the function that resolves it. */
export function latch(): { readonly opened: Promise<void>; readonly open: () => void } {
  const { promise: opened, resolve: open } = Promise.withResolvers<void>()
  return { opened, open }
}

/** The opcodes that tests pass to the proxy. */
export const Opcode = {
  create: 1,
  delete: 2,
  exists: 3,
  getData: 4,
  setData: 5,
  getAcl: 6,
  setAcl: 7,
  multi: 14,
  create2: 15,
  getChildren: 8,
  sync: 9,
} as const
