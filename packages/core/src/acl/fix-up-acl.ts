import type { Acl } from '@tskeeper/protocol/server'
import type { AclSchemes } from './acl-scheme.ts'
import type { AclList } from './acl-table.ts'
import type { Identity } from './auth-id.ts'

/**
 * Returns the ACL to store when a client sets `wanted`: duplicates are removed, and each `auth` entry is replaced by one entry
 * for each of the client's identities. Returns null (INVALIDACL) if the list is empty, an id is invalid, a scheme is unknown, or
 * the client has no identity for `auth`.
 *
 * Through `auth`, a short request can ask for a very long list. The expansion stops once it exceeds `bytesMax`, and the caller
 * then rejects the list as too long.
 */
export function fixUpAcl(
  wanted: AclList | null,
  identities: readonly Identity[],
  schemes: AclSchemes,
  bytesMax: number = Number.POSITIVE_INFINITY,
): AclList | null {
  if (wanted === null || wanted.length === 0) return null
  const fixed: Acl[] = []
  const seen = wanted.length > FEW_ENTRIES ? new Set<string>() : null
  let authBytes = 0
  for (const [index, entry] of wanted.entries()) {
    if (authBytes > bytesMax) break
    if (seen === null ? isRepeated(wanted, index, entry) : isSeen(seen, entry)) continue
    if (entry.scheme === 'world' && entry.id === 'anyone') {
      fixed.push(entry)
    } else if (entry.scheme === 'auth') {
      const bytes = expandAuth(entry.perms, identities, schemes, fixed)
      if (bytes === 0) return null
      authBytes += bytes
    } else {
      const scheme = schemes.get(entry.scheme)
      if (scheme === null || !scheme.isValid(entry.id)) return null
      fixed.push(entry)
    }
  }
  return fixed
}

/** Lists up to this length are compared entry by entry, which is cheaper than a set. */
const FEW_ENTRIES = 16
/** The size of an encoded entry without its strings: the permissions and two lengths. */
const ENTRY_BYTES_MIN = 12

function isRepeated(list: AclList, end: number, entry: Acl): boolean {
  for (let index = 0; index < end; index++) {
    const earlier = list[index]
    if (earlier === undefined || earlier.perms !== entry.perms) continue
    if (earlier.scheme === entry.scheme && earlier.id === entry.id) return true
  }
  return false
}

function isSeen(seen: Set<string>, { perms, scheme, id }: Acl): boolean {
  const key = `${perms}:${scheme.length}:${scheme}${id}`
  if (seen.has(key)) return true
  seen.add(key)
  return false
}

/** Appends one entry for each identity. Returns their minimum encoded size, or 0 if there are none. */
function expandAuth(perms: number, identities: readonly Identity[], schemes: AclSchemes, out: Acl[]): number {
  let bytes = 0
  for (const identity of identities) {
    if (schemes.get(identity.scheme)?.countsForAuth !== true) continue
    out.push({ perms, scheme: identity.scheme, id: identity.id })
    bytes += ENTRY_BYTES_MIN + identity.scheme.length + identity.id.length
  }
  return bytes
}
