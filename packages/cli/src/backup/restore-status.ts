// Reads a member's view of the ensemble, before and after a restore.

import { CommandError } from '../command/command-error.ts'
import { type AdminConnector, sendAdminCommand } from '../connect/admin-client.ts'
import { PERMISSION_ADVICE } from '../connect/options.ts'
import type { MemberInfo } from '../survey/ensemble-info.ts'

export interface MemberRestoreStatus {
  readonly id: number | null
  readonly address: string
  readonly is_voter: boolean
  /** `up`, `silent`, `not serving` or `unknown`. */
  readonly state: string
  readonly problem: string | null
  readonly software: string | null
  readonly mode: string | null
  readonly node_count: number | null
}

export interface RestoreStatus {
  readonly server_id: number | null
  readonly leader_id: number | null
  readonly has_quorum: boolean
  readonly last_zxid: number
  /** The zxid of the last restore, or 0 if there was none. */
  readonly restored_at: number
  /** False if `admin.restore.enabled` forbids the restore. */
  readonly is_enabled: boolean
  /** Why the caller's permissions do not suffice for a restore, with the remedy. Absent if they do. */
  readonly refusal?: string
  /** The milliseconds until this member's rate limit allows a restore. */
  readonly wait_time: number
  readonly node_count: number
  /** Everybody has all permissions on `/`. */
  readonly is_root_open: boolean
  readonly session_ids: readonly string[]
  /** For each of `session_ids`, the checksum of its ephemeral nodes. Sent only on request. */
  readonly session_marks?: readonly string[]
  /** Whether the tree has ever held clients' data. Sent with `session_marks`, by servers that keep closed sessions closed. */
  readonly was_used?: boolean
  readonly members: readonly MemberRestoreStatus[]
}

/** Throws a `CommandError` with advice if the server cannot restore the ensemble. */
export async function queryRestoreStatus(server: URL, caller: AdminConnector, hasMarks = false): Promise<RestoreStatus> {
  const { status, error, fields } = await sendAdminCommand(
    server,
    `restore?forecast=true${hasMarks ? '&marks=true' : ''}`,
    caller,
  )
  if (error === null && typeof fields['wait_time'] === 'number') return fields as unknown as RestoreStatus
  if (status === 401 || status === 403) {
    throw new CommandError(`${server.host} refuses: ${error}. A restore ${PERMISSION_ADVICE}`)
  }
  if (status === 503) throw new CommandError(`${server.host} cannot restore anything: ${error}`)
  throw new CommandError(
    `${server.host} cannot restore an ensemble (${error ?? 'the command is not supported'}). Check that this is the admin port (8080 by default). Apache's servers restore only themselves, and an older release needs its own tskeeper command`,
  )
}

/** Fills in member statuses by querying each of `servers` directly, because a server cannot query other members' TLS ports. */
export async function fillUnknownMemberStatuses(
  forecast: RestoreStatus,
  servers: readonly URL[],
  caller: AdminConnector,
): Promise<RestoreStatus> {
  if (servers.length === 1 || forecast.members.every(({ state }) => state !== 'unknown')) return forecast
  const replies = await Promise.all(servers.map((server) => queryRestoreStatus(server, caller).catch(() => null)))
  const selfReports = replies.flatMap((reply) => reply?.members.find(({ id }) => id === reply.server_id) ?? [])
  return { ...forecast, members: forecast.members.map((member) => selfReports.find(({ id }) => id === member.id) ?? member) }
}

/** Counts a member as absent if another ensemble has its address. The queried server cannot tell, because `srvr` names no cluster. */
export function withoutStrangers(forecast: RestoreStatus, surveyed: readonly MemberInfo[]): RestoreStatus {
  const members = forecast.members.map((member) => {
    const stranger = surveyed.find(({ id, isForeign }) => isForeign && id === member.id && id !== forecast.server_id)
    const absent = { state: 'silent', software: null, mode: null, node_count: null }
    return stranger === undefined ? member : { ...member, ...absent, problem: stranger.adminProblem }
  })
  return { ...forecast, members }
}

/** The digest of the tree that was restored at `zxid`; null if the server does not report it. */
export async function restoredDigestAt(server: URL, zxid: number, caller: AdminConnector): Promise<string | null> {
  try {
    const { fields } = await sendAdminCommand(server, 'hash', caller)
    const digests = (fields['digests'] ?? []) as readonly { readonly zxid: number; readonly digest: string | number }[]
    const found = digests.find((digest) => digest.zxid === zxid)
    return found === undefined ? null : String(found.digest)
  } catch (error) {
    if (error instanceof CommandError) return null
    throw error
  }
}
