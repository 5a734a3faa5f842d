// An I/O thread: it owns client sockets, answers reads from the shared tree, and carries out the main thread's messages.

import type { ByteArea, MemoryLayoutChange } from '@tskeeper/core'
import { utf8Bytes } from '@tskeeper/protocol/server'
import type { ServerConfig } from '../../config/server-config.ts'
import type { NetworkConnection } from '../../runtime/network.ts'
import type { Timers } from '../../runtime/runtime.ts'
import type { Scheduler } from '../../runtime/scheduler.ts'
import type { ThreadEngine } from '../../runtime/threads.ts'
import { PathSampler } from '../../telemetry/top/path-sampler.ts'
import { OutputBufferPool } from '../listener/output-buffer-pool.ts'
import { RequestTimeBudget } from '../request-time-budget.ts'
import { IoConnection, type IoConnectionDeps } from './io-connection.ts'
import { IoListeners, type IoListenersDeps } from './io-listeners.ts'
import { RecordBatchWriter, readRecordBatch, returnBatchBuffer } from './record-batches.ts'
import { SharedMemoryGcTrigger } from './shared-memory-gc.ts'
import { SharedTreeReader } from './shared-tree-reader.ts'
import { encodeConnectionOpened, type ToIoThreadMessage, ToMainRecordKind, ToThreadRecordKind } from './thread-messages.ts'
import { TreeSeqlockReader } from './tree-seqlock.ts'

/**
 * The bytes "aaaa" as an int. A length field of at least this value is treated as a four-letter word, even if `jute.maxbuffer` is
 * larger.
 */
const WORD_MIN = 0x61616161

export type IoThreadSettings = Pick<ServerConfig, 'juteMaxBuffer' | 'hasKeeperExtensions' | 'maxGetChildrenResponseCacheSize'>

/** The data that an I/O thread is started with. */
export interface IoThreadData extends IoThreadSettings {
  readonly version: SharedArrayBuffer
  /** How often the thread reports its answered reads. The main thread needs the reports to keep the sessions alive. */
  readonly reportIntervalMs: number
}

export interface IoThreadDeps extends IoThreadData, Pick<IoListenersDeps, 'network' | 'tls' | 'toMain'> {
  readonly timers: Timers
  readonly scheduler: Scheduler
  readonly engine: ThreadEngine
  /** Synchronously takes the next queued message of the main thread; null if there is none. */
  readonly nextMessage: () => ToIoThreadMessage | null
}

export class IoThread {
  private readonly deps: IoThreadDeps
  private readonly connectionDeps: IoConnectionDeps
  private readonly connections: Map<number, IoConnection> = new Map()
  private readonly listeners: IoListeners
  private readonly records = new RecordBatchWriter()
  private readonly reads: SharedTreeReader
  private readonly garbage: SharedMemoryGcTrigger
  private readonly unreported: IoConnection[] = []
  private lastId = 0
  private isPosting = false

  constructor(deps: IoThreadDeps) {
    this.deps = deps
    const version = new TreeSeqlockReader(deps.version)
    this.reads = new SharedTreeReader(
      version,
      () => this.catchUp(),
      deps.maxGetChildrenResponseCacheSize,
      deps.scheduler.limits.sliceNodes,
    )
    this.garbage = new SharedMemoryGcTrigger(deps.engine.collectSoon)
    this.listeners = new IoListeners({
      ...deps,
      notifyMain: (id, kind, bytes) => this.notifyMain(id, kind, bytes),
      accept: (listener, socket) => this.accept(listener, socket),
    })
    this.connectionDeps = {
      reads: this.reads,
      nowMs: deps.engine.nowMs,
      clock: deps.scheduler.clock,
      timeBudget: new RequestTimeBudget(deps.scheduler),
      buffers: new OutputBufferPool(),
      held: { bytes: 0 },
      garbage: this.garbage,
      toMain: this.records,
      frameLengthMax: Math.min(deps.juteMaxBuffer, WORD_MIN - 1),
      hasKeeperExtensions: deps.hasKeeperExtensions,
      changed: () => this.postSoon(),
      active: (connection) => this.reportSoon(connection),
      closed: (connection) => this.connections.delete(connection.id),
    }
  }

  /** Handles a message of the main thread. */
  receive(message: ToIoThreadMessage): void {
    if (message.kind === 'batch') this.takeBatch(message.structure, message.records)
    else if (message.kind === 'spare') this.records.reuse(message)
    else if (message.kind === 'tree') this.reads.replaceTree(message.seed)
    else if (message.kind === 'no-tree') this.dropTree()
    else if (message.kind === 'sampling') this.setSampling(message.isOn)
    else if (message.kind === 'report') this.reportOnRequest()
    else if (message.kind === 'tls') this.listeners.encrypt(message.options)
    else if (message.kind === 'listen') this.listeners.listen(message.order)
    else this.listeners.close(message.listener)
  }

  private setSampling(isOn: boolean): void {
    // A message for each sample would be expensive, so samples wait for the next report.
    const sink = (path: string, reads: number): void => this.records.add(reads, ToMainRecordKind.SAMPLE, utf8Bytes(path))
    this.reportOnRequest(() => {
      this.reads.pathSampler = isOn ? new PathSampler(sink) : null
    })
  }

  private reportOnRequest(prepare?: () => void): void {
    const report = (): void => {
      prepare?.()
      this.report()
      this.notifyMain(0, ToMainRecordKind.REPORTED)
    }
    // Handle waiting pings first, because the main thread expires the sessions that the report omits. Wait two turns: this turn's socket
    // poll may have preceded a pause of the process, and only the next poll is certain to follow the request.
    const { timers } = this.deps
    timers.soon(() => timers.soon(() => this.connectionDeps.timeBudget.afterQueued(report)))
  }

  private catchUp(): void {
    for (let message = this.deps.nextMessage(); message !== null; message = this.deps.nextMessage()) this.receive(message)
  }

  private takeBatch(structure: readonly MemoryLayoutChange[], records: Uint8Array): void {
    for (const change of structure) {
      this.reads.reader.adopt(change)
      this.garbage.record(change)
    }
    readRecordBatch(records, (id, kind, start, end, batch) => {
      if (kind === ToThreadRecordKind.ALLOW_HANDSHAKE || kind === ToThreadRecordKind.REFUSE_HANDSHAKE)
        this.listeners.handshakeDecided(id, kind === ToThreadRecordKind.ALLOW_HANDSHAKE)
      else this.carryOut(id, kind, batch, start, end)
    })
    returnBatchBuffer(records, this.deps.toMain)
  }

  private carryOut(id: number, kind: number, batch: ByteArea, start: number, end: number): void {
    const connection = this.connections.get(id)
    // The connection has closed, and the main thread does not know it yet.
    if (connection === undefined) return
    if (kind === ToThreadRecordKind.OUTPUT) connection.deliver(batch, start, end)
    else if (kind === ToThreadRecordKind.CONFIRM) connection.confirmOutput()
    else if (kind === ToThreadRecordKind.SERVE_READS) connection.permit.isGiven = true
    else if (kind === ToThreadRecordKind.HOLD_READS) connection.permit.isGiven = false
    else if (kind === ToThreadRecordKind.LEASE) connection.permit.leaseEndMs = batch.view.getFloat64(start)
    else if (kind === ToThreadRecordKind.GRANT) connection.permit.grant(batch.view.getInt32(start))
    else if (kind === ToThreadRecordKind.PAUSE || kind === ToThreadRecordKind.RESUME)
      connection.pause(kind === ToThreadRecordKind.PAUSE)
    else if (kind === ToThreadRecordKind.ACCOUNTED) connection.accounted()
    else if (kind === ToThreadRecordKind.INPUT_READ) connection.inputRead()
    else if (kind === ToThreadRecordKind.END) connection.end()
    else if (kind === ToThreadRecordKind.DESTROY) connection.destroy()
  }

  /** Releases the tree and revokes every connection's read permit, because the next tree has different watches and ACL ids. */
  private dropTree(): void {
    for (const { permit } of this.connections.values()) permit.revoke()
    this.reads.replaceTree(0)
    this.garbage.treeDropped()
  }

  private accept(listener: number, socket: NetworkConnection): void {
    // Wrap the connection id at 32 bits, its size in a record, and skip ids that are in use.
    do this.lastId = (this.lastId + 1) | 0
    while (this.connections.has(this.lastId))
    const id = this.lastId
    this.connections.set(id, new IoConnection(id, socket, this.connectionDeps))
    this.notifyMain(id, ToMainRecordKind.OPENED, encodeConnectionOpened(listener, socket))
  }

  /** Stops accepting, and closes all connections. */
  stop(): void {
    this.listeners.closeAll()
    for (const connection of this.connections.values()) connection.destroy()
  }

  private notifyMain(id: number, kind: number, bytes?: Uint8Array): void {
    this.records.add(id, kind, bytes)
    this.postSoon()
  }

  /** Sends the records of one turn as a single message, unless the batch grows large. */
  private postSoon(): void {
    if (this.records.byteCount > this.deps.scheduler.limits.threadBatchBytes) this.post()
    if (this.isPosting) return
    this.isPosting = true
    this.deps.timers.soon(() => {
      this.isPosting = false
      if (!this.records.isEmpty) this.post()
    })
  }

  private post(): void {
    const records = this.records.take()
    this.deps.toMain.post({ kind: 'batch', records }, [records.buffer])
  }

  private reportSoon(connection: IoConnection): void {
    if (this.unreported.length === 0) this.deps.timers.after(this.deps.reportIntervalMs, () => this.report())
    this.unreported.push(connection)
  }

  private report(): void {
    for (const connection of this.unreported) connection.reportReads()
    this.unreported.length = 0
    this.notifyMain(0, ToMainRecordKind.TOTALS, this.reads.totals.take())
  }
}
