// The part of the tree that a revert covers: a subtree, without the paths of `--except`. `--include` adds the recipes and sequential nodes
// in it.

import { parentPath, validatePath } from '@tskeeper/protocol'
import { shellQuote, shownText } from '@tskeeper/protocol/basics'
import { CommandError } from '../command/command-error.ts'

export class RevertScope {
  readonly root: string
  readonly exceptions: ReadonlySet<string>
  readonly inclusions: readonly string[]
  private readonly ancestors: ReadonlySet<string>

  constructor(root: string, exceptions: readonly string[], inclusions: readonly string[] = []) {
    this.inclusions = inclusions
    this.root = root
    this.exceptions = new Set(exceptions)
    this.ancestors = withAncestors(exceptions.map(parentPath))
  }

  includes(path: string): boolean {
    for (let above = path; !this.exceptions.has(above); above = parentPath(above)) {
      if (above === this.root) return true
      if (above === '/') return false
    }
    return false
  }

  /** Whether `--include` covers this node. It covers the ancestors of its path too, which may have to be created. */
  isIncluded(path: string): boolean {
    return this.inclusions.some((each) => isAtOrBelow(path, each) || isAtOrBelow(each, path))
  }

  /** Whether a path of `--except` is below this node, which must therefore not be deleted. */
  isAboveException(path: string): boolean {
    return this.ancestors.has(path)
  }
}

export function isAtOrBelow(path: string, top: string): boolean {
  return top === '/' || path === top || path.startsWith(`${top}/`)
}

/** The deepest node that has all of `paths` at or below it. */
export function commonAncestor(paths: readonly string[]): string {
  let top = paths[0] ?? '/'
  for (const path of paths) while (!isAtOrBelow(path, top)) top = parentPath(top)
  return top
}

export function withAncestors(paths: Iterable<string>): Set<string> {
  const all = new Set<string>()
  for (const path of paths) {
    // The root is its own parent, which ends the loop.
    for (let above = path; !all.has(above); above = parentPath(above)) all.add(above)
  }
  return all
}

/** Throws a `CommandError` unless `path` is below `root`. `--include` may also name `root`. */
export function checkScopePath(option: '--except' | '--include', path: string, root: string): void {
  const problem = validatePath(path)
  if (problem !== null) throw new CommandError(`${option}: ${problem}`)
  if (isAtOrBelow(path, root) && (path !== root || option === '--include')) return
  const fault = path === root ? 'would leave nothing to revert' : `is not below ${shownText(root)}`
  const example = shownText(`${root === '/' ? '' : root}/mails`)
  throw new CommandError(`${option} ${shownText(path)} ${fault}. Give the full path of a node in the subtree, such as ${example}`)
}

/** A path on the servers, as the user must type it after an option. `chroot` is `/` if there is none. */
export function optionArgument(path: string, chroot: string): string {
  return shellQuote(chroot === '/' ? path : path.slice(chroot.length) || '/')
}
