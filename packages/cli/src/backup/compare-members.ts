// Checks that all members hold the same data after a restore. It compares their node counts, and the digests of the restored tree
// from the admin servers that it can reach. Clients may already be writing, so it retries until the counts agree. If the
// writes go on, the counts may never agree, and then prove nothing.

import { epochOf } from '@tskeeper/protocol/basics'
import type { Environment } from '../command/environment.ts'
import type { MemberInfo } from '../survey/ensemble-info.ts'
import { pluralize } from '../text/pluralize.ts'
import type { RestoreArguments } from './restore-options.ts'
import {
  fillUnknownMemberStatuses,
  type MemberRestoreStatus,
  queryRestoreStatus,
  type RestoreStatus,
  restoredDigestAt,
  withoutStrangers,
} from './restore-status.ts'

const ATTEMPTS = 40
const PAUSE_MS = 250

export interface MemberComparison {
  readonly text: string
  readonly isEqual: boolean
}

/** `before` is the state before the restore. The comparison waits for the members that were up then. */
export async function pollMemberComparison(
  given: RestoreArguments,
  { server, before, members }: { readonly server: URL; readonly before: RestoreStatus; readonly members: readonly MemberInfo[] },
  environment: Environment,
): Promise<MemberComparison> {
  const expectedIds = new Set(before.members.filter(({ state }) => state === 'up').map(({ id }) => id))
  let comparison: MemberComparison = { text: '', isEqual: false }
  let previousZxid = 0
  for (let attempt = 0; attempt < ATTEMPTS && !comparison.isEqual; attempt++) {
    if (attempt > 0) await environment.sleep(PAUSE_MS)
    const reported = await fillUnknownMemberStatuses(
      await queryRestoreStatus(server, given.connector),
      given.servers,
      given.connector,
    )
    const forecast = withoutStrangers(reported, members)
    const isComplete = forecast.members.every(({ id, state }) => state === 'up' || !expectedIds.has(id))
    const isBusy = attempt === ATTEMPTS - 1 && forecast.last_zxid !== previousZxid
    previousZxid = forecast.last_zxid
    const isSkipped = epochOf(forecast.restored_at) > epochOf(before.last_zxid) + 1
    // The last zxid shows the new epoch only once the new leader's first transaction has arrived.
    const isEpochKnown = forecast.last_zxid >= forecast.restored_at
    if ((!isComplete || (isSkipped && !isEpochKnown)) && attempt < ATTEMPTS - 1) continue
    const digests = await digestsOf(given, server, forecast)
    const { text, isEqual } = compareMembers(forecast, digests, isBusy)
    const doubt =
      digests.length < Math.min(2, given.servers.length) && forecast.members.length > 1
        ? 'The digests could not be compared: run tskeeper doctor.\n'
        : ''
    const skipped = isEpochKnown ? `to epoch ${epochOf(forecast.last_zxid)}` : 'epochs'
    comparison = { text: (isSkipped ? `Skipped ${skipped}, so that running clients can return.\n` : '') + text + doubt, isEqual }
  }
  return comparison
}

async function digestsOf({ servers, connector }: RestoreArguments, server: URL, forecast: RestoreStatus): Promise<string[]> {
  const named = servers.map((url) => restoredDigestAt(url, forecast.restored_at, connector))
  // Other members probably use the same admin port. Credentials are sent only to servers that the user named.
  const guessed = othersOf(forecast, server, servers).map((url) =>
    restoredDigestAt(url, forecast.restored_at, connector.anonymous),
  )
  return (await Promise.all([...named, ...guessed])).filter((digest) => digest !== null)
}

function othersOf({ members, server_id }: RestoreStatus, server: URL, servers: readonly URL[]): URL[] {
  const hostOf = (address = ''): string => URL.parse(`http://${address}`)?.hostname ?? ''
  // The membership may use a different host name for the queried server.
  const queriedHost = hostOf(members.find(({ id }) => id === server_id)?.address)
  const known = new Set([queriedHost, ...servers.map(({ hostname }) => hostname)])
  const others: URL[] = []
  for (const { address, state } of members) {
    const host = hostOf(address)
    if (state !== 'up' || host === '' || known.has(host)) continue
    known.add(host)
    const url = new URL(server)
    url.hostname = host
    others.push(url)
  }
  return others
}

export function compareMembers(
  { members, node_count }: Pick<RestoreStatus, 'members' | 'node_count'>,
  digests: readonly string[],
  isBusy: boolean,
): MemberComparison {
  const present = members.filter(({ state }) => state === 'up')
  const counts = new Set(present.flatMap((member) => (member.node_count === null ? [] : [member.node_count])))
  const isEqual = counts.size <= 1 && new Set(digests).size <= 1
  const countedCount = present.filter((member) => member.node_count !== null).length
  const who = members.length === 1 ? 'The server' : `${pluralize(countedCount, 'member')} of ${members.length}`
  const have = countedCount === 1 ? 'has' : 'have'
  const digest = digests.length > 1 ? ` and the same digest on the ${digests.length} that report one` : ''
  if (isEqual)
    return { text: `Restored. ${who} ${have} ${pluralize(node_count, 'node')}${digest}.${awayText(members)}\n`, isEqual }
  const each = present.map(
    ({ id, node_count: count }) => `server ${id} has ${count === null ? 'an unknown number of' : count} nodes`,
  )
  if (isBusy && new Set(digests).size <= 1) {
    const advice = 'Clients are writing, so these counts cannot be compared: run tskeeper doctor.'
    return { text: `Restored. Now ${each.join(', ')}. ${advice}${awayText(members)}\n`, isEqual: true }
  }
  return { text: `Restored, but the members differ: ${each.join(', ')}; ${new Set(digests).size} different digests.\n`, isEqual }
}

function awayText(members: readonly MemberRestoreStatus[]): string {
  const listed = (title: string, ...states: string[]): string => {
    const ids = members.filter(({ state }) => states.includes(state)).map(({ id }) => id)
    return ids.length === 0 ? '' : ` ${title}: server ${ids.join(', ')}.`
  }
  return listed('Not reachable, and will sync later', 'silent', 'not serving') + listed('Not compared', 'unknown')
}
