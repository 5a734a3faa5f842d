// A server in the test's own process, with raw clients. It uses real sockets, files and timers, like an installed one.

import { mkdtempSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { RunningServer, Runtime, ServerConfig } from '@tskeeper/server'
import type { Properties } from '@tskeeper/testing'
import { TestServer } from '../../packages/testing/src/test-server.ts'
import { assertThreadsStarted, TEST_THREADS } from '../support/io-threads.ts'
import { copyLiveDirectory } from '../support/live-copy.ts'
import { RawClient, type RawClientOptions } from '../support/raw-client.ts'
import { RawConnection } from '../support/raw-connection.ts'
import { RecordingLogger } from '../support/recording-logger.ts'
import { DirectWorld } from './direct-world.ts'

export const HOST = '127.0.0.1'

/** The defaults of all servers in these tests. */
const COMMON: Properties = {
  clientPortAddress: HOST,
  preAllocSize: 64,
  '4lw.commands.whitelist': '*',
  'admin.enableServer': false,
  ioThreads: TEST_THREADS ?? 0,
}

export interface ServerFixtureOptions {
  /** Parts of the server's runtime to replace, for example the disk. */
  readonly runtime?: Partial<Runtime>
  /** The directory for the data, which the end of the test removes. Default: a new one. */
  readonly directory?: string
  /** The client port. Default: the system chooses one, which a client of another test may still try to reach. */
  readonly port?: number
}

/** A server's place in an ensemble. */
export interface MemberOptions extends ServerFixtureOptions {
  readonly id: number
  readonly port: number
  readonly directory: string
  /** Lines that no test can replace: the addresses of the members, and the data directory. */
  readonly ownProperties: Properties
}

export class ServerFixture implements AsyncDisposable {
  readonly directory: string
  readonly logger: RecordingLogger = new RecordingLogger()
  readonly #properties: Properties
  readonly #server: TestServer
  readonly #connections: { destroy(): void }[] = []

  private constructor(properties: Properties, options: ServerFixtureOptions | MemberOptions) {
    this.#properties = properties
    this.directory = options.directory ?? mkdtempSync(join(tmpdir(), 'tskeeper-integration-'))
    const { port = 0 } = options
    const ownProperties = { dataDir: join(this.directory, 'data'), ...(port !== 0 && { clientPort: port }) }
    const place = 'id' in options ? options : { id: 1, port, ownProperties }
    this.#server = new TestServer({
      ...place,
      world: new DirectWorld(this.directory, options.runtime ?? {}),
      properties: withoutEmpty({ ...COMMON, ...properties }),
      logger: this.logger,
      adjust: place.port === 0 ? bindFreePorts : undefined,
    })
  }

  /** Starts a standalone server. A property with an empty text removes a line of the defaults. */
  static async start(properties: Properties = {}, options: ServerFixtureOptions = {}): Promise<ServerFixture> {
    const fixture = new ServerFixture({ tickTime: 1000, clientPort: 2181, ...properties }, options)
    try {
      await fixture.start()
    } catch (error) {
      await fixture[Symbol.asyncDispose]()
      throw error
    }
    return fixture
  }

  /** Creates a member of an ensemble without starting it. */
  static member(properties: Properties, options: MemberOptions): ServerFixture {
    return new ServerFixture(properties, options)
  }

  get isRunning(): boolean {
    return this.#server.isRunning
  }

  /** The port for clients without TLS, or -1 if there is none. */
  get port(): number {
    return this.#server.port
  }

  /** The port for clients with TLS; -1 for none. */
  get securePort(): number {
    return this.#running.secureClientPort
  }

  /** The address of the web console with the token that opens it; null without a console. */
  get consoleUrl(): string | null {
    return this.#running.consoleUrl
  }

  /** The address of the admin server, for a server with `ADMIN` among its properties. */
  get adminUrl(): string {
    return `http://${HOST}:${this.#running.adminPort}`
  }

  /** Resolves when the server has ended by itself, with the reason. */
  get closed(): Promise<Error | null> {
    return this.#running.closed
  }

  /** The folder of logs and snapshots. */
  get dataFolder(): string {
    return join(this.directory, 'data', 'version-2')
  }

  get #running(): RunningServer {
    const { running } = this.#server
    if (running === null) throw new Error('the server is not running')
    return running
  }

  /** `more` adds to the configuration until the server stops. */
  async start(more: Properties = {}): Promise<void> {
    await this.#server.start(more)
    assertThreadsStarted(() => this.logger.text('warn'))
  }

  stop(): Promise<void> {
    return this.#server.stop()
  }

  /** A clean stop and a start on the same data. Clients lose their connections. */
  restart(more: Properties = {}): Promise<void> {
    return this.#server.restart(more)
  }

  /**
   * Starts a second server on a copy of the current files. So it has the data that would remain if the first one's machine failed
   * now.
   */
  startOnCopy(more: Properties = {}): Promise<ServerFixture> {
    const directory = mkdtempSync(join(tmpdir(), 'tskeeper-integration-'))
    copyLiveDirectory(this.directory, directory)
    return ServerFixture.start({ ...this.#properties, ...more }, { directory })
  }

  /** Opens a session; `close` ends its connection. */
  async connect(options: RawClientOptions = {}): Promise<RawClient> {
    const client = await RawClient.connect(HOST, this.port, options)
    this.#connections.push(client)
    return client
  }

  /** Opens a connection without a session, for bytes that no correct client sends. */
  async open(): Promise<RawConnection> {
    const connection = await RawConnection.open(HOST, this.port)
    this.#connections.push(connection)
    return connection
  }

  /** Ends all connections and the server. Its files stay. */
  async close(): Promise<void> {
    for (const connection of this.#connections) connection.destroy()
    await this.stop()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
    await rm(this.directory, { recursive: true, force: true, maxRetries: 10 })
  }
}

function withoutEmpty(properties: Properties): Properties {
  return Object.fromEntries(Object.entries(properties).filter(([, value]) => value !== ''))
}

/** zoo.cfg has no way to ask for any free port. */
function bindFreePorts(config: ServerConfig): ServerConfig {
  const free = (port: number | null): number | null => (port === null ? null : 0)
  return { ...config, clientPort: free(config.clientPort), secureClientPort: free(config.secureClientPort) }
}
