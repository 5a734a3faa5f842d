// Keeps a revert from undoing the work of queues, schedules and counters that the user has not named.
//
//   the recipe                       its nodes
//   is named, or in `--include`      are reverted like any others
//   exists                           keep their present state; only their ACLs are reverted
//   was deleted                      come back, without the jobs that had finished and with the highest value that they had

import type { PastNode } from '@tskeeper/history/past-tree'
import { isSameNodeData } from '@tskeeper/history/tree-difference'
import { baseName, parentPath } from '@tskeeper/protocol'
import { PAUSE_NODE } from '@tskeeper/protocol/layouts'
import type { LiveNode } from '../subtree/node-record.ts'
import { RecipeHistory } from './recipe-history.ts'
import { findRecipeNodes, jobNodeAt, type Recipe, type RevertedTrees, stateNumberOf } from './recipe-nodes.ts'
import { isAtOrBelow } from './revert-scope.ts'
import type { RevertRequest, RevertSource } from './revert-source.ts'

export interface LeftOutRecipe extends Recipe {
  /** The number of jobs that were deleted before they had finished. */
  readonly deletedJobCount: number
}

export interface SparedRecipes {
  /** The past nodes to return to. */
  readonly target: ReadonlyMap<string, PastNode>
  /** The nodes that keep their present data and sequence counter, or stay absent. */
  readonly spared: ReadonlySet<string>
  /** The live nodes that must not be deleted: spared nodes and their ancestors. */
  readonly staying: ReadonlySet<string>
  /** The recipes that a full revert would have changed, sorted by path. */
  readonly leftOut: readonly LeftOutRecipe[]
  readonly trees: RevertedTrees
  readonly recipes: ReadonlyMap<string, Recipe>
  readonly history: RecipeHistory
}

export async function spareRecipes(
  source: RevertSource,
  now: ReadonlyMap<string, LiveNode>,
  request: RevertRequest,
): Promise<SparedRecipes> {
  const { scope } = request
  const trees = { past: source.nodes, now, includes: (path: string) => scope.includes(path) }
  const history = new RecipeHistory(trees)
  const find = (): Map<string, Recipe> => findRecipeNodes(trees, source.reapablePaths ?? new Set(), history.marked)
  const mayBeCounter = ([path, { data }]: [string, PastNode | LiveNode]): boolean =>
    stateNumberOf('counter', data) !== null && differs(path, trees)
  if ([...find().keys()].some((path) => differs(path, trees)) || [...source.nodes, ...now].some(mayBeCounter))
    await history.read(source, request)
  const recipes = find()
  const target = new Map(source.nodes)
  const [spared, staying] = [new Set<string>(), new Set<string>()]
  for (const [path, recipe] of recipes) {
    if (isAtOrBelow(scope.root, recipe.path) || scope.isIncluded(path)) continue
    const [past, live] = [source.nodes.get(path), now.get(path)]
    if (recipe.kind === 'queue') {
      if (now.has(recipe.path) || spared.has(parentPath(path)) || hasEnded(path, trees, history)) spared.add(path)
    } else if (past === undefined || past.stat.czxid === live?.stat.czxid) spared.add(path)
    else target.set(path, { ...past, data: highestData(recipe, [past, live, history.highest.get(path)]) })
  }
  const leftOut = new Map<string, LeftOutRecipe>()
  for (const [path, recipe] of recipes) {
    if (!spared.has(path)) continue
    const [past, live] = [source.nodes.get(path), now.get(path)]
    if (past !== undefined && live !== undefined) target.set(path, { ...past, data: live.data })
    else target.delete(path)
    if (live !== undefined) for (let above = path; !staying.has(above); above = parentPath(above)) staying.add(above)
    const job = jobNodeAt(path, trees)
    // The directories and claims of a queue come and go, which is not worth a mention.
    if (!differs(path, trees) || (recipe.kind === 'queue' && job === null && baseName(path) !== PAUSE_NODE)) continue
    const isDeleted = job !== null && live === undefined && history.endings.get(job.identity) === 'deleted'
    const key = `${recipe.path}\0${recipe.kind}`
    leftOut.set(key, { ...recipe, deletedJobCount: (leftOut.get(key)?.deletedJobCount ?? 0) + Number(isDeleted) })
  }
  return {
    target,
    spared,
    staying,
    leftOut: [...leftOut.keys()].sort().flatMap((key) => leftOut.get(key) ?? []),
    trees,
    recipes,
    history,
  }
}

function differs(path: string, { past, now }: RevertedTrees): boolean {
  const [then, live] = [past.get(path), now.get(path)]
  return then === undefined || live === undefined || !isSameNodeData(then.data, live.data)
}

/** Whether a node of a queue that is gone had vanished in the ordinary course of work. */
function hasEnded(path: string, trees: RevertedTrees, { drained, endings }: RecipeHistory): boolean {
  const job = jobNodeAt(path, trees)
  if (job !== null) return endings.get(job.identity) === 'finished' || (job.entry === null && drained.has(job.queue))
  // The servers also remove a directory that was emptied by mistake.
  const hasDeletedJob = ({ children }: PastNode, directory: string): boolean =>
    children.some((name) => {
      const child = `${directory}/${name}`
      const node = trees.past.get(child)
      return (
        endings.get(jobNodeAt(child, trees)?.identity ?? '') === 'deleted' || (node !== undefined && hasDeletedJob(node, child))
      )
    })
  const node = trees.past.get(path)
  return drained.has(path) && node !== undefined && !hasDeletedJob(node, path)
}

function highestData({ kind }: Recipe, states: readonly ({ readonly data: Uint8Array | null } | undefined)[]): Uint8Array | null {
  let best: { readonly number: bigint; readonly data: Uint8Array | null } | null = null
  for (const { data = null } of states.map((state) => state ?? { data: null })) {
    const number = stateNumberOf(kind, data)
    if (number !== null && (best === null || number > best.number)) best = { number, data }
  }
  return best?.data ?? null
}
