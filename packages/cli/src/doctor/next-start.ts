// Reports what the server of this machine would log or fail on at its next start.

import { silentLogger } from '@tskeeper/protocol/basics'
import type { ServerConfig } from '@tskeeper/server/internal/config/index'
import { logStartWarnings, whyOnLoopbackOnly, whyOwnNameIsRefused } from '@tskeeper/server/internal/tools'
import { NodeDisk } from '@tskeeper/storage/disk/node-disk'
import type { Environment } from '../command/environment.ts'
import { loopbackFinding } from './checks/ports.ts'
import type { Finding, Severity } from './finding.ts'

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
