// The view of a running server for the four-letter words and the admin server. Values are read from the live objects on each
// request.

import { bracketedHost, isNeverUsedTree, type SequenceCounter, type SessionTracker, type Watcher } from '@tskeeper/core'
import { DISK_HANG_THRESHOLD_MS } from '@tskeeper/storage/disk/disk'
import { type DiskJob } from '@tskeeper/storage/disk/disk-job'
import { DiskQueue } from '@tskeeper/storage/disk/disk-queue'
import { isDiskHung } from '@tskeeper/storage/disk/free-bytes'
import { generateUrlSafeSecret } from '../admin/console/console-access.ts'
import { confOutput, ensembleConfOutput } from '../config/conf-output.ts'
import { FourLetterWordWhitelist } from '../config/four-letter-word-whitelist.ts'
import { ClientConnection } from '../connections/listener/client-connection.ts'
import type { ClientListener } from '../connections/listener/client-listener.ts'
import type { ServerContext } from '../context/server-context.ts'
import type { Replica } from '../persistence/replica.ts'
import { findUnprotectedSystemNodes } from '../persistence/system-node-acls.ts'
import { countOpenFiles, describeEnvironment, type EnvironmentView, readOpenFilesMax } from '../runtime/node/system-info.ts'
import type { MemoryReading } from '../runtime/process-memory.ts'
import type {
  AdminPlace,
  ConnectionView,
  DigestRecord,
  EnsembleView,
  ExpiringConnection,
  ExpiryBucket,
  OutstandingRequestView,
  ServerMode,
  ServerView,
  ServingState,
  SessionExpiryView,
  SnapshotView,
  UnprotectedSystemNodes,
  WatchTotals,
} from '../status/server-view.ts'
import type { FutureZxidRefusal } from '../telemetry/future-zxid-refusals.ts'
import type { LeaderReadings, MetricReadings, NamespaceQuota, ServerHistory } from '../telemetry/metrics/metric-readings.ts'
import type { ServerMetrics } from '../telemetry/metrics/server-metrics.ts'
import type { OversizedChildList } from '../telemetry/oversized-child-lists.ts'
import type { ServingStack } from './serving-stack.ts'

/** How long an admin command waits for the scan of the retained history, and for its own file system calls. */
const HISTORY_WAIT_MS = 300
const FILES_WAIT_MS = 1200
const QUEUED_JOBS_MAX = 32

export interface LiveServerViewDeps extends ServerContext {
  readonly replica: Replica
  readonly listener: () => ClientListener
  readonly adminPort: () => number | null
}

/** The server's current role in its ensemble. */
export interface RoleView {
  readonly mode: ServerMode
  readonly peerState: string | null
  readonly observerMasterId: string | null
  readonly quorumSize: number | null
  readonly leader: LeaderReadings | null
  /** A learner knows the timeouts of the sessions, but not when they expire. */
  readonly isLearner: boolean
  /** Null for a standalone server. */
  readonly ensemble: EnsembleView | null
}

const STANDALONE: RoleView = {
  mode: 'standalone',
  peerState: null,
  observerMasterId: null,
  quorumSize: null,
  leader: null,
  isLearner: false,
  ensemble: null,
}

/** The wildcard address in a configuration. */
const ANY_ADDRESS = '0.0.0.0'
/** `dump` groups connections by their expiry time, in buckets of this length. */
const CONNECTION_BUCKET_MS = 10_000
/** The initial trace mask. Operators can read and change it for compatibility, but it has no effect. */
const TRACE_MASK_DEFAULT = 306n
/** Apache's server counts the root twice: as "" and as "/". */
const ROOT_ALIAS_COUNT = 1
/** The size of the second root path, "/". */
const ROOT_ALIAS_BYTES = 1

export class LiveServerView implements ServerView, MetricReadings {
  readonly whitelist: FourLetterWordWhitelist
  servingState: ServingState = 'not serving'
  role: RoleView = STANDALONE
  traceMask: bigint = TRACE_MASK_DEFAULT
  /** The connection whose four-letter word is being answered. */
  requester: ClientConnection | null = null
  private readonly deps: LiveServerViewDeps
  /** A separate queue for admin commands' reads, so that they do not wait behind syncs of the disk record and of snapshots. */
  private readonly reads = new DiskQueue()
  /** The objects that serve clients; null while the server serves none. */
  private stack: ServingStack | null = null
  /** The monotonic time at which the server began to serve. */
  private servingSinceMs = 0
  private readonly startedMs: number
  private madeInstanceId: string | null = null

  constructor(deps: LiveServerViewDeps) {
    this.deps = deps
    this.startedMs = this.monotonicMs()
    this.whitelist = new FourLetterWordWhitelist(deps.config.fourLetterWordWhitelist.join(','), deps.config.isReadOnlyModeEnabled)
  }

  serve(stack: ServingStack, state: ServingState): void {
    this.stack = stack
    this.servingState = state
    this.servingSinceMs = this.monotonicMs()
    if (state !== 'read-only') stack.handshake.logIfWaiting()
  }

  stopServing(): void {
    this.stack = null
    this.servingState = 'not serving'
  }

  get mode(): ServerMode {
    return this.role.mode
  }

  get peerState(): string | null {
    return this.role.peerState
  }

  get observerMasterId(): string | null {
    return this.role.observerMasterId
  }

  get quorumSize(): number | null {
    return this.role.quorumSize
  }

  get leader(): LeaderReadings | null {
    return this.role.leader
  }

  get metrics(): ServerMetrics {
    return this.deps.metrics
  }

  get readings(): MetricReadings {
    return this
  }

  get lastZxid(): number {
    return this.deps.replica.database.lastZxid
  }

  get clientPort(): number {
    return this.deps.config.clientPort === null ? -1 : this.deps.listener().port
  }

  get instanceId(): string {
    this.madeInstanceId ??= generateUrlSafeSecret(this.deps.runtime.random)
    return this.madeInstanceId
  }

  get adminEndpoint(): AdminPlace | null {
    const port = this.deps.adminPort()
    const { tls, commandUrl: path } = this.deps.config.admin
    if (port === null) return null
    return { port, schemes: tls === null ? ['http'] : tls.isPlainAccepted ? ['https', 'http'] : ['https'], path }
  }

  get secureClientPort(): number {
    return this.deps.listener().securePort
  }

  get areClientPortsOpen(): boolean {
    return this.deps.listener().isAccepting
  }

  get awaitsRestore(): boolean {
    return this.stack?.handshake.awaitsRestore ?? false
  }

  get isTreeUsed(): boolean {
    return this.stack !== null && !isNeverUsedTree(this.deps.replica.database)
  }

  get clientAddress(): string {
    const { clientPort, clientPortAddress } = this.deps.config
    return clientPort === null ? '' : `${bracketedHost(clientPortAddress || ANY_ADDRESS)}:${this.clientPort}`
  }

  get ensemble(): EnsembleView | null {
    return this.role.ensemble
  }

  get isArchive(): boolean {
    return this.deps.config.quorum.isArchive
  }

  get histories(): ServerHistory[] {
    const localHistory = this.deps.replica.history.read()
    const archives = (this.leader?.archives ?? []).map((archive) => ({ ...archive, isArchive: true }))
    return localHistory === null
      ? archives
      : [{ ...localHistory, id: this.ensemble?.serverId ?? 0, isArchive: this.isArchive }, ...archives]
  }

  get isServing(): boolean {
    return this.servingState !== 'not serving'
  }

  get sessionConnectionCount(): number {
    let count = 0
    for (let each = this.deps.listener().connections.oldest(); each !== null; each = each.nextInList)
      if (each.session !== null) count++
    return count
  }

  get aliveConnectionCount(): number {
    return this.deps.listener().connections.size
  }

  get outstandingRequestCount(): number {
    return this.stack?.service.outstanding ?? 0
  }

  get znodeCount(): number {
    return this.deps.replica.database.tree.nodeCount + ROOT_ALIAS_COUNT
  }

  get watchCount(): number {
    const { watches } = this.deps.replica.database
    return watches.dataCount + watches.childCount
  }

  get ephemeralCount(): number {
    return this.deps.replica.database.tree.ephemerals.nodeCount
  }

  get approximateDataSizeBytes(): number {
    return this.deps.replica.database.tree.dataBytes + ROOT_ALIAS_BYTES
  }

  get globalSessionCount(): number {
    return this.deps.replica.database.sessions.size
  }

  get localSessionCount(): number {
    return this.stack?.local?.tracker.size ?? 0
  }

  get runningMs(): number {
    return this.monotonicMs() - this.startedMs
  }

  get uptimeMs(): number {
    return this.monotonicMs() - this.servingSinceMs
  }

  get openFileDescriptorCount(): number | null {
    return countOpenFiles()
  }

  get maxFileDescriptorCount(): number | null {
    return readOpenFilesMax()
  }

  *freeDiskBytes(): Generator<readonly [string, number]> {
    const { config, runtime, replica } = this.deps
    const directories =
      config.dataLogDir === config.dataDir ? { data: config.dataDir } : { data: config.dataDir, log: config.dataLogDir }
    for (const [key, directory] of Object.entries(directories)) {
      const freeBytes = replica.integrityMonitor.usage[key as 'data' | 'log'].free.refresh()
      // An in-memory disk may report Infinity.
      if (typeof freeBytes === 'number' && !isDiskHung(runtime.disk, directory))
        yield [key, Math.min(freeBytes, Number.MAX_SAFE_INTEGER)]
    }
  }

  get diskPendingMs(): number {
    return Math.floor(this.deps.runtime.disk.pending?.[0]?.durationMs ?? 0)
  }

  get memory(): MemoryReading | null {
    const { config, runtime } = this.deps
    return runtime.memory?.read(config.memoryLimitBytes > 0 ? config.memoryLimitBytes : null) ?? null
  }

  highSequenceCounters(): SequenceCounter[] {
    return this.deps.replica.database.tree.sequences.high()
  }

  refusedZxid(): FutureZxidRefusal | null {
    return this.stack?.handshake.refusedZxids.current(this.monotonicMs()) ?? null
  }

  oversizedLists(): OversizedChildList[] {
    return this.deps.metrics.requests.oversizedLists.current(this.deps.replica.database)
  }

  *quotas(): Generator<NamespaceQuota> {
    for (const { path, limits, usage } of this.deps.replica.database.tree.quotas.all()) {
      yield {
        namespace: path.split('/')[1] ?? '',
        countLimit: limits.countHardLimit > -1 ? limits.countHardLimit : limits.count,
        bytesLimit: limits.byteHardLimit > -1 ? limits.byteHardLimit : limits.bytes,
        countUsage: usage.count,
        bytesUsage: usage.bytes,
      }
    }
  }

  openSystemNodes(): UnprotectedSystemNodes {
    return findUnprotectedSystemNodes(this.deps.replica.database)
  }

  resetConnectionStats(): void {
    for (const connection of this.deps.listener().connections) connection.statistics.reset()
  }

  /** Closes evenly spaced connections, for example every third, so that old and new clients are affected alike. */
  shedConnections(percentage: number): number {
    let shed = 0
    let share = 50
    for (const connection of this.deps.listener().connections) {
      share += percentage
      if (share < 100) continue
      share -= 100
      connection.end()
      shed++
    }
    return shed
  }

  configurationText(): string {
    const { config } = this.deps
    const info = {
      clientPort: this.clientPort,
      secureClientPort: this.secureClientPort,
      dataDirSize: this.dataDirectorySizeBytes(),
      dataLogSize: this.logDirectorySizeBytes(),
    }
    const { ensemble } = this.role
    return ensemble === null ? confOutput(config, info) : ensembleConfOutput(config, info, ensemble.membership)
  }

  dataDirectorySizeBytes(): number {
    return this.deps.replica.integrityMonitor.usage.data.size.read()
  }

  logDirectorySizeBytes(): number {
    return this.deps.replica.integrityMonitor.usage.log.size.read()
  }

  private within<T>(limitMs: number, promise: Promise<T>): Promise<T | null> {
    return new Promise((resolve, reject) => {
      const timer = this.deps.runtime.timers.after(limitMs, () => resolve(null))
      promise.finally(() => timer.cancel()).then(resolve, reject)
    })
  }

  async awaitLogs(): Promise<void> {
    await this.within(DISK_HANG_THRESHOLD_MS, new Promise((resolve) => this.deps.replica.log.whenSynced(resolve)))
  }

  async inspectFiles<T>(job: DiskJob<T>): Promise<T | null> {
    const { replica } = this.deps
    replica.history.read()
    await this.within(HISTORY_WAIT_MS, replica.history.searched)
    return this.reads.size >= QUEUED_JOBS_MAX ? null : this.within(FILES_WAIT_MS, this.reads.promise(job))
  }

  lastSnapshot(): SnapshotView | null {
    return this.deps.replica.integrityMonitor.snapshot
  }

  environment(): EnvironmentView {
    return describeEnvironment()
  }

  connections(): Iterable<ConnectionView | null> {
    // Copy the list, because it changes while the answer is sent in slices.
    return this.connectionViews([...this.deps.listener().connections], this.requester)
  }

  private *connectionViews(
    connections: readonly ClientConnection[],
    requester: ClientConnection | null,
  ): Generator<ConnectionView | null> {
    for (const connection of connections) yield connection.isOpen ? this.connectionView(connection, requester) : null
  }

  private connectionView(connection: ClientConnection, requester: ClientConnection | null): ConnectionView {
    const { statistics, session, socket } = connection
    const isAnswered = statistics.latencyCount > 0
    return {
      remoteAddress: socket.remoteAddress,
      remotePort: socket.remotePort,
      isEncrypted: socket.encryption !== undefined,
      interestOps: connection === requester ? 0 : connection.interestOps,
      outstandingCount: connection.queue.size,
      packetsReceived: statistics.received,
      packetsSent: statistics.sent,
      session:
        session === null
          ? null
          : {
              id: session.id,
              timeoutMs: session.timeoutMs,
              establishedAtMs: statistics.establishedMs,
              lastOpcode: isAnswered ? statistics.lastOp : null,
              lastCxid: statistics.lastCxid,
              lastZxid: statistics.lastZxid,
              lastResponseMs: statistics.lastResponseMs,
              lastLatencyMs: statistics.lastLatencyMs,
              minLatencyMs: statistics.minLatencyMs,
              averageLatencyMs: isAnswered ? statistics.latencySumMs / statistics.latencyCount : 0,
              maxLatencyMs: statistics.maxLatencyMs,
            },
    }
  }

  sessionExpiry(): SessionExpiryView {
    const { stack } = this
    const local = stack === null || stack.local === null ? null : bucketsOf(stack.local.tracker)
    if (this.role.isLearner) {
      const sessions = [...this.deps.replica.database.sessions]
      return { kind: 'learner', global: sessions.map(([id, timeoutMs]) => ({ id, timeoutMs })), local }
    }
    return { kind: 'tracker', global: stack === null ? [] : bucketsOf(stack.tracker), local }
  }

  connectionExpiry(): readonly ExpiryBucket<ExpiringConnection>[] {
    const { config } = this.deps
    const buckets = new Map<number, ExpiringConnection[]>()
    for (const connection of this.deps.listener().connections) {
      const { socket, session } = connection
      const silentUntilMs = connection.silentFromMs + (session?.timeoutMs ?? config.sessionlessConnectionTimeoutMs)
      const expiresAtMs = (Math.floor(silentUntilMs / CONNECTION_BUCKET_MS) + 1) * CONNECTION_BUCKET_MS
      const member = { remoteAddress: socket.remoteAddress, remotePort: socket.remotePort, sessionId: session?.id ?? 0n }
      const bucket = buckets.get(expiresAtMs)
      if (bucket === undefined) buckets.set(expiresAtMs, [member])
      else bucket.push(member)
    }
    return [...buckets].sort(([left], [right]) => left - right).map(([expiresAtMs, members]) => ({ expiresAtMs, members }))
  }

  get ephemeralOwnerCount(): number {
    return this.deps.replica.database.tree.ephemerals.size
  }

  *ephemeralsBySession(): Generator<readonly [bigint, Iterable<string>]> {
    const { tree } = this.deps.replica.database
    for (const [owner, nodes] of tree.ephemerals) yield [owner, tree.paths(nodes)]
  }

  watchTotals(): WatchTotals {
    const { dataWatcherCount, dataPathCount, dataCount } = this.deps.replica.database.watches
    return { connectionCount: dataWatcherCount, pathCount: dataPathCount, watchCount: dataCount }
  }

  *watchesBySession(): Generator<readonly [bigint, Iterable<string | null>] | null> {
    for (const [watcher, paths] of this.deps.replica.database.watches.listing.dataWatchers()) {
      const id = sessionIdOf(watcher)
      yield id === null ? null : [id, paths]
    }
  }

  *watchesByPath(): Generator<readonly [string, Iterable<bigint | null>] | null> {
    for (const watched of this.deps.replica.database.watches.listing.dataWatches())
      yield watched === null ? null : [watched[0], sessionIdsOf(watched[1])]
  }

  presentDigests(): readonly DigestRecord[] {
    return this.deps.replica.database.presentDigests()
  }

  get isDigestDifferent(): boolean {
    return this.deps.replica.database.isDigestDifferent
  }

  digestHistory(): Iterable<DigestRecord> {
    return this.deps.replica.database.digestHistory
  }

  outstandingRequests(): Iterable<OutstandingRequestView> {
    return this.stack?.writes.outstanding() ?? []
  }

  nowMs(): number {
    return this.deps.runtime.clock.nowMs()
  }

  monotonicMs(): number {
    return this.deps.runtime.clock.monotonicMs()
  }
}

function sessionIdOf(watcher: Watcher): bigint | null {
  return watcher instanceof ClientConnection ? (watcher.session?.id ?? null) : null
}

function* sessionIdsOf(watchers: Iterable<Watcher>): Generator<bigint | null> {
  for (const watcher of watchers) yield sessionIdOf(watcher)
}

function bucketsOf(tracker: SessionTracker<ClientConnection>): ExpiryBucket<bigint>[] {
  return tracker.dueTimes().map(({ expiryMs, sessions }) => ({ expiresAtMs: expiryMs, members: sessions.map(({ id }) => id) }))
}
