import type { AclSchemes } from './acl-scheme.ts'
import type { AclList } from './acl-table.ts'
import { hasScheme, type Identity } from './auth-id.ts'

/**
 * Whether the ACL grants at least one of `wantedPerms` to a connection with these identities. An empty ACL grants everything.
 * `skipAcl` is the setting that turns all checks off.
 *
 * Hot paths skip this call for nodes whose ACL id is `OPEN_ACL_ID`.
 */
export function isAllowedByAcl(
  list: AclList,
  wantedPerms: number,
  identities: readonly Identity[],
  schemes: AclSchemes,
  skipAcl: boolean,
): boolean {
  if (skipAcl || list.length === 0 || hasScheme(identities, 'super')) return true
  if (list.length > SCANNED_ENTRIES_MAX) return (indexOf(list, schemes).permsOf(identities) & wantedPerms) !== 0
  for (const entry of list) {
    if ((entry.perms & wantedPerms) === 0) continue
    if (entry.scheme === 'world' && entry.id === 'anyone') return true
    if (isHeld(entry.scheme, entry.id, identities, schemes)) return true
  }
  return false
}

function isHeld(schemeName: string, aclId: string, identities: readonly Identity[], schemes: AclSchemes): boolean {
  const scheme = schemes.get(schemeName)
  if (scheme === null) return false
  for (const identity of identities) {
    if (identity.scheme === schemeName && scheme.matches(identity.id, aclId)) return true
  }
  return false
}

/** A check scans a list of up to this many entries. A longer list gets an index. */
const SCANNED_ENTRIES_MAX = 32
const indexes = new WeakMap<AclList, AclIndex>()

function indexOf(list: AclList, schemes: AclSchemes): AclIndex {
  let index = indexes.get(list)
  if (index?.schemes !== schemes) {
    index = new AclIndex(list, schemes)
    indexes.set(list, index)
  }
  return index
}

/** Permissions by identity for a long ACL, which can have tens of thousands of entries and be checked thousands of times per request. */
class AclIndex {
  readonly schemes: AclSchemes
  private readonly worldPerms: number
  private readonly lookups = new Map<string, (identityId: string) => number>()

  constructor(list: AclList, schemes: AclSchemes) {
    this.schemes = schemes
    const byScheme = new Map<string, Map<string, number>>()
    for (const { perms, scheme, id } of list) {
      const byId = byScheme.get(scheme) ?? new Map<string, number>()
      byScheme.set(scheme, byId.set(id, (byId.get(id) ?? 0) | perms))
    }
    this.worldPerms = byScheme.get('world')?.get('anyone') ?? 0
    for (const [name, byId] of byScheme) {
      const scheme = schemes.get(name)
      if (scheme !== null) this.lookups.set(name, scheme.index?.(byId) ?? ((id) => byId.get(id) ?? 0))
    }
  }

  permsOf(identities: readonly Identity[]): number {
    let perms = this.worldPerms
    for (const { scheme, id } of identities) perms |= this.lookups.get(scheme)?.(id) ?? 0
    return perms
  }
}
