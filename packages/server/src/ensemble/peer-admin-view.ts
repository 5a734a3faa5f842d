// Describes an ensemble member and its role for the admin commands.

import type { Membership } from '@tskeeper/core'
import { PeerState } from '@tskeeper/protocol/server'
import type { RoleView } from '../serving/live-server-view.ts'
import type { EnsemblePhase, EnsembleView, ForeignServer, SyncedLearners } from '../status/server-view.ts'
import type { PeerScreening } from './election/peer-screening.ts'
import type { EnsembleMembership } from './ensemble-membership.ts'
import type { Role } from './role.ts'
import { observerViewOf } from './sync/observer-link.ts'

export interface PeerViewSource {
  readonly serverId: number
  readonly isArchive: boolean
  readonly membership: EnsembleMembership
  readonly screening: PeerScreening
  readonly state: PeerState
  /** Null while the member looks for a leader. */
  readonly role: Role | null
  readonly leaderId: number | null
  /** Explains why the member does not serve; returns null if it serves. */
  readonly waitingFor: () => string | null
}

/** Returns a live view that is valid until the member begins another role. */
export function peerViewOf(info: PeerViewSource): RoleView {
  const { membership, state, role } = info
  return {
    mode: MODES[state],
    get peerState(): string {
      if (role === null) return 'looking'
      const kind = role.progress === 'synchronization' && role.syncKind !== null ? ` - ${role.syncKind}` : ''
      return `${STATE_NAMES[state]} - ${role.progress}${kind}`
    },
    get observerMasterId(): string | null {
      return role?.observerMasterId ?? null
    },
    get quorumSize(): number {
      return membership.committed.voters.size
    },
    get leader(): RoleView['leader'] {
      return role?.leadership?.leaderReadings ?? null
    },
    isLearner: state !== PeerState.leading,
    ensemble: ensembleViewOf(info),
  }
}

function ensembleViewOf({
  serverId,
  isArchive,
  membership,
  screening,
  role,
  leaderId,
  waitingFor,
}: PeerViewSource): EnsembleView {
  return {
    serverId,
    isArchive,
    get membership(): Membership {
      return membership.committed.membership
    },
    leaderId: role === null ? null : leaderId,
    get phase(): EnsemblePhase {
      return role?.progress ?? 'election'
    },
    get contact(): SyncedLearners | null {
      return role?.contact ?? null
    },
    get waitingFor(): string | null {
      return waitingFor()
    },
    get clusterId(): number {
      return screening.guard.identity.clusterId
    },
    get foreignServers(): readonly ForeignServer[] {
      return screening.foreignServers
    },
    observers: () => (role?.observerLinks ?? []).map(observerViewOf).filter((observer) => observer !== null),
    resetObserverStats: () => {
      for (const { link } of role?.observerLinks ?? []) link.traffic?.reset()
    },
  }
}

/** The entry for `looking` is a placeholder: no mode is shown in that state. */
const MODES: Readonly<Record<PeerState, RoleView['mode']>> = {
  [PeerState.looking]: 'follower',
  [PeerState.following]: 'follower',
  [PeerState.leading]: 'leader',
  [PeerState.observing]: 'observer',
}

const STATE_NAMES: Readonly<Record<PeerState, string>> = {
  [PeerState.looking]: 'looking',
  [PeerState.following]: 'following',
  [PeerState.leading]: 'leading',
  [PeerState.observing]: 'observing',
}
