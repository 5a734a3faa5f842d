// Aborts startup if a setting asks for a protection that would not be in effect. Other unknown keys only cause a warning, because
// existing files contain them. So do the steps of a rolling switch to TLS or SASL, and protections that another line turns off on purpose.

import { ConfigError } from '@tskeeper/core'
import { editDistance, nearestName } from '@tskeeper/protocol/basics'
import { type ConfigEntry, PROPERTY_PREFIX } from './config-entry.ts'
import { configEntries, entryOfFileKey } from './config-table.ts'
import type { ConfigLogger } from './config-warning.ts'
import { isPlaceholder, placeholderProblem } from './password-placeholders.ts'
import { isInForce, meansFalse, meansTrue, protects } from './protections.ts'
import type { ServerConfig } from './server-config.ts'
import { decodeFraction, decodeJavaInteger, fileKeys, type IgnoredKey, isIgnoredSetting, type Settings } from './settings.ts'
import type { TlsSettings } from './tls-settings.ts'

/** Plausible names for a protection that are too far from its key to count as a typo. */
const GUESSED_NAMES: readonly (readonly [guess: RegExp, key: string])[] = [
  [anyOf(String.raw`admin\.?(server\.?)?enabled?|enable\.?admin(\.?server)?`), 'admin.enableServer'],
  [anyOf(String.raw`enable\.?console`), 'console.enabled'],
  [anyOf(String.raw`audit\.?(log\.?)?enabled?|enable\.?audit(\.?log)?`), 'audit.enable'],
  [anyOf(String.raw`client(Port)?\.?(bind|listen)?(Address|Host)|(bind|listen)[._]?(Address|Host|IP)`), 'clientPortAddress'],
  [anyOf(String.raw`acls?[._]?inherit\w*(\.paths?)?|inherit[._]?acls?`), 'acl.inherit'],
  [anyOf(String.raw`admin\.(server)?(bind|listen)?(Address|Host)`), 'admin.serverAddress'],
  [anyOf(String.raw`ssl\.(server\.)?((need|require)\.?)?client\.?(auth\w*|cert\w*)`), 'ssl.clientAuth'],
  [anyOf(String.raw`ssl\.quorum\.((need|require)\.?)?client\.?(auth\w*|cert\w*)`), 'ssl.quorum.clientAuth'],
  [anyOf(String.raw`(quorum|members?|peers?|ensemble)[._]?(auth[._]?)?(password|secret)`), 'quorum.auth.password'],
  [anyOf(String.raw`a?wait\w*[._-]?(for[._-]?)?restore\w*|restore[._-]?a?wait`), 'awaitRestore'],
  [anyOf(String.raw`((db|database)[._-]?)?auto[._-]?create([._-]?(db|database))?`), 'db.autocreate'],
  [anyOf(String.raw`history[._-]?(retain|retention|keep).*`), 'history.retain'],
]

/** Keys about TLS or logins that are common in flags and files, and that restrict nothing on Apache's server either. */
const HARMLESS = anyOf(
  // Settings of Java clients, which share JVMFLAGS with the server.
  String.raw`client\.secure|sasl\.client(config|\..+)?|ssl\.(client\.enable|endpoint\.identification\.algorithm)`,
  // Access to the server's own private key.
  String.raw`ssl\.(.+\.)?(key\.?password|keyStore\.alias)`,
  // The renewal of Kerberos tickets, the choice of a TLS library, and logging.
  String.raw`jaasLoginRenew|requireKerberosConfig|kerberos\.\w+Ms|ssl\.quorum\.sslProvider|(.+\.)?log(ger)?(\..+)?`,
  // Keys from widespread guides and from releases before 3.5.
  String.raw`requireClientAuthScheme|quorum\.auth\.(learner|server)\.loginContext|maintain_connection_despite_sasl_failure`,
)

/** Matches a key about TLS or logins, after `wordsOf` has split it. */
const SECURITY_WORDS =
  /sasl|kerberos|(trust|key) ?store|\b(ssl|m?tls|https|x ?509|cert(ificate)?s?|ciphers?|crl|ocsp|secure|security|auth|auth[nz]|authenticat\w+|authoriz\w+|login|jaas|krb5?|gssapi)\b/

/** Yields an error for each line or flag that asks for a protection but would have no effect. */
export function* securitySettingErrors(settings: Settings, config: ServerConfig, logger: ConfigLogger): Generator<ConfigError> {
  for (const ignored of settings.ignored) yield* ignoredKeyErrors(ignored, settings, config)
  yield* misreadValueErrors(settings, config)
  yield* placeholderErrors(config)
  yield* javaSettingErrors(settings, config)
  yield* ineffectiveSettingErrors(settings, config, logger)
  yield* inheritingPathErrors(config)
}

/** Refuses a placeholder that would sign anybody in. `readQuorumSasl` has already checked the members' password. */
function* placeholderErrors(config: ServerConfig): Generator<ConfigError> {
  const { consolePassword, sasl } = config
  if (consolePassword !== null && isInUse('console.password', config) && isPlaceholder(consolePassword))
    yield new ConfigError(...placeholderProblem('console.password'))
  // Without a login file, no client can use SASL.
  if (sasl.superPassword === null || sasl.loginFile === null) return
  const key = 'SASLAuthenticationProvider.superPassword'
  if (sasl.superPassword === '')
    yield new ConfigError(`${key} is empty, so anybody could log in as super`, 'write the password, or remove the setting')
  else if (isPlaceholder(sasl.superPassword)) yield new ConfigError(...placeholderProblem(key))
}

/** Refuses a valid security setting that has no effect because of another setting, or warns if that may be intended. */
function* ineffectiveSettingErrors(settings: Settings, config: ServerConfig, logger: ConfigLogger): Generator<ConfigError> {
  const { admin, clientTls, metricsEndpoint, peerTls, isDistributed } = config
  const hasClientTls = isInUse('ssl.', config)
  const isQuorumTlsDecided = ['sslQuorum', 'admin.forceHttps', 'admin.portUnification'].some((key) => settings.isSet(key))
  // Templates for Apache's server set details such as the protocol whether or not they use TLS. Only a store shows the intent.
  const hasQuorumStore = configEntries.some(({ key }) => /^ssl\.quorum\..*Store\.location$/.test(key) && settings.given(key))
  const cases: IneffectiveSettingRule[] = [
    [
      String.raw`ssl\.(?!quorum\.|client\.).+`,
      !hasClientTls,
      'no client port has TLS. Set secureClientPort or client.portUnification=true',
      true,
    ],
    [
      'ssl.(crl|clientHostnameVerification)',
      hasClientTls && clientTls.clientCertificate === 'none',
      'ssl.clientAuth is none. Set it to need',
    ],
    [
      'ssl.clientHostnameVerification',
      hasClientTls && !clientTls.isServerNameChecked,
      'ssl.hostnameVerification is false. Set it to true',
    ],
    [
      String.raw`ssl\.quorum\..+`,
      isDistributed && !isInUse('ssl.quorum.', config),
      'the members talk in plain text. Set sslQuorum=true on all members at once, or portUnification=true for a rolling change',
      isQuorumTlsDecided || !hasQuorumStore,
    ],
    [
      'ssl.quorum.clientHostnameVerification',
      peerTls?.clientCertificate === 'none',
      'ssl.quorum.clientAuth is none. Set it to need',
    ],
    [
      'ssl.quorum.clientHostnameVerification',
      peerTls?.isServerNameChecked === false,
      'ssl.quorum.hostnameVerification is false. Set it to true',
    ],
    [
      'admin.needClientAuth',
      admin.isEnabled && admin.tls?.isPlainAccepted !== false,
      'the admin port accepts HTTP, which needs no certificate. Set admin.forceHttps=true',
      admin.tls !== null,
    ],
    [
      String.raw`metricsProvider\.ssl\..+`,
      metricsEndpoint.isEnabled && metricsEndpoint.secure === null,
      'the metrics endpoint has no HTTPS. Set metricsProvider.httpsPort',
    ],
    [
      String.raw`quorum\.auth\..+`,
      isDistributed && config.sasl.quorum?.serverRequires !== true,
      settings.isSet('quorum.auth.password')
        ? 'this server still admits members without a login. Remove the quorum.auth lines that say false'
        : 'this server still admits members without a login. That needs quorum.auth.serverRequireSasl=true',
      true,
    ],
    [
      'enforce.auth.schemes',
      !config.isEnforceAuthEnabled && !config.sessionRequireClientSaslAuth,
      'enforce.auth.enabled is not true. Set it to true',
      settings.isSet('enforce.auth.enabled'),
    ],
    [
      'enforce.auth.enabled',
      config.enforceAuthSchemes.includes('ip') && !config.sessionRequireClientSaslAuth,
      'every client has the scheme ip. Remove it from enforce.auth.schemes',
    ],
    ['acl.inherit', config.skipAcl, 'skipACL=yes turns all ACLs off', true],
  ]
  const requested = configEntries.filter((entry) => {
    const text = settings.given(entry.key) ?? ''
    return text !== '' && (protects(entry, text) || entry.key.endsWith('keyStore.location'))
  })
  for (const [keys, isIdle, reason, isTolerated] of cases) {
    const names = isIdle ? requested.map(({ key }) => key).filter((key) => anyOf(keys).test(key)) : []
    if (names.length === 0) continue
    const problem = `${names.join(', ')} ${names.length > 1 ? 'protect' : 'protects'} nothing`
    if (isTolerated) logger.warn(`${problem}: ${reason}`, undefined, 'idle protection')
    else yield new ConfigError(problem, `${reason}. To stay without that protection, remove ${names.join(', ')}`)
  }
}

/** Any text is a valid path, so a pattern, a remark or a wrong separator would name another node and leave the subtree open. */
function* inheritingPathErrors({ inheritingPaths, skipAcl }: ServerConfig): Generator<ConfigError> {
  for (const path of skipAcl ? [] : inheritingPaths.filter((each) => /[\s;#!()*?[\]{}$%|^<>"']|:\/|\/\.{3}$/.test(each)))
    yield new ConfigError(
      `acl.inherit takes ${path} as the name of one node, not as a pattern, a list or a path with a comment`,
      'write only paths and commas, as in acl.inherit=/app,/kafka. A path covers all nodes below it, so for a node with such a name, write its parent',
    )
}

/** A pattern of keys, whether they have no effect, why, and whether that only causes a warning. */
type IneffectiveSettingRule = readonly [keys: string, isIdle: boolean, reason: string, isTolerated?: boolean]

function* ignoredKeyErrors(
  { name, text: given, origin, isFromFile }: IgnoredKey,
  settings: Settings,
  config: ServerConfig,
): Generator<ConfigError> {
  const { key: bare, hasPrefix } = withoutPrefix(name)
  // Without its `=`, a password becomes a part of the key. That looks like a guess such as `passwordPath`, so the message quotes neither.
  const joined = configEntries.find((each) => each.isSecret && each.protects !== null && bare.startsWith(each.key))
  if (joined !== undefined && bare !== joined.key && (given === '' || !isTypo(bare, joined.key))) {
    if (isProtectionLacking(joined, bare, settings, config))
      yield new ConfigError(
        `The name of a ${isFromFile ? 'line' : 'flag'} has more text after ${joined.key}, so the server would run without that password`,
        `write ${joined.key}=PASSWORD, with the = directly after the name. No setting reads this password from another file`,
      )
    return
  }
  const isNegated = /^(disable\.?(admin|console)|(admin|console).*disable)/i.test(bare) && meansTrue(given)
  const [key, text] = isNegated ? [bare.replace(/disable/i, 'enable'), 'false'] : [bare, given]
  // Accept a misplaced `authProvider=x509`: x509 is the only scheme for certificates, so it is in effect anyway.
  if (text === '' || HARMLESS.test(key) || /authProvider=x509$/i.test(`${key}=${text}`)) return
  const guessed = isFromFile || hasPrefix ? GUESSED_NAMES.find(([guess]) => guess.test(key))?.[1] : undefined
  const nearest = isIgnoredSetting(entryOfFileKey(key)) ? (guessed ?? nearestName(key, fileKeys())) : key
  const meant = nearest === null ? null : entryOfFileKey(nearest)
  const isLacking = meant !== null && isProtectionLacking(meant, text, settings, config)
  const refusal = (remedy: string): ConfigError =>
    new ConfigError(`${origin} would have no effect, and the server would run without that protection`, remedy)

  if (nearest !== null && meant !== null && (nearest === guessed || isTypo(key, nearest))) {
    if (!isLacking) return
    const locationText = isFromFile ? '' : ' in the configuration file'
    const value = isNegated ? '=false' : ''
    const spelling = isFromFile || meant.property === null ? `${meant.key}${value}${locationText}` : `-D${meant.property}${value}`
    yield refusal(`write ${spelling}, or remove it`)
    return
  }
  // Any other flag without the prefix belongs to Java or to another program.
  if (!isFromFile && !hasPrefix) return
  if (!isLacking && !(isOwnKey(key) && SECURITY_WORDS.test(wordsOf(key)) && !turnsProtectionOff(key, text))) return
  if (isDetailOfUnusedTls(key, config)) return
  const guess = meant === null || meant.type === 'pattern' || nearest === key ? '' : ` Did you mean ${meant.key}?`
  yield refusal(`this version does not know that setting: correct it or remove it.${guess}`)
}

/** Removes `zookeeper.`, also if it is misspelt, and the `-D` of a flag that was pasted into the file. */
function withoutPrefix(name: string): { key: string; hasPrefix: boolean } {
  const bare = name.replace(/^-D/, '')
  const prefix = bare.slice(0, bare.indexOf('.') + 1)
  const hasPrefix = prefix === 'zk.' || nearestName(prefix, [PROPERTY_PREFIX]) !== null
  return { key: hasPrefix ? bare.slice(prefix.length) : bare, hasPrefix }
}

function isTypo(key: string, known: string): boolean {
  return editDistance(key.toLowerCase(), known.toLowerCase()) <= (known.length < 10 ? 1 : 2)
}

type EffectiveValues = Pick<Settings, 'effective'>

/** Whether the value `text` asks for a protection that applies to this server, and that it does not have. */
export function isProtectionLacking(entry: ConfigEntry, text: string, settings: EffectiveValues, config: ServerConfig): boolean {
  return isInUse(entry.key, config) && !isInForce(entry, text, valueInEffect(entry.key, settings, config))
}

/** The value that the server works with. It can come from the right key, a default, another setting or the `server.N` line. */
function valueInEffect(key: string, settings: EffectiveValues, config: ServerConfig): string {
  const { sessionRequireClientSaslAuth: needsSasl, isEnforceAuthEnabled, enforceAuthSchemes } = config
  if (key === 'clientPortAddress' || key === 'secureClientPortAddress') return config[key]
  if (key === 'secureClientPort') return `${config.secureClientPort ?? ''}`
  if (key === 'sessionRequireClientSASLAuth')
    return `${needsSasl || (isEnforceAuthEnabled && enforceAuthSchemes.join() === 'sasl')}`
  if (key === 'enforce.auth.enabled' && needsSasl) return 'true'
  if (key === 'enforce.auth.schemes' && needsSasl && !isEnforceAuthEnabled) return 'sasl'
  if (/^ssl\..*protocols?$/i.test(key))
    return (key.startsWith('ssl.quorum.') ? (config.peerTls ?? config.admin.tls) : config.clientTls)?.versionMin ?? ''
  return settings.effective(key)
}

/** True for `ssl.enabled=false` and `sasl.disable=true`, but not for `sasl.allowAnonymous=false`. */
function turnsProtectionOff(key: string, text: string): boolean {
  const words = wordsOf(key)
  if (/\bdisabled?$/.test(words)) return meansTrue(text)
  const isPermission = /\b(allow|permit|accept|skip|ignore|disable|optional|anonymous|insecure|unsafe|plain|fallback)/.test(words)
  return !isPermission && /^(false|no|off|0|none|disabled?)$/i.test(text)
}

/** False for the key of another program, such as `backup.ssl.enabled`. */
function isOwnKey(key: string): boolean {
  const [first = ''] = key.split('.', 1)
  if (first === key || /^(server|require|enable)$/.test(first) || SECURITY_WORDS.test(wordsOf(first))) return true
  return first !== 'java' && configEntries.some((entry) => entry.key.startsWith(`${first}.`))
}

/** From `requireSASLAuth.now` to `require sasl auth now`. */
function wordsOf(key: string): string {
  return key.replace(/[^A-Za-z\d]+|(?<=[a-z\d])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])/g, ' ').toLowerCase()
}

/** True for a key below `ssl.` on a server without any TLS, unless the key may be meant to turn TLS on. */
function isDetailOfUnusedTls(key: string, config: ServerConfig): boolean {
  if (!key.startsWith('ssl.') || /\b(enabled?|required?|force|only|port|mode)$/.test(wordsOf(key))) return false
  return !isInUse('ssl.', config) && !isInUse('ssl.quorum.', config)
}

/** Whether this server has the listener, the role, or the check of certificates, that the setting applies to. */
function isInUse(key: string, config: ServerConfig): boolean {
  const { admin, clientTls, metricsEndpoint } = config
  if (/^(ssl\.quorum\.|sslQuorumReload)/.test(key)) return config.peerTls !== null || (admin.isEnabled && admin.tls !== null)
  if (/^ssl\.((server\.)?trustStore\.|crl|ocsp|clientHostname|authProvider)/.test(key)) {
    const isReplaced = key.startsWith('ssl.trustStore.') && clientTls.trustStore.key !== 'ssl.trustStore'
    return isInUse('ssl.', config) && clientTls.clientCertificate !== 'none' && !isReplaced
  }
  if (/^(ssl\.|client\.certReload)/.test(key)) return config.secureClientPort !== null || clientTls.isPortUnified
  if (key === 'clientPortAddress') return config.clientPort !== null
  if (key === 'secureClientPortAddress') return config.secureClientPort !== null
  if (/^(sslQuorum|portUnification|quorum\.)/.test(key)) return config.isDistributed
  if (key === 'archive') return config.isDistributed && config.peerRole === 'observer'
  if (key.startsWith('tracing.')) return config.tracing !== null
  if (key.startsWith('admin.')) return admin.isEnabled
  if (key.startsWith('console.')) return admin.isEnabled && config.isConsoleEnabled
  if (key.startsWith('metricsProvider.ssl.')) return metricsEndpoint.isEnabled && metricsEndpoint.secure !== null
  return !key.startsWith('metricsProvider.') || metricsEndpoint.isEnabled
}

/** Rejects a value of a protection that the server would replace with a weaker one, such as `yes`, which counts as false. */
function* misreadValueErrors(settings: Settings, config: ServerConfig): Generator<ConfigError> {
  for (const entry of configEntries) {
    const text = entry.protects === null ? null : settings.given(entry.key)
    const misreading = text !== null && isInUse(entry.key, config) ? misreadingOf(entry, text) : null
    if (misreading === null) continue
    const [meaning, form] = misreading
    yield new ConfigError(`${settings.originOf(entry.key)} would count as ${meaning}`, `write ${form}`)
  }
}

/** How the server would read `text`, and the right form. Null if the value loses nothing. */
function misreadingOf(entry: ConfigEntry, text: string): [meaning: string, form: string] | null {
  const { type, isStrict, minimum, maximum } = entry
  if (type === 'boolean') {
    // Apache's server starts with any value, so for its settings only a clear "yes" is a mistake that matters.
    const mayMeanTrue = isStrict ? !meansFalse(text) : meansTrue(text)
    const isLost = protects(entry, 'true') && mayMeanTrue && text.toLowerCase() !== 'true'
    return isLost ? ['false', 'true or false, without quotes or a comment'] : null
  }
  if (!isStrict) return null
  if (type === 'hours')
    return text.endsWith('M') ? ['minutes, not months', `${text.toLowerCase()} for minutes, or days, as in 90d`] : null
  // The parser has already refused an invalid whole number for such a key.
  if (entry.isField && type === 'integer') return null
  const value = type === 'ratio' ? decodeFraction(text) : decodeJavaInteger(text)
  if (value !== null && value >= (minimum ?? value) && value <= (maximum ?? value)) return null
  const form = type === 'ratio' ? 'a fraction, such as 0.5' : 'a whole number'
  const range = minimum === null ? '' : ` from ${minimum}${maximum === null ? ' up' : ` to ${maximum}`}`
  return [`${entry.defaultText}`, `${form}${range}, without a unit, quotes or a comment`]
}

/** Rejects JVM-only trust store and revocation settings. Ignoring them would trust public CAs or accept revoked certificates. */
function* javaSettingErrors(settings: Settings, config: ServerConfig): Generator<ConfigError> {
  const flag = (name: string): string => settings.systemProperties.get(name) ?? ''
  const listeners: [string, TlsSettings | null][] = [
    ['ssl.', isInUse('ssl.', config) && config.clientTls.clientCertificate !== 'none' ? config.clientTls : null],
    ['ssl.quorum.', config.peerTls],
    ['ssl.quorum.', config.admin.tls?.clientCertificate === 'need' ? config.admin.tls : null],
  ]
  for (const [prefix, tls] of listeners) {
    if (tls === null) continue
    const supplier = `${prefix}context.supplier.class`
    const source = settings.given(supplier) ? supplier : flag('javax.net.ssl.trustStore') && '-Djavax.net.ssl.trustStore'
    const unset = [tls, ...(tls === config.peerTls && tls.outgoing !== null ? [tls.outgoing] : [])].find(
      ({ trustStore }) => trustStore.path === null,
    )
    if (source !== '' && unset !== undefined) {
      const remedy = `set ${unset.trustStore.key}.location to a file with the authorities that you trust`
      yield new ConfigError(`${source} needs a JVM, and there is no other trust store`, remedy)
    }
    if (meansTrue(flag('com.sun.net.ssl.checkRevocation')) && !settings.isSet(`${prefix}crl`)) {
      const remedy = `set ${prefix}crl=true and put the revocation lists into the trust store. To accept revoked certificates, set ${prefix}crl=false`
      yield new ConfigError('-Dcom.sun.net.ssl.checkRevocation needs a JVM: the server would accept revoked certificates', remedy)
    }
  }
}

function anyOf(...patterns: string[]): RegExp {
  return new RegExp(`^(${patterns.join('|')})$`, 'i')
}
