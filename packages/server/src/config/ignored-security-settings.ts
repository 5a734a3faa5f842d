// Aborts startup if a setting asks for a protection that would not be in effect. Other unknown keys only cause a warning, because
// existing files contain them. So do the steps of a rolling switch to TLS or SASL, and protections that another line turns off on purpose.

import { ConfigError, isAnyAddress } from '@tskeeper/core'
import { editDistance, type Logger, nearestName } from '@tskeeper/protocol/basics'
import { type ConfigEntry, PROPERTY_PREFIX } from './config-entry.ts'
import { configEntries, entryOfFileKey } from './config-table.ts'
import type { ServerConfig } from './server-config.ts'
import { fileKeys, type IgnoredKey, isIgnoredSetting, type Settings } from './settings.ts'
import type { TlsSettings } from './tls-settings.ts'

/** The settings that protect a server when they are true. */
const SWITCHES = anyOf(
  String.raw`sslQuorum(ReloadCertFiles)?|client\.certReload|sessionRequireClientSASLAuth|enforce\.auth\.enabled`,
  String.raw`quorum\.auth\.\w+Sasl|admin\.(forceHttps|needClientAuth)|metricsProvider\.ssl\.need\.client\.auth`,
  String.raw`ssl\.(quorum\.)?((clientH|h)ostnameVerification|crl|ocsp)|audit\.enable|listenOnIPv4Only`,
)

/** The settings that protect a server when they are false. */
const OFF_SWITCHES = anyOf(String.raw`admin\.(enableServer|(snapshot|restore|history)\.enabled)|console\.(edit\.)?enabled`)

/** The settings that protect a server unless they are a wildcard address. */
const BIND_ADDRESSES = anyOf(String.raw`(secureC|c)lientPortAddress|admin\.serverAddress|metricsProvider\.httpHost`)

/** Plausible names for a protection that are too far from its key to count as a typo. */
const GUESSED_NAMES: readonly (readonly [guess: RegExp, key: string])[] = [
  [anyOf(String.raw`admin\.?(server\.?)?enabled?|enable\.?admin(\.?server)?`), 'admin.enableServer'],
  [anyOf(String.raw`enable\.?console`), 'console.enabled'],
  [anyOf(String.raw`audit\.?(log\.?)?enabled?|enable\.?audit(\.?log)?`), 'audit.enable'],
  [anyOf(String.raw`client(Port)?\.?(bind|listen)?(Address|Host)|(bind|listen)[._]?(Address|Host|IP)`), 'clientPortAddress'],
  [anyOf(String.raw`acls?[._]?inherit\w*(\.paths?)?|inherit[._]?acls?`), 'acl.inherit'],
  [anyOf(String.raw`admin\.(server)?(bind|listen)?(Address|Host)`), 'admin.serverAddress'],
]

/** The other settings that protect a server, as `key=value`. */
const RESTRICTIONS = anyOf(
  String.raw`(secureClientPort|metricsProvider\.httpsPort|console\.password|enforce\.auth\.schemes|ensembleAuthName)=.+`,
  String.raw`(java\.security\.auth\.login\.config|sasl\.serverconfig|security\.auth_to_local|quorum\.auth\.server\.\w+)=.+`,
  String.raw`.*ssl\..*(trustStore\.location|protocol|enabledProtocols|ciphersuites|authProvider)=.+|ssl\..*clientAuth=(?!none$).+`,
  String.raw`(DigestAuthenticationProvider\.enabled|allowSaslFailedClients|(client\.)?portUnification|skipACL)=(false|no)`,
  String.raw`ssl\.quorum\.allowReverseDnsLookup=false|acl\.inherit=.+`,
)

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
export function* securitySettingErrors(settings: Settings, config: ServerConfig, logger: Logger): Generator<ConfigError> {
  for (const ignored of settings.ignored) yield* ignoredKeyErrors(ignored, settings, config)
  yield* switchErrors(settings, config)
  yield* javaSettingErrors(settings, config)
  yield* ineffectiveSettingErrors(settings, config, logger)
}

/** Refuses a valid security setting that has no effect because of another setting, or warns if that may be intended. */
function* ineffectiveSettingErrors(settings: Settings, config: ServerConfig, logger: Logger): Generator<ConfigError> {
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
      'this server still admits members without a login. That needs quorum.auth.serverRequireSasl=true',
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
  const requested = configEntries.filter(({ key }) => {
    const text = settings.given(key) ?? ''
    return text !== '' && (protects(key, text) || key.endsWith('keyStore.location'))
  })
  for (const [keys, isIdle, reason, isTolerated] of cases) {
    const names = isIdle ? requested.map(({ key }) => key).filter((key) => anyOf(keys).test(key)) : []
    if (names.length === 0) continue
    const problem = `${names.join(', ')} ${names.length > 1 ? 'protect' : 'protects'} nothing`
    if (isTolerated) logger.warn(`${problem}: ${reason}`)
    else yield new ConfigError(problem, `${reason}. To stay without that protection, remove ${names.join(', ')}`)
  }
  const pattern = config.inheritingPaths.find((each) => /[*?[\]{}$%|^<>"']|:\/|\/\.{3}$/.test(each))
  if (pattern !== undefined && !config.skipAcl)
    yield new ConfigError(
      `acl.inherit takes ${pattern} as the name of one node, not as a pattern or a list`,
      'name the parent: a path such as /app covers all nodes below it',
    )
  // A blank is usual enough in a name to be intended.
  for (const path of config.inheritingPaths.filter((each) => /\s/.test(each)))
    logger.warn(`acl.inherit takes ${path} as the name of one node. Separate several paths with commas`)
}

/** A pattern of keys, whether they have no effect, why, and whether that only causes a warning. */
type IneffectiveSettingRule = readonly [keys: string, isIdle: boolean, reason: string, isTolerated?: boolean]

function* ignoredKeyErrors(
  { name, text: given, origin, isFromFile }: IgnoredKey,
  settings: Settings,
  config: ServerConfig,
): Generator<ConfigError> {
  const { key: bare, hasPrefix } = withoutPrefix(name)
  const isNegated = /^(disable\.?(admin|console)|(admin|console).*disable)/i.test(bare) && meansTrue(given)
  const [key, text] = isNegated ? [bare.replace(/disable/i, 'enable'), 'false'] : [bare, given]
  // Accept a misplaced `authProvider=x509`: x509 is the only scheme for certificates, so it is in effect anyway.
  if (text === '' || HARMLESS.test(key) || /authProvider=x509$/i.test(`${key}=${text}`)) return
  const guessed = isFromFile || hasPrefix ? GUESSED_NAMES.find(([guess]) => guess.test(key))?.[1] : undefined
  const nearest = isIgnoredSetting(entryOfFileKey(key)) ? (guessed ?? nearestName(key, fileKeys())) : key
  const meant = nearest === null ? null : entryOfFileKey(nearest)
  const isLacking =
    meant !== null && protects(meant.key, text) && isInUse(meant.key, config) && !isInEffect(meant, text, settings, config)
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

function protects(key: string, text: string): boolean {
  if (OFF_SWITCHES.test(key)) return /^\W*(false|no?|off|0|disabled?)\b/i.test(text)
  if (BIND_ADDRESSES.test(key)) return !isAnyAddress(text.replace(/^\[(.*)\]$/, '$1'))
  return SWITCHES.test(key) ? meansTrue(text) : RESTRICTIONS.test(`${key}=${text}`)
}

/** Whether the server has the protection that `text` asks for, from the right key, a default or its `server.N` line. */
function isInEffect({ key, defaultText }: ConfigEntry, text: string, settings: Settings, config: ServerConfig): boolean {
  if (key === 'clientPortAddress' || key === 'secureClientPortAddress') return config[key] === text.replace(/^\[(.*)\]$/, '$1')
  const effective = (settings.given(key) ?? defaultText ?? '').toLowerCase()
  if (OFF_SWITCHES.test(key)) return effective !== 'true'
  return effective === (SWITCHES.test(key) ? 'true' : text.toLowerCase())
}

function meansTrue(text: string): boolean {
  if (text === '') return false
  const word = /\w+/.exec(text.toLowerCase())?.[0] ?? ''
  return /^(y|yes|on|1|enabled?|required?|need)$/.test(word) || (word.length < 6 && editDistance(word, 'true') <= 1)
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

/** Whether this server has the listener, or the check of certificates, that the setting applies to. */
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
  if (/^(admin|console)\./.test(key)) return admin.isEnabled
  if (key.startsWith('metricsProvider.ssl.')) return metricsEndpoint.isEnabled && metricsEndpoint.secure !== null
  return !key.startsWith('metricsProvider.') || metricsEndpoint.isEnabled
}

/** Rejects values such as `yes` or `ture` for boolean security settings, because every value but `true` would turn them off. */
function* switchErrors(settings: Settings, config: ServerConfig): Generator<ConfigError> {
  for (const { key } of configEntries) {
    const text = SWITCHES.test(key) ? (settings.given(key) ?? '') : ''
    if (text.toLowerCase() === 'true' || !meansTrue(text) || !isInUse(key, config)) continue
    yield new ConfigError(`${settings.originOf(key)} would count as false`, 'write true or false, without quotes or a comment')
  }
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
