// Verifies a data directory or a backup: replays its history, lists the settings that it needs, and dry-runs a server startup. The dry run
// keeps all file changes in memory.

import { basename, dirname } from 'node:path'
import { isMembershipKey } from '@tskeeper/core'
import { HistoryError, type HistorySource, openHistory, resolveVersion2Directory } from '@tskeeper/history/history-source'
import { ReplayReport, verifyHistoryByReplay } from '@tskeeper/history/replay-check'
import { messageOf, silentLogger } from '@tskeeper/protocol/basics'
import { FRAME_LENGTH_MAX_DEFAULT, utf8Bytes } from '@tskeeper/protocol/server'
import { locateDirectories, VERSION_DIRECTORY } from '@tskeeper/storage/directory/data-directories'
import { formatDataLoss } from '@tskeeper/storage/directory/disk-inspection'
import { CURRENT_EPOCH_FILE } from '@tskeeper/storage/directory/epoch-files'
import { readDirectoryPointers } from '@tskeeper/storage/directory/log-location'
import { checkForMisplacedData } from '@tskeeper/storage/directory/misplaced-data'
import { PinnedFiles } from '@tskeeper/storage/directory/pinned-files'
import { type Disk, errorCodeOf } from '@tskeeper/storage/disk/disk'
import { LOG_PREFIX, listRegularFiles, listStoredFiles, resolvePath } from '@tskeeper/storage/disk/file-names'
import { OverlayDisk } from '@tskeeper/storage/disk/overlay-disk'
import { StartupError } from '@tskeeper/storage/disk/startup-error'
import { configFromProperties } from '../config/load-config.ts'
import { parseProperties } from '../config/properties-file.ts'
import type { ServerConfig } from '../config/server-config.ts'
import { EpochStore } from '../ensemble/epoch-store.ts'
import { loadReplica } from '../persistence/load-replica.ts'
import { nodeRuntime } from '../runtime/node/node-runtime.ts'
import { isSameDirectory } from '../runtime/node/system-info.ts'
import { ServerMetrics } from '../telemetry/metrics/server-metrics.ts'
import { isDirectory, openBackup, ownLogDirectory, UnusableSnapshotError } from './backup-reader.ts'
import { asStoredSnapshot } from './backup-replay.ts'
import { checkAuthentication, credentialErrors } from './startup-checks.ts'

const MIB = 2 ** 20
/** A transaction is at most about this much longer than its request. */
const TRANSACTION_EXTRA_BYTES = 1024
/** The memory formula from docs/operating/sizing.md. */
const BASE_BYTES = 75e6
const NODE_BYTES = 150
/** Garbage is collected only after the memory has grown by this much. */
const GARBAGE_BYTES = 32 * MIB
/** The virtual paths of a backup and its logs. They also appear in messages. */
const BACKUP_DIRECTORY = '/(backup)'
const START_ATTEMPTS_MAX = 5

export interface VerifyOptions {
  /** All paths are absolute. */
  readonly path: string
  /** True if `path` holds a backup read from a pipe, which may be truncated between two snapshot sections. */
  readonly isPiped?: boolean
  readonly logPath: string | null
  readonly configPath: string | null
  readonly workingDirectory: string
  /** The `-D` flags. */
  readonly properties: ReadonlyMap<string, string>
  /** True if a script could not be read, so the server may get flags that are missing from `properties`. */
  readonly mayLackFlags?: boolean
  readonly progress: (text: string) => void
}

export interface NeededSetting {
  readonly key: string
  readonly value: string
  readonly reason: string
  /** Whether the configuration has this setting; null if no configuration was given. */
  readonly isSet: boolean | null
  readonly isLossWithout: boolean
}

export interface TrialStart {
  /** Null if the server would start with all its data. */
  readonly problem: string | null
  readonly memoryBytes: number | null
  readonly warnings: readonly string[]
  /** Problems with the JAAS file and the keys, which may exist only on the server's machine. */
  readonly notes?: readonly string[]
}

export interface Verification extends Omit<ReplayReport, 'longestWriteBytes' | 'hasTtlWrites' | 'lastTree'> {
  readonly settings: readonly NeededSetting[]
  readonly start: TrialStart
}

/** Throws if it cannot read the files or the configuration. */
export async function verify(options: VerifyOptions): Promise<Verification> {
  const { disk, memory } = nodeRuntime()
  const { path, configPath, progress } = options
  const heldBytes = process.memoryUsage.rss()
  const collect = (): void => {
    if (process.memoryUsage.rss() > heldBytes + GARBAGE_BYTES) memory?.collect?.()
  }
  const lines = configPath === null ? new Map<string, string>() : parseProperties(disk.readFile(configPath), configPath)
  let source: HistorySource
  try {
    source = await openSource(disk, options, lines)
  } catch (error) {
    if (!(error instanceof UnusableSnapshotError)) throw error
    const start = { problem: 'it has no usable snapshot', memoryBytes: null, warnings: [] }
    return {
      ...summaryOf(new ReplayReport(), [], start),
      corrupt: [`${options.isPiped ? 'the piped backup' : path}: ${error.message}`],
    }
  }
  const { config } = stage(source, options, lines)
  const report = await verifyHistoryByReplay(source, { progress, collect })
  const settings = neededSettings(report, configPath === null ? null : config)
  const assumed = new Map([
    ...lines,
    ...settings.flatMap(({ key, value, isSet }) => (isSet === null ? [[key, value] as const] : [])),
  ])
  const isBackup = source.snapshotDirectory.startsWith(BACKUP_DIRECTORY)
  if (isBackup && report.mismatches.length > 0)
    return summaryOf(report, settings, { problem: 'the logs do not continue the backup', memoryBytes: null, warnings: [] })
  progress('Trying a start')
  const notes: string[] = []
  if (configPath !== null) notes.push(...(await credentialErrors(config, { ...silentLogger, warn: (text) => notes.push(text) })))
  // A running server may change the files during the check, so report a problem only if it occurs twice in a row.
  for (let attempt = 1, last: string | null = null; ; attempt++) {
    collect()
    const start = await tryStart(stage(source, options, assumed), configPath !== null && !options.mayLackFlags)
    if (start.problem === null || start.problem === last)
      return summaryOf(report, settings, { ...start, ...(isBackup && { warnings: [] }), ...(notes.length > 0 && { notes }) })
    if (attempt === START_ATTEMPTS_MAX) throw new HistoryError(`${path} changes too fast for a trial start: verify a copy`)
    last = start.problem
  }
}

function summaryOf(report: ReplayReport, settings: readonly NeededSetting[], start: TrialStart): Verification {
  const { loaded, replayed, lastZxid, digests, mismatches, corrupt, skipped, lacksLogs, truncatedLogs, restorable } = report
  return {
    loaded,
    replayed,
    lastZxid,
    digests,
    mismatches,
    corrupt,
    skipped,
    lacksLogs,
    truncatedLogs,
    restorable,
    settings,
    start,
  }
}

async function openSource(disk: Disk, options: VerifyOptions, lines: ReadonlyMap<string, string>): Promise<HistorySource> {
  const { path, logPath, workingDirectory } = options
  if (!disk.exists(path)) throw new HistoryError(`There is nothing at ${path}`)
  if (!isDirectory(disk, path)) {
    const snapshot = asStoredSnapshot(disk, { path, zxid: (await openBackup(path, null, '', null, options.isPiped)).zxid })
    const logFiles = logPath === null ? [] : listStoredFiles(disk, resolveVersion2Directory(disk, logPath), LOG_PREFIX)
    const overlay = new OverlayDisk(disk)
    for (const file of [snapshot, ...logFiles]) overlay.link(file.path, `${BACKUP_DIRECTORY}/${VERSION_DIRECTORY}/${file.name}`)
    return openHistory(overlay, BACKUP_DIRECTORY, null)
  }
  const [data = '', logs = ''] = ['dataDir', 'dataLogDir'].map((key) => lines.get(key)?.trim())
  const directory = resolveVersion2Directory(disk, path)
  const isApart = logs !== '' && logs !== data
  const isOriginal = isConfigured(disk, directory, options, lines)
  const ownLogs = isApart && isOriginal ? resolvePath(workingDirectory, logs) : ownLogDirectory(disk, directory)
  const source = openHistory(disk, path, logPath ?? ownLogs)
  const elsewhere = isApart ? logs : readDirectoryPointers(disk, directory)?.logs
  if (
    elsewhere &&
    !isOriginal &&
    logPath === null &&
    ownLogs === directory &&
    listStoredFiles(disk, directory, LOG_PREFIX).length === 0
  )
    throw new HistoryError(`${path} has no transaction logs: name the copy of ${elsewhere} with --logs`)
  return source
}

/** Whether the directory is the configured one, rather than a copy. */
function isConfigured(
  disk: Disk,
  directory: string,
  { workingDirectory }: VerifyOptions,
  lines: ReadonlyMap<string, string>,
): boolean {
  const dataDir = lines.get('dataDir')?.trim()
  return !!dataDir && isSameDirectory(directory, resolveVersion2Directory(disk, resolvePath(workingDirectory, dataDir)))
}

interface Stage {
  readonly disk: OverlayDisk
  readonly config: ServerConfig
}

/** Lays out the source files as server data directories on an in-memory overlay, and points the configuration to them. */
function stage(source: HistorySource, options: VerifyOptions, given: ReadonlyMap<string, string>): Stage {
  const { configPath, workingDirectory } = options
  const disk = new OverlayDisk(source.disk)
  const [dataDir = '', dataLogDir = ''] = [source.snapshotDirectory, source.logDirectory].map((directory) => {
    if (basename(directory) === VERSION_DIRECTORY) return dirname(directory)
    for (const name of listRegularFiles(source.disk, directory))
      disk.link(`${directory}/${name}`, `${directory}/${VERSION_DIRECTORY}/${name}`)
    return directory
  })
  const lines = new Map([...given, ['dataDir', dataDir], ['dataLogDir', dataLogDir]])
  const dynamicFile = lines.get('dynamicConfigFile')?.trim()
  const hasId = disk.exists(`${dataDir}/myid`)
  if (configPath === null || !hasId || (dynamicFile && !disk.exists(resolvePath(workingDirectory, dynamicFile)))) {
    // Copied data often lacks `myid` or the member list. Use placeholders: the result depends only on standalone or ensemble mode.
    const keys = [...lines.keys()].filter((key) => isMembershipKey(key) || key === 'dynamicConfigFile')
    for (const key of [...keys, 'standaloneEnabled', 'peerType']) lines.delete(key)
    if (!lines.has('secureClientPort')) lines.set('clientPort', '2181')
    if (keys.length > 0 || (configPath === null && disk.exists(`${source.snapshotDirectory}/${CURRENT_EPOCH_FILE}`))) {
      if (!hasId) disk.writeFile(`${dataDir}/myid`, utf8Bytes('1'))
      lines.set(
        `server.${Buffer.from(disk.readFile(`${dataDir}/myid`))
          .toString()
          .trim()}`,
        'localhost:2888:3888',
      )
      lines.set('standaloneEnabled', 'false').set('initLimit', '10').set('syncLimit', '5')
    }
  }
  const isOriginal = isConfigured(source.disk, source.snapshotDirectory, options, given)
  try {
    if (isOriginal)
      return {
        disk: new OverlayDisk(source.disk),
        config: configFromProperties(given, { ...options, disk: source.disk, logger: silentLogger }),
      }
    return { disk, config: configFromProperties(lines, { ...options, disk, logger: silentLogger }) }
  } catch (error) {
    throw new HistoryError(
      `Cannot use ${configPath ?? 'the settings'}: ${messageOf(error instanceof Error ? error.cause : error)}`,
    )
  }
}

async function tryStart({ disk, config }: Stage, hasAllSettings: boolean): Promise<TrialStart> {
  const warnings: string[] = []
  const warn = (line: string): void => void warnings.push(line)
  const directories = locateDirectories(config.dataDir, config.dataLogDir)
  try {
    // Check authentication only with all settings: the `-D` flags may need providers from the config file, and vice versa.
    if (hasAllSettings) checkAuthentication(config, silentLogger)
    if (!config.isDistributed) checkForMisplacedData({ disk, directories, logger: silentLogger })
    const { replica } = await loadReplica({
      config,
      runtime: { ...nodeRuntime(), disk },
      logger: { ...silentLogger, warn, error: warn },
      metrics: new ServerMetrics(),
      ownFiles: new PinnedFiles(disk, directories),
      threads: null,
      journal: null,
      auditLog: null,
      onFailure: ({ message }) => warn(message),
    })
    const {
      database,
      integrityMonitor: { loss, record },
    } = replica
    replica.dropOrphanedEphemerals()
    if (config.isDistributed) void new EpochStore(disk, directories.snapshotDirectory, database.lastZxid, record)
    replica.stop()
    const problem =
      loss && `the member would have to get its data from a leader, because ${formatDataLoss(loss)}. Cause: ${loss.cause}`
    return { problem, memoryBytes: BASE_BYTES + database.tree.dataBytes + NODE_BYTES * database.tree.nodeCount, warnings }
  } catch (error) {
    if (!(error instanceof StartupError) && errorCodeOf(error) !== 'ENOENT') throw error
    return { problem: messageOf(error), memoryBytes: null, warnings }
  }
}

function neededSettings(report: ReplayReport, config: ServerConfig | null): NeededSetting[] {
  const { ttlCount = 0, oldTtlCount = 0, longestDataBytes = 0 } = report.lastTree ?? {}
  const settings: NeededSetting[] = []
  const need = (key: string, value: string, isSet: boolean | null, reason: string, lostCount = 0): void => {
    const loss = lostCount > 0 ? `. Without it, a start deletes ${lostCount} of them` : ''
    settings.push({ key, value, reason: reason + loss, isSet, isLossWithout: lostCount > 0 })
  }
  if (report.hasTtlWrites || ttlCount + oldTtlCount > 0)
    need('extendedTypesEnabled', 'true', config?.isExtendedTypesEnabled ?? null, 'clients use TTL nodes', ttlCount + oldTtlCount)
  if (oldTtlCount > 0)
    need('emulate353TTLNodes', 'true', config?.emulate353TtlNodes ?? null, "some TTL nodes are from Apache's 3.5.3", oldTtlCount)
  const bytes = Math.max(longestDataBytes, report.longestWriteBytes - TRANSACTION_EXTRA_BYTES)
  if (bytes > Math.min(FRAME_LENGTH_MAX_DEFAULT, config?.juteMaxBuffer ?? bytes + 1)) {
    const value = Math.ceil((bytes + TRANSACTION_EXTRA_BYTES) / MIB) * MIB
    need('jute.maxbuffer', `${value}`, config && config.juteMaxBuffer > bytes, `a write had ${bytes} bytes or more`)
  }
  // A server that logs digests always writes a snapshot, so only logs without digests may lack one.
  if (report.loaded === null && report.digests.absent > 0 && report.digests.equal + report.digests.different === 0)
    need('snapshot.trust.empty', 'true', config?.snapshotTrustEmpty ?? null, "there is no snapshot, as Apache's 3.4 allows")
  return settings
}
