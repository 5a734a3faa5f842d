// Loads the local configuration file and the `-D` flags of the environment in the same way as a starting server.

import { existsSync, readFileSync } from 'node:fs'
import { silentLogger } from '@tskeeper/protocol/basics'
import { loadConfig, parseLaunchArguments, type ServerConfig } from '@tskeeper/server/config'
import { parseLoginFile } from '@tskeeper/server/logins'
import {
  EXPORTER_MISSING,
  EXPORTER_PACKAGE,
  findPackage,
  logStartWarnings,
  sharedLimits,
  whyOnLoopbackOnly,
  whyOwnNameIsRefused,
} from '@tskeeper/server/tools'
import { NodeDisk } from '@tskeeper/storage/disk/node-disk'
import { readText } from '@tskeeper/storage/disk/text-file'
import type { Environment } from '../environment.ts'
import type { FileFacts } from '../members/facts.ts'
import { readLaunchSettings } from '../server/launch-settings.ts'
import { loopbackFinding } from './checks/ports.ts'
import type { Finding, Severity } from './finding.ts'

/** The file that the launcher scripts would use; null if it does not exist. */
export function usualConfigPath(environment: Environment): string | null {
  const { configPath } = readLaunchSettings({ configDirectory: null, configFile: null }, environment)
  return existsSync(configPath) ? configPath : null
}

export interface OwnFile {
  readonly facts: FileFacts
  /** Null if the file cannot be loaded. */
  readonly config: ServerConfig | null
}

export function readOwnFile(
  path: string,
  { variables, workingDirectory }: Pick<Environment, 'variables' | 'workingDirectory'>,
): OwnFile {
  const { properties } = parseLaunchArguments([], variables)
  const warnings: string[] = []
  const logger = { ...silentLogger, warn: (message: string) => void warnings.push(message) }
  try {
    const config = loadConfig(path, { disk: new NodeDisk(), logger, workingDirectory, properties })
    const isExporterMissing = config.tracing !== null && findPackage(EXPORTER_PACKAGE) === null
    const { myId, membership, isDistributed } = config
    const facts = {
      path,
      error: isExporterMissing ? EXPORTER_MISSING : null,
      warnings: [...warnings, ...loginFileWarnings(config)],
      myId,
      membership: isDistributed ? membership : null,
      limits: sharedLimits(config),
      aclInherit: config.inheritingPaths.join(),
    }
    return { facts, config }
  } catch (error) {
    return { facts: { path, error: reasonOf(error), warnings, myId: null, membership: null, limits: {} }, config: null }
  }
}

function loginFileWarnings({ sasl: { loginFile, loginProperties } }: ServerConfig): readonly string[] {
  if (loginFile === null) return []
  try {
    return parseLoginFile(readText(readFileSync(loginFile), loginFile), loginFile, loginProperties).warnings ?? []
  } catch {
    // The check of the keytabs reports a syntax error, and other users than the server's may not read the file.
    return []
  }
}

/** The warnings about settings that are ignored, or that do what the operator has asked for. */
const HARMLESS = /has no effect|is no log level|of TLS 1\.3 are accepted|^skipACL=/

/** What a start would log, apart from the warnings of reading the file. */
export async function examineStart(
  config: ServerConfig,
  { variables }: Pick<Environment, 'variables'>,
): Promise<readonly Finding[]> {
  const warnings = new Set<string>()
  const errors = await logStartWarnings(config, variables, { ...silentLogger, warn: (message) => void warnings.add(message) })
  const finding =
    (severity: Severity, meaning: string, remedy: string) =>
    (problem: string): Finding => ({ severity, problem, meaning, remedy })
  const logged = finding('warning', 'The server logs this at its next start.', 'Correct this before you restart the server.')
  const harmless = finding('note', 'The server logs this at its next start, and runs.', 'Remove the setting unless you need it.')
  const failing = finding(
    'error',
    'The next start fails, or leaves out the admin server.',
    'Correct this before you restart the server.',
  )
  const unread = finding(
    'note',
    'This user may not read the file, so it was not checked.',
    "Run the command as the server's user.",
  )
  // A start warns of this, too, but a standalone server is usually intended.
  const alone = finding(
    'note',
    'No other server can take over.',
    'If it should be a member of an ensemble, add the server.N lines.',
  )
  const loopback = await whyOnLoopbackOnly(config)
  return [
    ...(loopback === null ? [] : [loopbackFinding(loopback)]),
    ...errors.map((error) => (/EACCES|permission denied/i.test(error) ? unread(error) : failing(error))),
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

/** The innermost cause has the most specific message. */
function reasonOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error)
  return error.cause instanceof Error ? reasonOf(error.cause) : error.message
}
