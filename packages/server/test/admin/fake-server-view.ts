import { parseMembershipText } from '@tskeeper/core'
import { type DiskJob, runBlocking } from '@tskeeper/storage/disk/disk-job'
import { FourLetterWordWhitelist } from '../../src/config/four-letter-word-whitelist.ts'
import type { EnvironmentView } from '../../src/runtime/node/system-info.ts'
import type {
  ConnectionSessionView,
  ConnectionView,
  EnsembleView,
  ExpiringConnection,
  ExpiryBucket,
  ServerMode,
  ServerView,
  ServingState,
  SessionExpiryView,
  SnapshotView,
  WatchTotals,
} from '../../src/status/server-view.ts'
import { ServerMetrics } from '../../src/telemetry/metrics/server-metrics.ts'
import { FakeReadings } from '../telemetry/metrics/fake-readings.ts'

/** Fri Nov 20 15:55:00 UTC 2026. */
export const NOW_MS: number = Date.UTC(2026, 10, 20, 15, 55, 0)

/** A standalone server with all words enabled. Each test sets the fields that it checks. */
export class FakeServerView implements ServerView {
  areClientPortsOpen = true
  awaitsRestore = false
  isTreeUsed = false
  instanceId = 'one-start'
  adminEndpoint: ServerView['adminEndpoint'] = { port: 8080, schemes: ['http'], path: '/commands' }
  openSystemNodes = () => ({ isRootAdministered: true, changeable: ['/', '/zookeeper', '/zookeeper/quota'] })
  whitelist: FourLetterWordWhitelist = new FourLetterWordWhitelist('*', false)
  servingState: ServingState = 'serving'
  mode: ServerMode = 'standalone'
  peerState: string | null = null
  observerMasterId: string | null = null
  readonly metrics: ServerMetrics = new ServerMetrics()
  readonly readings: FakeReadings = new FakeReadings()
  lastZxid: number = 0
  clientPort: number = 2181
  runningMs = 300_000
  secureClientPort: number = -1
  clientAddress: string = '0.0.0.0:2181'
  ensemble: EnsembleView | null = null
  snapshot: SnapshotView | null = { zxid: 0x70, writtenAtMs: NOW_MS }
  traceMask: bigint = 306n
  connectionResets: number = 0
  connectionList: ConnectionView[] = []
  expiry: SessionExpiryView = { kind: 'tracker', global: [], local: null }
  connectionBuckets: ExpiryBucket<ExpiringConnection>[] = []
  ephemerals: Map<bigint, string[]> = new Map()
  totals: WatchTotals = { connectionCount: 0, pathCount: 0, watchCount: 0 }
  watchedPaths: Map<bigint, string[]> = new Map()
  watchers: Map<string, bigint[]> = new Map()
  digests: { zxid: number; digest: bigint }[] = []
  requests: ReturnType<ServerView['outstandingRequests']> = []

  resetConnectionStats(): void {
    this.connectionResets++
  }

  shedConnections(percentage: number): number {
    const count = Math.round((this.connectionList.length * percentage) / 100)
    this.connectionList.splice(0, count)
    return count
  }

  configurationText(): string {
    return 'clientPort=2181\ntickTime=2000\ndataDir=/var/lib/zk/version-2\n'
  }

  dataDirectorySizeBytes(): number {
    return 67109358
  }

  logDirectorySizeBytes(): number {
    return 67108880
  }

  async awaitLogs(): Promise<void> {}

  inspectFiles<T>(job: DiskJob<T>): Promise<T | null> {
    return Promise.resolve(runBlocking(job))
  }

  lastSnapshot(): SnapshotView | null {
    return this.snapshot
  }

  environment(): EnvironmentView {
    return {
      hostName: 'node-1.example.com',
      runtimeVersion: '26.15.0',
      runtimeName: 'Node.js',
      osName: 'Linux',
      osArchitecture: 'x64',
      osVersion: '6.1.0',
      userName: 'keeper',
      userHome: '/home/keeper',
      workingDirectory: '/srv/keeper',
      memoryFreeBytes: 107.9 * 1024 * 1024,
      memoryMaxBytes: 256 * 1024 * 1024,
      memoryTotalBytes: 128 * 1024 * 1024,
    }
  }

  connections(): ConnectionView[] {
    return this.connectionList
  }

  sessionExpiry(): SessionExpiryView {
    return this.expiry
  }

  connectionExpiry(): ExpiryBucket<ExpiringConnection>[] {
    return this.connectionBuckets
  }

  get ephemeralOwnerCount(): number {
    return this.ephemerals.size
  }

  ephemeralsBySession(): Map<bigint, string[]> {
    return this.ephemerals
  }

  watchTotals(): WatchTotals {
    return this.totals
  }

  watchesBySession(): Map<bigint, string[]> {
    return this.watchedPaths
  }

  watchesByPath(): Map<string, bigint[]> {
    return this.watchers
  }

  readonly isDigestDifferent = false

  presentDigests(): [] {
    return []
  }

  digestHistory(): { zxid: number; digest: bigint }[] {
    return this.digests
  }

  outstandingRequests(): ReturnType<ServerView['outstandingRequests']> {
    return this.requests
  }

  nowMs(): number {
    return NOW_MS
  }

  monotonicMs(): number {
    return 1_000_000.25
  }
}

/** A connection with a session and some traffic. */
export function fakeConnection(session: Partial<ConnectionSessionView> = {}): ConnectionView {
  return {
    remoteAddress: '127.0.0.1',
    remotePort: 41680,
    isEncrypted: false,
    interestOps: 1,
    outstandingCount: 0,
    packetsReceived: 8,
    packetsSent: 8,
    session: {
      id: 0x100000dfeea0010n,
      timeoutMs: 30000,
      establishedAtMs: 1795190099470,
      lastOpcode: 106,
      lastCxid: 7,
      lastZxid: 0x6f,
      lastResponseMs: 1110519.75,
      lastLatencyMs: 0,
      minLatencyMs: 0,
      averageLatencyMs: 0,
      maxLatencyMs: 2,
      ...session,
    },
  }
}

/** The complete reply to a four-letter word as one string. */
export function fullReplyText(said: string | Iterable<string>): string {
  return typeof said === 'string' ? said : Array.from(said).join('')
}

/** The connection whose four-letter word is being answered. */
export const requestingConnection: ConnectionView = {
  remoteAddress: '127.0.0.1',
  remotePort: 42980,
  isEncrypted: false,
  interestOps: 0,
  outstandingCount: 0,
  packetsReceived: 1,
  packetsSent: 0,
  session: null,
}

/** Server 1 of three, which follows server 2. */
export function fakeEnsemble(changed: Partial<EnsembleView> = {}): EnsembleView {
  const lines = 'server.1=a:1:2:participant\nserver.2=b:1:2:participant\nserver.3=c:1:2:participant\nversion=0'
  return {
    serverId: 1,
    membership: parseMembershipText(lines, false),
    leaderId: 2,
    phase: 'broadcast',
    waitingFor: null,
    observers: () => [],
    resetObserverStats() {},
    ...changed,
  }
}
