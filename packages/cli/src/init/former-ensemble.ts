// `tskeeper init --from`: what a new ensemble inherits from the configuration of an archive or a member of the one that it replaces.
// Every setting is kept unless it is listed here, so that a protection that we have not thought of is kept, too.

import { existsSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { parseEnv } from 'node:util'
import { addressText, messageOf, shownText } from '@tskeeper/protocol/basics'
import {
  formatProperty,
  isFitForNewMember,
  isIpv6Wildcard,
  isPlaceholder,
  redactFlagName,
  shownLine,
} from '@tskeeper/server/internal/config/index'
import { generateDigest, isArchive, isKnownHash, type Member, parseMembershipText } from '@tskeeper/server/internal/tools'
import { readText, SHELL_COMMENTS } from '@tskeeper/storage/disk/text-file'
import { CommandError } from '../command/command-error.ts'
import { readPropertiesFile } from '../command/config-values.ts'
import type { Environment } from '../command/environment.ts'
import { readCredentials } from '../connect/credentials.ts'
import {
  BIND_ADDRESS_KEYS,
  MEMBER_PASSWORD_KEY,
  PORT_KEYS,
  readInheritableSettings,
  readMyidFile,
  referencedCredentialFiles,
  type ServerSettingsMap,
  SUPER_DIGEST_KEY,
} from './inherited-settings.ts'
import { bindAddressForHost, checkPorts, isLoopbackHost, type NewMember } from './init-members.ts'
import { configKeyOfProperty, isServerSystemProperty, readSystemPropertyFlags } from './server-settings.ts'

/** The settings that are not inherited, because they describe the old disks and the old member list. */
const DROPPED = /^(archive|acceptLoss|dataLogDir|snapshot\.trust\.empty|oraclePath)$/
const ARCHIVE_ONLY = /^(history\.(retain|diskShare)|autopurge\.(purgeInterval|setAsideRetainDays))$/
/** Beside a members' password, these can only turn the login off for a rolling change, which a new ensemble does not need. */
const LOGIN_SWITCHES = ['enableSasl', 'learnerRequireSasl', 'serverRequireSasl'].map((name) => `quorum.auth.${name}`)
/**
 * Settings that must not be false for a restore over the admin port. A false value is inherited anyway, because the restored root's ACL may
 * be open to everyone.
 */
const RESTORE_NEEDS = ['admin.enableServer', 'DigestAuthenticationProvider.enabled']

export interface FormerEnsemble {
  /** The inherited settings. They include the client ports, even if only the `server.N` lines had them. */
  readonly settings: ServerSettingsMap
  /** The client, quorum, election and admin port, as far as they are known. */
  readonly ports: readonly (number | undefined)[]
  readonly digestAlgorithm: string
  /** The old value of TSKEEPER_AUTH; null if the super user's password was not found. */
  readonly auth: string | null
  /** The operator's SASL login, without which a server that requires one refuses even the super user's session. */
  readonly saslLogin: string | undefined
  /** A summary of the kept and dropped settings, to print for the operator. It has no secrets. */
  readonly report: {
    readonly kept: readonly string[]
    readonly dropped: readonly string[]
    readonly filesToCopy: ReturnType<typeof referencedCredentialFiles>
    readonly isPasswordNew: boolean
    /** True if the old members did not authenticate to each other. */
    readonly isMemberPasswordNew: boolean
  }
}

export function readFormerEnsemble(path: string, environment: Environment): FormerEnsemble {
  const { properties, problem, debianFlags, debianNote, prefersIpv4 } = readSystemPropertyFlags(path, environment.variables)
  if (problem !== null) throw new CommandError(problem)
  const settings = readInheritableSettings(path, properties)
  // The new members get no flags. Unlike the flag, the setting would also narrow an explicit `::`.
  if (prefersIpv4 && !settings.has('listenOnIPv4Only') && !BIND_ADDRESS_KEYS.some((key) => isIpv6Wildcard(settings.get(key))))
    settings.set('listenOnIPv4Only', 'true')
  if (debianNote !== null) environment.error(`Warning: ${debianNote}\n`)
  if (!settings.has('dataDir'))
    throw new CommandError(`--from must be the zoo.cfg of an archive or a member, but ${path} has no dataDir`)
  const digestAlgorithm = settings.get('DigestAuthenticationProvider.digestAlg') ?? 'SHA1'
  if (!isKnownHash(digestAlgorithm))
    throw new CommandError(
      `DigestAuthenticationProvider.digestAlg in ${path} must be a hash such as SHA-256, not ${digestAlgorithm}`,
    )
  const auth = findAuth(path, (login) => generateDigest(login, digestAlgorithm) === settings.get(SUPER_DIGEST_KEY), environment)
  const wasArchive = settings.get('archive')?.toLowerCase() === 'true'
  const { voters, droppedLines } = readMemberList(path)
  const unknownFlags = [...properties.keys()].filter(
    (name) => isServerSystemProperty(name) && !settings.has(configKeyOfProperty(name)),
  )
  const ports = takePorts(settings, voters, wasArchive)
  if (ports[0] === undefined)
    throw new CommandError(`${path} names no client port. Add the old clientPort or secureClientPort to it`)
  // The new members would refuse these passwords, so they get new ones.
  if (!isFitForNewMember(settings.get(MEMBER_PASSWORD_KEY) ?? '')) settings.delete(MEMBER_PASSWORD_KEY)
  if (isPlaceholder(settings.get('console.password') ?? '')) settings.delete('console.password')
  const isOn = (key: string): boolean => settings.get(key)?.toLowerCase() === 'true'
  const usesJaas = !settings.has(MEMBER_PASSWORD_KEY) && isOn('quorum.auth.enableSasl')
  const dropped = [...settings.keys()].filter(
    (key) =>
      DROPPED.test(key) || (wasArchive && ARCHIVE_ONLY.test(key)) || (!usesJaas && LOGIN_SWITCHES.includes(key) && !isOn(key)),
  )
  for (const key of [...dropped, 'dataDir', 'standaloneEnabled', 'awaitRestore']) settings.delete(key)
  dropped.push(...droppedLines, ...unknownFlags.map((name) => `-D${redactFlagName(name)}`), ...debianFlags)
  if (auth === null) settings.delete(SUPER_DIGEST_KEY)
  for (const key of RESTORE_NEEDS.filter((each) => settings.get(each)?.toLowerCase() === 'false'))
    environment.error(`Warning: ${key}=false is kept, but prevents the restore. Set it to true on one member until then.\n`)
  const isPlaced = (key: string): boolean => [...PORT_KEYS, ...BIND_ADDRESS_KEYS, 'admin.serverPort'].includes(key)
  const kept = [...settings].flatMap(([key, value]) => (isPlaced(key) ? [] : shownLine({ key, value })))
  const report = {
    kept,
    dropped,
    filesToCopy: referencedCredentialFiles(settings, environment.workingDirectory),
    isPasswordNew: auth === null,
    isMemberPasswordNew: !usesJaas && !settings.has(MEMBER_PASSWORD_KEY),
  }
  const saslLogin = /(?<!\S)sasl \S+/.exec(environment.variables['TSKEEPER_AUTH'] ?? '')?.[0]
  return { settings, ports, digestAlgorithm, auth, saslLogin, report }
}

function readIfPresent(path: string): string | null {
  try {
    return existsSync(path) ? readText(readFileSync(path), path, SHELL_COMMENTS) : null
  } catch (error) {
    throw new CommandError(`Cannot read ${path}: ${messageOf(error)}`)
  }
}

/** Finds the old super user's credentials: in TSKEEPER_AUTH, or in an `admin.env` next to zoo.cfg or one directory up. */
function findAuth(path: string, isSuper: (login: string) => boolean, { variables }: Environment): string | null {
  for (const file of [null, join(path, '../admin.env'), join(path, '../../admin.env')]) {
    const source = file === null ? variables : parseEnv(readIfPresent(file) ?? '')
    if (readCredentials([], source).auth?.some(({ auth }) => isSuper(String(auth)))) return source['TSKEEPER_AUTH'] ?? null
  }
  return null
}

/** Reads the old member list. Observer roles, groups and weights are dropped, because all new members vote with equal weight. */
function readMemberList(path: string): { voters: Member[]; droppedLines: string[] } {
  const keys = readPropertiesFile(path) ?? new Map<string, string>()
  const dynamic = keys.get('dynamicConfigFile')
  // Look for the dynamic file next to zoo.cfg first, because both may have been copied from another machine.
  const lines =
    dynamic === undefined ? keys : (readPropertiesFile(join(path, '..', basename(dynamic))) ?? readPropertiesFile(dynamic))
  if (lines === null && !keys.has('archive'))
    throw new CommandError(
      `Cannot read ${dynamic}, which has the client ports. Copy it next to ${path}, or replace dynamicConfigFile there with the old clientPort or secureClientPort`,
    )
  const text = [...(lines ?? [])].flatMap(([key, value]) => (key.startsWith('server.') ? shownLine({ key, value }) : []))
  try {
    const members = [...parseMembershipText(text.join('\n'), true).members.values()]
    const droppedLines = [
      ...[...new Map([...keys, ...(lines ?? [])]).keys()].filter((key) => /^(group\.|weight\.|peerType$)/.test(key)),
      ...members.filter(({ role }) => role === 'observer').map(({ id }) => `the observer role of server.${id}`),
      ...members.filter(({ addresses }) => addresses.length > 1).map(({ id }) => `the further addresses of server.${id}`),
      ...(lines === null ? [`any groups, weights and observers in ${dynamic}, which cannot be read`] : []),
    ]
    return { voters: members.filter((member) => !isArchive(member)), droppedLines }
  } catch (error) {
    throw new CommandError(`Cannot read the members of ${path}: ${messageOf(error)}`)
  }
}

/** Copies the client ports of the `server.N` lines into `settings`. If in doubt, assumes that there was no plain-text port. */
function takePorts(settings: Map<string, string>, voters: readonly Member[], wasArchive: boolean): FormerEnsemble['ports'] {
  const portOf = (key: string): number | undefined => Number(settings.get(key)) || undefined
  const tlsPort = portOf('secureClientPort')
  const ownId = readMyidFile(settings)
  const line =
    voters.find(({ id }) => id === ownId) ?? voters.find(({ client }) => client === null || client.port === tlsPort) ?? voters[0]
  const { client = null, secureClient = null, addresses: [peer] = [] } = line ?? {}
  // For an archive with a TLS port, ignore the voters' `server.N` lines: an archive's zoo.cfg has all its client ports as keys.
  const listed = wasArchive && tlsPort !== undefined ? {} : { clientPort: client, secureClientPort: secureClient }
  for (const [key, address] of Object.entries(listed))
    if (address && portOf(key) === undefined) settings.set(key, `${address.port}`).set(`${key}Address`, address.host)
  // A `server.N` line may name the TLS port instead of the plain one.
  if (tlsPort !== undefined && [portOf('clientPort'), client?.port].includes(tlsPort)) settings.delete('clientPort')
  for (const key of ['clientPort', 'secureClientPort'].filter((each) => portOf(each) === undefined))
    for (const each of [key, `${key}Address`]) settings.delete(each)
  const clientPort = (client ?? (settings.has('clientPort') ? null : secureClient))?.port ?? portOf('clientPort') ?? tlsPort
  return [clientPort, peer?.quorumPort, peer?.electionPort, portOf('admin.serverPort')]
}

/** The member's ports and their addresses. Its client port is the TLS port if the old ensemble had no plain one. */
function listenersOf({ settings }: FormerEnsemble, member: NewMember): Map<string, string> {
  const { host, isOnLoopback, sharesHost, clientPort, adminPort } = member
  const main = settings.has('clientPort') ? 'clientPort' : 'secureClientPort'
  const shift = isOnLoopback || sharesHost ? clientPort - Number(settings.get(main)) : 0
  const listeners = new Map<string, string>()
  for (const key of [...PORT_KEYS, 'observerMasterPort'])
    if (Number(settings.get(key)) > 0) listeners.set(key, `${Number(settings.get(key)) + shift}`)
  listeners.set(main, `${clientPort}`).set('admin.serverPort', `${adminPort}`)
  const bare = host.replace(/[[\]]/g, '')
  for (const key of BIND_ADDRESS_KEYS) {
    const address = settings.get(key) ?? ''
    if (address !== '' || (isOnLoopback && (key === 'admin.serverAddress' || listeners.has(key.replace('Address', '')))))
      listeners.set(key, isOnLoopback ? bare : bindAddressForHost(address, bare))
  }
  return listeners
}

/** The client address for the operator's commands. Prefers a non-loopback port, since a loopback one may be for health checks only. */
export function preferredClientAddress(former: FormerEnsemble, member: NewMember): string {
  const listeners = listenersOf(former, member)
  const ports = ['clientPort', 'secureClientPort']
    .filter((key) => listeners.has(key))
    .map((key) => ({ host: listeners.get(`${key}Address`) ?? '', port: Number(listeners.get(key)) }))
  const open = ports.find(({ host }) => member.isOnLoopback || !isLoopbackHost(host))
  return open === undefined ? ports.slice(0, 1).map(addressText).join() : `${member.host}:${open.port}`
}

/** Throws a `CommandError` if an inherited TLS, metrics or observer port clashes with another port or is out of range. */
export function checkInheritedPorts(former: FormerEnsemble, members: readonly NewMember[]): void {
  const isFurther = (key: string): boolean =>
    /^(metrics|observer).*Port$/.test(key) || (key === 'secureClientPort' && former.settings.has('clientPort'))
  checkPorts(members, (member) =>
    Object.fromEntries([...listenersOf(former, member)].flatMap(([key, port]) => (isFurther(key) ? [[key, Number(port)]] : []))),
  )
}

/** Generates a new member's zoo.cfg. `added` holds its `dataDir` and secrets. */
export function inheritedConfig(
  former: FormerEnsemble,
  thisMember: NewMember,
  members: readonly NewMember[],
  added: Readonly<Record<string, string>>,
): string {
  // Supply defaults: a standalone server's file has no `initLimit` or `syncLimit`, and an archive's lacks the voters' purge settings.
  const purging = former.report.dropped.includes('history.retain') && { 'autopurge.purgeInterval': '1', 'history.retain': '7d' }
  const defaults = Object.entries({ initLimit: '10', syncLimit: '5', standaloneEnabled: 'false', ...purging })
  const settings = new Map([...defaults, ...former.settings, ...listenersOf(former, thisMember), ...Object.entries(added)])
  for (const key of ['clientPort', 'clientPortAddress']) settings.delete(key)
  const lines = members.map((member) => {
    const listeners = listenersOf(former, member)
    const host = listeners.get(listeners.has('clientPort') ? 'clientPortAddress' : 'secureClientPortAddress') ?? '0.0.0.0'
    return `server.${member.id}=${member.host}:${member.quorumPort}:${member.electionPort};${addressText({ host, port: member.clientPort })}`
  })
  return `# Server ${thisMember.id}, with the settings of the former ensemble. See docs/operating/configuration.md for all keys.
${[...settings].map(([key, value]) => formatProperty(key, value)).join('\n')}

# Admit no client before the first restore. Afterwards this line has no effect.
awaitRestore=true

${lines.join('\n')}
`
}

function isReachedOverTls(former: FormerEnsemble, member: NewMember): boolean {
  return preferredClientAddress(former, member).endsWith(`:${listenersOf(former, member).get('secureClientPort')}`)
}

/** The command that loads the data. With TLS settings, it uses a remote admin port without HTTPS only if that is named with http://. */
export function restoreCommandOf(former: FormerEnsemble, member: NewMember): string {
  const hasHttps = ['admin.forceHttps', 'admin.portUnification'].some((key) => /^true$/i.test(former.settings.get(key) ?? ''))
  const isLocal = member.isOnLoopback || isLoopbackHost(listenersOf(former, member).get('admin.serverAddress') ?? '')
  const isRefused = isReachedOverTls(former, member) && !hasHttps && !isLocal
  return `tskeeper restore BACKUP --end-sessions${isRefused ? ` --admin http://${member.host}:${member.adminPort}` : ''}`
}

export function inheritedSettingsSummary(former: FormerEnsemble, member: NewMember): string {
  const { kept, dropped, filesToCopy: files, isPasswordNew, isMemberPasswordNew } = former.report
  const section = (title: string, lines: readonly string[]): string =>
    lines.length === 0 ? '' : `${title}\n${lines.map((line) => `  ${shownText(line)}\n`).join('')}\n`
  const thisMember = listenersOf(former, member)
  const isTls = isReachedOverTls(former, member)
  const admin = { host: thisMember.get('admin.serverAddress') ?? '', port: member.adminPort }
  const isAdminLocal = !member.isOnLoopback && isLoopbackHost(admin.host)
  const listeners = [...thisMember].map(([key, value]) => formatProperty(key, value))
  return [
    section(`The members keep these settings, shown with the ports of server ${member.id}:`, [...listeners, ...kept]),
    section('Dropped:', dropped),
    section(
      'Supply these files on each member, with certificates and keytabs for its own host:',
      files.map(({ path, setting }) => `${path} (${setting})`),
    ),
    section('Before the restore:', [
      ...(isTls ? ['admin.env names TLS ports, so also set TSKEEPER_CA and, for a client certificate, TSKEEPER_CERT'] : []),
      ...(isAdminLocal ? [`The admin ports listen on loopback, so restore on a member, with --admin ${addressText(admin)}`] : []),
    ]),
    isMemberPasswordNew ? `The members have a new ${MEMBER_PASSWORD_KEY}, which every other member needs, too.\n` : '',
    isPasswordNew
      ? 'There is a new super password, because neither TSKEEPER_AUTH nor an old admin.env has the old one.\n\n'
      : 'The super user keeps the old password.\n\n',
  ].join('')
}
