// A user's zoo.cfg or added lines override the variables. This file detects when that drops security settings or members,
// and when a variable that asks for TLS or logins is not read at all.

import {
  entryOfFileKey,
  isInForce,
  isProtectionLacking,
  type ServerConfig,
  shownLine,
} from '@tskeeper/server/internal/config/index'

export function propertiesIn(flags: string): Map<string, string> {
  return new Map([...flags.matchAll(/-D([\w.]+)=["']?([^\s"']*)/g)].map(([, name = '', value = '']) => [name, value]))
}

/** Returns a function that gives a key's value from the file, else from the flags, else its default. */
function valuesOf(file: ReadonlyMap<string, string>, flags: string): (key: string) => string {
  const properties = propertiesIn(flags)
  const inFile = new Map([...file].map(([name, value]) => [entryOfFileKey(name)?.key ?? name, value]))
  return (key) => {
    const entry = entryOfFileKey(key)
    return inFile.get(entry?.key ?? key) ?? properties.get(entry?.property ?? key) ?? entry?.defaultText ?? ''
  }
}

/** Returns the keys in `requested` that grant access, such as the superuser's, and have another value with this file and these flags. */
export function ineffectiveGrants(
  requested: ReadonlyMap<string, string>,
  file: ReadonlyMap<string, string>,
  flags: string,
): string[] {
  const valueOf = valuesOf(file, flags)
  return [...requested].flatMap(([key, value]) => (entryOfFileKey(key)?.access === 'grants' && valueOf(key) !== value ? key : []))
}

/**
 * Returns the settings in `requested` that would not take effect with this file and these `-D` flags, without secrets. `config` is what
 * the server makes of both. It is null if they do not load, and then only the written values count.
 */
export function ineffectiveSettings(
  requested: ReadonlyMap<string, string>,
  file: ReadonlyMap<string, string>,
  flags: string,
  config: ServerConfig | null = null,
): string[] {
  const valueOf = valuesOf(file, flags)
  const effective = (key: string): string => config?.report.values.get(key)?.value ?? valueOf(key)
  const isDynamic = Boolean(file.get('dynamicConfigFile'))
  const isLost = (key: string, value: string): boolean => {
    // The caller compares the members with those of a dynamic file.
    if (/^server\.\d+$/.test(key)) return !isDynamic && dropsEnsemble(requested, file)
    const entry = entryOfFileKey(key)
    // The server itself refuses a value that it would misread.
    if (entry === null || valueOf(key) === value) return false
    // A reconfiguration moves the client addresses into the `server.N` line.
    if (isDynamic && key === 'clientPortAddress') return false
    if (isDynamic && key.startsWith('secureClientPort') && valueOf('ssl.keyStore.location') !== '') return false
    if (/^(admin|console)\./.test(key) && valueOf('admin.enableServer').toLowerCase() === 'false') return false
    // The user's zoo.cfg may have its own trust store or JAAS file.
    if (entry.type === 'path' && valueOf(key) !== '') return false
    if (isInForce(entry, value, valueOf(key))) return false
    // A standalone server has no use for a protection between members, but whoever asks for one has mounted the wrong file, or will add
    // members.
    if (config === null || (!config.isDistributed && /^(sslQuorum$|quorum\.)/.test(entry.key))) return true
    return isProtectionLacking(entry, value, { effective }, config)
  }
  return [...requested].flatMap(([key, value]) => (isLost(key, value) ? shownLine({ key, value }) : []))
}

/** Variables about TLS or logins, without their prefix. */
const SECURITY_NAMES = /SASL|KERBEROS|TRUST_?STORE|(^|_)(SSL|M?TLS|HTTPS|X509|SECURE|AUTH(ENTICATION)?|JAAS)(_|$)/
/**
 * Matches security-related variable names that restrict no access: key store and trust store details, permissions, Java client settings,
 * and names from popular guides.
 */
const HARMLESS_NAMES =
  /PASSWORD|KEY_?STORE|_TYPE$|(^|_)(ALLOW|SKIP|DISABLED?$)|AUTH_?PROVIDER|KERBEROS_REMOVE|^(SASL_(ENABLED|CLIENT\w*)|SSL_CLIENT_ENABLE|CLIENT_SECURE)$/

export function isHarmlessSecurityVariable(name: string): boolean {
  return HARMLESS_NAMES.test(name.replace(/^ZOO(?:KEEPER)?_/, ''))
}

/** Returns the names of the `ignored` variables that ask for a protection which this file and these `-D` flags lack. */
export function ignoredSecurityVariables(
  ignored: ReadonlyMap<string, string>,
  file: ReadonlyMap<string, string>,
  flags: string,
): string[] {
  const configured = plain([...file].flat().join('') + flags)
  const asksForProtection = (name: string, value: string): boolean => {
    if (!SECURITY_NAMES.test(name) || configured.includes(plain(name + value))) return false
    if (/^(no|false|0|off|none)$/i.test(value)) return /(^|_)(ALLOW|SKIP)_/.test(name)
    if (HARMLESS_NAMES.test(name)) return false
    if (/^(yes|true|1|on)$/i.test(value) && !/_(HOSTNAME_VERIFICATION|CRL|OCSP)$/.test(name)) return true
    if (/SECURE\w*_PORT$/.test(name)) return !file.has('secureClientPort')
    // Other values, such as the path of a trust store, matter only if that listener uses TLS.
    const listener = name.includes('QUORUM') ? /sslquorumtrue/ : /secureclientport|clientportunificationtrue/
    return /SSL|TLS|TRUST/.test(name) && listener.test(configured)
  }
  return [...ignored].flatMap(([name, value]) => {
    if (name === 'KAFKA_OPTS') return zookeeperFlags(value).some(([flag, text]) => asksForProtection(flag, text)) ? name : []
    const [, rest = ''] = /^ZOO(?:KEEPER)?_(.+)/.exec(name) ?? []
    return asksForProtection(rest, value) ? name : []
  })
}

/** Converts each `-Dzookeeper.a.bC=value` flag to `['A_B_C', value]`. Skips other flags (JMX, JAAS file): they block no clients. */
function zookeeperFlags(flags: string): [name: string, value: string][] {
  return [...flags.matchAll(/-Dzookeeper\.([\w.]+)=["']?([^\s"']*)/g)].map(([, key = '', value = '']) => [
    key.replace(/\.|(?<=[a-z\d])(?=[A-Z])/g, '_').toUpperCase(),
    value,
  ])
}

/** Removes case and punctuation, so that a variable can be compared with a key. */
function plain(text: string): string {
  return text.toLowerCase().replace(/[^a-z\d]/g, '')
}

export function countServerLines(keys: ReadonlyMap<string, string>): number {
  return [...keys.keys()].filter((key) => key.startsWith('server.')).length
}

/**
 * Whether `requested` names several members or voters, but `listed` has at most one. That server would accept writes alone, while
 * the others elect a second leader. Any other difference is allowed, because a reconfiguration changes only the files.
 */
export function dropsEnsemble(requested: ReadonlyMap<string, string>, listed: ReadonlyMap<string, string>): boolean {
  return [countServerLines, countVoters].some((count) => count(requested) > 1 && count(listed) < 2)
}

function countVoters(keys: ReadonlyMap<string, string>): number {
  return [...keys].filter(([key, line]) => key.startsWith('server.') && !/:observer\s*(;|$)/i.test(line)).length
}
