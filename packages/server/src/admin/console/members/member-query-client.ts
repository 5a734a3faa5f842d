// Sends one query to all members in parallel. Only hosts from the active configuration are contacted: a request cannot supply an
// address.

import type { Member } from '@tskeeper/core'
import { addressText } from '@tskeeper/protocol/basics'
import type { AbsentMember, Gathered, MemberAnswer, MemberStatus, Overview } from '../api.ts'
import { type ConsoleDeps, type QueryCall, readOnlyCallOf } from '../api-call.ts'
import { collectEnsembleStatus } from '../ensemble-status.ts'
import { Refused } from '../refused-error.ts'
import { isSupportedRelease } from '../srvr-parser.ts'
import type { PortAddress } from '../tcp-request.ts'
import { NoAnswerError } from '../tcp-request.ts'
import { LOCAL_QUERY_HANDLERS, type MemberQueryReplies } from './local-query-handlers.ts'
import type { MemberRpc } from './member-rpc.ts'

/**
 * A survey is reused for this long. An open page triggers surveys more often than this, so other calls find a recent one and do
 * not wait for a hanging member.
 */
const SURVEY_AGE_MS_MAX = 6000
/** The queries whose replies depend on ACLs. Credentials are sent only with these. */
const ACL_DEPENDENT_QUERIES: ReadonlySet<keyof MemberQueryReplies> = new Set([
  'sessions',
  'session',
  'watches',
  'past',
  'top',
  'log',
])

type Result<Name extends keyof MemberQueryReplies> = MemberAnswer<MemberQueryReplies[Name]> | AbsentMember

export class MemberQueryClient {
  private readonly deps: ConsoleDeps
  /** Sends queries to other members; null unless `console.password` is set. */
  private readonly link: MemberRpc | null
  private last: { readonly overview: Overview; readonly endedMs: number } | null = null
  private surveying: Promise<Overview> | null = null

  constructor(deps: ConsoleDeps, link: MemberRpc | null) {
    this.deps = deps
    this.link = link
  }

  /** Surveys the members. Concurrent callers share one survey. */
  survey(): Promise<Overview> {
    const { view, runtime } = this.deps
    this.surveying ??= collectEnsembleStatus(view, runtime).then((overview) => {
      this.last = { overview, endedMs: runtime.clock.monotonicMs() }
      this.surveying = null
      return overview
    })
    return this.surveying
  }

  async gather<Name extends keyof MemberQueryReplies>(
    name: Name,
    call: QueryCall,
    { skipsSelf = false }: { readonly skipsSelf?: boolean } = {},
  ): Promise<Gathered<MemberQueryReplies[Name]>> {
    const { view, runtime } = this.deps
    const { last } = this
    const isFresh = last !== null && runtime.clock.monotonicMs() - last.endedMs < SURVEY_AGE_MS_MAX
    const { members } = isFresh ? last.overview : await this.survey()
    const others = members.flatMap((status) => {
      const member = status.isSelf || status.id === null ? undefined : view.ensemble?.membership.members.get(status.id)
      return member === undefined ? [] : [this.queryOther(name, call, member, status)]
    })
    const results = await Promise.all(skipsSelf ? others : [this.querySelf(name, call), ...others])
    results.sort((left, right) => (left.server ?? 0) - (right.server ?? 0))
    return { answers: results.filter((result) => 'reply' in result), absent: results.filter((result) => 'state' in result) }
  }

  private async querySelf<Name extends keyof MemberQueryReplies>(name: Name, call: QueryCall): Promise<Result<Name>> {
    const server = this.deps.view.ensemble?.serverId ?? null
    try {
      return { server, reply: await LOCAL_QUERY_HANDLERS[name](this.deps, readOnlyCallOf(call)) }
    } catch (error) {
      if (!(error instanceof Refused) || error.code === 'bad request') throw error
      return { server, state: 'refusing', problem: error.message }
    }
  }

  private async queryOther<Name extends keyof MemberQueryReplies>(
    name: Name,
    call: QueryCall,
    member: Member,
    status: MemberStatus,
  ): Promise<Result<Name>> {
    const {
      view: { ensemble },
      config,
    } = this.deps
    const absent = (state: AbsentMember['state'], problem: string): AbsentMember => ({ server: member.id, state, problem })
    if (status.state === 'silent') return absent(status.isHanging ? 'hanging' : 'down', status.problem ?? '')
    const software = status.report?.software
    if (software !== undefined && !isSupportedRelease(software))
      return software.startsWith('tskeeper')
        ? absent('closed', `${software} is too old`)
        : absent('apache', `${software} has no console`)
    if (this.link === null) return absent('closed', 'set the same console.password on all members')
    const address = adminAddress(member, ensemble?.membership.members.get(ensemble.serverId), config.admin.port)
    if (address === null)
      return absent('closed', 'its admin port cannot be derived from admin.serverPort and the client ports in the server.N lines')
    try {
      const credentials = ACL_DEPENDENT_QUERIES.has(name) ? call.consoleSession.credentials : []
      const memberQuery = { name, query: call.query.toString(), credentials, visitorAddress: call.remoteAddress }
      return { server: member.id, reply: await this.link.sendQuery(member.id, address, memberQuery, call.ended) }
    } catch (error) {
      if (!(error instanceof Error)) throw error
      if (error instanceof Refused) return absent('refusing', error.message)
      const reason = 'code' in error && error.code === 'ECONNREFUSED' ? 'nobody listens there' : error.message
      return absent(error instanceof NoAnswerError ? 'hanging' : 'closed', `${reason} (admin port ${addressText(address)})`)
    }
  }
}

const PORT_MAX = 65_535

/**
 * Guesses another member's admin address, because the configuration does not contain it. The guess is the host of the member's
 * `server.N` line with this server's admin port. For a member on the same host, the admin ports are assumed to differ by the same
 * amount as the client ports. Returns null if that gives no valid port.
 */
function adminAddress(member: Member, local: Member | undefined, localAdminPort: number): PortAddress | null {
  const host = member.addresses[0]?.host
  if (host === undefined || localAdminPort === 0) return null
  if (local === undefined || !local.addresses.some((address) => address.host === host)) return { host, port: localAdminPort }
  if (member.client === null || local.client === null) return null
  const port = localAdminPort + member.client.port - local.client.port
  return port > 0 && port <= PORT_MAX ? { host, port } : null
}
