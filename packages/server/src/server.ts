// Starts a standalone server or an ensemble member, as the configuration says. Optional features are imported dynamically, so
// that servers without them do not load their code.

import { EventJournal } from '@tskeeper/history/event-journal'
import type { Logger } from '@tskeeper/protocol/basics'
import { locateDirectories } from '@tskeeper/storage/directory/data-directories'
import { lockDirectories } from '@tskeeper/storage/directory/directory-lock'
import { checkForMisplacedData } from '@tskeeper/storage/directory/misplaced-data'
import { PinnedFiles } from '@tskeeper/storage/directory/pinned-files'
import { RecentLogBuffer } from './admin/recent-log-buffer.ts'
import type { AuditLog } from './audit/audit-log.ts'
import { checkDataLocation, recordDataLocation } from './config/data-location.ts'
import { localMember } from './config/local-member.ts'
import { checkMemberPassword } from './config/member-password.ts'
import { hasClientTls, type ServerConfig } from './config/server-config.ts'
import { SERVER_VERSION } from './config/version.ts'
import type { IoThreads } from './connections/threads/io-threads.ts'
import type { ServerContext } from './context/server-context.ts'
import { startQuorumPeer } from './ensemble/quorum-peer.ts'
import type { Runtime, StartOptions } from './runtime/runtime.ts'
import { startSaslIfConfigured, whyClientSaslUnavailable } from './security/sasl/start-sasl.ts'
import type { PeerTls } from './security/tls/peer-tls.ts'
import { checkTrustStores } from './security/tls/trust-store-check.ts'
import type { RunningServer, ServerDeps } from './serving/running-server.ts'
import { startStandaloneServer } from './standalone-server.ts'
import { ServerMetrics } from './telemetry/metrics/server-metrics.ts'
import type { Tracing } from './telemetry/tracing/tracing.ts'

/**
 * Starts a server and resolves when it listens for clients. Rejects with a `StartupError`, which carries the exit code for the
 * process, or with another error.
 */
export async function startServer(config: ServerConfig, options: StartOptions): Promise<RunningServer> {
  const auditLog = await auditLogOf(config, options)
  if (auditLog === null) return startRole(config, options, null)
  try {
    const server = await startRole(config, options, auditLog)
    auditLog.writeServerEvent('serverStart', 'success')
    return withCleanup(server, () => {
      auditLog.writeServerEvent('serverStop', 'invoked')
      return auditLog.close()
    })
  } catch (error) {
    auditLog.writeServerEvent('serverStart', 'failure')
    await auditLog.close()
    throw error
  }
}

/** Delays `closed` and `stop` until `cleanUp` has finished, because the process may exit as soon as they resolve. */
function withCleanup(server: RunningServer, cleanUp: () => Promise<void>): RunningServer {
  const closed = server.closed.then((error) => cleanUp().then(() => error))
  const stop = async (): Promise<void> => {
    try {
      await server.stop()
    } finally {
      await closed
    }
  }
  const own: Partial<RunningServer> = { closed, stop }
  return new Proxy(server, {
    get(_, name: keyof RunningServer) {
      const value = own[name] ?? server[name]
      return typeof value === 'function' ? value.bind(server) : value
    },
  })
}

async function auditLogOf({ isAuditEnabled, logDirectory }: ServerConfig, options: StartOptions): Promise<AuditLog | null> {
  if (!isAuditEnabled) return null
  const { AuditLog } = await import('./audit/audit-log.ts')
  return new AuditLog(logDirectory, options)
}

async function startRole(config: ServerConfig, options: StartOptions, auditLog: AuditLog | null): Promise<RunningServer> {
  // Report problems with keys and certificates now, before the slow loading of the data.
  if (hasClientTls(config))
    (await import('./connections/client-tls.ts')).checkClientTlsKeys(config.clientTls, options.runtime.disk)
  checkTrustStores(config)
  checkDataLocation(config, options.runtime.disk)
  const hasConsole = config.isConsoleEnabled && config.admin.isEnabled && options.runtime.http !== undefined
  const logger = hasConsole ? new RecentLogBuffer(options.logger, options.runtime.clock) : options.logger
  checkMemberPassword(config, options.runtime.disk, logger)
  const sasl = await startSaslIfConfigured(config, { ...options, logger })
  const { disk, clock, timers } = options.runtime
  let lock: ReturnType<typeof lockDirectories> = null
  let ownFiles: PinnedFiles | null = null
  let threads: IoThreads | null = null
  let tracing: Tracing | null = null
  const end = (): void => {
    sasl?.close()
    tracing?.stop()
    threads?.stop()
    ownFiles?.release()
    lock?.release()
  }
  try {
    const lockout = whyClientSaslUnavailable(config, sasl)
    if (lockout !== null) logger.warn(lockout)
    const peerTls = await peerTlsOf(config, options.runtime, logger)
    lock = lockDirectories({ disk, clock, config, logger })
    const directories = locateDirectories(config.dataDir, config.dataLogDir)
    ownFiles = new PinnedFiles(disk, directories)
    const server = config.isDistributed ? localMember(config).id : 0
    const journal = config.isJournalKept
      ? new EventJournal({ disk, directory: directories.logDirectory, server, clock, timers, logger })
      : null
    if (!config.isDistributed) checkForMisplacedData({ disk, directories, logger })
    tracing = await tracingOf(config, server, options.runtime, logger)
    const slowRequests = tracing?.requests ?? null
    const metrics = new ServerMetrics(slowRequests, options.runtime)
    metrics.backgroundTasks.monitor('audit log', auditLog)
    metrics.backgroundTasks.monitor('session journal', journal)
    const context: ServerContext = { config, runtime: options.runtime, logger, metrics, journal, auditLog }
    threads = await threadsOf(context)
    const deps: ServerDeps = { ...context, sasl, peerTls, ownFiles, threads }
    journal?.recordRun({ event: 'start', server, version: SERVER_VERSION })
    const running = await (config.isDistributed ? startQuorumPeer(deps) : startStandaloneServer(deps))
    if (slowRequests !== null) slowRequests.role = () => running.mode
    recordDataLocation(config, disk, logger)
    journal?.open()
    void running.closed.then((error) => {
      journal?.recordRun({ event: 'stop', why: error?.message ?? null })
      journal?.close()
      end()
    })
    return running
  } catch (error) {
    end()
    throw error
  }
}

async function threadsOf({ config, runtime, logger, metrics }: ServerContext): Promise<IoThreads | null> {
  if (config.ioThreads === null || config.ioThreads === 0) return null
  const { openIoThreads } = await import('./connections/threads/io-threads.ts')
  return openIoThreads(config, runtime, logger, metrics)
}

async function tracingOf({ tracing }: ServerConfig, serverId: number, runtime: Runtime, logger: Logger): Promise<Tracing | null> {
  return tracing === null
    ? null
    : (await import('./telemetry/tracing/tracing.ts')).Tracing.start(tracing, serverId, runtime, logger)
}

async function peerTlsOf({ peerTls }: ServerConfig, runtime: Runtime, logger: Logger): Promise<PeerTls | null> {
  return peerTls === null ? null : (await import('./security/tls/peer-tls.ts')).PeerTls.open(peerTls, runtime, logger)
}
