// The setting `acl.inherit`: below its paths, a create that asks for the open ACL gets the ACL of its parent.

import { utf8Bytes } from '@tskeeper/protocol/server'

export class AclInheritancePaths {
  /** Each path with a final slash. */
  private readonly prefixes: readonly Uint8Array[]

  constructor(paths: readonly string[]) {
    this.prefixes = paths.map((path) => utf8Bytes(`${path}/`))
  }

  /** Whether `path[start, start + length)` is a descendant of one of the paths. */
  covers(path: Uint8Array, start: number, length: number): boolean {
    for (const prefix of this.prefixes) {
      if (length <= prefix.length) continue
      let at = 0
      while (at < prefix.length && path[start + at] === prefix[at]) at++
      if (at === prefix.length) return true
    }
    return false
  }
}
