// `tskeeper member replace` gives a member's id to another machine. If the old machine boots again, its disk looks intact but lacks the
// writes that the new machine has acknowledged, so it must not count towards a quorum.
//
// An outdated address or member list does not identify the old machine: a member that was renamed or moved with its disk while it was down
// looks the same. So the command records the replacement in a znode. The znode is committed without the old machine, so every later leader
// has it. It is written in two steps:
//
// 1. Before the member list changes: the old election addresses. Members refuse votes from there, and do not send the new list there.
//
// 2. When the new machine serves: a zxid that its disk has reached. Leaders refuse a disk that is behind this zxid, from any address.
//
// The second step stops an old machine that has learnt the new list from a member without the znode, and now announces the new address.
//
// Creating or deleting the znode requires the permission to reconfigure. Not every leader implementation checks that, so the znode affects
// only a member that has missed a reconfiguration.

import { addressText, isEpochStart } from '@tskeeper/protocol/basics'
import { type ElectionAddress, utf8Read } from '@tskeeper/protocol/server'
import type { Database } from '../database/database.ts'
import { restoreMarkOf } from '../database/stored-restore-mark.ts'
import { MZXID } from '../nodes/node-fields.ts'
import { REPLACED_MEMBER_PREFIX } from '../tree/reserved-paths.ts'
import { hasSameQuorumAddresses } from './member-equality.ts'
import type { Membership } from './membership.ts'
import type { QuorumVerifier } from './quorum-verifier.ts'

/** The JSON content of the node `/zookeeper/replaced-<id>`. */
export interface Replacement {
  /** The election addresses of the member's earlier machines, as `host:port`. */
  readonly formerAddresses: readonly string[]
  /** A configuration version that the member's current disk has reached; 0 until the first replacement is complete. */
  readonly zxid: number
}

const NO_REPLACEMENT: Replacement = { formerAddresses: [], zxid: 0 }

export function replacementPath(serverId: number): string {
  return `${REPLACED_MEMBER_PREFIX}${serverId}`
}

/** Parses the data of a replacement node. Null or malformed data counts as no replacement. */
export function parseReplacement(data: Uint8Array | null): Replacement {
  if (data === null) return NO_REPLACEMENT
  try {
    const { formerAddresses, zxid } = JSON.parse(utf8Read(data, 0, data.length)) as Partial<Replacement>
    return Array.isArray(formerAddresses) && typeof zxid === 'number' ? { formerAddresses, zxid } : NO_REPLACEMENT
  } catch {
    return NO_REPLACEMENT
  }
}

export class MemberReplacements {
  private readonly replacementOf: (serverId: number) => Replacement

  constructor(replacementOf: (serverId: number) => Replacement) {
    this.replacementOf = replacementOf
  }

  static inTree(databaseOf: () => Database): MemberReplacements {
    return new MemberReplacements((serverId) => {
      const database = databaseOf()
      const { tree } = database
      const node = tree.findPath(replacementPath(serverId))
      if (node === 0) return NO_REPLACEMENT
      // Ignore a node that was restored from another ensemble's backup: it does not describe this ensemble's machines.
      const { zxid, backupZxid } = restoreMarkOf(database)
      return parseReplacement(backupZxid > 0 && tree.nodes.getNumber(node, MZXID) < zxid ? null : tree.data(node))
    })
  }

  /**
   * Returns the reason to refuse a server that has `announced` these election addresses, or null (rule replaced-machine-stays-out).
   * `listed` are its addresses in the committed and proposed member lists. Static lists are not checked: they may differ, as with NAT.
   */
  whyFormerMachine(
    serverId: number,
    announced: readonly ElectionAddress[],
    listed: readonly ElectionAddress[],
    committed: QuorumVerifier,
  ): string | null {
    const local = announced.map(addressText)
    const present = listed.map(addressText)
    if (committed.version === 0 || present.length === 0 || local.some((address) => present.includes(address))) return null
    const { formerAddresses } = this.replacementOf(serverId)
    const former = local.find((address) => formerAddresses.includes(address))
    if (former === undefined) return null
    return `it is the machine at ${former}, which was replaced by ${present.join(', ')}. ${remedyOf(serverId)}`
  }

  /** A disk of this voter that is behind the returned zxid predates its replacement; 0 for no limit. `lastZxid` is this server's own. */
  diskZxidOf(serverId: number, committed: QuorumVerifier, lastZxid: number): number {
    const { version, voters } = committed
    // Set no limit if a valid disk may be behind the configuration version: the first version is not a transaction, and a member list can
    // outlive the data that it was committed with.
    if (isEpochStart(version) || version > lastZxid || !voters.has(serverId)) return 0
    const { zxid } = this.replacementOf(serverId)
    return zxid <= version ? zxid : 0
  }
}

/**
 * Returns the reason to refuse a learner whose disk predates its replacement, or null (rule replaced-disk-stays-out). A disk that is new or
 * from elsewhere claims no history, so other rules cover it.
 */
export function replacedDiskRejection(
  serverId: number,
  disk: { readonly zxid: number; readonly isFromElsewhere: boolean },
  diskZxid: number,
): string | null {
  if (disk.zxid <= 0 || disk.zxid >= diskZxid || disk.isFromElsewhere) return null
  return `its disk is from before server ${serverId} was replaced, and may lack acknowledged writes. ${remedyOf(serverId)}`
}

/**
 * Whether a replacement machine, whose own member list has no version yet, must ignore a list that a voter offers. The offered list may
 * predate the replacement: the new machine would then adopt the old machine's address, and be refused.
 */
export function mayMembershipPredateReplacement(serverId: number, local: Membership, offered: Membership): boolean {
  const localLine = local.members.get(serverId)
  const offeredLine = offered.members.get(serverId)
  return (
    local.version === 0 && localLine !== undefined && offeredLine !== undefined && !hasSameQuorumAddresses(localLine, offeredLine)
  )
}

function remedyOf(serverId: number): string {
  return `Stop it for good. If it is meant to be server ${serverId}, start it with the present list and empty data directories`
}
