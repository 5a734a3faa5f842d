import { type Acl, formatPerms, parseAcl, parsePerms } from '@tskeeper/protocol'

/** Two lines for each entry, as `getAcl` prints them. */
export function aclLines(acl: readonly Acl[]): string[] {
  return acl.flatMap((entry) => [`'${entry.scheme},'${entry.id}`, `: ${formatPerms(entry.perms)}`])
}

/**
 * A parsed ACL. A mistake empties it, because the rest could lock everybody out, as with `CDRWA`, or grant too much: `read` has the
 * letters of delete and admin.
 */
export interface ParsedAcl {
  readonly acl: readonly Acl[]
  readonly complaints: readonly string[]
  /** Whether it was emptied although Apache's shell would apply a part of it. */
  readonly isVoided: boolean
}

/** Characters of Unix modes, as in `rwx` and `r--`, and white space. They stand for no permission, so the rest is what was meant. */
const MEANINGLESS = /[x\s-]/

const ACL_REMEDY = 'Write each entry as scheme:id:perms, with perms from the small letters cdrwa, such as world:anyone:r'

/** Reads `scheme:id:perms,...`. */
export function parseAclArgument(text: string): ParsedAcl {
  const acl: Acl[] = []
  const complaints: string[] = []
  let hasMistake = false
  // Apache's shell ignores trailing commas.
  for (const item of text.replace(/(?<=[^,]),+$/, '').split(',')) {
    const entry = parseAcl(item)
    if (entry === null) {
      complaints.push(`${item} does not have the form scheme:id:perm`)
      hasMistake = true
      continue
    }
    const { unknownLetters } = parsePerms(item.slice(item.lastIndexOf(':') + 1))
    for (const letter of unknownLetters) complaints.push(`Unknown perm type: ${letter}`)
    hasMistake ||= unknownLetters.some((letter) => !MEANINGLESS.test(letter))
    acl.push(entry)
  }
  // A lone malformed entry is refused in the words of Apache's shell, which already name the form.
  const isVoided = hasMistake && acl.length > 0
  return isVoided ? { acl: [], complaints: [...complaints, ACL_REMEDY], isVoided } : { acl, complaints, isVoided }
}

/** Masks the password hash, as a server does for users without the admin permission. */
export function maskPasswordHash(entry: Acl): Acl {
  return entry.scheme === 'digest' ? { ...entry, id: entry.id.replace(/:.*/s, ':x') } : entry
}
