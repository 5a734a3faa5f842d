import { type Membership, makeQuorumVerifier, serverNames } from '@tskeeper/server/internal/tools'
import {
  capitalize,
  DNS_ADVICE,
  DNS_DOUBT,
  type EnsembleInfo,
  hasUnknownAddress,
  isHiddenByDns,
  isNonMember,
  isServing,
  type MemberInfo,
  NON_MEMBER_ADVICE,
  notServingReason,
  type QuorumDoubt,
  quorumDoubtOf,
} from '../../survey/ensemble-info.ts'
import type { Finding } from '../finding.ts'

const DNS_OUTAGE = {
  meaning:
    'Running members use the addresses that they know. But some resolvers also fail for the name of a member that is down.',
  remedy: `${DNS_ADVICE} Start the members that are stopped, but restart none that runs: it would wait for DNS.`,
}

/** Reports a lost quorum, or else each member that is not serving. */
export function checkQuorum({ members, membership }: EnsembleInfo): readonly Finding[] {
  // If any member serves, a quorum exists. Members with unknown addresses then count as up, and `checkAdminPorts` reports them.
  const mayServe = (member: MemberInfo): boolean => isServing(member) || (hasUnknownAddress(member) && members.some(isServing))
  const away = members.filter((member) => !mayServe(member))
  if (membership === null)
    return away.map((member) => (isHiddenByDns(member) ? quorumHidden(DNS_DOUBT, [member]) : aloneAndAway(member)))
  const verifier = makeQuorumVerifier(membership)
  const up = new Set(members.flatMap((member) => (member.id !== null && mayServe(member) ? [member.id] : [])))
  const missing = [...verifier.voters].filter((id) => !up.has(id))
  if (!verifier.containsQuorum(up)) {
    const doubt = quorumDoubtOf(members, membership)
    return [doubt === null ? noQuorum(membership, missing, away) : quorumHidden(doubt, away)]
  }
  const isFragile = missing.length > 0 && missing.length * 2 + 1 >= verifier.voters.size
  return away.map((member) => ({
    ...oneAway(member, isFragile),
    ...(isNonMember(member, membership) && { remedy: NON_MEMBER_ADVICE }),
  }))
}

/** The reason of a member that waits for a decision: the cause, the addresses that `checkOtherEnsembles` reports, and the choices. */
const DECISION = /^(Server \d+ waits for an operator: .*?\.) (?:Another ensemble .*?server \d+\. )*(.+)$/

/** `choices` is null unless the member waits for an operator's decision. It has a line for each command. */
function explain(member: MemberInfo): { readonly cause: string; readonly choices: string | null } {
  const reason = notServingReason(member)
  const [, cause = reason, choices] = DECISION.exec(reason) ?? []
  return { cause, choices: choices?.replaceAll(/\. (?=To take|To replace|While a container|See ")/g, '.\n') ?? null }
}

function remedyFor(member: MemberInfo): string {
  return explain(member).choices ?? `Start the server, or look for the reason at the end of its log.${tlsHint([member])}`
}

function aloneAndAway(member: MemberInfo): Finding {
  return {
    severity: 'error',
    problem: `${capitalize(member.name)} serves no clients. ${explain(member).cause}`,
    meaning: 'Clients can neither read nor write here.',
    remedy: remedyFor(member),
  }
}

function reasonLine(member: MemberInfo): string {
  return `${capitalize(member.name)} (${member.address}): ${explain(member).cause}`
}

function decisionsOf(away: readonly MemberInfo[]): string[] {
  return away.flatMap((member) => {
    const { choices } = explain(member)
    return choices === null ? [] : `For ${member.name}: ${choices}`
  })
}

function quorumHidden(doubt: QuorumDoubt, away: readonly MemberInfo[]): Finding {
  const { meaning, remedy } =
    doubt === DNS_DOUBT ? DNS_OUTAGE : { meaning: 'The members that were not asked may be serving.', remedy: doubt.advice }
  const problem = [doubt.text, ...away.map(reasonLine)].join('\n')
  return { severity: 'error', problem, meaning, remedy: [remedy, ...decisionsOf(away)].join('\n') }
}

function noQuorum({ members }: Membership, missing: readonly number[], away: readonly MemberInfo[]): Finding {
  const voterCount = [...members.values()].filter(({ role }) => role === 'participant').length
  const decisions = decisionsOf(away)
  return {
    severity: 'error',
    problem: [
      `The ensemble has no quorum: it misses ${serverNames(missing)} of ${voterCount} voters.`,
      ...away.map(reasonLine),
    ].join('\n'),
    meaning:
      'Clients cannot write, and most cannot read. Nothing that was acknowledged is lost, unless disks are lost or corrupt.',
    remedy:
      decisions.length > 0
        ? decisions.join('\n')
        : `Start the servers that do not answer. If they are running, make sure that the members can reach each other on their quorum and election ports. If a disk is lost or incomplete, see docs/operating/recovery.md.${tlsHint(away)}`,
  }
}

function oneAway(member: MemberInfo, isFragile: boolean): Finding {
  if (isHiddenByDns(member)) return { severity: 'warning', problem: reasonLine(member), ...DNS_OUTAGE }
  return {
    severity: 'warning',
    problem: `${capitalize(member.name)} (${member.address}) serves no clients. ${explain(member).cause}`,
    meaning: isFragile
      ? 'The ensemble is serving, but will stop if one more voter fails.'
      : 'The ensemble is serving. The clients of this member have moved to other members.',
    remedy: remedyFor(member),
  }
}

/** A hint about certificate host names, for leaderless members that use quorum TLS or whose TLS settings are unknown. */
function tlsHint(away: readonly MemberInfo[]): string {
  const mayBeRefused = ({ diagnosis, client }: MemberInfo): boolean =>
    diagnosis === null ? client.kind === 'not serving' : diagnosis.leader_id === null && 'servers' in diagnosis.certificates
  return away.some(mayBeRefused)
    ? "\nWith TLS between members, each certificate must name its member's host, unless ssl.quorum.hostnameVerification=false. Apache's 3.9 does not check that by default."
    : ''
}
