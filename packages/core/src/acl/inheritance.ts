// The setting `acl.inherit`: below its paths, a create that asks for the open ACL gets the ACL of its parent. The path `/` stands for
// every top-level node except `/zookeeper`. Those nodes never inherit: a closed root's ACL would lock their applications out.

import { utf8Bytes } from '@tskeeper/protocol/server'

const SLASH = 0x2f
const RESERVED_PREFIX = utf8Bytes('/zookeeper/')

export class AclInheritancePaths {
  private readonly hasRoot: boolean
  /** Each path with a final slash. */
  private readonly prefixes: readonly Uint8Array[]

  constructor(paths: readonly string[]) {
    this.hasRoot = paths.includes('/')
    this.prefixes = paths.map((path) => utf8Bytes(`${path}/`))
  }

  /** Whether the node `path[start, start + length)` inherits. */
  covers(path: Uint8Array, start: number, length: number): boolean {
    if (this.hasRoot) return hasSecondSlash(path, start, length) && !isBelow(RESERVED_PREFIX, path, start, length)
    for (const prefix of this.prefixes) if (isBelow(prefix, path, start, length)) return true
    return false
  }

  coversPath(path: string): boolean {
    const bytes = utf8Bytes(path)
    return this.covers(bytes, 0, bytes.length)
  }
}

function hasSecondSlash(path: Uint8Array, start: number, length: number): boolean {
  for (let at = 1; at < length; at++) if (path[start + at] === SLASH) return true
  return false
}

function isBelow(prefix: Uint8Array, path: Uint8Array, start: number, length: number): boolean {
  if (length <= prefix.length) return false
  let at = 0
  while (at < prefix.length && path[start + at] === prefix[at]) at++
  return at === prefix.length
}
