// The setting `acl.inherit`: below its paths, a create that asks for the open ACL gets the ACL of its parent.

import { Perm, TEMPORARY_ENTRY, utf8Bytes, validatePath } from '@tskeeper/protocol/server'
import { ConfigError } from '../membership/config-error.ts'
import type { AclList } from './acl-table.ts'

/**
 * Validates the paths of the setting, and returns them sorted and without those that another one covers. So two settings with the
 * same effect are equal. `origin` names the setting in a `ConfigError`.
 */
export function parseInheritingPaths(paths: readonly string[], origin: string): string[] {
  for (const path of paths) {
    const problem = problemOf(path)
    if (problem !== null)
      throw new ConfigError(`${origin} is invalid`, `${problem}. List subtrees, as in acl.inherit=/app,/kafka`)
  }
  return [...new Set(paths)].filter((path) => !paths.some((other) => path.startsWith(`${other}/`))).sort()
}

function problemOf(path: string): string | null {
  if (path === '/') return "/ is not allowed, because the root's ACL would lock programs out of the nodes that they create"
  if (`${path}/`.startsWith('/zookeeper/')) return `${path} is not allowed, because /zookeeper belongs to the servers`
  // Such a text is a valid path, but it would protect none of the subtrees that were meant.
  if (/\s[#/]|;\s*\//.test(path)) return 'it has a comment, or a separator other than a comma'
  const problem = validatePath(path)
  return problem === null ? null : `"${path}" is not a path (${problem})`
}

export class InheritingPaths {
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

/** The ACL that a child inherits: its parent's, without the entries that a command has added for the duration of its work. */
export function inheritedAcl(parent: AclList): AclList {
  if (parent.every(isLasting)) return parent
  // An empty ACL would grant everything.
  return parent.some(isLasting) ? parent.filter(isLasting) : parent
}

function isLasting({ perms }: AclList[number]): boolean {
  // Some clients write -1 or 0x7fffffff for all permissions, so the other unused bits must be clear.
  return (perms & ~Perm.all) !== TEMPORARY_ENTRY
}
