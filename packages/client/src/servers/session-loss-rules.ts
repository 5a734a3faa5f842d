// The rules that decide whether a disconnected client's session is lost: expired, or rolled back with the ensemble's data. They are
// pure functions of the evidence, which `session-loss-detector.ts` collects.
//
// One server's answer proves neither, because a server of another ensemble may have got a listed address. Such a neighbour says
// "expired" if its zxid is higher than the client's, and looks like a restored server if it is lower. So each rule needs a second
// witness: the client's clock, another server, or the session itself.

import type { HostPort } from '../connect-string.ts'
import type { ProbeResult } from './refusal-probe.ts'

/** A probe's proof that a server lacks transactions that the client has seen. Later writes there do not undo it. */
export interface BehindProof {
  readonly zxid: bigint
  readonly serverId: number | null
  /** Whether a session timeout has passed since the proof. */
  hasLasted: boolean
  /** Null until the server has answered. If false, it can never grant the session, so a grant at its address is another server's. */
  hasSession: boolean | null
}

/** What the client has learnt at one address since it was last connected. */
export interface ServerEvidence {
  readonly target: HostPort
  /** Whether the latest attempt here got the answer "expired". */
  readonly saysExpired: boolean
  /** The result of the latest probe since the address began to answer "expired". */
  readonly probed: Pick<ProbeResult, 'serverId' | 'isNameRejected' | 'hasLocalSessions'> | null
  readonly behind: BehindProof | null
}

/** One entry for each listed server. It is undefined if no attempt has reached the address. */
export type ListedEvidence = readonly (ServerEvidence | undefined)[]

/** What the client knows without a server. */
export interface ClientEvidence {
  /** Whether the session has had its time, so that the client itself expects the answer "expired". */
  readonly isOverdue: boolean
  readonly namesEnsemble: boolean
  readonly mayOwnEphemerals: boolean
}

export interface Expiry {
  readonly rule: 'the clock agrees' | 'two servers agree' | 'no server disagrees' | 'the session was local'
  readonly server: HostPort
}

export interface Rollback {
  readonly rule: 'a majority is behind' | 'behind for a session timeout' | 'a server that is behind has the session'
  readonly server: HostPort
  /** The server's zxid. */
  readonly zxid: bigint
}

export function provenExpiry(listed: ListedEvidence, client: ClientEvidence): Expiry | null {
  const witnesses = listed.filter((evidence) => evidence !== undefined).filter((evidence) => witnessesExpiry(evidence, client))
  const server = witnesses[0]?.target
  if (server === undefined) return null
  if (client.isOverdue) return { rule: 'the clock agrees', server }
  if (serverCount(witnesses.map(({ probed }) => probed)) >= 2) return { rule: 'two servers agree', server }
  if (listed.every((evidence) => evidence !== undefined && (evidence.behind !== null || witnesses.includes(evidence))))
    return { rule: 'no server disagrees', server }
  // A local session cannot move to another server. A session becomes global with its first ephemeral node.
  const local = client.mayOwnEphemerals ? undefined : witnesses.find(({ probed }) => probed?.hasLocalSessions)
  return local === undefined ? null : { rule: 'the session was local', server: local.target }
}

/**
 * If the client names its ensemble, "expired" counts once a probe has shown that the server accepts the name. For an overdue session
 * it is enough that the server has not rejected it, or one that gives probes no session would keep the client suspended for ever.
 */
function witnessesExpiry({ saysExpired, probed }: ServerEvidence, { namesEnsemble, isOverdue }: ClientEvidence): boolean {
  if (!saysExpired || !namesEnsemble) return saysExpired
  return probed !== null && (isOverdue ? !probed.isNameRejected : probed.serverId !== null)
}

export function provenRollback(listed: ListedEvidence): Rollback | null {
  const proofs = listed.flatMap((evidence) => (evidence?.behind ? [{ server: evidence.target, ...evidence.behind }] : []))
  const [first] = proofs
  if (first !== undefined && serverCount(proofs) > listed.length - proofs.length)
    return { rule: 'a majority is behind', server: first.server, zxid: first.zxid }
  const lasting = proofs.find(({ hasLasted }) => hasLasted)
  return lasting === undefined ? null : { rule: 'behind for a session timeout', server: lasting.server, zxid: lasting.zxid }
}

/** The rollback that shows when the server at `granting` resumes the session. `all` includes addresses that are no longer listed. */
export function rollbackShownByGrant(granting: ServerEvidence, all: readonly ServerEvidence[]): Rollback | null {
  // A server that has the session is no neighbour, so its proof holds for the whole ensemble.
  const { target, behind } = all.find((evidence) => evidence.behind?.hasSession === true) ?? granting
  if (behind === null || behind.hasSession === false) return null
  return { rule: 'a server that is behind has the session', server: target, zxid: behind.zxid }
}

/** How many different servers the probes have identified. */
function serverCount(results: readonly (Pick<ProbeResult, 'serverId'> | null)[]): number {
  return new Set(results.flatMap((result) => result?.serverId ?? [])).size
}
