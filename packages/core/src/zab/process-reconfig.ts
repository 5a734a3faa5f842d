import type { QuorumVerifier } from '../membership/quorum-verifier.ts'
import type { MemberRole } from '../membership/server-line.ts'
import { staysVoterAtSameAddress } from './designated-leader.ts'

/** A server's state when a configuration comes into force. */
export interface ReconfigContext {
  readonly isReconfigEnabled: boolean
  readonly sid: number
  readonly role: MemberRole
  readonly committed: QuorumVerifier
  readonly lastSeen: QuorumVerifier
  /** The leader of the current vote; null for none. */
  readonly currentLeader: number | null
}

/** The new vote after a reconfiguration that named a leader. */
export interface SuggestedVote {
  readonly leader: number
  readonly zxid: number
  readonly electionEpoch: -1
  readonly peerEpoch: -1
}

/** The effects of a configuration that comes into force. */
export interface ReconfigOutcome {
  readonly committed: QuorumVerifier
  readonly lastSeen: QuorumVerifier
  /** The configuration is newer than the committed one: the server writes its dynamic file and refers to it in the static file. */
  readonly isNewer: boolean
  /** No pending configuration is newer than the committed one, so the server deletes the `.next` file. */
  readonly isNextDone: boolean
  /** The server writes `/zookeeper/config` again from the committed configuration. */
  readonly writesConfigNode: boolean
  readonly restartsElection: boolean
  /** The server binds the client port again. */
  readonly rebindsClientPort: boolean
  readonly role: MemberRole
  /** The new current vote; null if it does not change. */
  readonly vote: SuggestedVote | null
  /** Whether the server takes its next role at once (true) or holds an election (false). Null keeps the previous choice. */
  readonly skipsElection: boolean | null
  /** The role or the leader changes, so the present role ends. */
  readonly isMajor: boolean
}

/**
 * Returns what changes when `next` comes into force. `suggestedLeader` is the successor that the current leader named, or null.
 * `zxid` identifies the reconfiguration's transaction.
 */
export function processReconfig(
  state: ReconfigContext,
  next: QuorumVerifier,
  suggestedLeader: number | null,
  zxid: number,
  restartsElection: boolean,
): ReconfigOutcome {
  if (!state.isReconfigEnabled) return unchanged(state, false)
  if (state.committed.version >= next.version) return unchanged(state, true)
  const settled = {
    ...unchanged(state, true),
    committed: next,
    lastSeen: state.lastSeen.version < next.version ? next : state.lastSeen,
    isNewer: true,
    isNextDone: state.lastSeen.version <= next.version,
  }
  return state.committed.equals(next) ? settled : { ...settled, ...changes(state, next, suggestedLeader, zxid, restartsElection) }
}

function unchanged(state: ReconfigContext, isEnabled: boolean): ReconfigOutcome {
  return {
    committed: state.committed,
    lastSeen: state.lastSeen,
    isNewer: false,
    isNextDone: isEnabled && state.lastSeen.version === state.committed.version,
    writesConfigNode: isEnabled,
    restartsElection: false,
    rebindsClientPort: false,
    role: state.role,
    vote: null,
    skipsElection: null,
    isMajor: false,
  }
}

/** Computes the outcome of switching to `next`, which differs from the previous configuration. */
function changes(
  state: ReconfigContext,
  next: QuorumVerifier,
  suggestedLeader: number | null,
  zxid: number,
  restartsElection: boolean,
): Partial<ReconfigOutcome> {
  const role: MemberRole = next.observers.has(state.sid) ? 'observer' : 'participant'
  const isRoleChanged = role !== state.role
  const isLeaderChanged = suggestedLeader === null ? !keepsLeader(state, next) : suggestedLeader !== state.currentLeader
  const isSuggestionNew = suggestedLeader !== null && isLeaderChanged
  return {
    restartsElection,
    rebindsClientPort: isClientAddressChanged(state, next),
    role,
    vote: isSuggestionNew ? { leader: suggestedLeader, zxid, electionEpoch: -1, peerEpoch: -1 } : null,
    skipsElection: suggestedLeader === null ? false : isRoleChanged || isLeaderChanged ? true : null,
    isMajor: isRoleChanged || isLeaderChanged,
  }
}

/** Returns true if the current leader is a voter before and after the change, at the same addresses. */
function keepsLeader(state: ReconfigContext, next: QuorumVerifier): boolean {
  return state.currentLeader !== null && staysVoterAtSameAddress(state.currentLeader, state.committed, next)
}

/** If `next` has no entry or no client address for this server, the server keeps its current address. */
function isClientAddressChanged(state: ReconfigContext, next: QuorumVerifier): boolean {
  const client = next.member(state.sid)?.client ?? null
  const before = state.committed.member(state.sid)?.client ?? null
  if (client === null) return false
  return before === null || before.host !== client.host || before.port !== client.port
}
