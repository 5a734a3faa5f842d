// The parts of `doctor --pid` that no comparison of settings shows: address families, writable directories and the working directory.

import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { isIP, isIPv4, isIPv6 } from 'node:net'
import { dirname, isAbsolute, join, resolve } from 'node:path'
import { entryOfFileKey, listeningPorts, type ServerConfig } from '@tskeeper/server/internal/config/index'
import { isSameDirectory } from '@tskeeper/server/internal/tools'
import type { Environment } from '../command/environment.ts'
import { readLaunchSettings, serverOutputPath } from '../command/launch-settings.ts'
import type { ServerSettingsMap } from '../init/inherited-settings.ts'
import { isLoopbackHost } from '../init/init-members.ts'
import { launcherAdvice } from '../init/server-settings.ts'
import type { ApacheProcess } from './apache-process.ts'
import { type Finding, findingFactory, skippedCheckFinding } from './finding.ts'

/** Reports Java's flag if it closes IPv6 on a port, because a launcher often sets it without the operator's knowledge. */
export function checkIpv4Flag(config: ServerConfig): Finding[] {
  // Only the flag has exemptions; `listenOnIPv4Only` has none.
  if (config.ipv4Exemptions.length === 0 || listeningPorts(config).every(({ host }) => isIPv4(host))) return []
  const closed = findingFactory(
    'note',
    'Clients that use IPv6, also through ::1, cannot connect after the next start.',
    'For such clients, set listenOnIPv4Only=false before you restart the server. Otherwise set it to true.',
  )
  return [closed('-Djava.net.preferIPv4Stack=true closes IPv6.')]
}

export function compareAddressFamilies(apache: ApacheProcess, config: ServerConfig, ours: ServerSettingsMap): Finding[] {
  if (listeningPorts(config).every(({ host }) => isIPv4(host))) return []
  // Any other word than `true` leaves IPv6 open, but only `false` shows that this is intended.
  const isDecided = config.isIpv4Only || ours.get('listenOnIPv4Only')?.toLowerCase() === 'false'
  if (apache.isIpv4Only && !isDecided)
    return [
      {
        severity: 'error',
        problem:
          "Apache's server listens only on IPv4, as with -Djava.net.preferIPv4Stack=true. tskeeper would also listen on IPv6.",
        meaning:
          'A firewall for IPv4 does not cover those ports, and ACLs with IPv4 addresses refuse clients that switch to IPv6.',
        remedy: 'Add listenOnIPv4Only=true to the file, or set it to false if you want IPv6.',
      },
    ]
  if (!config.isIpv4Only || apache.isIpv4Only || !apache.listensOnIpv6) return []
  const closed = findingFactory('error', 'Clients that use IPv6 could not connect.', 'Remove it, or add it after the switch.')
  return [closed("Apache's server listens on IPv6, which listenOnIPv4Only or -Djava.net.preferIPv4Stack would close.")]
}

/** Apache's server binds one address of a host name, and tskeeper all of them. Reports the ports that would gain an address family. */
export async function compareNamedListeners(
  apache: Pick<ApacheProcess, 'listeners' | 'isIpv4Only'>,
  config: ServerConfig,
  ours: ServerSettingsMap,
  lookUp: (host: string) => Promise<string[]>,
): Promise<Finding[]> {
  // `compareAddressFamilies` covers a JVM without IPv6.
  if (apache.isIpv4Only || ours.get('listenOnIPv4Only')?.toLowerCase() === 'false') return []
  const usesIpv6 = apache.listeners.some(({ address }) => isIPv6(address))
  const findings = new Map<string, Finding>()
  for (const { setting, host, port } of listeningPorts(config)) {
    if (host === '' || isIP(host) !== 0) continue
    const found = await lookUp(host)
    // A follower has no quorum port yet, but its election port has the same host.
    const bound = apache.listeners.find((each) => each.port === port && found.includes(each.address))?.address
    if (bound === undefined) continue
    const wanted = config.isIpv4Only && found.some(isIPv4) ? found.filter(isIPv4) : found
    const added = wanted.find((address) => isIP(address) !== isIP(bound) && !isLoopbackHost(address))
    if (added === undefined) continue
    const key = addressKeyOf(setting)
    const change = usesIpv6 ? `Replace ${host} with ${bound} in this server's ${key}` : 'Add listenOnIPv4Only=true to the file'
    findings.set(key, {
      severity: 'error',
      problem: `Apache's server binds ${host} in ${key} only to ${bound}. tskeeper would listen on ${added}.`,
      meaning: `A firewall or an ACL for IPv${isIP(bound)} does not cover that address.`,
      remedy: `${change}, or set listenOnIPv4Only=false if you want both addresses.`,
    })
  }
  return [...findings.values()]
}

/** Whether our value only replaces host names with the addresses to which Apache's server has bound them. */
export function isPinnedAddress(
  { listeners }: Pick<ApacheProcess, 'listeners'>,
  config: ServerConfig,
  key: string,
  values: { readonly theirs: string; readonly ours: string },
): boolean {
  const bound = listeningPorts(config)
    .filter(
      ({ setting, host, port }) =>
        addressKeyOf(setting) === key && listeners.some((each) => each.port === port && each.address === host),
    )
    .map(({ host }) => host)
  const partsOf = (text: string): string[] => (bound.includes(text) ? [text] : (text.match(/(?<=\[)[^\]]+|[^:;|[\]]+/g) ?? []))
  const theirs = partsOf(values.theirs)
  const ours = partsOf(values.ours)
  return (
    bound.length > 0 &&
    theirs.length === ours.length &&
    ours.every((part, index) => part === theirs[index] || bound.includes(part))
  )
}

/** The key that has the host of a port from `listeningPorts`. */
function addressKeyOf(setting: string): string {
  if (setting.startsWith('server.')) return setting.replace(/ .*/, '')
  if (setting.startsWith('metricsProvider.')) return 'metricsProvider.httpHost'
  return setting === 'admin.serverPort' ? 'admin.serverAddress' : `${setting}Address`
}

/** Checks the files that `zkServer.sh start` and the audit log write outside `version-2`. */
export function checkOutputFiles(
  apache: ApacheProcess,
  config: ServerConfig,
  ours: ServerSettingsMap,
  environment: Environment,
  configDirectory: string,
): Finding[] {
  const launch = readLaunchSettings({ configDirectory: null, configFile: null }, environment)
  const unexpanded = ['ZOO_LOG_DIR', 'ZOOPIDFILE'].filter((name) => environment.variables[name]?.includes('$'))
  if (unexpanded.length > 0)
    return [
      skippedCheckFinding(
        `Only a shell can tell ${unexpanded.join(' and ')}.`,
        `To check that, ${launcherAdvice(configDirectory)}`,
      ),
    ]
  const check = (file: string, purpose: string, meaning: string, remedy: string): Finding[] => {
    const path = resolve(environment.workingDirectory, file)
    const problem = `The server's user (uid ${apache.user.uid}) cannot write ${purpose} to ${path}.`
    return isWritableFor(apache.user, path) ? [] : [{ severity: 'error', problem, meaning, remedy }]
  }
  const remedy =
    'Set ZOO_LOG_DIR in zookeeper-env.sh to a directory of that user. ' +
    "tskeeper's systemd unit brings its own directory: if you use it, set the variable only for this command."
  const variables = { ...environment.variables, USER: apache.user.name }
  const findings = check(
    serverOutputPath(launch, { ...environment, variables }),
    'its output',
    'zkServer.sh start fails.',
    remedy,
  )
  const pidFile = environment.variables['ZOOPIDFILE'] || join(config.dataDir, 'zookeeper_server.pid')
  findings.push(...check(pidFile, 'its PID file', 'zkServer.sh start fails.', 'Let that user write there, or set ZOOPIDFILE.'))
  if (!config.isAuditEnabled) return findings
  const isNamed = ours.has('log.dir') || config.logDirectory !== resolve(environment.workingDirectory, 'logs')
  const auditFile = join(isNamed ? config.logDirectory : launch.logDirectory, 'zookeeper_audit.log')
  const auditRemedy = `If log.dir is set, name a directory of that user there. Otherwise: ${remedy}`
  const meaning = 'The server would run without an audit log.'
  // Rotation renames files, so the directory must be writable even if the file is.
  const [failure] = [auditFile, dirname(auditFile)].flatMap((path) => check(path, 'the audit log', meaning, auditRemedy))
  return failure === undefined ? findings : [...findings, failure]
}

/** Whether the user may write the file, or create it with its parents. Asks the kernel, which also knows ACLs and read-only mounts. */
function isWritableFor({ uid, gids }: ApacheProcess['user'], file: string): boolean {
  let path = file
  while (!existsSync(path) && path !== dirname(path)) path = dirname(path)
  const test = path === file ? 'test -w "$1"' : 'test -d "$1" && test -w "$1" && test -x "$1"'
  // A child with another user gets no supplementary groups, so try them in turn.
  const identities = process.getuid?.() === 0 && uid !== 0 ? gids.map((gid) => ({ uid, gid })) : [{}]
  return identities.some((identity) => spawnSync('/bin/sh', ['-c', test, 'sh', path], { ...identity, cwd: '/' }).status === 0)
}

/** Reports relative paths, which change their meaning if the server starts in another directory. Data directories get `severity`. */
export function checkRelativePaths(settings: ServerSettingsMap, directory: string, severity: 'error' | 'note'): Finding[] {
  return [...settings].flatMap(([key, text]) => {
    const path = text.replace(/^=?(file:)?/, '')
    if (entryOfFileKey(key)?.type !== 'path' || path === '' || isAbsolute(path)) return []
    const isData = key === 'dataDir' || key === 'dataLogDir'
    // Only `--pid` knows the server's working directory. A path without the data would give an empty tree.
    const isKnown = severity === 'error' || existsSync(resolve(directory, path, 'version-2'))
    const advice = isKnown ? `: ${resolve(directory, path)}` : ', beginning with the directory in which the server is started.'
    return {
      severity: isData ? severity : 'note',
      problem: `${key} is a relative path, so it depends on the working directory.`,
      meaning: `A server that starts in another directory ${key === 'dataDir' ? 'finds no data, and refuses to start or serves an empty tree' : 'uses other files'}.`,
      remedy: `Make it absolute${isData ? advice : '.'}`,
    }
  })
}

/** An edited file no longer shows where Apache's server keeps its data, but its open transaction log does. */
export function compareLogDirectory({ openLogDirectory }: ApacheProcess, { dataLogDir }: ServerConfig): Finding[] {
  if (openLogDirectory === null || isSameDirectory(openLogDirectory, join(dataLogDir, 'version-2'))) return []
  const moved = findingFactory('error', 'tskeeper would not find the data.', 'Correct dataDir and dataLogDir.')
  return [moved(`Apache's server does not write its transaction log in ${dataLogDir}.`)]
}
