import type { Acl } from '@tskeeper/protocol/server'
import type { AclScheme } from './acl-scheme.ts'

/** User name and password. Ids have the form "user:hash" and are compared as strings. */
export const digestScheme: AclScheme = {
  name: 'digest',
  countsForAuth: true,
  isValid: isDigestId,
  matches(identityId: string, aclId: string): boolean {
    return identityId === aclId
  },
  displayUser(id: string): string {
    const colon = id.indexOf(':')
    return colon < 0 ? id : id.slice(0, colon)
  },
}

/** Requires exactly two parts around a colon, ignoring trailing colons: "u:h" and ":h" are valid, "u:" and "a:b:c" are not. */
function isDigestId(id: string): boolean {
  let end = id.length
  while (end > 0 && id.charCodeAt(end - 1) === COLON) end -= 1
  const first = id.indexOf(':')
  return first >= 0 && first < end && id.lastIndexOf(':', end - 1) === first
}

const COLON = 0x3a

/**
 * The ACL as shown to a client without ADMIN permission. Digest hashes are hidden, because they allow offline password guessing.
 * The ids of other schemes contain no secrets.
 */
export function maskAcl(list: readonly Acl[]): readonly Acl[] {
  if (!list.some((entry) => entry.scheme === 'digest')) return list
  return list.map((entry) => (entry.scheme === 'digest' ? { ...entry, id: maskDigestId(entry.id) } : entry))
}

function maskDigestId(id: string): string {
  const colon = id.indexOf(':')
  return colon < 0 ? id : `${id.slice(0, colon)}:x`
}
