// Validates the settings of an ensemble member before any port or file is opened.

import { ConfigError, collidesWithPeerPort, isAnyAddress, isArchive, type Membership } from '@tskeeper/core'
import type { Logger } from '@tskeeper/protocol/basics'
import { resolvePath } from '@tskeeper/storage/disk/file-names'
import type { ServerConfig } from './server-config.ts'

export interface EnsembleCheckInput {
  readonly membership: Membership
  readonly myId: number | null
  readonly dataDir: string
  readonly initLimit: number
  readonly syncLimit: number
  readonly areExtendedTypesEnabled: boolean
  /** This server's client ports, by setting name; null if not set. */
  readonly clientPorts: Readonly<Record<string, number | null>>
}

/** With TTL nodes, a session id whose top byte is 255 would be mistaken for a TTL. */
const EXTENDED_SERVER_ID_MAX = 254

/** Throws `ConfigError` for the first missing or conflicting setting. */
export function checkEnsemble(info: EnsembleCheckInput, logger: Logger): void {
  if (info.initLimit <= 0) throw new ConfigError('initLimit is not set', 'an ensemble needs it, for example initLimit=10 (ticks)')
  if (info.syncLimit <= 0) throw new ConfigError('syncLimit is not set', 'an ensemble needs it, for example syncLimit=5 (ticks)')
  checkId(info)
  try {
    checkPortsOfMembers(info.membership)
    checkLocalPorts(info)
  } catch (error) {
    // Only warn about a committed member list, because the ensemble must be running to correct it.
    if (!(error instanceof ConfigError) || info.membership.version === 0) throw error
    logger.warn(`The committed list of members needs a reconfig: ${error.message}`)
  }
}

/** Throws `ConfigError` for settings with which an archive would keep nothing, or fill its disk. */
export function checkArchiveSettings(config: ServerConfig, logger: Logger): void {
  const { quorum, myId, membership } = config
  const local = membership?.members.get(myId ?? -1)
  const form = `server.${myId ?? 'N'}=HOST:0:3888:observer`
  if (local !== undefined && isArchive(local) !== quorum.isArchive)
    logger.warn(`An archive needs both archive=true and a line of the form ${form}, but this server has only one of them`)
  if (!quorum.isArchive) return
  if (!config.isDistributed) throw new ConfigError('archive is true for a standalone server', `list the members, and ${form}`)
  if (!quorum.isObserverLogging)
    throw new ConfigError('syncEnabled is false for an archive', 'it needs its logs: remove that line')
  if (config.autopurgePurgeIntervalHours <= 0 || config.historyRetainHours <= 0)
    throw new ConfigError(
      `an archive has autopurge.purgeInterval=${config.autopurgePurgeIntervalHours} and history.retain=${config.historyRetainHours}`,
      'both must be positive, as in autopurge.purgeInterval=10m and history.retain=7d',
    )
}

/** Describes the first port that the list uses twice; null if there is none. */
export function portClashOf(membership: Membership): string | null {
  try {
    checkPortsOfMembers(membership)
  } catch (error) {
    if (error instanceof ConfigError) return error.message
    throw error
  }
  const owners = new Map<string, number>()
  for (const member of membership.members.values()) {
    const { id, client, addresses } = member
    // Skip wildcard addresses, because several members behind one forwarding host may each use the same one.
    if (client !== null && client.port !== 0 && !isAnyAddress(client.host)) {
      const addressText = `${addresses[0]?.host} ${client.host}:${client.port}`
      if (owners.has(addressText))
        return `port ${client.port} is used twice: by the clients of server.${owners.get(addressText)} and server.${id}`
      owners.set(addressText, id)
    }
    const clash = [member.client, member.secureClient].find((address) => collidesWithPeerPort(address, member))
    if (clash) return `port ${clash.port} is used twice: server.${member.id} names it for clients and for other members`
  }
  return null
}

function checkId({ myId, dataDir, areExtendedTypesEnabled }: EnsembleCheckInput): void {
  const path = resolvePath(dataDir, 'myid')
  if (myId === null) {
    throw new ConfigError('myid file is missing', `write the id of this server, the N of its line server.N, into ${path}`)
  }
  if (areExtendedTypesEnabled && myId > EXTENDED_SERVER_ID_MAX) {
    throw new ConfigError(
      `extendedTypesEnabled is true but Server ID of ${myId} is larger than max allowed of ${EXTENDED_SERVER_ID_MAX}`,
      `give this server a smaller id, in ${path} and in its line server.${myId}, or remove extendedTypesEnabled`,
    )
  }
}

/** Rejects two members with the same host and port. Host names are compared as written, and wildcard addresses are skipped. */
function checkPortsOfMembers(membership: Membership): void {
  const users = new Map<string, string>()
  for (const member of membership.members.values()) {
    for (const { host, quorumPort, electionPort } of member.addresses) {
      if (isAnyAddress(host)) continue
      if (!isArchive(member)) claim(users, host, quorumPort, `the quorum port of server.${member.id}`)
      claim(users, host, electionPort, `the election port of server.${member.id}`)
    }
  }
}

function claim(users: Map<string, string>, host: string, port: number, user: string): void {
  const address = `${host}:${port}`
  const other = users.get(address)
  if (other !== undefined) {
    throw new ConfigError(
      `port ${port} of ${host} is used twice`,
      `it is ${other} and ${user}; servers on one host need ports of their own`,
    )
  }
  users.set(address, user)
}

function checkLocalPorts({ membership, myId, clientPorts }: EnsembleCheckInput): void {
  const local = myId === null ? undefined : membership.members.get(myId)
  for (const [key, port] of Object.entries(clientPorts)) {
    if (port === null || port === 0) continue
    const clash = local?.addresses.find(({ quorumPort, electionPort }) => port === quorumPort || port === electionPort)
    if (clash === undefined) continue
    const kind = port === clash.quorumPort ? 'quorum' : 'election'
    throw new ConfigError(
      `port ${port} is used twice`,
      `${key} is also the ${kind} port of server.${myId}; clients need a port of their own`,
    )
  }
}
