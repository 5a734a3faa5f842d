import { formatMembership } from '@tskeeper/core'
import type { ConfigEntry } from '../../config/config-entry.ts'
import { configEntryByKey, entryOfFileKey, fileNames, propertyNames } from '../../config/config-table.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import type { ServerView } from '../../status/server-view.ts'
import type { ConfigurationReply, SettingView } from './api.ts'

/** The values in effect, each with its description, and the lines that have no effect. */
export function describeConfiguration(config: ServerConfig, view: ServerView): ConfigurationReply {
  return {
    file: config.configPath,
    settings: settingsOf(config, view),
    ignored: config.report.ignored.map(({ origin, reason }) => ({ origin, reason: plainText(reason) })),
    membership: view.ensemble === null ? null : formatMembership(view.ensemble.membership),
    facts: infoOf(config, view),
  }
}

function settingsOf(config: ServerConfig, view: ServerView): SettingView[] {
  const derived = derivedValues(config, view)
  return [...config.report.values].flatMap(([key, { value: parsed, given }]) => {
    const entry = configEntryByKey(key) ?? entryOfFileKey(key)
    if (entry === null) return []
    const value = key in derived ? (derived[key]?.toString() ?? null) : parsed
    const text = value === null ? entry.defaultNote && plainText(entry.defaultNote) : withUnit(value, entry, config.tickTimeMs)
    const written = given?.toLowerCase() === value?.toLowerCase() ? null : given
    const names = [...new Set([key, ...fileNames(entry), ...propertyNames(entry)])]
    return [{ key, names, value: text, written, isSet: given !== null, doc: plainText(entry.doc) }]
  })
}

/** The values that depend on other settings, on the membership or on the machine. */
function derivedValues(config: ServerConfig, view: ServerView): Readonly<Record<string, string | number | boolean | null>> {
  const { admin, quorum } = config
  return {
    minSessionTimeout: config.minSessionTimeoutMs,
    maxSessionTimeout: config.maxSessionTimeoutMs,
    dataDir: config.dataDir,
    dataLogDir: config.dataLogDir,
    'log.dir': config.logDirectory,
    clientPort: config.clientPort === null ? null : view.clientPort,
    clientPortAddress: config.clientPortAddress || '0.0.0.0',
    secureClientPort: config.secureClientPort === null ? null : view.secureClientPort,
    secureClientPortAddress: config.secureClientPortAddress || '0.0.0.0',
    listenOnIPv4Only: config.isIpv4Only,
    'jute.maxbuffer.extrasize': config.juteMaxBufferExtraSize,
    'admin.bindFailure': admin.isNeeded ? 'exit' : 'warn',
    peerType: config.peerRole,
    connectToLearnerMasterLimit: quorum.connectToLearnerMasterLimit || config.initLimit || null,
    electionPortBindRetry: quorum.electionBindAttemptsMax,
    'fastleader.maxNotificationInterval': quorum.notificationIntervalMaxMs,
  }
}

/** Zero and negative numbers have no unit, because they are often switches, such as "no limit". */
function withUnit(value: string, { unit }: ConfigEntry, tickTimeMs: number): string {
  if (unit === null || !(Number(value) > 0)) return value
  return unit === 'ticks' ? `${value} ticks = ${Number(value) * tickTimeMs} ms` : `${value} ${unit}`
}

/** The table's texts are Markdown, for the manual. */
function plainText(markdown: string): string {
  return markdown.replace(/\[([^\]]+)\]\([^)]+\)/g, '$1').replaceAll('`', '')
}

function infoOf(config: ServerConfig, view: ServerView): ConfigurationReply['facts'] {
  const environment = view.environment()
  const { openFileDescriptorCount, maxFileDescriptorCount } = view.readings
  const facts: [string, string | null][] = [
    ['Host', environment.hostName],
    ['Runtime', `${environment.runtimeName} ${environment.runtimeVersion}`],
    ['System', `${environment.osName} ${environment.osVersion}, ${environment.osArchitecture}`],
    ['User', environment.userName],
    ['Working directory', environment.workingDirectory],
    ['Snapshots', `${config.dataDir}/version-2, ${megabytes(view.dataDirectorySizeBytes())}`],
    ['Transaction logs', `${config.dataLogDir}/version-2, ${megabytes(view.logDirectorySizeBytes())}`],
    ['Heap', `${megabytes(environment.memoryTotalBytes)} of at most ${megabytes(environment.memoryMaxBytes)}`],
    ['Open files', openFileDescriptorCount === null ? null : `${openFileDescriptorCount} of at most ${maxFileDescriptorCount}`],
  ]
  return facts.flatMap(([name, value]) => (value === null ? [] : [{ name, value }]))
}

function megabytes(bytes: number): string {
  return `${(bytes / 1024 / 1024).toFixed(1)} MiB`
}
