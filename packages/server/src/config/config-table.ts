// The table of all settings, and lookups by name. The parser, the validation, the suggestions for misspelled keys and the
// configuration page of the manual all use it.

import { type ConfigEntry, type ConfigSection, PROPERTY_PREFIX } from './config-entry.ts'
import { accessSettings } from './table/access-settings.ts'
import { basicSettings } from './table/basic-settings.ts'
import { consoleSettings } from './table/console-settings.ts'
import { ensembleSettings } from './table/ensemble-settings.ts'
import { limitSettings } from './table/limit-settings.ts'
import { tracingSettings } from './table/tracing-settings.ts'

/** All settings under their headings, in the order of the documentation. */
export const configSections: readonly ConfigSection[] = [
  basicSettings,
  limitSettings,
  ensembleSettings,
  accessSettings,
  consoleSettings,
  tracingSettings,
]

export const configEntries: readonly ConfigEntry[] = configSections.flatMap((section) => section.entries)

/** Logging properties that Apache's launch scripts set. They are not server settings, so they cause no warning. */
export const LAUNCH_SCRIPT_PROPERTIES: ReadonlySet<string> = new Set([
  'zookeeper.root.logger',
  'zookeeper.console.threshold',
  'zookeeper.log.file',
  'zookeeper.log.threshold',
])

interface NameIndex {
  readonly byName: ReadonlyMap<string, ConfigEntry>
  readonly patterns: readonly { readonly prefix: string; readonly entry: ConfigEntry }[]
}

const byKey = new Map(configEntries.map((entry) => [entry.key, entry]))
const inFile = indexNames(fileNames)
const asProperty = indexNames(propertyNames)

/** Finds a row by its exact key. */
export function configEntryByKey(key: string): ConfigEntry | null {
  return byKey.get(key) ?? null
}

/** Finds the row for a key in a configuration file; null for an unknown key. */
export function entryOfFileKey(key: string): ConfigEntry | null {
  return find(inFile, key)
}

/** Finds the row for a system property; null for an unknown one. */
export function entryOfProperty(property: string): ConfigEntry | null {
  return find(asProperty, property)
}

/**
 * The names that a setting may have in the file: its key, its aliases, and its property name without the `zookeeper.` prefix. A
 * property without that prefix is also accepted with it, as in `zookeeper.jute.maxbuffer`.
 */
export function fileNames(entry: ConfigEntry): string[] {
  const names = new Set([entry.key])
  if (entry.property === null) return [...names]
  if (entry.property.startsWith(PROPERTY_PREFIX)) names.add(entry.property.slice(PROPERTY_PREFIX.length))
  else names.add(PROPERTY_PREFIX + entry.property)
  for (const alias of entry.aliases) names.add(alias)
  return [...names]
}

/** The names that a setting may have as a system property. Empty if only the file can set it. */
export function propertyNames(entry: ConfigEntry): string[] {
  if (entry.property === null) return []
  const names = new Set([
    entry.property,
    entry.property.startsWith(PROPERTY_PREFIX) ? entry.property : PROPERTY_PREFIX + entry.property,
  ])
  names.add(PROPERTY_PREFIX + entry.key)
  for (const alias of entry.aliases) names.add(alias)
  return [...names]
}

function indexNames(names: (entry: ConfigEntry) => string[]): NameIndex {
  const byName = new Map<string, ConfigEntry>()
  const patterns: { prefix: string; entry: ConfigEntry }[] = []
  for (const entry of configEntries) {
    for (const name of names(entry)) {
      if (entry.type === 'pattern') patterns.push({ prefix: name.slice(0, -1), entry })
      else byName.set(name, entry)
    }
  }
  return { byName, patterns }
}

function find(index: NameIndex, name: string): ConfigEntry | null {
  const exact = index.byName.get(name)
  if (exact !== undefined) return exact
  return index.patterns.find((pattern) => name.startsWith(pattern.prefix) && name.length > pattern.prefix.length)?.entry ?? null
}
