import { formatMembership } from '@tskeeper/core'
import { configEntries, entryOfFileKey, entryOfProperty } from '../../config/config-table.ts'
import { shownValue } from '../../config/secret-redaction.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import type { ServerView } from '../../status/server-view.ts'
import type { ConfigurationReply, SettingView } from './api.ts'

/** The explicit settings and the effective defaults, each with its description. */
export function describeConfiguration(config: ServerConfig, view: ServerView): ConfigurationReply {
  return {
    file: config.configPath,
    settings: settingsOf(config),
    membership: view.ensemble === null ? null : formatMembership(view.ensemble.membership),
    facts: infoOf(config, view),
  }
}

function settingsOf({ fileProperties, systemProperties }: ServerConfig): SettingView[] {
  const given: SettingView[] = []
  const keys = new Set<string>()
  const add = (name: string, text: string, isFromFile: boolean): void => {
    const entry = isFromFile ? entryOfFileKey(name) : entryOfProperty(name)
    const key = entry?.type === 'pattern' ? name.replace(/^zookeeper\./, '') : entry?.key
    if (entry === null || key === undefined || keys.has(key)) return
    keys.add(key)
    given.push({ key, value: shownValue(entry, text), isSet: true, doc: entry.doc })
  }
  // The file takes precedence over a system property for the same setting.
  for (const [key, text] of fileProperties) add(key, text, true)
  for (const [name, text] of systemProperties) add(name, text, false)
  const others = configEntries
    .filter(({ key, type, status }) => !keys.has(key) && type !== 'pattern' && status === 'effective')
    .map(({ key, defaultText, defaultNote, doc }) => ({ key, value: defaultText ?? defaultNote, isSet: false, doc }))
  return [...given, ...others].sort((left, right) => Number(right.isSet) - Number(left.isSet))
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
