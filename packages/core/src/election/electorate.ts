import { ConfigError } from '../membership/config-error.ts'
import { areDisjoint } from '../membership/member-equality.ts'
import { formatMembership, type Membership, parseMembershipText } from '../membership/membership.ts'
import type { QuorumVerifier } from '../membership/quorum-verifier.ts'
import type { MemberRole } from '../membership/server-line.ts'
import { isBetterVote, type Vote } from './vote.ts'

/** The voters and the rules of the vote, as this server knows them now. */
export interface ElectionConfiguration {
  readonly role: MemberRole
  /** The configuration in force. */
  readonly committed: QuorumVerifier
  /** The newest proposed configuration; null or `committed` if none is newer. */
  readonly lastSeen: QuorumVerifier | null
  /**
   * True for an archive observer, which can outlive its ensemble. It sends configuration version 0, so that a new ensemble at the same
   * addresses does not adopt the old member list.
   */
  readonly isArchive?: boolean
}

/** Derives from a configuration which servers receive notifications, which may vote, and which may be elected. */
export class Electorate {
  readonly role: MemberRole
  /** The committed configuration. Only its quorum decides an election. */
  readonly committed: QuorumVerifier
  /** The text of the configuration in notifications. */
  readonly text: string
  /** The voters of the configuration in force, followed by the voters of a newer one. */
  readonly voters: ReadonlySet<number>
  private readonly isMultiAddressEnabled: boolean

  constructor({ role, committed, lastSeen, isArchive }: ElectionConfiguration, isMultiAddressEnabled: boolean) {
    this.role = role
    this.committed = committed
    this.text = formatMembership(isArchive === true ? { ...committed.membership, version: 0 } : committed.membership)
    const isNewer = lastSeen !== null && lastSeen.version > committed.version
    this.voters = new Set([...committed.voters, ...(isNewer ? lastSeen.voters : [])])
    this.isMultiAddressEnabled = isMultiAddressEnabled
  }

  /**
   * Whether `challenger` is the better vote. Only voters of the committed configuration can win, for two reasons. Servers that
   * have not seen a proposed configuration reject its new voters. And a new voter stops being a candidate when it learns the
   * committed configuration, so a server that still voted for it could never agree with the others.
   */
  prefers(challenger: Vote, vote: Vote): boolean {
    const { committed } = this
    return isBetterVote(challenger, vote, (id) => (committed.voters.has(id) ? committed.weightOf(id) : 0))
  }

  /** Whether every voter of the committed configuration is in `supporters` or `absent`. */
  isCoveredBy(supporters: ReadonlySet<number>, absent: ReadonlySet<number>): boolean {
    for (const voter of this.committed.voters) if (!supporters.has(voter) && !absent.has(voter)) return false
    return true
  }

  /** The configuration in a peer's notification if it is newer than the one in force, else null. */
  newerIn(text: string | null): Membership | null {
    if (text === null || text === this.text) return null
    const membership = this.parse(text)
    return membership !== null && membership.version > this.committed.version ? membership : null
  }

  /** Whether a peer's configuration is older than the one in force. */
  isOlder(text: string | null): boolean {
    const membership = text === null || text === this.text ? null : this.parse(text)
    return membership !== null && membership.version < this.committed.version
  }

  /** Whether a peer's configuration has no address in common with the one in force. */
  isDisjointFrom(text: string | null): boolean {
    const membership = text === null || text === this.text ? null : this.parse(text)
    return membership !== null && areDisjoint(membership, this.committed.membership)
  }

  /** Whether a peer's configuration is static (version 0) and does not list `serverId` as a voter. */
  omitsVoter(text: string | null, serverId: number): boolean {
    const membership = text === null ? null : this.parse(text)
    return membership?.version === 0 && membership.members.size > 0 && membership.members.get(serverId)?.role !== 'participant'
  }

  private parse(text: string): Membership | null {
    try {
      return parseMembershipText(text, this.isMultiAddressEnabled)
    } catch (error) {
      // Ignore the configuration but count the vote: the peer may run a newer release, with a syntax that this server cannot
      // parse.
      if (error instanceof ConfigError) return null
      throw error
    }
  }
}
