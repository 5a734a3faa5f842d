// Draws the sites at which Apache's server runs: ordinary settings from all sources, and a few hazards.

import { createHash } from 'node:crypto'
import { SeededRandom } from '@tskeeper/protocol/basics'

export const CLIENT_PORT = 2181
export const SUPER_LOGIN = 'super:secret'
/** Stands for the site's directory in values. */
export const HOME = '@HOME@'

export interface Site {
  /** The lines of zoo.cfg. */
  readonly lines: Map<string, string>
  /** The -D flags in `script`, which both products' launchers read. */
  readonly scriptFlags: Map<string, string>
  /** The -D flags that only Apache's service passes. */
  readonly unitFlags: Map<string, string>
  readonly script: 'java.env' | 'zookeeper-env.sh'
  lineEnd: '\n' | '\r\n'
  /** The server's user. Only root may write to the installation. */
  user: 'root' | 'nobody'
  /** If false, the server's user owns only `version-2` in it. */
  ownsDataDir: boolean
  readonly isDoctorRunByRoot: boolean
  /** `ZOO_LOG_DIR` in the script. */
  logDirectory: string | null
  /** Whether tskeeper starts in another working directory than Apache's server and `doctor`. */
  isStartedElsewhere: boolean
  /** Whether tskeeper gets a copy of the configuration directory, so that Apache's files stay unedited. */
  hasOwnConfig: boolean
}

/** `run.ts` gives this name 127.0.0.1 and an IPv6 address that is not loopback. */
export const DUAL_HOST = { name: 'dual.test', ipv6: '2001:db8::1' }

type Choices = Readonly<Record<string, readonly string[]>>

const LINES: Choices = {
  tickTime: ['500', '3000'],
  minSessionTimeout: ['5000', '-1'],
  maxSessionTimeout: ['90000', '-1'],
  clientPortAddress: ['0.0.0.0', '127.0.0.1', '::'],
  maxClientCnxns: ['20', '020', '0'],
  dataLogDir: [`${HOME}/txlog`],
}

/** Apache's server reads these as `-Dzookeeper.KEY`, and from zoo.cfg. */
const PROPERTIES: Choices = {
  '4lw.commands.whitelist': ['*', 'ruok, mntr', 'stat,conf,isro', 'RUOK', ''],
  skipACL: ['yes', 'no', 'true'],
  'DigestAuthenticationProvider.superDigest': [`super:${createHash('sha1').update(SUPER_LOGIN).digest('base64')}`],
  extendedTypesEnabled: ['true', 'TRUE', 'false'],
  enforceQuota: ['true', 'false'],
  maxCnxns: ['16'],
  'DigestAuthenticationProvider.enabled': ['false', 'true'],
  'DigestAuthenticationProvider.digestAlg': ['SHA-256', 'SHA1'],
  'audit.enable': ['true'],
  'admin.enableServer': ['false', 'true', 'False'],
  'admin.serverAddress': ['127.0.0.1', '0.0.0.0'],
  'admin.serverPort': ['8081', '0x1f92'],
  'admin.commandURL': ['/zk'],
}

/** Apache's server reads these only as flags of exactly this name. */
const FLAGS: Choices = {
  'jute.maxbuffer': ['262144', '0x200000'],
  'readonlymode.enabled': ['true'],
  'java.security.auth.login.config': [`${HOME}/conf/jaas.conf`],
}

const SENSITIVE: readonly (readonly [name: string, value: string])[] = [
  ['zookeeper.skipACL', 'yes'],
  ['jute.maxbuffer', '262144'],
  ['zookeeper.extendedTypesEnabled', 'true'],
  ['zookeeper.admin.serverPort', '8081'],
  ['java.net.preferIPv4Stack', 'true'],
]

/** Consecutive seeds take turns with these, so that a short run meets different ones. */
const HAZARDS: readonly ((site: Site, random: SeededRandom) => void)[] = [
  function mistakenFlagName(site, random) {
    const [name, values] = pick(random, Object.entries(FLAGS))
    site.scriptFlags.set(`zookeeper.${name}`, pick(random, values))
  },
  function ipv4Stack(site, random) {
    if (site.lines.has('clientPortAddress')) site.lines.set('clientPortAddress', '0.0.0.0')
    pick(random, [site.scriptFlags, site.unitFlags]).set('java.net.preferIPv4Stack', 'true')
  },
  function unwritableLogs(site, random) {
    site.user = 'nobody'
    site.logDirectory = pick(random, [null, `${HOME}/conf`, `${HOME}/logs`])
    if (site.logDirectory === `${HOME}/logs`) site.lines.set('audit.enable', 'true').set('log.dir', `${HOME}/conf/audit`)
  },
  function flagWrittenAsLine(site, random) {
    const [name, values] = pick(random, Object.entries(FLAGS))
    site.lines.set(name, pick(random, values))
  },
  function carriageReturn(site, random) {
    const [name, value] = pick(random, SENSITIVE)
    // Only the last flag gets the carriage return.
    site.scriptFlags.delete(name)
    site.scriptFlags.set(name, value)
    site.lineEnd = '\r\n'
  },
  function relativeDataDir(site) {
    site.lines.set('dataDir', 'data')
    site.isStartedElsewhere = true
  },
  function quotedFlag(site, random) {
    const [name, value] = pick(random, SENSITIVE)
    site.scriptFlags.set(name, `'${value}'`)
  },
  function prefixedLine(site, random) {
    const [name, value] = pick(random, SENSITIVE)
    site.lines.set(name.startsWith('zookeeper.') ? name : `zookeeper.${name}`, value)
  },
  function trailingComment(site, random) {
    const [name, value] = pick(random, SENSITIVE)
    site.lines.set(name.replace('zookeeper.', ''), `${value} # as agreed`)
  },
  function otherNetworkFlag(site, random) {
    site.scriptFlags.set(pick(random, ['java.net.preferIPv6Addresses', 'java.net.preferIPv4Addresses']), 'true')
  },
  function lineWrittenAsFlag(site, random) {
    const [key, values] = pick(random, Object.entries(LINES))
    site.scriptFlags.set(`zookeeper.${key}`, pick(random, values))
  },
  function dataDirOfRoot(site) {
    site.user = 'nobody'
    site.ownsDataDir = false
  },
  function loginRequired(site, random) {
    site.scriptFlags.set('java.security.auth.login.config', `${HOME}/conf/jaas.conf`)
    site.lines.set('authProvider.1', 'org.apache.zookeeper.server.auth.SASLAuthenticationProvider')
    site.lines.set('fips-mode', 'false').set('sessionRequireClientSASLAuth', pick(random, ['true', 'TRUE', 'false']))
  },
  function dualHostName(site, random) {
    site.lines.set(pick(random, ['clientPortAddress', 'admin.serverAddress']), DUAL_HOST.name)
  },
]

export function drawSite(seed: number): Site {
  const random = new SeededRandom(seed)
  const site: Site = {
    lines: new Map([
      ['dataDir', `${HOME}/data`],
      ['clientPort', `${CLIENT_PORT}`],
    ]),
    scriptFlags: new Map(),
    unitFlags: new Map(),
    script: pick(random, ['java.env', 'zookeeper-env.sh']),
    lineEnd: '\n',
    user: pick(random, ['root', 'nobody']),
    ownsDataDir: true,
    isDoctorRunByRoot: random.isLikely(0.5),
    logDirectory: `${HOME}/logs`,
    isStartedElsewhere: random.isLikely(0.5),
    hasOwnConfig: random.isLikely(0.3),
  }
  const draw = (choices: Choices, set: (key: string, value: string) => void): void => {
    for (const [key, values] of Object.entries(choices)) if (random.isLikely(0.3)) set(key, pick(random, values))
  }
  const setFlag = (name: string, value: string): void =>
    void (random.isLikely(0.8) ? site.scriptFlags : site.unitFlags).set(name, value.replaceAll(' ', ''))
  draw(LINES, (key, value) => site.lines.set(key, value))
  draw(PROPERTIES, (key, value) => site.lines.set(key, value))
  draw(PROPERTIES, (key, value) => setFlag(`zookeeper.${key}`, value))
  draw(FLAGS, setFlag)
  if (random.isLikely(0.3)) makeMember(site, random)
  if (random.isLikely(0.3)) pick(random, HAZARDS)(site, random)
  HAZARDS[seed % HAZARDS.length]?.(site, random)
  // With this flag Apache's server would bind only the name's IPv6 address, and `observe` uses 127.0.0.1.
  if ([...site.lines.values()].includes(DUAL_HOST.name)) site.scriptFlags.delete('java.net.preferIPv6Addresses')
  // `doctor` declines to judge an edited file in which a line overrides a flag.
  const flags = [...site.scriptFlags.keys(), ...site.unitFlags.keys()]
  if (flags.some((name) => site.lines.has(name.replace('zookeeper.', '')))) site.hasOwnConfig = true
  return site
}

/** An ensemble of one member has the quorum and election ports, at the cost of one process. */
function makeMember({ lines }: Site, random: SeededRandom): void {
  lines.set('standaloneEnabled', 'false').set('initLimit', '10').set('syncLimit', '5').set('server.1', '127.0.0.1:2888:3888')
  lines.set('quorumListenOnAllIPs', pick(random, ['true', 'false']))
}

function pick<T>(random: SeededRandom, items: readonly T[]): T {
  return items[random.below(items.length)] as T
}

/** Changes the site as an operator would after reading the output of `doctor`. */
export function followAdvice(site: Site, output: string): void {
  const errors = output.split(/^(?=\S)/m).filter((finding) => /^error/i.test(finding))
  for (const error of errors) {
    const [, key, value] = /Add (\S+)=(\w+) to the file/.exec(error) ?? []
    if (key !== undefined && value !== undefined) site.lines.set(key, value)
    const [, host = '', address = '', setting = ''] = /Replace (\S+) with (\S+) in this server's (\S+),/.exec(error) ?? []
    const line = site.lines.get(setting)
    if (line !== undefined) site.lines.set(setting, line.replace(host, address))
    const [, lost = ''] = /would not get -D(\S+)\.$/m.exec(error) ?? []
    const lostValue = site.unitFlags.get(lost)
    if (lostValue !== undefined) site.scriptFlags.set(lost, lostValue)
    site.lines.delete(/ignores the line (\S+),/.exec(error)?.[1] ?? '')
    site.scriptFlags.delete(/(?:ignores|as part of) -D(\S+),/.exec(error)?.[1] ?? '')
    if (error.includes('ZOO_LOG_DIR')) site.logDirectory = `${HOME}/logs`
    if (error.includes('PID file')) site.ownsDataDir = true
    if (error.includes('audit log')) site.lines.delete('log.dir')
    if (error.includes('dataDir is a relative path')) site.lines.set('dataDir', `${HOME}/data`)
  }
}
