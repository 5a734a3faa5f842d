import {
  ConfigError,
  type LearnerReconfigEffects,
  makeQuorumVerifier,
  parseMembershipText,
  type QuorumVerifier,
} from '@tskeeper/core'
import { ByteReader, DecodeError, TXN_HEADER_SIZE, utf8Read } from '@tskeeper/protocol/server'
import { type RoleDeps, runOrFailServer, storeOrFailServer } from '../role.ts'

type ConfigDeps = Pick<RoleDeps, 'config' | 'membership' | 'onFailure'>

/**
 * The configurations that a leader has proposed to a learner. Each is stored durably on arrival, and looked up by zxid when it is
 * committed.
 */
export class ProposedConfigs implements LearnerReconfigEffects {
  private readonly deps: ConfigDeps
  private readonly byZxid = new Map<number, QuorumVerifier>()
  /** The configuration from NEWLEADER. The last seen one is newer if the leader has since proposed a reconfiguration. */
  private fromNewLeader: QuorumVerifier | null = null
  private designatedLeader: number | null = null

  constructor(deps: ConfigDeps) {
    this.deps = deps
  }

  /**
   * Stores the configuration from NEWLEADER, and drops any newer one that an earlier leader proposed. Such a proposal never
   * reached a quorum, or this leader would know it. If the learner kept it, elections and leaders would wait for servers that no
   * other member knows.
   */
  adoptLastSeen(bytes: Uint8Array, start: number, end: number): void {
    const config = this.parse(bytes, start, end)
    this.fromNewLeader = config
    let newest = config
    for (const proposed of this.byZxid.values()) if (proposed.version > newest.version) newest = proposed
    if (this.keep(config)) storeOrFailServer(this.deps, () => this.deps.membership.dropProposed(newest))
  }

  /**
   * Stores the configuration that the transaction `bytes[start, end)` proposes. Its record has the layout of a setData: path,
   * data, version.
   */
  adoptProposed(zxid: number, bytes: Uint8Array, start: number, end: number): void {
    const reader = new ByteReader(bytes)
    reader.position = start + TXN_HEADER_SIZE
    reader.end = end
    reader.readSlice()
    reader.readSlice()
    const config = this.parse(bytes, reader.sliceStart, reader.sliceStart + Math.max(reader.sliceLength, 0))
    this.byZxid.set(zxid, config)
    this.keep(config)
  }

  activateProposed(zxid: number, designatedLeader: number): boolean {
    const config = this.byZxid.get(zxid)
    this.byZxid.delete(zxid)
    this.designatedLeader = designatedLeader
    return (
      config !== undefined &&
      runOrFailServer(this.deps, () => this.deps.membership.activate(config, designatedLeader, zxid), true)
    )
  }

  activateLastSeen(): boolean {
    const config = this.fromNewLeader
    return config !== null && runOrFailServer(this.deps, () => this.deps.membership.activate(config, null, config.version), true)
  }

  /** Call for each applied transaction. Returns the leader that it designates, or null unless it is a reconfiguration. */
  takeDesignatedLeader(): number | null {
    const { designatedLeader } = this
    this.designatedLeader = null
    return designatedLeader
  }

  /** Throws `DecodeError` for an invalid configuration, which closes the link like any other malformed packet. */
  private parse(bytes: Uint8Array, start: number, end: number): QuorumVerifier {
    try {
      return makeQuorumVerifier(parseMembershipText(utf8Read(bytes, start, end), this.deps.config.quorum.isMultiAddressEnabled))
    } catch (error) {
      if (!(error instanceof ConfigError)) throw error
      throw new DecodeError(`an invalid configuration: ${error.message}`, start)
    }
  }

  private keep(config: QuorumVerifier): boolean {
    const { membership } = this.deps
    return config.version <= membership.lastSeen.version || storeOrFailServer(this.deps, () => membership.keepProposed(config))
  }
}
