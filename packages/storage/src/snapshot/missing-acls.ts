// A fuzzy snapshot may lack ACLs that were set while it was written. The log supplies them on recovery, but a backup from
// Apache's server or from an earlier release has no log.

/** The maximum number of paths in a message or reply. The rest are only counted. */
export const MISSING_ACL_PATHS_LISTED_MAX = 1000

/** The warning for a restore with missing ACLs, shown in the log and by `tskeeper restore`. */
export function missingAclText(paths: readonly string[]): string {
  const count = paths.length === 1 ? '1 node' : `${paths.length} nodes`
  const names = paths.slice(0, MISSING_ACL_PATHS_LISTED_MAX).map((path) => JSON.stringify(path))
  const more = paths.length > names.length ? `, and ${paths.length - names.length} more` : ''
  return `The backup lacks the ACL of ${count}, because it was taken while ACLs changed. After the restore only a super user can use such a node, and can give it a new ACL with setAcl: ${names.join(', ')}${more}`
}
