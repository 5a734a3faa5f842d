import { addressText, shellQuote } from '@tskeeper/protocol/basics'
import { hostPortOf } from '../connect/admin-client.ts'
import type { MemberInfo } from '../survey/ensemble-info.ts'

/** Fills in `--server HOST:PORT` in a suggested command. If the client port is unknown, the placeholder stays, and the command fails. */
export function withServerNamed(text: string, admin: URL, members: readonly MemberInfo[]): string {
  const { endpoint, diagnosis } = members.find((member) => member.endpoint.admin?.host === admin.host) ?? {}
  const port = [diagnosis?.client_port, diagnosis?.secure_client_port].find((each = 0) => each > 0)
  const client = endpoint?.client ?? (port === undefined ? null : { host: hostPortOf(admin).host, port })
  return client === null ? text : text.replace('--server HOST:PORT', () => `--server ${shellQuote(addressText(client))}`)
}
