// Reports what the server of this machine would log or fail on at its next start.

import { silentLogger } from '@tskeeper/protocol/basics'
import { parseLaunchArguments, type ServerConfig } from '@tskeeper/server/internal/config/index'
import {
  logStartWarnings,
  OPEN_BACKUPS_REMEDY,
  remoteBackupCommands,
  whyOnLoopbackOnly,
  whyOwnNameIsRefused,
} from '@tskeeper/server/internal/tools'
import { NodeDisk } from '@tskeeper/storage/disk/node-disk'
import type { Environment } from '../command/environment.ts'
import { isAutocreateDisabled } from '../command/launch-settings.ts'
import { type Flags, readFlags } from '../init/server-settings.ts'
import { loopbackFinding } from './checks/ports.ts'
import { type Finding, finding, unchecked } from './finding.ts'

/** The warnings about settings that are ignored, or that do what the operator has asked for. */
const HARMLESS = /has no effect|logs in no client|is no log level|of TLS 1\.3 are accepted|^skipACL=/

/** Adds the flag that `zkServer.sh` passes as an argument. */
export function readStartFlags(path: string, environment: Environment): Flags {
  const flags = readFlags(path, environment.variables)
  if (!isAutocreateDisabled(flags)) return flags
  const variables = { ...flags.variables, JVMFLAGS: `${flags.variables['JVMFLAGS'] ?? ''} -Dzookeeper.datadir.autocreate=false` }
  return { ...flags, variables, properties: parseLaunchArguments([], variables).properties }
}

export function examineFlags({ problem, sourceNote, debianNote }: Flags): Finding[] {
  const note = finding(
    'note',
    'The checks use the flags that the launchers would pass.',
    'Start the server with bin/zkServer.sh or bin/tskeeper.',
  )
  return [
    ...(problem === null ? [] : [unchecked(problem, 'Do that before you rely on the other findings about this file.')]),
    ...[sourceNote, debianNote].filter((text) => text !== null).map(note),
  ]
}

/** What a start would log, apart from the warnings of reading the file. */
export async function examineStart(
  config: ServerConfig,
  { variables }: Flags,
  keytabs: readonly Finding[] | null,
): Promise<readonly Finding[]> {
  const warnings = new Set<string>()
  const errors = await logStartWarnings(config, variables, { ...silentLogger, warn: (message) => void warnings.add(message) })
  const logged = finding('warning', 'The server logs this at its next start.', 'Correct this before you restart the server.')
  const harmless = finding('note', 'The server starts all the same.', 'Remove the setting unless you need it.')
  const failing = finding(
    'error',
    'The next start fails, rejects all clients, or leaves out the admin server.',
    'Correct this before you restart the server.',
  )
  // A start warns of this, too, but a standalone server is usually intended.
  const alone = finding(
    'note',
    'No other server can take over.',
    'If it should be a member of an ensemble, add the server.N lines.',
  )
  // The check of the keytabs explains the same failure better.
  const isSaslReported = keytabs?.some(({ severity, isUnchecked }) => severity === 'error' || isUnchecked)
  const loopback = await whyOnLoopbackOnly(config)
  return [
    ...(loopback === null ? [] : [loopbackFinding(loopback)]),
    ...errors
      .filter((error) => !(isSaslReported && error.startsWith('SASL cannot')))
      .map((error) => (/EACCES|permission denied/i.test(error) ? unchecked(error) : failing(error))),
    ...[...warnings].map((warning) => (HARMLESS.test(warning) ? harmless(warning) : logged(warning))),
    ...(config.isDistributed ? [] : [alone('The file defines no quorum, so the server runs in standalone mode.')]),
  ]
}

/** Returns null without TLS between members, and if this user cannot read the stores. */
export async function examineOwnName(config: ServerConfig): Promise<readonly Finding[] | null> {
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

export function examineAdminCommands(config: ServerConfig): Finding[] {
  const exposed = finding(
    'note',
    'If the root is open, any login can download or replace all data, whatever its ACLs.',
    OPEN_BACKUPS_REMEDY,
  )
  const commands = remoteBackupCommands(config).join(' and ')
  return commands === '' ? [] : [exposed(`The admin port offers ${commands} to other hosts, which Apache's 3.8 does not.`)]
}
