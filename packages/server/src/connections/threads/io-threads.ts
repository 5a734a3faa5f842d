// The main thread's side of the I/O threads. To the rest of the server they are an ordinary `Network`: its connections deliver
// the requests that the threads do not answer themselves, and accept replies and events.

import { type Database, type MemoryLayoutChange, NodeField } from '@tskeeper/core'
import type { Logger } from '@tskeeper/protocol/basics'
import { utf8Read } from '@tskeeper/protocol/server'
import type { ServerConfig } from '../../config/server-config.ts'
import type {
  ConnectionAttempt,
  ConnectionHandler,
  ConnectOptions,
  Listener,
  ListenOptions,
  Network,
  NetworkConnection,
} from '../../runtime/network.ts'
import type { Clock, Runtime, TimerHandle, Timers } from '../../runtime/runtime.ts'
import { Scheduler } from '../../runtime/scheduler.ts'
import type { Thread, ThreadLauncher } from '../../runtime/threads.ts'
import type { HandshakeGate, SecureNetwork, TlsOptions, TlsRuntime } from '../../runtime/tls.ts'
import type { ServerMetrics } from '../../telemetry/metrics/server-metrics.ts'
import type { PathSampleSink } from '../../telemetry/top/path-sampler.ts'
import { IoConnectionProxy } from './io-connection-proxy.ts'
import type { IoThreadData, IoThreadSettings } from './io-thread.ts'
import { RecordBatchWriter, readRecordBatch, returnBatchBuffer } from './record-batches.ts'
import { SharedListeners } from './shared-listeners.ts'
import { SharedMemoryGcTrigger } from './shared-memory-gc.ts'
import {
  decodeConnectionOpened,
  decodeHandshakeResult,
  type FromIoThreadMessage,
  type ListenCommand,
  type ToIoThreadMessage,
  ToMainRecordKind,
  ToThreadRecordKind,
} from './thread-messages.ts'
import { addThreadReadMetrics } from './thread-read-metrics.ts'
import { newTreeSeqlockMemory, TreeSeqlock } from './tree-seqlock.ts'

/** How long connections may take to close after the server has stopped. */
const CLOSE_WAIT_MS = 2000

export interface IoThreadsDeps {
  readonly config: IoThreadSettings
  readonly launcher: ThreadLauncher
  readonly program: URL
  readonly count: number
  /** The main thread's own network. */
  readonly network: Network
  readonly tls: TlsRuntime
  readonly clock: Clock
  readonly timers: Timers
  /** See `IoThreadData`. */
  readonly reportIntervalMs: number
  /** Receives a thread's encoded `ThreadReadMetrics`, which begin at `start`. */
  readonly onTotals: (records: Uint8Array, start: number) => void
}

/** The main thread's state for one I/O thread. */
interface ThreadState {
  readonly thread: Thread
  readonly connections: Map<number, IoConnectionProxy>
  readonly records: RecordBatchWriter
  structure: MemoryLayoutChange[]
  /** The timer that terminates the thread; set when the server stops. */
  stopTimer: TimerHandle | null
  /** One callback for each `REPORTED` message still expected from the thread, oldest first. */
  readonly onReported: (() => void)[]
}

export class IoThreads implements Network {
  private readonly deps: IoThreadsDeps
  private readonly threads: readonly ThreadState[]
  private readonly version: TreeSeqlock
  private readonly listeners: SharedListeners
  private readonly garbage: SharedMemoryGcTrigger
  /**
   * Converts a time on the main thread's clock to the I/O threads' clock. The threads' clock is read first, so a pause between
   * the two readings makes the result earlier. A converted lease can therefore end too early, but never too late.
   */
  private readonly toThreadTime = (mainMs: number): number =>
    this.deps.launcher.engine.nowMs() + (mainMs - this.deps.clock.monotonicMs())
  private readonly batchBytesMax: number
  private hasServed = false
  private isPosting = false
  /** Null while the threads have no tree to read. */
  private database: Database | null = null
  private gate: HandshakeGate | null = null
  private sampleSink: PathSampleSink | null = null

  constructor(deps: IoThreadsDeps) {
    this.deps = deps
    this.batchBytesMax = Scheduler.of(deps).limits.threadBatchBytes
    const version = newTreeSeqlockMemory()
    this.version = new TreeSeqlock(version)
    const { engine } = deps.launcher
    this.garbage = new SharedMemoryGcTrigger(engine.collectSoon)
    this.listeners = new SharedListeners(deps.network, deps.count, (message) => this.broadcast(message))
    const { juteMaxBuffer, hasKeeperExtensions, maxGetChildrenResponseCacheSize } = deps.config
    const { reportIntervalMs } = deps
    const data: IoThreadData = { version, juteMaxBuffer, hasKeeperExtensions, maxGetChildrenResponseCacheSize, reportIntervalMs }
    this.threads = Array.from({ length: deps.count }, () => {
      const thread: ThreadState = {
        thread: deps.launcher.launch(deps.program, data, (message) => this.receive(thread, message as FromIoThreadMessage)),
        connections: new Map(),
        records: new RecordBatchWriter(),
        structure: [],
        stopTimer: null,
        onReported: [],
      }
      return thread
    })
  }

  // --- the tree --------------------------------------------------------------------------------

  /** Lets the threads answer reads from this database. */
  serve(database: Database): void {
    if (database === this.database) return
    this.stopServing()
    this.database = database
    this.broadcast({ kind: 'tree', seed: database.options.hashSeed })
    // Report the previous tree as garbage only now, because the I/O threads still referenced it.
    if (this.hasServed) this.garbage.treeDropped()
    this.hasServed = true
    database.tree.share((change) => {
      for (const each of this.threads) each.structure.push(change)
      this.garbage.record(change)
    })
    this.endChange()
  }

  /** Stops the threads from answering reads. */
  stopServing(): void {
    this.version.begin()
    if (this.database === null) return
    this.database.tree.share(null)
    this.database = null
    for (const { connections } of this.threads) for (const connection of connections.values()) connection.stopReads()
    // Send the pending memory pages and ACL grants of this tree now, so that they do not arrive after the next tree.
    this.postAll()
    this.broadcast({ kind: 'no-tree' })
  }

  /** Call before changing the tree. */
  beginChange(): void {
    this.version.begin()
  }

  /** Call after changing the tree. The threads resume reading unless a transaction or its events are still incomplete. */
  endChange(): void {
    if (this.database === null) return
    this.postAll()
    if (this.database.isSettled) this.version.end(this.database.lastZxid)
  }

  /**
   * Sends samples of the threads' reads to `sink`, or stops sampling if `sink` is null. Resolves when the threads have reported all earlier
   * reads. Do not call again before then.
   */
  async samplePaths(sink: PathSampleSink | null): Promise<void> {
    this.sampleSink = sink ?? this.sampleSink
    await new Promise<void>((resolve) => this.requestReports({ kind: 'sampling', isOn: sink !== null }, resolve))
    this.sampleSink = sink
  }

  /** Calls `done` when the threads have reported all reads that they have answered so far. */
  afterReports(done: () => void): void {
    this.requestReports({ kind: 'report' }, done)
  }

  private requestReports(message: ToIoThreadMessage, done: () => void): void {
    let missingCount = this.threads.length
    const reported = (): void => {
      if (--missingCount === 0) done()
    }
    for (const { onReported } of this.threads) onReported.push(reported)
    this.broadcast(message)
  }

  // --- connections -----------------------------------------------------------------------------

  listen(
    options: ListenOptions,
    accept: (connection: NetworkConnection) => void,
    ready: (error: Error | null, port: number) => void,
    encryption: ListenCommand['encryption'] = 'never',
  ): Listener {
    return this.listeners.listen(options, accept, ready, encryption)
  }

  /** Returns a network whose accepted connections the I/O threads encrypt. See `TlsRuntime`. */
  async secure(options: TlsOptions, gate: HandshakeGate): Promise<SecureNetwork> {
    // The main thread creates a TLS network too. It reports invalid options at once, and opens the outgoing connections.
    const secureNetwork = await this.deps.tls.secure(options, gate)
    this.gate = gate
    this.broadcast({ kind: 'tls', options })
    return {
      listen: (address, accept, ready) => this.listen(address, accept, ready, 'always'),
      connect: (address, handler, ready) => secureNetwork.connect(address, handler, ready),
      unified: {
        listen: (address, accept, ready) => this.listen(address, accept, ready, 'unified'),
        connect: (address, handler, ready) => secureNetwork.connect(address, handler, ready),
      },
      renew: (changed) => {
        secureNetwork.renew(changed)
        this.broadcast({ kind: 'tls', options: changed })
      },
    }
  }

  connect(
    options: ConnectOptions,
    handler: ConnectionHandler,
    ready: (error: Error | null, connection: NetworkConnection | null) => void,
  ): ConnectionAttempt {
    return this.deps.network.connect(options, handler, ready)
  }

  private receive(from: ThreadState, message: FromIoThreadMessage): void {
    if (message.kind === 'batch') this.takeBatch(from, message.records)
    else if (message.kind === 'spare') from.records.reuse(message)
    else if (message.kind === 'closed') this.listeners.closed()
    else this.listeners.answered(message.listener, message.port, message.error)
  }

  private takeBatch(from: ThreadState, records: Uint8Array): void {
    readRecordBatch(records, (id, kind, start, end, batch) => {
      if (kind === ToMainRecordKind.REQUEST_HANDSHAKE)
        void this.decideHandshake(from, id, decodeHandshakeResult(records, start).address)
      else if (kind === ToMainRecordKind.HANDSHAKE) this.handshakeEnded(records, start)
      else if (kind === ToMainRecordKind.TOTALS) this.deps.onTotals(records, start)
      else if (kind === ToMainRecordKind.SAMPLE) this.sampleSink?.(utf8Read(records, start, end), id, 0)
      else if (kind === ToMainRecordKind.REPORTED) from.onReported.shift()?.()
      else if (kind === ToMainRecordKind.OPENED) this.open(from, id, records, start)
      else if (kind === ToMainRecordKind.REQUEST_GRANT) this.grant(from.connections.get(id), batch.view, start, end)
      else from.connections.get(id)?.take(kind, batch, start, end)
      if (kind === ToMainRecordKind.CLOSED) from.connections.delete(id)
    })
    returnBatchBuffer(records, from.thread)
    this.endIfIdle(from)
  }

  /**
   * Lets the I/O thread answer this client's reads of nodes with this node's ACL, if that ACL allows them. Looks the node up by path,
   * because its ACL may have changed since the request.
   */
  private grant(connection: IoConnectionProxy | undefined, path: DataView, start: number, end: number): void {
    if (this.database === null) return
    const { tree } = this.database
    const node = tree.find(path, start, end - start)
    if (node !== 0) connection?.grant(tree.nodes.getInt(node, NodeField.ACL_ID))
  }

  private async decideHandshake(from: ThreadState, queryId: number, address: string): Promise<void> {
    const isAllowed = await this.gate?.begin(address)
    from.records.add(queryId, isAllowed === true ? ToThreadRecordKind.ALLOW_HANDSHAKE : ToThreadRecordKind.REFUSE_HANDSHAKE)
    this.postSoon(from)
  }

  private handshakeEnded(records: Uint8Array, start: number): void {
    const { address, error } = decodeHandshakeResult(records, start)
    this.gate?.end(address, error)
  }

  private open(from: ThreadState, id: number, records: Uint8Array, start: number): void {
    const opened = decodeConnectionOpened(records, start)
    const connection = new IoConnectionProxy(
      id,
      opened,
      from.records,
      this.deps.timers,
      () => this.postSoon(from),
      this.toThreadTime,
    )
    from.connections.set(id, connection)
    this.listeners.accept(opened.listener, connection)
  }

  private broadcast(message: ToIoThreadMessage): void {
    for (const { thread } of this.threads) thread.post(message)
  }

  /** Sends the records of one turn as a single message, unless the batch grows large. */
  private postSoon(changed: ThreadState): void {
    if (changed.records.byteCount > this.batchBytesMax) postBatch(changed)
    if (this.isPosting) return
    this.isPosting = true
    this.deps.timers.soon(() => {
      this.isPosting = false
      this.postAll()
    })
  }

  private postAll(): void {
    for (const each of this.threads) if (!each.records.isEmpty || each.structure.length > 0) postBatch(each)
  }

  /** Call after ending all connections. Each thread is terminated when its connections have closed, or after `CLOSE_WAIT_MS`. */
  stop(): void {
    this.stopServing()
    for (const each of this.threads) {
      each.stopTimer ??= this.deps.timers.after(CLOSE_WAIT_MS, () => each.thread.stop())
      this.endIfIdle(each)
    }
  }

  private endIfIdle({ thread, connections, stopTimer }: ThreadState): void {
    if (stopTimer === null || connections.size > 0) return
    stopTimer.cancel()
    thread.stop()
  }
}

function postBatch(to: ThreadState): void {
  const records = to.records.take()
  const message: ToIoThreadMessage = { kind: 'batch', structure: to.structure, records }
  to.structure = []
  to.thread.post(message, [records.buffer])
}

/** The statistics lag by up to this time. Each report costs the main thread a microsecond per busy client. */
const REPORT_INTERVAL_MAX_MS = 500

function threadProgram(): URL {
  return new URL(import.meta.url.endsWith('.ts') ? './io-thread-main.ts' : './io-thread-main.js', import.meta.url)
}

/** Returns the launcher of I/O threads. Warns and returns null if the runtime does not support them. */
export async function threadLauncherOf(config: ServerConfig, runtime: Runtime, logger: Logger): Promise<ThreadLauncher | null> {
  const launcher = (await runtime.clientThreads?.(threadProgram())) ?? null
  if (launcher === null)
    logger.warn(
      `ioThreads=${config.ioThreads} has no effect: it needs Linux, Node, the permission to start workers, and the installed package instead of a single file`,
    )
  return launcher
}

/** Starts the configured I/O threads; null if the runtime does not support them. */
export async function openIoThreads(
  config: ServerConfig,
  runtime: Runtime,
  logger: Logger,
  metrics: ServerMetrics,
): Promise<IoThreads | null> {
  const launcher = await threadLauncherOf(config, runtime, logger)
  if (launcher === null) return null
  const count = config.ioThreads ?? 0
  logger.info(`${count} threads have the client connections`)
  const { network, clock, timers } = runtime
  const tls = runtime.tls ?? { secure: () => Promise.reject(new Error('this runtime has no TLS')) }
  return new IoThreads({
    ...{ config, launcher, program: threadProgram(), count, network, tls, clock, timers },
    onTotals: (records, start) => addThreadReadMetrics(records, start, metrics),
    // Reports must be frequent enough to renew a session's lease, which lasts a third of the session timeout.
    reportIntervalMs: Math.min(REPORT_INTERVAL_MAX_MS, config.minSessionTimeoutMs / 8),
  })
}
