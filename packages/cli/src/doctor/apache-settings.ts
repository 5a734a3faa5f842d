// Interprets a file and flags by the rules of Apache's server. Ours accepts more spellings, so a mistake that has never had an effect
// would get one at the switch.

import { entryOfFileKey, entryOfProperty, mergeSettings, redactFlagName } from '@tskeeper/server/internal/config/index'
import type { ServerSettingsMap } from '../init/inherited-settings.ts'
import { configKeyOfProperty, isServerSystemProperty } from '../init/server-settings.ts'
import type { ApacheProcess } from './apache-process.ts'

export interface ApacheSettings {
  /** The values in effect, by our keys. */
  readonly values: ServerSettingsMap
  /** The same from the flags alone. */
  readonly flagValues: ServerSettingsMap
  /** By key, what Apache's server does with a line or flag that ours reads differently. The texts have no values. */
  readonly misreadings: ReadonlyMap<string, string>
}

/** Java keeps these characters in a flag. Our launchers drop a carriage return, and our server drops enclosing quotes. */
const STRAY_CHARACTERS = /\r$|^(["']).*\1$/s
/** Apache's server compares these with `true` in lower case. */
const CASE_SENSITIVE = /^kerberos\.remove\w+FromPrincipal$/

export function interpretAsApache({ properties, lines }: Pick<ApacheProcess, 'properties' | 'lines'>): ApacheSettings {
  const misreadings = new Map<string, string>()
  const flags: [string, string][] = []
  for (const [name, text] of [...properties].filter(([each]) => isServerSystemProperty(each))) {
    const key = configKeyOfProperty(name)
    const flag = `-D${redactFlagName(name)}`
    if (!readsFlag(name)) {
      misreadings.set(key, `ignores ${flag}`)
      continue
    }
    if (STRAY_CHARACTERS.test(text))
      misreadings.set(key, `takes ${text.endsWith('\r') ? 'a carriage return' : 'the quotes'} as part of ${flag}`)
    flags.push([name, text])
  }
  const readLines = new Map([...lines].filter(([key]) => readsLine(key)))
  for (const key of lines.keys())
    if (!readLines.has(key)) misreadings.set(entryOfFileKey(key)?.key ?? key, `ignores the line ${key}`)
  // A line replaces the flag of its name. But `syncEnabled` has a flag of another name, which takes precedence.
  if (properties.has('zookeeper.observer.syncEnabled')) readLines.delete('syncEnabled')
  const values = mergeSettings(readLines, flags)
  for (const [key, text] of values)
    if (CASE_SENSITIVE.test(key) && text !== text.toLowerCase()) misreadings.set(key, `reads ${key} only in lower case`)
  return { values: inEffect(values), flagValues: inEffect(mergeSettings([], flags)), misreadings }
}

/** The defaults of the settings whose line Apache's server ignores, where they are not ours. */
export function apacheDefaultOf(key: string, release: string | null): string | undefined {
  if (key === 'znode.container.maxPerMinute') return '10000'
  return key === 'znode.container.maxNeverUsedIntervalMs' && release?.startsWith('3.10.') ? '300000' : undefined
}

/** `QuorumPeerConfig` knows some keys by name, and turns each other line into the property `zookeeper.KEY`. */
function readsLine(key: string): boolean {
  const entry = entryOfFileKey(key)
  return (entry?.isField === true && key === entry.key) || entry === null || readsFlag(`zookeeper.${key}`, entry)
}

function readsFlag(name: string, entry = entryOfProperty(name)): boolean {
  if (entry === null || entry.type === 'pattern') return true
  // This one has a flag in Apache's manual, but not in its code.
  return entry.key !== 'connectToLearnerMasterLimit' && (name === entry.property || entry.aliases.includes(name))
}

function inEffect(written: ServerSettingsMap): ServerSettingsMap {
  return new Map([...written].map(([key, text]) => [key, valueInEffect(key, text)]))
}

function valueInEffect(key: string, text: string): string {
  if (key === 'admin.enableServer') return `${text !== 'false'}`
  if (CASE_SENSITIVE.test(key)) return `${text === 'true'}`
  const { type = 'text', defaultText } = entryOfFileKey(key) ?? {}
  const fallsBack = ['integer', 'long', 'port', 'yes-no'].includes(type) && STRAY_CHARACTERS.test(text)
  return fallsBack ? (defaultText ?? '') : text
}
