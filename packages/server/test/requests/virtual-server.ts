// A complete server with virtual time, and an in-memory disk and network. The test controls the order of all events.

import { SESSION_PASSWORD_LENGTH, writeSessionPassword } from '@tskeeper/core'
import { ByteReader, ByteWriter, Op, writeSetDataRequest } from '@tskeeper/protocol/server'
import { MemoryDisk } from '@tskeeper/storage/disk/memory-disk'
import { onTestFinished, vi } from 'vitest'
import { FixedRandom } from '../../../../tests/support/manual-runtime.ts'
import { ManualTime } from '../../../../tests/support/manual-time.ts'
import { connectRequest as rawConnectRequest, requestPayload } from '../../../../tests/support/raw-client.ts'
import { openAcl, writeCreate } from '../../../../tests/support/raw-records.ts'
import { RecordingLogger } from '../../../../tests/support/recording-logger.ts'
import { configFromProperties } from '../../src/config/load-config.ts'
import { IoThread, type IoThreadData } from '../../src/connections/threads/io-thread.ts'
import type { ToIoThreadMessage } from '../../src/connections/threads/thread-messages.ts'
import { WriteBudget } from '../../src/requests/write-budget.ts'
import type {
  ConnectionAttempt,
  ConnectionHandler,
  ConnectOptions,
  FanOut,
  Listener,
  ListenOptions,
  Network,
  NetworkConnection,
} from '../../src/runtime/network.ts'
import type { MemoryMeter } from '../../src/runtime/process-memory.ts'
import { DEFAULT_SCHEDULER_LIMITS, Scheduler, type SchedulerLimits } from '../../src/runtime/scheduler.ts'
import type { ThreadLauncher } from '../../src/runtime/threads.ts'
import { startServer } from '../../src/server.ts'
import type { RunningServer } from '../../src/serving/running-server.ts'

class VirtualNetwork implements Network {
  accept: (connection: NetworkConnection) => void = () => {}

  listen(
    options: ListenOptions,
    accept: (connection: NetworkConnection) => void,
    ready: (error: Error | null, port: number) => void,
  ): Listener {
    this.accept = accept
    queueMicrotask(() => ready(null, options.port))
    return { port: options.port, close: (done) => done() }
  }

  connect(options: ConnectOptions): ConnectionAttempt {
    throw new Error(`a server alone connects to nobody, also not to ${options.host}:${options.port}`)
  }
}

export interface VirtualReply {
  readonly xid: number
  readonly zxid: number
  readonly err: number
}

/** The client's end of a connection. */
export class VirtualClient implements NetworkConnection {
  readonly remoteAddress: string
  readonly remotePort: number
  handler: ConnectionHandler = { onData() {}, onDrain() {}, onEnd() {}, onClose() {} }
  /** False while the server has paused this connection. */
  isRead = true
  isClosed = false
  /** While this is true, the server's writes complete at once. */
  isReading = true
  readonly #received: Uint8Array[] = []
  #isDrainOwed = false
  #waiting: Uint8Array[] = []

  constructor(address: string, port: number) {
    this.remoteAddress = address
    this.remotePort = port
  }

  write(bytes: Uint8Array, length: number): boolean {
    this.#received.push(bytes.slice(0, length))
    if (!this.isReading) this.#isDrainOwed = true
    return this.isReading
  }

  pause(): void {
    this.isRead = false
  }

  resume(): void {
    this.isRead = true
    for (const bytes of this.#waiting.splice(0)) this.deliver(bytes)
  }

  end(): void {
    this.#close()
  }

  destroy(): void {
    this.#close()
  }

  #close(): void {
    if (this.isClosed) return
    this.isClosed = true
    this.handler.onClose(null)
  }

  /** Simulates a lost connection. */
  cut(): void {
    this.#close()
  }

  /** The client reads the pending output, and keeps reading. */
  startReading(): void {
    this.isReading = true
    if (!this.#isDrainOwed) return
    this.#isDrainOwed = false
    this.handler.onDrain()
  }

  /** Sends frames in one chunk. */
  send(...payloads: readonly Uint8Array[]): void {
    const out = new ByteWriter(64)
    for (const payload of payloads) {
      out.writeInt(payload.length)
      out.writeBytes(payload)
    }
    this.deliver(out.toBytes())
  }

  /** Sends raw bytes. */
  deliver(bytes: Uint8Array): void {
    if (this.isClosed) return
    if (this.isRead) this.handler.onData(bytes, new DataView(bytes.buffer, bytes.byteOffset, bytes.length), bytes.length)
    else this.#waiting.push(bytes)
  }

  /** Requests a new session, or resumes the given one. `requests` are sent in the same chunk. */
  connect(timeoutMs: number, sessionId = 0n, ...requests: readonly Uint8Array[]): void {
    this.send(connectRequest(sessionId, timeoutMs), ...requests)
  }

  /** The id of the session that the server gave or confirmed, 0 if it refused; null if it has not answered. */
  takeSessionId(): bigint | null {
    const bytes = this.takeBytes()
    if (bytes.length === 0) return null
    const length = new DataView(bytes.buffer).getInt32(0)
    if (bytes.length > 4 + length) this.#received.push(bytes.slice(4 + length))
    return new DataView(bytes.buffer).getBigInt64(12)
  }

  /** Returns all bytes received since the last call. */
  takeBytes(): Uint8Array {
    const bytes = new Uint8Array(Buffer.concat(this.#received))
    this.#received.length = 0
    return bytes
  }

  takeText(): string {
    return new TextDecoder().decode(this.takeBytes())
  }

  /** The headers of the replies that came since the last call. */
  takeReplies(): VirtualReply[] {
    const bytes = this.takeBytes()
    const reader = new ByteReader(bytes)
    const replies: VirtualReply[] = []
    while (reader.remaining() > 0) {
      const length = reader.readInt()
      const end = reader.position + length
      replies.push({ xid: reader.readInt(), zxid: reader.readNumber(), err: reader.readInt() })
      reader.position = end
    }
    return replies
  }
}

export class VirtualServer {
  readonly time: ManualTime = new ManualTime()
  readonly disk: MemoryDisk
  readonly logger: RecordingLogger = new RecordingLogger()
  readonly #network = new VirtualNetwork()
  #running: RunningServer | null = null
  #nextPort = 40_000
  /** The error with which the server has ended, null after a clean stop. */
  ending: Error | null | 'running' = 'running'
  /** While this is true, disk syncs do not complete. */
  isDiskHeld = false
  /** With `ioThreads=1`: called after the I/O thread has handled a message of the main thread, and before the next one. */
  afterThreadMessage: () => void = () => {}

  private constructor(disk: MemoryDisk) {
    this.disk = disk
  }

  static startOn(disk: MemoryDisk, settings: Readonly<Record<string, string | number>>): Promise<VirtualServer> {
    return VirtualServer.start(settings, 0, undefined, undefined, DEFAULT_SCHEDULER_LIMITS, disk)
  }

  /** `settings` are as in zoo.cfg. Every random number is `chance`. */
  static async start(
    settings: Readonly<Record<string, string | number>>,
    chance = 0,
    fanOut?: FanOut,
    memory?: MemoryMeter,
    limits: SchedulerLimits = DEFAULT_SCHEDULER_LIMITS,
    files: MemoryDisk = new MemoryDisk(),
  ): Promise<VirtualServer> {
    const server = new VirtualServer(files)
    const { time, disk, logger } = server
    const file = {
      clientPort: 2181,
      dataDir: '/data',
      tickTime: 1000,
      preAllocSize: 64,
      '4lw.commands.whitelist': '*',
      ...settings,
    }
    const properties = new Map(Object.entries(file).map(([key, value]) => [key, String(value)]))
    const config = configFromProperties(properties, { disk, logger, workingDirectory: '/', properties: new Map() })
    const runtime = {
      clock: time,
      timers: time,
      disk,
      network: server.#network,
      random: new FixedRandom(chance),
      ...(fanOut && { fanOut }),
      ...(memory && { memory }),
      ...('ioThreads' in settings && { clientThreads: async () => server.#launcher() }),
    }
    Scheduler.of(runtime, limits)
    server.#running = await startServer(config, { runtime, logger })
    void server.#running.closed.then((error) => {
      server.ending = error
    })
    return server
  }

  /** A server that divides work on more than eight nodes into slices. */
  static startSliced(settings: Readonly<Record<string, string | number>> = {}): Promise<VirtualServer> {
    return VirtualServer.start(settings, 0, undefined, undefined, { ...DEFAULT_SCHEDULER_LIMITS, sliceNodes: 8 })
  }

  /**
   * Runs the I/O thread's code in this thread. A batch is delivered in the next turn. Other messages are delivered at once,
   * because no turns run while the server starts or stops.
   */
  #launcher(): ThreadLauncher {
    const { time } = this
    const engine = { nowMs: () => time.monotonicMs(), collectSoon: () => {} }
    const launch: ThreadLauncher['launch'] = (_program, data, receive) => {
      const inbox: ToIoThreadMessage[] = []
      const front = new IoThread({
        ...(data as IoThreadData),
        engine,
        network: this.#network,
        timers: time,
        scheduler: Scheduler.of({ clock: time, timers: time }),
        toMain: {
          post: (message) =>
            message.kind === 'batch' ? time.soon(() => receive(message)) : queueMicrotask(() => receive(message)),
        },
        nextMessage: () => inbox.shift() ?? null,
      })
      const takeOne = (): void => {
        const message = inbox.shift()
        if (message !== undefined) front.receive(message)
        this.afterThreadMessage()
      }
      const takeAll = (): void => {
        while (inbox.length > 0) takeOne()
      }
      return {
        post(message): void {
          inbox.push(message as ToIoThreadMessage)
          if (inbox.at(-1)?.kind === 'listen' || inbox.at(-1)?.kind === 'close') queueMicrotask(takeAll)
          else time.soon(takeOne)
        },
        stop: () => front.stop(),
      }
    }
    return { engine, launch }
  }

  /** Runs everything that can happen without advancing the time. */
  settle(): void {
    do {
      if (!this.isDiskHeld) this.disk.completeSyncs()
    } while (this.time.runSoon())
  }

  /** One turn of the event loop. */
  turn(): void {
    this.disk.completeSyncs()
    this.time.runSoon()
  }

  advance(durationMs: number): void {
    this.time.advance(durationMs)
    this.settle()
  }

  /** A connection on which nothing has been sent. */
  open(address = '127.0.0.1'): VirtualClient {
    const client = new VirtualClient(address, this.#nextPort++)
    this.#network.accept(client)
    return client
  }

  /** A client with a session. Its connect response has been consumed. */
  connect(timeoutMs = 10_000): VirtualClient {
    const client = this.open()
    client.connect(timeoutMs)
    this.settle()
    client.takeBytes()
    return client
  }

  /** The answer to a four-letter word. */
  ask(word: string): string {
    const client = this.open()
    client.deliver(new TextEncoder().encode(word))
    this.settle()
    return client.takeText()
  }

  /** A metric of `mntr`. */
  metric(name: string): number {
    const value = new RegExp(`^zk_${name}\t(.*)$`, 'm').exec(this.ask('mntr'))?.[1]
    if (value === undefined) throw new Error(`there is no metric ${name}`)
    return Number(value)
  }

  async stop(): Promise<void> {
    this.isDiskHeld = false
    const stopped = this.#running?.stop()
    this.settle()
    await stopped
  }
}

export function connectRequest(sessionId: bigint, timeoutMs: number): Uint8Array {
  const password = new Uint8Array(SESSION_PASSWORD_LENGTH)
  if (sessionId !== 0n) writeSessionPassword(sessionId, password)
  return rawConnectRequest({ sessionId, timeoutMs, password })
}

/** Builds a create request. Like the following builders, it takes the xid first. */
export function createRequest(xid: number, path: string, data: Uint8Array | null = null, flags = 0): Uint8Array {
  return requestPayload(xid, Op.create, (out) => writeCreate(out, path, data, openAcl, flags))
}

/** For tests of the limits behind the budget for writes. A server reaches those once its budget has grown. */
export function liftWriteBudget(): void {
  const room = vi.spyOn(WriteBudget.prototype, 'available', 'get').mockReturnValue(2 ** 30)
  onTestFinished(() => room.mockRestore())
}

export function setDataRequest(xid: number, path: string, data: Uint8Array | null = null): Uint8Array {
  return requestPayload(xid, Op.setData, (out) => writeSetDataRequest(out, { path, data, version: -1 }))
}

export function existsRequest(xid: number, path: string): Uint8Array {
  return readRequest(xid, Op.exists, path)
}

export function readRequest(xid: number, op: number, path: string, isWatched = false): Uint8Array {
  return requestPayload(xid, op, (out) => {
    out.writeString(path)
    out.writeBoolean(isWatched)
  })
}

export function syncRequest(xid: number, path: string): Uint8Array {
  return requestPayload(xid, Op.sync, (out) => out.writeString(path))
}

export function bareRequest(xid: number, op: number): Uint8Array {
  return requestPayload(xid, op)
}
