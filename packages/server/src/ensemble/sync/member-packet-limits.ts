// Tracks the largest log entry or packet data that each member can read. A leader creates no transaction above the smallest of
// these limits.
//
// tskeeper servers announce their limits in their first packets. Apache's servers do not, and take jute.maxbuffer only from a
// Java system property.

import type { LeaderConfigs } from '@tskeeper/core'
import { ByteReader, QuorumPacketType, readLearnerInfoData } from '@tskeeper/protocol/server'
import type { ServerConfig } from '../../config/server-config.ts'
import { logEntryReadLimitBytes } from '../../writes/transaction-limits.ts'
import type { QuorumLink } from '../link/quorum-link.ts'

export interface MemberPacketLimit {
  /** Longest packet data and log entry, in bytes. */
  readonly bytes: number
  /** Names the server with this limit, for log messages. */
  readonly owner: string
  /** True if the server announced its limit. Otherwise the limit is `jute.maxbuffer.others`, or a guess. */
  readonly isAnnounced: boolean
  /** See `Extension` for the following fields. */
  readonly hasLeases: boolean
  readonly knowsHandover: boolean
  readonly hasClients: boolean
  readonly closesConnections?: boolean
  readonly carriesSilence?: boolean
}

type LearnerLink = Pick<QuorumLink, 'isOpen' | 'name'>
type LimitSettings = Pick<ServerConfig, 'juteMaxBuffer' | 'juteMaxBufferExtraSize' | 'silentReadableBytes'>

/** Returns advice for the operator about a limit that is lower than this server's. */
export function packetLimitAdvice({ isAnnounced }: MemberPacketLimit): string {
  return isAnnounced
    ? 'Give all servers the same jute.maxbuffer'
    : 'That limit is a guess. If you know the limit, set jute.maxbuffer.others'
}

/** True for the types of a learner's first packet. */
export function isLearnerInfoPacket(type: number): boolean {
  return type === QuorumPacketType.followerInfo || type === QuorumPacketType.observerInfo
}

interface KnownMember {
  readonly link: LearnerLink
  readonly isObserver: boolean
  readonly limit: MemberPacketLimit
}

/** One instance outlives all roles, so that the limit of a disconnected voter is remembered. */
export class MemberPacketLimits {
  private readonly localLimit: MemberPacketLimit
  private readonly silentBytes: number
  private readonly ofLinks = new WeakMap<LearnerLink, MemberPacketLimit>()
  /** By server id: each server's limit at its last connection. */
  private readonly members = new Map<number, KnownMember>()

  constructor(config: LimitSettings) {
    this.localLimit = {
      bytes: logEntryReadLimitBytes(config),
      owner: 'this server',
      isAnnounced: true,
      hasLeases: true,
      knowsHandover: true,
      hasClients: false,
    }
    this.silentBytes = config.silentReadableBytes
  }

  /** Records the limit from `data`, the payload of a learner's first packet. */
  greeted(link: LearnerLink, data: Uint8Array, isObserver: boolean): void {
    const introduction = readLearnerInfoData(new ByteReader(data))
    const { serverId, readableBytes, protocolVersion: _protocol, configVersion: _config, ...flags } = introduction
    const name = serverId === null ? `the learner ${link.name}` : `server ${serverId}`
    const isAnnounced = readableBytes !== null
    const owner = isAnnounced ? name : `${name} (it does not tell its limit: see jute.maxbuffer.others)`
    const limit = {
      bytes: readableBytes ?? this.silentBytes,
      owner,
      isAnnounced,
      knowsHandover: false,
      hasClients: false,
      ...flags,
    }
    this.ofLinks.set(link, limit)
    if (serverId !== null) this.members.set(serverId, { link, isObserver, limit })
  }

  /** The packet limit of a learner that has sent FOLLOWERINFO or OBSERVERINFO. */
  of(link: LearnerLink): MemberPacketLimit {
    return this.ofLinks.get(link) ?? this.localLimit
  }

  /** Whether all connected learners report session idle times (`carriesSilence`), and all of `serverIds` are connected. */
  allCarrySilence(serverIds: readonly number[]): boolean {
    for (const { link, limit } of this.members.values()) if (link.isOpen && limit.carriesSilence !== true) return false
    return serverIds.every((serverId) => this.members.get(serverId)?.link.isOpen === true)
  }

  /**
   * The smallest limit of this server, the voters, and the connected observers. Servers outside the configuration do not count: they must
   * not limit the clients' writes.
   */
  smallest({ committed, lastSeen }: Readonly<LeaderConfigs>): MemberPacketLimit {
    let smallest = this.localLimit
    for (const [serverId, { link, isObserver, limit }] of this.members) {
      if (limit.bytes >= smallest.bytes || (isObserver && !link.isOpen)) continue
      if (committed.member(serverId) !== null || lastSeen.member(serverId) !== null) smallest = limit
    }
    return smallest
  }
}
