import type { MemberStatus } from '@tskeeper/server/internal/admin/console/api'

/**
 * Guesses the host and port of another member's console. A member on another host is assumed to use the same admin port. On the
 * same host, as with `tskeeper ensemble`, admin ports are assumed to differ by as much as client ports. Returns null for this
 * server, and if a port is unknown.
 */
export function consoleAddress(member: MemberStatus, members: readonly MemberStatus[], ownPort: string): string | null {
  const localMember = members.find(({ isSelf }) => isSelf)
  const [, host, port] = ADDRESS.exec(member.address) ?? []
  const [, ownHost, ownClientPort] = ADDRESS.exec(localMember?.address ?? '') ?? []
  if (member.isSelf || host === undefined || ownClientPort === undefined || ownPort === '') return null
  if (host !== ownHost) return `${host}:${ownPort}`
  return `${host}:${Number(ownPort) + Number(port) - Number(ownClientPort)}`
}

const ADDRESS = /^(.+):(\d+)$/
