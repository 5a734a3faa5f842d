import { bracketedHost, formatMembership, type Membership } from '@tskeeper/core'
import { resolvePath } from '@tskeeper/storage/disk/file-names'
import type { ServerConfig } from './server-config.ts'

/** The values in the `conf` output that only a running server knows. */
export interface ConfFacts {
  /** The bound ports; -1 for none. */
  readonly clientPort: number
  readonly secureClientPort: number
  /** The total size in bytes of the files in each directory. */
  readonly dataDirSize: number
  readonly dataLogSize: number
}

/** The output of the four-letter word `conf` for a standalone server. */
export function confOutput(config: ServerConfig, info: ConfFacts): string {
  return confLines(config, info, 0).map(withNewline).join('')
}

/** The output of `conf` for an ensemble member, including the active membership. Like Apache's, it has no final newline. */
export function ensembleConfOutput(config: ServerConfig, info: ConfFacts, membership: Membership): string {
  const id = config.myId ?? 0
  const local = membership.members.get(id)
  const ports = (kind: 'quorumPort' | 'electionPort'): string => local?.addresses.map((address) => address[kind]).join('|') ?? ''
  const lines = [
    ...confLines(config, info, id),
    `initLimit=${config.initLimit}`,
    `syncLimit=${config.syncLimit}`,
    'electionAlg=3',
    `electionPort=${ports('electionPort')}`,
    `quorumPort=${ports('quorumPort')}`,
    `peerType=${config.peerRole === 'participant' ? 0 : 1}`,
    'membership: ',
  ]
  return lines.map(withNewline).join('') + formatMembership(membership)
}

function confLines(config: ServerConfig, info: ConfFacts, serverId: number): string[] {
  return [
    `clientPort=${info.clientPort}`,
    `secureClientPort=${info.secureClientPort}`,
    `dataDir=${resolvePath(config.dataDir, 'version-2')}`,
    `dataDirSize=${info.dataDirSize}`,
    `dataLogDir=${resolvePath(config.dataLogDir, 'version-2')}`,
    `dataLogSize=${info.dataLogSize}`,
    `tickTime=${config.tickTimeMs}`,
    `maxClientCnxns=${config.maxClientCnxns}`,
    `minSessionTimeout=${config.minSessionTimeoutMs}`,
    `maxSessionTimeout=${config.maxSessionTimeoutMs}`,
    `clientPortListenBacklog=${config.clientPortListenBacklog}`,
    `serverId=${serverId}`,
  ]
}

/** Formats a listener's address for display: `0.0.0.0:2181`, `[0:0:0:0:0:0:0:1]:2181`. @public */
export function describeListener(config: ServerConfig, port: number): string {
  return `${config.clientPortAddress === '' ? '0.0.0.0' : bracketedHost(config.clientPortAddress)}:${port}`
}

function withNewline(line: string): string {
  return `${line}\n`
}
