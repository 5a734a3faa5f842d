// Access control lists, and their text form `scheme:id:perms`.

import { Perm } from './constants.ts'
import type { Acl } from './generated/common-records.ts'

/** Everyone may do everything. */
export const OPEN_ACL: readonly Acl[] = [{ perms: Perm.all, scheme: 'world', id: 'anyone' }]
/** Everyone may read. */
export const READ_ACL: readonly Acl[] = [{ perms: Perm.read, scheme: 'world', id: 'anyone' }]
/** Every identity of the node's creator may do everything; the server expands it. */
export const CREATOR_ALL_ACL: readonly Acl[] = [{ perms: Perm.all, scheme: 'auth', id: '' }]
/**
 * The open ACL for a node that must not inherit under `acl.inherit`, which requires ADMIN on its parent. Every server drops the
 * repeated entry.
 */
export const DELIBERATELY_OPEN_ACL: readonly Acl[] = [...OPEN_ACL, ...OPEN_ACL]
/** A bit in `perms` that grants nothing. It marks an entry that a command will remove again, and that no child inherits. */
export const TEMPORARY_ENTRY = 0x1_0000

/** Whether the list is exactly the open ACL. */
export function isOpenAcl(list: readonly Acl[]): boolean {
  const entry = list[0]
  return list.length === 1 && entry?.perms === Perm.all && entry.scheme === 'world' && entry.id === 'anyone'
}

/** The ACL that a child inherits: the parent's ACL without the entries marked `TEMPORARY_ENTRY`, which a running command has added. */
export function withoutTemporaryEntries(parent: readonly Acl[]): readonly Acl[] {
  if (parent.every(isLasting)) return parent
  // Keep the parent's ACL if all its entries are temporary, because an empty ACL would grant everything.
  return parent.some(isLasting) ? parent.filter(isLasting) : parent
}

function isLasting({ perms }: Acl): boolean {
  // Some clients write -1 or 0x7fffffff for all permissions, so the other unused bits must be clear.
  return (perms & ~Perm.all) !== TEMPORARY_ENTRY
}

/** Letters of the permissions, in the order in which they are shown. */
const letters: readonly (readonly [letter: string, bit: number])[] = [
  ['c', Perm.create],
  ['d', Perm.delete],
  ['r', Perm.read],
  ['w', Perm.write],
  ['a', Perm.admin],
]

/** Permissions as letters, such as `cdrwa`. */
export function formatPerms(perms: number): string {
  let text = ''
  for (const [letter, bit] of letters) if ((perms & bit) !== 0) text += letter
  return text
}

/** Parses permission letters into bits. Also returns the letters that are not permissions. */
export function parsePerms(text: string): { readonly perms: number; readonly unknownLetters: readonly string[] } {
  let perms = 0
  const unknownLetters: string[] = []
  for (const letter of text) {
    const bit = letters.find(([known]) => known === letter)?.[1]
    if (bit === undefined) unknownLetters.push(letter)
    else perms |= bit
  }
  return { perms, unknownLetters }
}

/** An entry as `scheme:id:perms`. */
export function formatAcl(acl: Acl): string {
  return `${acl.scheme}:${acl.id}:${formatPerms(acl.perms)}`
}

/**
 * Parses `scheme:id:perms`. Splits at the first and the last colon, because ids may contain colons. Returns null if there are
 * fewer than two. Unknown permission letters are ignored.
 */
export function parseAcl(text: string): Acl | null {
  const first = text.indexOf(':')
  const last = text.lastIndexOf(':')
  if (first === last) return null
  return { perms: parsePerms(text.slice(last + 1)).perms, scheme: text.slice(0, first), id: text.slice(first + 1, last) }
}

/** Whether the server has masked the password hash, as it does for users without the admin permission. */
export function hasMaskedPasswordHash({ scheme, id }: Acl): boolean {
  return scheme === 'digest' && id.endsWith(':x')
}
