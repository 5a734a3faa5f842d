// Describes ACLs in English.

import type { AclEntryView } from '@tskeeper/server/internal/admin/console/api'

/** In the order of `cdrwa`. */
export const PERMISSIONS = [
  ['c', 'create children'],
  ['d', 'delete children'],
  ['r', 'read'],
  ['w', 'change the data'],
  ['a', 'change the ACL'],
] as const

/** Describes permission letters such as `cdrwa`. */
export function permissionText(letters: string): string {
  const words = PERMISSIONS.filter(([letter]) => letters.includes(letter)).map(([, word]) => word)
  if (words.length === PERMISSIONS.length) return 'do everything'
  if (words.length === 0) return 'do nothing'
  return words.length === 1 ? `${words[0]}` : `${words.slice(0, -1).join(', ')} and ${words.at(-1)}`
}

/** Describes the identity of an ACL entry. */
export function identityText({ scheme, id }: Pick<AclEntryView, 'scheme' | 'id'>): string {
  switch (scheme) {
    case 'world':
      return 'everybody'
    case 'digest':
      return `the user ${id.split(':')[0]}`
    case 'ip':
      return id.includes('/') ? `clients in the network ${id}` : `clients at ${id}`
    case 'x509':
      return `the holder of the certificate ${id}`
    case 'sasl':
      return `the user ${id} (SASL)`
    default:
      return `${scheme}:${id}`
  }
}

/** Describes a whole ACL in one line. */
export function aclText(acl: readonly AclEntryView[]): string {
  return acl.map((entry) => `${identityText(entry)} may ${permissionText(entry.permissions)}`).join('; ')
}
