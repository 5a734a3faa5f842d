import { type Acl, formatPerms, parseAcl, parsePerms } from '@tskeeper/protocol'

/** Two lines for each entry, as `getAcl` prints them. */
export function aclLines(acl: readonly Acl[]): string[] {
  return acl.flatMap((entry) => [`'${entry.scheme},'${entry.id}`, `: ${formatPerms(entry.perms)}`])
}

/** A parsed ACL. It is empty if there is any complaint, because the remaining entries could lock everybody out. */
export interface ParsedAcl {
  readonly acl: readonly Acl[]
  readonly complaints: readonly string[]
}

const ACL_REMEDY = 'Write each entry as scheme:id:perms, with perms from the small letters cdrwa, such as world:anyone:r'

/** Reads `scheme:id:perms,...`. */
export function parseAclArgument(text: string): ParsedAcl {
  const acl: Acl[] = []
  const complaints: string[] = []
  // Apache's shell ignores trailing commas.
  for (const item of text.replace(/(?<=[^,]),+$/, '').split(',')) {
    const entry = parseAcl(item)
    if (entry === null) {
      complaints.push(`${item} does not have the form scheme:id:perm`)
      continue
    }
    const { unknownLetters } = parsePerms(item.slice(item.lastIndexOf(':') + 1))
    for (const letter of unknownLetters) complaints.push(`Unknown perm type: ${letter}`)
    acl.push(entry)
  }
  // A lone malformed entry is refused in the words of Apache's shell, which already name the form.
  if (complaints.length > 0 && acl.length > 0) complaints.push(ACL_REMEDY)
  return { acl: complaints.length === 0 ? acl : [], complaints }
}

/** Whether the server has masked the password hash, as it does for users without the admin permission. */
export function hasMaskedPasswordHash({ scheme, id }: Acl): boolean {
  return scheme === 'digest' && id.endsWith(':x')
}

/** Masks the password hash, as a server does for users without the admin permission. */
export function maskPasswordHash(entry: Acl): Acl {
  return entry.scheme === 'digest' ? { ...entry, id: entry.id.replace(/:.*/s, ':x') } : entry
}
