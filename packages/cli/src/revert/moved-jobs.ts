// Finds the jobs that were moved after the target moment, and that a revert would leave in both places or in neither. A revert decides
// about each place on its own, and a sequential node has no id. So a copy is a new node with the name and the data of one that is gone.
// That may also be another job, which is why the command refuses, and lets the user decide.

import { isSameNodeData } from '@tskeeper/history/tree-difference'
import { baseName, parentPath } from '@tskeeper/protocol'
import { shownText } from '@tskeeper/protocol/basics'
import { sequenceCounterAfterChild, sequenceCounterOf } from '../subtree/sequence-counters.ts'
import { jobNodeAt, type RevertedTrees } from './recipe-nodes.ts'
import { isAtOrBelow, optionArgument, type RevertScope } from './revert-scope.ts'

/** What a revert has decided: see `SparedRecipes`. */
interface Decisions {
  readonly trees: RevertedTrees
  readonly recipes: ReadonlyMap<string, unknown>
  readonly target: ReadonlyMap<string, unknown>
  readonly staying: ReadonlySet<string>
}

/** Nodes that have the same name. Their data has not been compared, because it may still be unread. */
interface Namesakes {
  /** What the revert would do to a job that was moved from one of the sources to one of the copies. */
  readonly outcome: 'doubled' | 'lost'
  readonly sources: string[]
  readonly copies: string[]
}

export function findNamesakes(found: Decisions, scope: RevertScope): Namesakes[] {
  const { trees, target, staying } = found
  const doubled = new Map<string, Namesakes>()
  const lost = new Map<string, Namesakes>()
  for (const path of trees.past.keys()) {
    if (!isGoneSequentialNode(path, trees) || !mayBeJob(path, found)) continue
    const outcome = target.has(path) ? 'doubled' : 'lost'
    const groups = outcome === 'doubled' ? doubled : lost
    groups.getOrInsert(baseName(path), { outcome, sources: [], copies: [] }).sources.push(path)
  }
  for (const path of trees.now.keys()) {
    if (!isNewNode(path, trees) || !mayBeJob(path, found)) continue
    if (staying.has(path)) doubled.get(baseName(path))?.copies.push(path)
    // With `--include`, the user has asked to delete the new nodes there.
    else if (!scope.isIncluded(path)) lost.get(baseName(path))?.copies.push(path)
  }
  return [...doubled.values(), ...lost.values()].filter(({ copies }) => copies.length > 0)
}

/** Why the revert must not run, or null. The nodes must have been read. Options are relative to `chroot`, which is `/` if there is none. */
export function movedJobRefusal(found: Decisions, scope: RevertScope, chroot: string): string | null {
  for (const { outcome, sources, copies } of findNamesakes(found, scope)) {
    for (const copy of copies) {
      const source = sources.find((each) => mayBeCopyOf(copy, each, found.trees))
      if (source === undefined) continue
      const problem = `Nothing was changed: ${shownText(source)} seems to have been moved to ${shownText(copy)}`
      if (outcome === 'doubled') return `${problem}, ${doubledAdvice(source, copy, found.trees, chroot)}`
      return `${problem}, ${lostAdvice(source, copy, chroot)}`
    }
  }
  return null
}

/** The sequential nodes that the revert brings back, and that may be jobs. */
export function returningJobs(found: Decisions): string[] {
  return [...found.target.keys()].filter((path) => isGoneSequentialNode(path, found.trees) && mayBeJob(path, found))
}

function mayBeJob(path: string, { trees, recipes }: Decisions): boolean {
  return !recipes.has(path) || jobNodeAt(path, trees) !== null
}

function isGoneSequentialNode(path: string, { past, now }: RevertedTrees): boolean {
  const directory = past.get(parentPath(path))
  if (directory === undefined || now.has(path) || past.get(path)?.kind === 'ephemeral') return false
  return sequenceCounterAfterChild(baseName(path), sequenceCounterOf(directory.stat)) > 0
}

/** A move can also take the place of a deleted node, so other data counts as new. */
function isNewNode(path: string, { past, now }: RevertedTrees): boolean {
  const live = now.get(path)
  if (live === undefined || live.stat.ephemeralOwner !== 0n) return false
  const then = past.get(path)
  return then === undefined || (then.stat.czxid !== live.stat.czxid && !isSameNodeData(then.data, live.data))
}

/** A copy that a client has written to since can have any data. */
function mayBeCopyOf(copy: string, source: string, { past, now }: RevertedTrees): boolean {
  const live = now.get(copy)
  const then = past.get(source)
  if (live === undefined || then === undefined) return false
  return live.stat.version !== 0 || isSameNodeData(then.data, live.data)
}

function doubledAdvice(source: string, copy: string, { past, now }: RevertedTrees, chroot: string): string {
  let oldTop = parentPath(source)
  let newTop = parentPath(copy)
  // Name the whole subtree that was moved, so that one option covers all of its directories.
  while (baseName(oldTop) === baseName(newTop) && !now.has(parentPath(oldTop)) && !past.has(parentPath(newTop))) {
    oldTop = parentPath(oldTop)
    newTop = parentPath(newTop)
  }
  // To leave out a directory that contains the other place would leave out both, so name only the job then.
  const oldPlace = isAtOrBelow(newTop, oldTop) ? source : oldTop
  const newPlace = isAtOrBelow(oldTop, newTop) ? copy : newTop
  return [
    'and this revert would leave the job in both places.',
    `To move the jobs back, and delete any newer ones in the new place, add --include ${optionArgument(newTop, chroot)}`,
    `To leave them in the new place, add --except ${optionArgument(oldPlace, chroot)}`,
    `If they are different jobs, keep both with --except ${optionArgument(newPlace, chroot)}`,
  ].join('\n')
}

function lostAdvice(source: string, copy: string, chroot: string): string {
  return [
    'and this revert would leave the job in neither place.',
    `To move it back, add --include ${optionArgument(source, chroot)}`,
    `To leave it in the new place, add --except ${optionArgument(copy, chroot)}`,
    `If it has run, delete the copy with --include ${optionArgument(copy, chroot)}`,
  ].join('\n')
}
