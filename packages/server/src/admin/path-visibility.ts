// Removes the paths that a caller may not see from the lists of ephemeral nodes and watches. Both admin commands and four-letter
// words use it.

import type { CallerPermissions } from '../security/auth/access-control.ts'
import type { LazyList } from '../status/server-view.ts'

export type PathAccess = Pick<CallerPermissions, 'mayKnow'>

/** Filters each session's paths. A session stays in the list even if none remain. */
export function* visiblePathsBySession(
  sessions: LazyList<readonly [bigint, LazyList<string>]>,
  access: PathAccess,
): LazyList<readonly [bigint, LazyList<string>]> {
  for (const entry of sessions) yield entry === null ? null : [entry[0], knownPaths(entry[1], access)]
}

export function* sessionsByVisiblePath(
  paths: LazyList<readonly [string, LazyList<bigint>]>,
  access: PathAccess,
): LazyList<readonly [string, LazyList<bigint>]> {
  for (const entry of paths) yield entry !== null && access.mayKnow(entry[0]) ? entry : null
}

function* knownPaths(paths: LazyList<string>, access: PathAccess): LazyList<string> {
  for (const path of paths) yield path !== null && access.mayKnow(path) ? path : null
}
