import { ConfigError, makeQuorumVerifier, parseMembershipText, type QuorumVerifier } from '@tskeeper/core'
import { ByteReader, DecodeError, TXN_HEADER_SIZE, utf8Read } from '@tskeeper/protocol/server'
import type { RoleMembership } from '../member-parts.ts'

/**
 * The configurations that a leader has proposed to a learner. Each is stored durably on arrival, and looked up by zxid when it is
 * committed.
 */
export class ProposedConfigs {
  private readonly membership: RoleMembership
  private readonly isMultiAddressEnabled: boolean
  private readonly byZxid = new Map<number, QuorumVerifier>()

  constructor(membership: RoleMembership, isMultiAddressEnabled: boolean) {
    this.membership = membership
    this.isMultiAddressEnabled = isMultiAddressEnabled
  }

  /**
   * Stores the configuration from NEWLEADER, and drops any newer one that an earlier leader proposed. Such a proposal never
   * reached a quorum, or this leader would know it. If the learner kept it, elections and leaders would wait for servers that no
   * other member knows.
   */
  keepText(bytes: Uint8Array, start: number, end: number): QuorumVerifier {
    const config = this.parse(bytes, start, end)
    this.keep(config)
    let newest = config
    for (const proposed of this.byZxid.values()) if (proposed.version > newest.version) newest = proposed
    this.membership.dropProposed(newest)
    return config
  }

  /**
   * Stores the configuration that the transaction `bytes[start, end)` proposes. Its record has the layout of a setData: path,
   * data, version.
   */
  keepTransaction(zxid: number, bytes: Uint8Array, start: number, end: number): void {
    const reader = new ByteReader(bytes)
    reader.position = start + TXN_HEADER_SIZE
    reader.end = end
    reader.readSlice()
    reader.readSlice()
    const config = this.parse(bytes, reader.sliceStart, reader.sliceStart + Math.max(reader.sliceLength, 0))
    this.byZxid.set(zxid, config)
    this.keep(config)
  }

  /** Removes and returns the configuration that this transaction proposed, or null if there is none. */
  take(zxid: number): QuorumVerifier | null {
    const config = this.byZxid.get(zxid) ?? null
    this.byZxid.delete(zxid)
    return config
  }

  /** Throws `DecodeError` for an invalid configuration, which closes the link like any other malformed packet. */
  private parse(bytes: Uint8Array, start: number, end: number): QuorumVerifier {
    try {
      return makeQuorumVerifier(parseMembershipText(utf8Read(bytes, start, end), this.isMultiAddressEnabled))
    } catch (error) {
      if (!(error instanceof ConfigError)) throw error
      throw new DecodeError(`an invalid configuration: ${error.message}`, start)
    }
  }

  private keep(config: QuorumVerifier): void {
    if (config.version > this.membership.lastSeen.version) this.membership.keepProposed(config)
  }
}
