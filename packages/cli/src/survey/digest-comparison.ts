// Compares the members' trees by their digests. Counts of mismatches cannot name the corrupt member: if it leads, only the
// healthy ones count mismatches. Apache's members are left out, because their digests can be wrong after a snapshot without any corruption.

import { hexText } from '@tskeeper/protocol/basics'
import { makeQuorumVerifier } from '@tskeeper/server/internal/tools'
import { type EnsembleInfo, isNonMember, type MemberInfo, type ServerDiagnosis } from './ensemble-info.ts'

export interface DigestMismatch {
  readonly zxid: number
  /** The members with equal digests at `zxid`, the group with the most voters first. */
  readonly groups: readonly (readonly MemberInfo[])[]
  /** Empty unless more than half of all voters agree. */
  readonly minority: readonly MemberInfo[]
}

export const DIGEST_MISMATCH_ADVICE = 'See TskeeperDataDiffer in docs/operating/runbook.md.'

/** Null if each pair of members agrees at the newest zxid that both report. A later write can repair an earlier difference. */
export function findDigestMismatch({ members, membership }: Omit<EnsembleInfo, 'file'>): DigestMismatch | null {
  if (membership === null) return null
  const all = members.filter((info) => !isNonMember(info, membership)).map((info) => ({ info, at: digestsOf(info.diagnosis) }))
  const zxids = all.flatMap((one) =>
    all.flatMap((other) => {
      const common = [...one.at.keys()].filter((zxid) => other.at.has(zxid)).toSorted((left, right) => right - left)
      const differing = common.filter((zxid) => one.at.get(zxid) !== other.at.get(zxid))
      return differing[0] === common[0] ? differing : []
    }),
  )
  const countAt = (zxid: number): number => all.filter(({ at }) => at.has(zxid)).length
  const [zxid] = [...new Set(zxids)].toSorted((left, right) => countAt(right) - countAt(left) || right - left)
  if (zxid === undefined) return null
  // Observers do not count: they are often added later, and may have copied a corrupt leader.
  const { voters } = makeQuorumVerifier(membership)
  const votesOf = (group: readonly MemberInfo[]): number => group.filter(({ id }) => id !== null && voters.has(id)).length
  const groups = [...new Set(all.flatMap(({ at }) => at.get(zxid) ?? []))]
    .map((digest) => all.filter(({ at }) => at.get(zxid) === digest).map(({ info }) => info))
    .toSorted((left, right) => votesOf(right) - votesOf(left))
  const [largest = [], ...others] = groups
  return { zxid, groups, minority: votesOf(largest) * 2 > voters.size ? others.flat() : [] }
}

/** Whether there are several members, and all report a digest for one zxid. */
export function areDigestsComparable({ members }: EnsembleInfo): boolean {
  const [first, ...others] = members.map(({ diagnosis }) => digestsOf(diagnosis))
  return others.length > 0 && [...(first?.keys() ?? [])].some((zxid) => others.every((at) => at.has(zxid)))
}

/** Reports each member whose digest differs from its leader's last transaction, unless all members agree now. */
export function digestWarningsOf(members: readonly MemberInfo[]): string[] {
  const newest = new Set(members.map(({ diagnosis }) => diagnosis?.digests.at(-1)?.digest))
  if (members.length > 1 && newest.size === 1 && !newest.has(undefined)) return []
  return members
    .filter(({ diagnosis }) => diagnosis?.digest_differs === true)
    .map(
      ({ name }) =>
        `The digest of ${name} differs from the one in its last transaction, and the members could not all be compared.`,
    )
}

export function digestMismatchText({ zxid, groups, minority }: DigestMismatch): string {
  const names = (group: readonly MemberInfo[]): string => group.map(({ name }) => name).join(' and ')
  return minority.length > 0
    ? `The data of ${names(minority)} differ from those of the majority, by the digests at zxid ${hexText(zxid)}.`
    : `The members' data differ at zxid ${hexText(zxid)}, and no digest has a majority: ${groups.map(names).join(' against ')}.`
}

function digestsOf(diagnosis: ServerDiagnosis | null): Map<number, number> {
  return new Map(diagnosis?.digests.map(({ zxid, digest }) => [zxid, digest]))
}
