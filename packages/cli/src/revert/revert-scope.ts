// The part of the tree that a revert covers: a subtree, without the paths of `--except`.

import { parentPath, validatePath } from '@tskeeper/protocol'
import { shownText } from '@tskeeper/protocol/basics'
import { CommandError } from '../command/command-error.ts'

export class RevertScope {
  readonly root: string
  readonly exceptions: ReadonlySet<string>
  private readonly ancestors = new Set<string>()

  constructor(root: string, exceptions: readonly string[]) {
    this.root = root
    this.exceptions = new Set(exceptions)
    for (let path of exceptions) while (path !== '/') this.ancestors.add((path = parentPath(path)))
  }

  includes(path: string): boolean {
    for (let above = path; !this.exceptions.has(above); above = parentPath(above)) {
      if (above === this.root) return true
      if (above === '/') return false
    }
    return false
  }

  /** Whether a path of `--except` is below this node, which must therefore not be deleted. */
  isAboveException(path: string): boolean {
    return this.ancestors.has(path)
  }
}

/** Throws a `CommandError` unless `path` is below `root`. */
export function checkException(path: string, root: string): void {
  const problem = validatePath(path)
  if (problem !== null) throw new CommandError(`--except: ${problem}`)
  if (path !== root && (root === '/' || path.startsWith(`${root}/`))) return
  const fault = path === root ? 'would leave nothing to revert' : `is not below ${shownText(root)}`
  const example = shownText(`${root === '/' ? '' : root}/mails`)
  throw new CommandError(`--except ${shownText(path)} ${fault}. Give the full path of a node in the subtree, such as ${example}`)
}
