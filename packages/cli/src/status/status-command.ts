// `tskeeper status`: one table of all members, and whether a quorum serves.

import { epochOf, hexText, shownText } from '@tskeeper/protocol/basics'
import { AWAITS_RESTORE_TEXT } from '@tskeeper/server/internal/tools'
import { CommandError } from '../command/command-error.ts'
import { readCommandLine } from '../command/command-line.ts'
import type { Environment } from '../command/environment.ts'
import { Connector } from '../connect/connector.ts'
import { connectTargetOf, ENSEMBLE_CONNECT_OPTIONS } from '../connect/options.ts'
import { type ArchiveStatus, archiveGapTexts, restorableSinceText } from '../survey/archive-status.ts'
import { DIGEST_MISMATCH_ADVICE } from '../survey/digest-comparison.ts'
import {
  capitalize,
  hasUnknownAddress,
  isHiddenByDns,
  NON_MEMBER_ADVICE,
  notServingReason,
  softwareVersionOf,
} from '../survey/ensemble-info.ts'
import {
  countsTowardQuorum,
  type EnsembleMemberStatus,
  type EnsembleStatus,
  measureEnsembleStatus,
  multipleStandaloneServersWarning,
} from '../survey/ensemble-status.ts'
import { discoverySeedsOf } from '../survey/find-ensemble.ts'
import { otherEnsembleWarnings } from '../survey/other-ensembles.ts'
import { type DiscoverySeeds, queryEnsemble } from '../survey/query-ensemble.ts'
import { parseTimeoutSeconds } from '../text/time-arguments.ts'

const TIMEOUT_SECONDS = 300
const POLL_MS = 500
/** How many polls to wait for a member of unknown state, because a starting one may open its TLS port before its admin port. */
const STARTING_POLLS = 10

const SYNTAX = {
  command: 'tskeeper status',
  operands: '[HOST:PORT]',
  description:
    'Shows the role, release, lag, connections and latency of each member, and how many more voters may fail. ' +
    'The lag is the number of transactions by which a member is behind the leader.\n' +
    'Exit code: 0 if a quorum serves, or with --wait if all members are in sync; otherwise 1.',
  options: {
    wait: { help: 'wait until all members except archives are in contact with the leader and have its data' },
    timeout: { value: 'TIME', help: `the limit for --wait, in seconds or as in 1h30m (default: ${TIMEOUT_SECONDS})` },
    json: { help: 'print the result as JSON' },
    ...ENSEMBLE_CONNECT_OPTIONS,
    auth: {
      ...ENSEMBLE_CONNECT_OPTIONS.auth,
      help: "credentials, if Apache's servers require authentication to list their members (default: TSKEEPER_AUTH)",
    },
  },
} as const

export async function runStatus(args: readonly string[], environment: Environment): Promise<number> {
  const given = readCommandLine(SYNTAX, args, environment)
  if (given === null) return 0
  const { wait: isWaiting, timeout, json: isJson } = given.values
  if (timeout !== undefined && !isWaiting) throw new CommandError('--timeout limits --wait, so it needs that option')
  const seconds = parseTimeoutSeconds(timeout, TIMEOUT_SECONDS)
  const connector = await Connector.open(connectTargetOf(given.values, given.positionals), environment)
  const start = await discoverySeedsOf(connector)
  environment.progress?.('Asking the members')
  const { status, problem } = isWaiting
    ? await untilInSync(start, seconds, connector)
    : { status: await measureEnsembleStatus(await queryEnsemble(start, connector), connector), problem: null }
  environment.out(isJson ? `${JSON.stringify(statusJson(status), null, 2)}\n` : statusText(status))
  if (problem !== null) environment.error(`${problem}\n`)
  return status.hasQuorum && problem === null ? 0 : 1
}

/**
 * Under load a member may always be a few transactions behind. So it is in sync when it has reached the zxid that the leader had
 * at the previous poll.
 */
async function untilInSync(
  start: DiscoverySeeds,
  seconds: number,
  connector: Connector,
): Promise<{ status: EnsembleStatus; problem: string | null }> {
  const { environment } = connector
  const endMs = performance.now() + seconds * 1000
  let { membership } = start
  let earlierZxid: number | null = null
  let unknownPolls = 0
  for (;;) {
    // Reuse the last known membership, because the server that the user named may be restarting.
    const ensemble = await queryEnsemble({ ...start, membership }, connector)
    membership = ensemble.membership
    const status = await measureEnsembleStatus(ensemble, connector)
    const { members, hasQuorum, leader } = status
    const unknown = members.filter(({ info }) => hasUnknownAddress(info))
    unknownPolls = unknown.length === 0 ? 0 : unknownPolls + 1
    const mayStart = unknownPolls < STARTING_POLLS && unknown.every(({ info }) => info.endpoint.secure !== undefined)
    if (hasQuorum && (areOthersUnknown(status) || !mayStart))
      return { status, problem: 'Cannot wait for members that are unknown.' }
    if (status.difference !== null) return { status, problem: "Not in sync: the members' data differ." }
    const behind = members.filter(
      (member) => member.isMember && !(countsTowardQuorum(member) && hasCaughtUp(member, leader, earlierZxid)),
    )
    if (hasQuorum && behind.length === 0) return { status, problem: null }
    const awaited = behind.map(({ info }) => info.name).join(', ') || 'a leader'
    if (performance.now() >= endMs) return { status, problem: `Not in sync after ${seconds} s: still waiting for ${awaited}.` }
    earlierZxid = leader?.zxid ?? null
    environment.progress?.(`Waiting for ${awaited}`)
    await environment.sleep(POLL_MS)
  }
}

function hasCaughtUp(
  { lag, zxid }: EnsembleMemberStatus,
  leader: EnsembleMemberStatus | null,
  earlierZxid: number | null,
): boolean {
  if (lag === null || lag === 0 || zxid === null) return true
  return earlierZxid !== null && zxid >= earlierZxid && epochOf(earlierZxid) === epochOf(leader?.zxid ?? 0)
}

function areOthersUnknown({ voters, members }: EnsembleStatus): boolean {
  return voters === null && members.some(({ isUp, role }) => isUp && role !== 'standalone')
}

function statusJson({ members, archives, leader, hasQuorum, voters, difference }: EnsembleStatus): object {
  return {
    hasQuorum,
    awaitsRestore: members.some(awaitsRestore),
    leaderId: leader?.info.id ?? null,
    voters,
    difference: difference && { zxid: hexText(difference.zxid), minority: difference.minority.map(({ id }) => id) },
    members: members.map((member) => {
      const { info, isUp, role, zxid, lag, connections, latencyMs } = member
      const { id, address } = info
      const release = softwareVersionOf(info)
      return {
        id,
        address,
        isUp,
        role,
        release,
        zxid: zxid === null ? null : hexText(zxid),
        lag,
        connections,
        latencyMs,
        problem: problemOf(member),
        oldestRestorableMs: info.diagnosis?.history?.oldest_time,
      }
    }),
    archives,
  }
}

function awaitsRestore({ info }: EnsembleMemberStatus): boolean {
  return info.diagnosis?.awaits_restore === true
}

function problemOf({ info, isUp, isMember, whyDetached }: EnsembleMemberStatus): string | null {
  if (!isMember) return NON_MEMBER_ADVICE
  const hung = info.diagnosis?.hung_disk
  if (hung != null) return `Its disk has not finished an operation on ${hung.path} for ${Math.round(hung.duration / 1000)} s.`
  if (isUp) return whyDetached
  return info.diagnosis?.serving_state === 'serving'
    ? 'It is electing a leader, and keeps its clients meanwhile.'
    : notServingReason(info)
}

function statusText(status: EnsembleStatus): string {
  const { members, archives, dataWarnings } = status
  const head = ['ID', 'ADDRESS', 'ROLE', 'RELEASE', 'LAG', 'CONNECTIONS', 'LATENCY AVG/MAX']
  const rows = [head, ...members.map(rowOf), ...archives.map(archiveRowOf)]
  const widths = head.map((_, column) => Math.max(...rows.map((row) => row[column]?.length ?? 0)))
  const table = rows.map((row) =>
    row
      .map((cell, column) => cell.padEnd(widths[column] ?? 0))
      .join('  ')
      .trimEnd(),
  )
  const problems = members.flatMap((member) => {
    const problem = problemOf(member)
    return problem === null ? [] : [shownText(`${capitalize(member.info.name)}: ${problem}`)]
  })
  for (const archive of archives)
    for (const text of [archive.problem ?? [], restorableSinceText(archive) ?? [], archiveGapTexts(archive)].flat())
      problems.push(shownText(`Archive ${archive.id}: ${text}`))
  const unseen = members.filter(
    ({ isUp, info }) => isUp && info.diagnosis === null && softwareVersionOf(info)?.startsWith('tskeeper'),
  )
  if (members.length > 1 && unseen.length > 0)
    problems.push(`The data of ${unseen.map(({ info }) => info.name).join(', ')} was not compared: no usable admin port.`)
  for (const warning of otherEnsembleWarnings(members.map(({ info }) => info))) problems.push(shownText(warning))
  for (const warning of dataWarnings) problems.push(`${warning} ${DIGEST_MISMATCH_ADVICE}`)
  return [...table, '', ...problems, verdictOf(status), ...(members.some(awaitsRestore) ? [AWAITS_RESTORE_TEXT] : []), ''].join(
    '\n',
  )
}

function rowOf({ info, isUp, isMember, role, lag, connections, latencyMs }: EnsembleMemberStatus): string[] {
  const { id, address, diagnosis, client } = info
  const isRunning = diagnosis !== null || client.kind === 'not serving' || client.kind === 'report'
  const state = isUp
    ? 'serving'
    : isRunning
      ? 'not serving'
      : hasUnknownAddress(info) || isHiddenByDns(info)
        ? 'unknown'
        : 'unreachable'
  const latency = latencyMs === null ? null : `${latencyMs.average.toFixed(1)}/${latencyMs.max} ms`
  return [id, address, isMember ? (role ?? state) : 'no member', softwareVersionOf(info), lag, connections, latency].map((cell) =>
    shownText(String(cell ?? '-')),
  )
}

function archiveRowOf({ id, host, isUp, release, lag }: ArchiveStatus): string[] {
  return [id, host, isUp === false ? 'archive, absent' : 'archive', release, lag, null, null].map((cell) =>
    shownText(String(cell ?? '-')),
  )
}

function verdictOf(status: EnsembleStatus): string {
  const { hasQuorum, quorumDoubt, voters } = status
  if (!hasQuorum && quorumDoubt !== null) return `${quorumDoubt.text} ${quorumDoubt.advice}`
  if (voters === null) {
    if (!hasQuorum)
      return 'None of the named servers serves. Their addresses must be client ports, as in tskeeper status zk1:2181.'
    return areOthersUnknown(status)
      ? 'A quorum serves. The other members are unknown, because /zookeeper/config could not be read: set TSKEEPER_AUTH.'
      : (multipleStandaloneServersWarning(status.members.map(({ info }) => info)) ??
          'A standalone server has no other voter to take over.')
  }
  const { count, upCount, unknownCount, spareCount } = voters
  if (!hasQuorum)
    return `No quorum serves: ${upCount} of ${count} voters are up, and no leader has a majority. Run tskeeper doctor.`
  if (unknownCount > 0) return `A quorum serves: ${upCount} of ${count} voters are up, and ${unknownCount} could not be asked.`
  const spare =
    spareCount === 0 ? 'No further voter may fail' : spareCount === 1 ? '1 more may fail' : `${spareCount} more may fail`
  return `A quorum serves: ${upCount} of ${count} voters are up. ${spare}.`
}
