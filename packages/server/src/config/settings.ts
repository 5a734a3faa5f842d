// Merges the configuration file and the system properties according to the settings table. The file overrides a property, as in
// Apache's server.

import { ConfigError, isMembershipKey, JAVA_INTEGER_MAX, JAVA_INTEGER_MIN, parseBoundedInteger } from '@tskeeper/core'
import { nearestName, silentLogger } from '@tskeeper/protocol/basics'
import { type ConfigEntry, PROPERTY_PREFIX } from './config-entry.ts'
import {
  configEntries,
  configEntryByKey,
  entryOfFileKey,
  entryOfProperty,
  fileNames,
  LAUNCH_SCRIPT_PROPERTIES,
  propertyNames,
} from './config-table.ts'
import type { ConfigLogger } from './config-warning.ts'
import { hoursOf } from './parse-hours.ts'
import { isKeySafeToDisplay, REDACTED, redactFlagName, shownValue, valueWithoutStraySecrets } from './secret-redaction.ts'

/** A setting as the user wrote it. */
interface Given {
  readonly text: string
  /** How and where it was written, for messages: `tickTime=abc in conf/zoo.cfg`. */
  readonly origin: string
  /** The name that was used, in the file or as a property. */
  readonly name: string
  readonly isFromFile: boolean
}

/** A key or property that the server does not read. */
export interface IgnoredKey {
  readonly name: string
  readonly text: string
  /** The name and where it was set, for messages. It contains no secret. */
  readonly origin: string
  readonly isFromFile: boolean
}

/** How the server has understood its settings, for display. It contains no secret. */
export interface SettingsReport {
  /** By table key, or by full key for a pattern. `given` is the text as written; null if the setting is not set. */
  readonly values: ReadonlyMap<string, { readonly value: string | null; readonly given: string | null }>
  /** The lines and flags without effect. */
  readonly ignored: readonly { readonly origin: string; readonly reason: string }[]
}

/**
 * Typed access to all settings by their table keys. An invalid value throws `ConfigError` if the setting is marked `isField`, and
 * otherwise causes a warning.
 */
export class Settings {
  /** System properties after the file was applied, by full name. */
  readonly systemProperties: ReadonlyMap<string, string>
  /** The keys that were read. A test compares them with the table. */
  readonly keysRead: Set<string> = new Set()
  readonly ignored: IgnoredKey[] = []
  /** The effective text of each setting, under its documented key, and the file's other lines. */
  readonly written: Map<string, string> = new Map()
  private readonly values: ReadonlyMap<string, Given>
  private readonly patterned: ReadonlyMap<string, ReadonlyMap<string, string>>
  private readonly logger: ConfigLogger
  /** The result of parsing, which differs from the text if that is invalid or out of range. */
  private readonly parsed = new Map<string, string | number | boolean | null>()
  private readonly overridden: SettingsReport['ignored'][number][] = []
  /** The given settings that nothing reads in this configuration. */
  private readonly unused = new Set<string>()

  constructor(
    file: ReadonlyMap<string, string>,
    fileName: string,
    properties: ReadonlyMap<string, string>,
    logger: ConfigLogger,
  ) {
    this.logger = logger
    const given = new Map<string, Given>()
    const patterned = new Map<string, Map<string, string>>()
    const systemProperties = new Map(properties)
    const take = (entry: ConfigEntry, name: string, written: string, isFromFile: boolean, origin: string): void => {
      if (countsAsUnset(entry, written)) return this.logUnset(entry, origin)
      const text = valueWithoutStraySecrets(entry, written)
      if (entry.type === 'pattern') {
        const values = patterned.get(entry.key) ?? new Map<string, string>()
        const key = isFromFile ? name : name.slice(PROPERTY_PREFIX.length)
        patterned.set(entry.key, values.set(key, text))
        this.written.set(key, written)
        return
      }
      const earlier = given.get(entry.key)
      // Merge the values of `acceptLoss`. The startup error suggests a flag, and a line left from an earlier data loss must not override
      // it.
      if (earlier !== undefined && entry.key === 'acceptLoss')
        given.set(entry.key, { ...earlier, text: `${earlier.text},${text}` })
      else if (earlier === undefined || earlier.isFromFile !== isFromFile) {
        if (earlier !== undefined) this.override(origin, earlier.origin)
        given.set(entry.key, { text, origin, name, isFromFile })
      } else if (name === entry.key || name === entry.property) {
        // If one source has two spellings of a setting, the documented name wins.
        this.override(origin, earlier.origin)
        given.set(entry.key, { text, origin, name, isFromFile })
      } else this.override(earlier.origin, origin)
      if (given.get(entry.key) !== earlier) this.written.set(entry.key, written)
    }
    for (const [name, text] of properties) {
      const entry = entryOfProperty(name)
      if (entry !== null) take(entry, name, text, false, `-D${name}=${shownValue(entry, text)}`)
      else this.warnAboutUnknownProperty(name)
      if (isIgnoredSetting(entry)) this.ignored.push({ name, text, origin: `-D${redactFlagName(name)}`, isFromFile: false })
    }
    let location = 'at the start'
    for (const [key, text] of file) {
      const entry = entryOfFileKey(key)
      if (entry !== null) location = `after ${key}`
      if (entry === null || isMembershipKey(key)) this.written.set(key, text)
      if (isMembershipKey(key)) continue
      const displayedKey = isKeySafeToDisplay({ key, value: text }) ? key : `${REDACTED} ${location}`
      if (isIgnoredSetting(entry))
        this.ignored.push({ name: key, text, origin: `${displayedKey} in ${fileName}`, isFromFile: true })
      if (entry === null) this.warnAboutUnknownKey(key, displayedKey, fileName)
      else take(entry, key, text, true, `${key}=${shownValue(entry, text)} in ${fileName}`)
      if (entry !== null && countsAsUnset(entry, text)) continue
      if (entry?.isField !== true) systemProperties.set(exportedName(entry, key), text)
    }
    this.systemProperties = systemProperties
    this.values = given
    this.patterned = patterned
  }

  /** A 32-bit integer; null if the setting is not set and has no default. */
  optionalInteger(key: string): number | null {
    return this.keep(key, this.integerValue(key, JAVA_INTEGER_MIN, JAVA_INTEGER_MAX))
  }

  /** A 32-bit integer, or the default. */
  integer(key: string): number {
    return defined(key, this.optionalInteger(key))
  }

  /** An integer up to 2^53, or the default. */
  long(key: string): number {
    return defined(key, this.keep(key, this.integerValue(key, Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER)))
  }

  /** A decimal fraction, or the default. */
  ratio(key: string): number {
    return defined(key, this.keep(key, this.ratioOrNull(key)))
  }

  /** A time in hours, see `hoursOf`. */
  hours(key: string): number {
    const hours = hoursOf(this.read(key).text ?? '', this.originOf(key), (warning) => this.logger.warn(warning))
    return this.keep(key, hours)
  }

  /** A port; null when none was set or it is 0. */
  port(key: string): number | null {
    const port = this.anyPort(key)
    return port === 0 ? null : port
  }

  /** Like `port`, but returns 0, which means any free port. */
  anyPort(key: string): number | null {
    const port = this.optionalInteger(key)
    if (port !== null && (port < 0 || port > 65535)) {
      throw new ConfigError(`port out of range:${port}`, `${this.originOf(key)} must be a number from 1 to 65535`)
    }
    return port
  }

  /**
   * As in Apache's server, a setting marked `isField` must be `true` or `false`. For other settings, any value but `true` means
   * false. `whenUnset` replaces the default of the table.
   */
  boolean(key: string, whenUnset?: boolean): boolean {
    const { entry, text } = this.read(key)
    if (whenUnset !== undefined && !this.isSet(key)) return this.keep(key, whenUnset)
    const word = (text ?? '').toLowerCase()
    if (word === 'true' || word === 'false') return this.keep(key, word === 'true')
    if (entry.isField) throw new ConfigError(`Invalid option ${text} for ${key}. Choose 'true' or 'false.'`, this.originOf(key))
    this.logger.warn(`${this.originOf(key)} counts as false: write true or false`)
    return this.keep(key, false)
  }

  /**
   * True for `yes`. As in Apache's server, only the exact opposite of the default changes the value: `forceSync=NO` still syncs,
   * and `skipACL=true` still checks ACLs.
   */
  yesNo(key: string): boolean {
    const { entry, text } = this.read(key)
    const usual = entry.defaultText
    const other = usual === 'yes' ? 'no' : 'yes'
    if (text !== usual && text !== other) this.logger.warn(`${this.originOf(key)} counts as ${usual}: write yes or no`)
    return this.keep(key, text === other ? other : usual) === 'yes'
  }

  /** The text as written, or else the default, which may be null. */
  text(key: string): string | null {
    const { entry, text } = this.read(key)
    const { choices } = entry
    if (text === null || choices === null || choices.some((choice) => choice.toLowerCase() === text.toLowerCase())) return text
    const remedy = `${this.originOf(key)} must be one of: ${choices.filter(Boolean).join(', ')}`
    if (entry.isField) throw new ConfigError(`Invalid option ${text} for ${key}`, remedy)
    this.logger.warn(`${remedy}. ${entry.defaultText === null ? 'It has no effect' : `Using the default, ${entry.defaultText}`}`)
    return this.keep(key, entry.defaultText)
  }

  /** Like `text`, for settings that have a default. */
  textOrDefault(key: string): string {
    return defined(key, this.text(key))
  }

  /** The items of a comma-separated list, trimmed. Empty items are dropped. */
  list(key: string): string[] {
    const items = (this.text(key) ?? '').split(',').map((item) => item.trim())
    return items.filter((item) => item !== '')
  }

  /** An address without the brackets that may enclose an IPv6 address. */
  address(key: string): string {
    return this.textOrDefault(key).replace(/^\[(.*)\]$/, '$1')
  }

  /** All matching keys and their values, for a row whose key ends in `*`. */
  pattern(key: string): ReadonlyMap<string, string> {
    this.keysRead.add(key)
    return this.patterned.get(key) ?? new Map<string, string>()
  }

  /** The text as written, without validation; null if not set. */
  given(key: string): string | null {
    this.keysRead.add(key)
    return this.values.get(key)?.text ?? null
  }

  /** The value that the server uses, as text. It differs from the given text if that is invalid. Empty if there is none. */
  effective(key: string): string {
    const value = this.parsed.has(key) ? this.parsed.get(key) : (this.values.get(key)?.text ?? configEntryByKey(key)?.defaultText)
    return String(value ?? '')
  }

  /** Whether the setting was given explicitly. */
  isSet(key: string): boolean {
    return this.values.has(key)
  }

  /**
   * Validates the settings that were given but not read, so that mistakes show early. Warns about settings of unsupported
   * features.
   */
  checkUnread(): void {
    for (const entry of configEntries) {
      const given = this.values.get(entry.key)
      const isPatternSet = this.patterned.has(entry.key)
      if (given === undefined && !isPatternSet) continue
      if (!this.keysRead.has(entry.key)) this.unused.add(entry.key)
      if (this.unused.has(entry.key) && entry.status !== 'no effect') this.checkUnused(entry)
      if (entry.status === 'not yet' && asksForSomething(entry, given?.text ?? null)) {
        this.logger.warn(`${given?.origin ?? entry.key} has no effect: ${entry.note ?? ''}`)
      }
      if (entry.status === 'no effect') this.logger.debug(`${given?.origin ?? entry.key} has no effect: ${entry.note ?? ''}`)
    }
  }

  /** Call it after `checkUnread`. */
  report(isDistributed: boolean): SettingsReport {
    const values = new Map<string, { value: string | null; given: string | null }>()
    const unknown = this.ignored.filter(({ name, isFromFile }) => isFromFile || isServerProperty(name))
    const ignored = [
      ...unknown.map(({ origin }) => ({ origin, reason: 'The server reads no setting by this name.' })),
      ...this.overridden,
    ]
    for (const entry of configEntries.filter((each) => !isIgnoredSetting(each))) {
      const { key } = entry
      const shown = (text: string | undefined): string | null => (text === undefined ? null : shownValue(entry, text))
      const given = this.values.get(key)
      const reason = whyIneffective(entry, isDistributed, this.unused.has(key))
      if (reason !== null) {
        if (given !== undefined) ignored.push({ origin: given.origin, reason })
      } else if (entry.type === 'pattern') {
        for (const [name, text] of this.patterned.get(key) ?? []) values.set(name, { value: shown(text), given: shown(text) })
      } else {
        const value = this.parsed.has(key) ? this.parsed.get(key) : (given?.text ?? entry.defaultText)
        values.set(key, { value: shown(value?.toString()), given: shown(given?.text) })
      }
    }
    return { values, ignored }
  }

  private keep<Value extends string | number | boolean | null>(key: string, value: Value): Value {
    this.parsed.set(key, value)
    return value
  }

  /** Apache's server reads most empty switches as false, so one whose default is true gets a warning. */
  private logUnset({ defaultText }: ConfigEntry, origin: string): void {
    const message = `${origin} is empty, so it counts as not set`
    if (defaultText === 'true') this.logger.warn(`${message}, and the default is true: write true or false`)
    else this.logger.info(message)
  }

  private override(winner: string, loser: string): void {
    this.logger.warn(`${winner} wins over ${loser}`, undefined, 'overridden')
    this.overridden.push({ origin: loser, reason: `${winner} wins.` })
  }

  /**
   * Validates a setting that is not in use. As in Apache's parser, an invalid value is an error if the setting is marked
   * `isField`, and otherwise causes a warning.
   */
  private checkUnused(entry: ConfigEntry): void {
    try {
      this.check(entry)
    } catch (error) {
      if (entry.isField || !(error instanceof ConfigError)) throw error
      this.logger.warn(`${error.message}. The setting is not in use`)
    }
  }

  private check({ type, key }: ConfigEntry): void {
    if (type === 'integer') this.optionalInteger(key)
    else if (type === 'long') this.integerValue(key, Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER)
    else if (type === 'ratio') this.ratioOrNull(key)
    else if (type === 'yes-no') this.yesNo(key)
    else if (type === 'port' || type === 'boolean' || type === 'hours' || type === 'text') this[type](key)
  }

  private integerValue(key: string, lowest: number, highest: number): number | null {
    const { entry, text } = this.read(key)
    if (text === null) return null
    const remedy = `${this.originOf(key)} must be ${integerWords(entry)}`
    if (entry.isField) return this.inRange(entry, parseBoundedInteger(text, lowest, highest, remedy), remedy)
    const value = decodeJavaInteger(text)
    if (value !== null && value >= lowest && value <= highest) return this.inRange(entry, value, remedy)
    return this.warnAndUseDefault(entry, remedy)
  }

  /** Warns about an invalid number and returns the default, as Apache's server does for system properties. */
  private warnAndUseDefault(entry: ConfigEntry, remedy: string): number | null {
    const usual = entry.defaultText
    this.logger.warn(`${remedy}. ${usual === null ? 'It has no effect' : `Using the default, ${usual}`}`)
    return usual === null ? null : Number(usual)
  }

  private inRange(entry: ConfigEntry, value: number, remedy: string): number | null {
    if (entry.floor !== null && value < entry.floor) {
      this.logger.warn(`Invalid ${entry.key}: ${value}. Defaulting to ${entry.floor}`)
      return entry.floor
    }
    if (value >= (entry.minimum ?? value) && value <= (entry.maximum ?? value)) return value
    if (entry.isField) throw new ConfigError(`${entry.key} is out of range`, remedy)
    return this.warnAndUseDefault(entry, remedy)
  }

  private ratioOrNull(key: string): number | null {
    const { entry, text } = this.read(key)
    if (text === null) return null
    const value = decodeFraction(text)
    const remedy = `${this.originOf(key)} must be a number`
    const range = entry.minimum === null ? '' : ` from ${entry.minimum} to ${entry.maximum}`
    if (value !== null && value >= (entry.minimum ?? value) && value <= (entry.maximum ?? value)) return value
    return this.warnAndUseDefault(entry, `${remedy}${range}, for example ${entry.defaultText}`)
  }

  private read(key: string): { entry: ConfigEntry; text: string | null } {
    const entry = configEntryByKey(key)
    if (entry === null) throw new Error(`the table of settings has no row ${key}`)
    this.keysRead.add(key)
    return { entry, text: this.values.get(key)?.text ?? entry.defaultText }
  }

  /** How and where a setting was given, for messages. */
  originOf(key: string): string {
    return this.values.get(key)?.origin ?? key
  }

  private warnAboutUnknownKey(key: string, displayedKey: string, fileName: string): void {
    // Many guides recommend this key, although Apache's server has never read it.
    if (key === 'requireClientAuthScheme') {
      this.logger.warn(
        `${key} in ${fileName} has no effect, as in Apache's server. To require a login, set sessionRequireClientSASLAuth=true`,
      )
      return
    }
    const isPrefixed = key.startsWith(PROPERTY_PREFIX) && entryOfFileKey(key.slice(PROPERTY_PREFIX.length)) !== null
    const meant = isPrefixed ? key.slice(PROPERTY_PREFIX.length) : nearestName(key, fileKeys())
    this.logger.warn(
      `Unknown key ${displayedKey} in ${fileName} has no effect${meant === null ? '' : `; did you mean ${meant}?`}`,
    )
  }

  private warnAboutUnknownProperty(name: string): void {
    if (!isServerProperty(name)) return
    const key = name.slice(PROPERTY_PREFIX.length)
    if (entryOfFileKey(key) !== null) {
      this.logger.warn(`-D${redactFlagName(name)} has no effect: ${key} can only be set in the configuration file`)
      return
    }
    const meant = nearestName(name, configEntries.flatMap(propertyNames))
    this.logger.warn(`Unknown property ${redactFlagName(name)} has no effect${meant === null ? '' : `; did you mean ${meant}?`}`)
  }
}

/** True for an unknown key, and for one that only matches a catch-all row such as `metricsProvider.*`. */
export function isIgnoredSetting(entry: ConfigEntry | null): boolean {
  return entry === null || (entry.type === 'pattern' && entry.status === 'no effect')
}

/**
 * Whether this is the empty value that a template leaves for an unset variable, in a switch or a strict number. It stays an error where
 * the parser refuses every invalid value, as for a port or a retention.
 */
function countsAsUnset({ type, isField, isStrict }: ConfigEntry, text: string): boolean {
  if (text !== '') return false
  const isParserLenient = !isField || type === 'ratio'
  return isParserLenient && (type === 'boolean' || isStrict)
}

/** Other properties belong to the runtime, the launch scripts or other programs. */
function isServerProperty(name: string): boolean {
  return name.startsWith(PROPERTY_PREFIX) && !LAUNCH_SCRIPT_PROPERTIES.has(name)
}

/** Why a setting has no effect on this server; null if it has one. */
function whyIneffective({ key, status, note }: ConfigEntry, isDistributed: boolean, isUnused: boolean): string | null {
  if (status === 'no effect' || status === 'not yet') return `No effect: ${note ?? ''}`
  // A standalone server takes its admin port's certificates from `ssl.quorum.*`, and may take its client port from the dynamic file.
  const isShared = key.startsWith('ssl.quorum.') || key === 'dynamicConfigFile'
  if (status === 'ensemble' && !isDistributed && !isShared) return 'It applies only to a member of an ensemble.'
  return isUnused ? 'It belongs to a feature that is turned off.' : null
}

/** The name of the system property that a file key is exported as. */
function exportedName(entry: ConfigEntry | null, key: string): string {
  if (entry === null || entry.type === 'pattern') return PROPERTY_PREFIX + key
  return entry.property ?? PROPERTY_PREFIX + key
}

/** Whether the value requests the feature. `false` and the default value do not. */
function asksForSomething(entry: ConfigEntry, text: string | null): boolean {
  if (entry.type === 'boolean') return text?.toLowerCase() === 'true'
  return text !== entry.defaultText
}

export function fileKeys(): string[] {
  return configEntries.filter((entry) => entry.type !== 'pattern').flatMap(fileNames)
}

function integerWords(entry: ConfigEntry): string {
  const unit = entry.unit === null ? '' : ` (${entry.unit})`
  const lowest = entry.minimum === null ? '' : ` of at least ${entry.minimum}`
  const example = entry.defaultText === null ? '' : `, for example ${entry.key}=${entry.defaultText}`
  return `a whole number${lowest}${unit}${example}`
}

function defined<Value>(key: string, value: Value | null): Value {
  if (value === null) throw new Error(`the table of settings has no default for ${key}`)
  return value
}

const DIGITS = { 8: /^[0-7]+$/, 10: /^(0|[1-9]\d*)$/, 16: /^[0-9a-fA-F]+$/ } as const

/** Parses an integer like a Java system property: decimal, hexadecimal (`0x`, `#`) or octal (`0`). Null if invalid. */
export function decodeJavaInteger(text: string): number | null {
  const [, sign = '', prefix = '', digits = ''] = /^([+-]?)(0[xX]|#|0(?=[0-7]))?([0-9a-fA-F]+)$/.exec(text) ?? []
  const base = prefix === '' ? 10 : prefix === '0' ? 8 : 16
  if (digits === '' || !DIGITS[base].test(digits)) return null
  const value = Number.parseInt(digits, base)
  return sign === '-' ? 0 - value : value
}

/** Parses a decimal fraction with Java's optional `f` or `d` suffix. Returns null if the text is invalid. */
export function decodeFraction(text: string): number | null {
  const [, digits] = /^([+-]?(?:\d+\.?\d*|\.\d+)(?:[eE][+-]?\d+)?)[fFdD]?$/.exec(text) ?? []
  return digits === undefined ? null : Number(digits)
}

/** Merges a file and system properties as a start does, without validating them. */
export function mergeSettings(file: Iterable<[string, string]>, properties: Iterable<[string, string]>): Map<string, string> {
  return new Settings(new Map(file), '', new Map(properties), silentLogger).written
}
