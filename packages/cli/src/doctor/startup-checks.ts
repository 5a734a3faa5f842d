// Reports what the server of this machine would log or fail on at its next start.

import { silentLogger } from '@tskeeper/protocol/basics'
import { parseLaunchArguments, type ServerConfig } from '@tskeeper/server/internal/config/index'
import {
  environmentErrors,
  exposedBackupCommands,
  logStartWarnings,
  UNPROTECTED_BACKUPS_ADVICE,
  whyOnLoopbackOnly,
  whyOwnNameIsRefused,
} from '@tskeeper/server/internal/tools'
import { NodeDisk } from '@tskeeper/storage/disk/node-disk'
import type { Environment } from '../command/environment.ts'
import { isAutocreateDisabled } from '../command/launch-settings.ts'
import type { Connector } from '../connect/connector.ts'
import { checkMountedConfig } from '../container/container-command.ts'
import { queryRunningSettings, type ServerSettingsMap } from '../init/inherited-settings.ts'
import { readSystemPropertyFlags, type SystemPropertyFlags } from '../init/server-settings.ts'
import { type MemberInfo, softwareVersionOf } from '../survey/ensemble-info.ts'
import { loopbackFinding } from './checks/election-ports.ts'
import { type Finding, findingFactory, skippedCheckFinding } from './finding.ts'

/** The warnings about settings that are ignored, or that do what the operator has asked for. */
const HARMLESS = /has no effect|logs in no client|is no log level|of TLS 1\.3 are accepted|^skipACL=/

/** Reads the server's -D flags, including the `datadir.autocreate` flag that `zkServer.sh` passes as an argument. */
export function readStartupJvmFlags(path: string, environment: Environment): SystemPropertyFlags {
  const flags = readSystemPropertyFlags(path, environment.variables)
  if (!isAutocreateDisabled(flags)) return flags
  const variables = { ...flags.variables, JVMFLAGS: `${flags.variables['JVMFLAGS'] ?? ''} -Dzookeeper.datadir.autocreate=false` }
  return { ...flags, variables, properties: parseLaunchArguments([], variables).properties }
}

export function jvmFlagSourceFindings({ problem, sourceNote, debianNote }: SystemPropertyFlags): Finding[] {
  const note = findingFactory(
    'note',
    'The checks use the flags that the launchers would pass.',
    'Start the server with bin/zkServer.sh or bin/tskeeper.',
  )
  return [
    ...(problem === null ? [] : [skippedCheckFinding(problem, 'Do that before you rely on the other findings about this file.')]),
    ...[sourceNote, debianNote].filter((text) => text !== null).map(note),
  ]
}

/** What the container's entry point would say about this file and doctor's variables. */
export function containerFindings(path: string, environment: Environment): Finding[] {
  const { error = null, warning = null } = checkMountedConfig(path, environment) ?? {}
  const remedy = 'Correct the file or the variables before you restart the container.'
  return [
    ...(error === null ? [] : [findingFactory('error', 'The container exits at its next start.', remedy)(error)]),
    ...(warning === null ? [] : [findingFactory('warning', 'The server does not grant this access.', remedy)(warning)]),
  ]
}

type LocalCheck = keyof Awaited<ReturnType<typeof environmentErrors>>

/** The startup checks that the local server must have passed, because it is running and reports no different settings. */
export async function passedStartupChecks(
  members: readonly MemberInfo[],
  config: ServerConfig,
  settings: ServerSettingsMap,
  connector: Connector,
): Promise<LocalCheck[]> {
  const localMember =
    members.find(({ id }) => id === config.myId) ?? members.find(({ id }) => id === null || !config.isDistributed)
  // Apache's server counts too, so that monitoring outside its container keeps its exit code. `--pid` checks a migration.
  if (localMember === undefined || softwareVersionOf(localMember) === null) return []
  const {
    running: [started = settings],
    fileKeys,
  } = await queryRunningSettings([localMember], connector)
  // Ignore flags that only the running server has, because its service unit may still pass them.
  const isUnchanged = (keys: RegExp): boolean =>
    [...settings.keys(), ...fileKeys].every((key) => !keys.test(key) || started.get(key) === settings.get(key))
  const passed: LocalCheck[] = []
  if (isUnchanged(/sasl(?!.*password)|\.auth\./i)) passed.push('sasl')
  if (isUnchanged(/^data|autocreate/)) passed.push('directories')
  if (isUnchanged(RegExp(`(Port|Address|Host|^server\\.${config.myId})$`))) passed.push('ports')
  return passed
}

/** The problems that the server would log at startup, apart from the warnings about parsing its configuration file. */
export async function findStartupProblems(
  config: ServerConfig,
  { variables, problem }: SystemPropertyFlags,
  keytabs: readonly Finding[] | null,
  passed: readonly LocalCheck[] = [],
): Promise<readonly Finding[]> {
  const warnings = new Set<string>()
  const logger = { ...silentLogger, warn: (message: string) => void warnings.add(message) }
  const errors = await logStartWarnings(config, variables, logger)
  const local = await environmentErrors(config, logger)
  const logged = findingFactory(
    'warning',
    'The server logs this at its next start.',
    'Correct this before you restart the server.',
  )
  const harmless = findingFactory('note', 'The server starts all the same.', 'Remove the setting unless you need it.')
  const failing = findingFactory(
    'error',
    'The next start fails, rejects all clients, or leaves out the admin server.',
    'Correct this before you restart the server.',
  )
  // Standalone mode is usually intended, so it is only a note here, although the server warns of it at startup.
  const alone = findingFactory(
    'note',
    'No other server can take over.',
    'If it should be a member of an ensemble, add the server.N lines.',
  )
  // Omit SASL startup errors if the keytab check has already reported the failure, which it explains better.
  const isSaslReported = keytabs?.some(({ severity, isUnchecked }) => severity === 'error' || isUnchecked)
  const judge = (error: string, check?: LocalCheck): Finding => {
    if (/EACCES|permission denied/i.test(error)) return skippedCheckFinding(error)
    if (problem !== null && (check === 'sasl' || (check && /admin\.server|autocreate/.test(error))))
      return skippedCheckFinding(`Unless the unread flags change it: ${error}`, 'Run the command through the launcher.')
    if (check === undefined || !passed.includes(check) || error.includes('a port of its own')) return failing(error)
    return skippedCheckFinding(
      `The server runs, but a start from here would not work: ${error}`,
      "If this command has the server's flags, working directory, mounts and network, correct this before a restart.",
    )
  }
  const loopback = await whyOnLoopbackOnly(config)
  return [
    ...(loopback === null ? [] : [loopbackFinding(loopback)]),
    ...errors.map((error) => judge(error)),
    ...(['directories', 'ports', 'sasl'] as const).flatMap((check) =>
      local[check].filter((error) => !(isSaslReported && error.startsWith('SASL cannot'))).map((error) => judge(error, check)),
    ),
    ...[...warnings].map((warning) => (HARMLESS.test(warning) ? harmless(warning) : logged(warning))),
    ...(config.isDistributed ? [] : [alone('The file defines no quorum, so the server runs in standalone mode.')]),
  ]
}

/** Checks that the local quorum certificate names this host. Returns null without quorum TLS, or if the stores are unreadable. */
export async function checkLocalCertificateName(config: ServerConfig): Promise<readonly Finding[] | null> {
  const reason = config.peerTls === null ? undefined : await whyOwnNameIsRefused(config, new NodeDisk()).catch(() => undefined)
  if (reason === undefined) return null
  if (reason === null) return []
  return [
    {
      severity: 'warning',
      problem: `The certificate of server ${config.myId} does not name its host. ${reason}`,
      meaning: "tskeeper's members refuse such certificates. Apache's 3.9 does not check the names by default.",
      remedy: 'Until all members have certificates for their hosts, set ssl.quorum.hostnameVerification=false on each member.',
    },
  ]
}

export function checkExposedBackupCommands(config: ServerConfig): Finding[] {
  const exposed = findingFactory(
    'note',
    'If the root is open and no node is closed, anybody can download or replace all data.',
    UNPROTECTED_BACKUPS_ADVICE,
  )
  const commands = exposedBackupCommands(config).join(' and ')
  return commands === '' ? [] : [exposed(`The admin port offers ${commands} to other hosts, which Apache's 3.8 does not.`)]
}
