import { delimiter, sep } from 'node:path'
import { ConfigError } from '@tskeeper/core'
import { resolvePath } from '@tskeeper/storage/disk/file-names'
import { processUser } from '../runtime/node/system-info.ts'
import { isPlaceholder, placeholderProblem } from './password-placeholders.ts'
import type { Settings } from './settings.ts'

/** The SASL settings. Those for clients have no effect without a JAAS login file. */
export interface SaslSettings {
  /** The absolute path of the JAAS login file; null if there is none. */
  readonly loginFile: string | null
  /** The values of `${name}` in the login file. */
  readonly loginProperties: ReadonlyMap<string, string>
  /** The login section that lists the clients' users. */
  readonly serverSection: string
  /** True if the section name was set explicitly. The section must then exist. */
  readonly isServerSectionNamed: boolean
  /** The SASL users with superuser rights. */
  readonly superUsers: readonly string[]
  /** The password of the user `super`, which overrides the login section; null if not set. */
  readonly superPassword: string | null
  /** The ACL id that matches every SASL-authenticated user; null if not set. */
  readonly anyUserId: string | null
  readonly keepsFailedClients: boolean
  readonly removesHost: boolean
  readonly removesRealm: boolean
  readonly kerberos: KerberosSettings
  /** SASL between servers; null if it is off. */
  readonly quorum: QuorumSaslSettings | null
}

/** The Kerberos settings. They are validated and used only if a JAAS login section asks for Kerberos. */
export interface KerberosSettings {
  /** The absolute path of `krb5.conf`; null selects the system's file. */
  readonly configFile: string | null
  /** `security.auth_to_local`. */
  readonly nameRules: string
  readonly canonicalizesHosts: boolean
}

export interface QuorumSaslSettings {
  /** This server authenticates when it connects to another one. */
  readonly learnerRequires: boolean
  /** This server rejects peers that do not authenticate. */
  readonly serverRequires: boolean
  /** The password that all members share. It replaces the two login sections. Null if not set. */
  readonly password: string | null
  readonly learnerSection: string
  readonly serverSection: string
  /** The Kerberos principal of the other servers, in which `_HOST` stands for the host. */
  readonly servicePrincipal: string
}

export function readSaslSettings(settings: Settings, workingDirectory: string): SaslSettings {
  const superUser = settings.text('superUser')
  const superUsers = [...settings.pattern('superUser.*').values()]
  const loginFile = readJavaPath(settings.text('java.security.auth.login.config'), workingDirectory)
  return {
    loginFile,
    loginProperties: loginFile === null ? new Map() : loginFileProperties(settings.systemProperties, workingDirectory),
    serverSection: settings.textOrDefault('sasl.serverconfig'),
    isServerSectionNamed: settings.isSet('sasl.serverconfig'),
    superUsers: superUser === null ? superUsers : [superUser, ...superUsers],
    superPassword: settings.text('SASLAuthenticationProvider.superPassword'),
    anyUserId: settings.text('letAnySaslUserDoX'),
    keepsFailedClients: settings.boolean('allowSaslFailedClients'),
    removesHost: settings.boolean('kerberos.removeHostFromPrincipal'),
    removesRealm: settings.boolean('kerberos.removeRealmFromPrincipal'),
    kerberos: {
      configFile: readJavaPath(settings.text('java.security.krb5.conf'), workingDirectory),
      nameRules: settings.textOrDefault('security.auth_to_local'),
      canonicalizesHosts: settings.boolean('kerberos.canonicalizeHostNames'),
    },
    quorum: readQuorumSasl(settings),
  }
}

/** Null if members do not authenticate. Throws `ConfigError` for contradictory settings. */
export function readQuorumSasl(settings: Settings): QuorumSaslSettings | null {
  const password = settings.text('quorum.auth.password')
  // A template with an unset variable would otherwise open the ensemble.
  if (password === '')
    throw new ConfigError(
      'quorum.auth.password is empty',
      'write the password that all members share. To admit servers without one, remove the setting',
    )
  if (password !== null && isPlaceholder(password)) throw new ConfigError(...placeholderProblem('quorum.auth.password'))
  // With a password, each switch follows the previous one. So one line protects, and one more gives a step of the rolling change.
  const isOn = (key: string, isPreviousOn: boolean): boolean => settings.boolean(key, password !== null && isPreviousOn)
  const isEnabled = isOn('quorum.auth.enableSasl', true)
  const learnerRequires = isOn('quorum.auth.learnerRequireSasl', isEnabled)
  const serverRequires = isOn('quorum.auth.serverRequireSasl', learnerRequires)
  refuseSasl('enableSasl', isEnabled, 'learnerRequireSasl', learnerRequires)
  refuseSasl('enableSasl', isEnabled, 'serverRequireSasl', serverRequires)
  refuseSasl('learnerRequireSasl', learnerRequires, 'serverRequireSasl', serverRequires)
  if (!isEnabled) return null
  return {
    learnerRequires,
    serverRequires,
    password,
    learnerSection: settings.textOrDefault('quorum.auth.learner.saslLoginContext'),
    serverSection: settings.textOrDefault('quorum.auth.server.saslLoginContext'),
    servicePrincipal: settings.textOrDefault('quorum.auth.kerberos.servicePrincipal'),
  }
}

function refuseSasl(needed: string, isNeededOn: boolean, wanted: string, isWantedOn: boolean): void {
  if (isNeededOn || !isWantedOn) return
  throw new ConfigError(
    `quorum.auth.${needed} is disabled, so cannot enable quorum.auth.${wanted}`,
    `set quorum.auth.${needed}=true as well`,
  )
}

/** Resolves a path as Java does, which also accepts a `file:` URL, and a leading `=` that excludes other login files. */
function readJavaPath(text: string | null, workingDirectory: string): string | null {
  const path = (text ?? '').replace(/^=/, '').replace(/^file:(?:\/\/)?/, '')
  return path === '' ? null : resolvePath(workingDirectory, path)
}

/** The properties that a login file can refer to: the given ones, and those that Java sets for the user and for paths. */
export function loginFileProperties(given: ReadonlyMap<string, string>, workingDirectory: string): ReadonlyMap<string, string> {
  const { username, homedir } = processUser()
  return new Map([
    ['user.name', username],
    ['user.home', homedir],
    ['user.dir', workingDirectory],
    ['java.io.tmpdir', '/tmp'],
    ['file.separator', sep],
    ['path.separator', delimiter],
    ...given,
  ])
}
