// Keeps a revert from undoing the work of queues, schedules and counters that the user has not named.
//
//   the recipe                       its nodes
//   is named, or in `--include`      are reverted like any others
//   exists                           keep their present state; only their ACLs are reverted, and deleted jobs come back
//   was deleted                      come back, without the jobs that had finished and with the highest value that they had
//
// It also spares the other sequential nodes that `sequential-nodes.ts` finds.

import type { PastNode } from '@tskeeper/history/past-tree'
import { isSameNodeData } from '@tskeeper/history/tree-difference'
import { baseName, parentPath } from '@tskeeper/protocol'
import { LIMITS_NODE, PAUSE_NODE, TIMED_PAUSE_NODE } from '@tskeeper/protocol/layouts'
import { findNamesakes } from './moved-jobs.ts'
import { RecipeHistory } from './recipe-history.ts'
import {
  aliasesOf,
  findRecipeNodes,
  type JobNode,
  jobNodeAt,
  type Recipe,
  type RevertedTrees,
  stateNumberOf,
} from './recipe-nodes.ts'
import { isAtOrBelow, type RevertScope } from './revert-scope.ts'
import type { RevertRequest, RevertSource } from './revert-source.ts'
import type { RevertedSubtree } from './reverted-subtree.ts'
import { findSparedSequentialNodes, type SequentialDirectory } from './sequential-nodes.ts'

/** A recipe that lost jobs or numbers which did not exist yet at the target moment. */
export interface LaterLoss extends Recipe {
  /** The last transaction before the deletion. */
  readonly zxid: number
}

export interface SparedRecipes {
  /** The past nodes to return to. */
  readonly target: ReadonlyMap<string, PastNode>
  /** The nodes that keep their present data and sequence counter, or stay absent. */
  readonly spared: ReadonlySet<string>
  /** The live nodes that must not be deleted: spared nodes and their ancestors. */
  readonly staying: ReadonlySet<string>
  /** The recipes that a full revert would have changed, sorted by path. */
  readonly leftOut: readonly Recipe[]
  /** The directories with sequential nodes that a full revert would have deleted or brought back, sorted by path. */
  readonly sequential: readonly SequentialDirectory[]
  /** The deleted jobs that cannot come back, because newer jobs have their names. */
  readonly displaced: readonly string[]
  /** The deleted jobs that do not come back, because newer jobs stand for them. */
  readonly replaced: readonly string[]
  /** The jobs that do not come back, although the history does not tell whether they had finished. */
  readonly uncertain: readonly string[]
  /** Sorted by zxid. */
  readonly laterLosses: readonly LaterLoss[]
  readonly trees: RevertedTrees
  readonly recipes: ReadonlyMap<string, Recipe>
  readonly history: RecipeHistory
}

/** Also reads the jobs of `trees` that the revert may change, and those that may have been moved. */
export async function spareRecipes(trees: RevertedSubtree, source: RevertSource, request: RevertRequest): Promise<SparedRecipes> {
  let history = new RecipeHistory(trees)
  await history.read(source, request, false)
  await trees.readJobs(history.isComplete ? [...history.changedJobs] : trees.unreadJobs)
  if (history.needsJobs) {
    history = new RecipeHistory(trees)
    await history.read(source, request, true)
  }
  for (;;) {
    const found = findSpared(trees, history, source, request.scope)
    const compared = new Set(findNamesakes(found, request.scope).flatMap(({ sources, copies }) => [...sources, ...copies]))
    const needed = trees.unreadJobs.filter((path) => !found.spared.has(path) || compared.has(path))
    if (needed.length === 0) return found
    await trees.readJobs(needed)
  }
}

function findSpared(trees: RevertedSubtree, history: RecipeHistory, source: RevertSource, scope: RevertScope): SparedRecipes {
  const { now } = trees
  const recipes = findRecipeNodes(trees, source.reapablePaths ?? new Set(), history.marked)
  const isProtected = (path: string, recipe: Recipe): boolean => !isAtOrBelow(scope.root, recipe.path) && !scope.isIncluded(path)
  const isReplaced = findReplacements(trees, history, scope)
  const { returning, displaced, replaced, uncertain } = findDeletedJobs(trees, history, isReplaced)
  const target = new Map(trees.past)
  const spared = new Set<string>()
  const staying = new Set<string>()
  for (const [path, recipe] of recipes) {
    // A timed pause counts from its node's ctime, so it would begin again.
    if (trees.past.has(path) && path.split('/').includes(TIMED_PAUSE_NODE)) spared.add(path)
    if (!isProtected(path, recipe)) continue
    const past = trees.past.get(path)
    const live = now.get(path)
    if (recipe.kind === 'queue') {
      if (live === undefined && returning.has(path)) continue
      if (now.has(recipe.path) || spared.has(parentPath(path)) || replaced.has(path) || hasEnded(path, trees, history))
        spared.add(path)
    } else if (past === undefined || past.stat.czxid === live?.stat.czxid) spared.add(path)
    else target.set(path, { ...past, data: highestData(recipe, [past, live, history.highest.get(path)]) })
  }
  const keep = (path: string): void => {
    if (now.has(path)) for (let above = path; !staying.has(above); above = parentPath(above)) staying.add(above)
  }
  const leftOut = new Map<string, Recipe>()
  for (const [path, recipe] of recipes) {
    if (!spared.has(path)) continue
    const past = trees.past.get(path)
    const live = now.get(path)
    if (past !== undefined && live !== undefined) target.set(path, { ...past, data: live.data })
    else target.delete(path)
    keep(path)
    const job = jobNodeAt(path, trees)
    // The directories and claims of a queue come and go, which is not worth a mention.
    if (!differs(path, trees) || (recipe.kind === 'queue' && job === null && ![PAUSE_NODE, LIMITS_NODE].includes(baseName(path))))
      continue
    leftOut.set(`${recipe.path}\0${recipe.kind}`, recipe)
  }
  // A job that is still unread has not changed, unless one of the trees lacks it.
  const unchanged = new Set(trees.unreadJobs.filter((path) => !recipes.has(path) && trees.past.has(path) && now.has(path)))
  const isDecided = (path: string): boolean => recipes.has(path) || unchanged.has(path) || scope.isIncluded(path)
  const sequential = findSparedSequentialNodes(trees, history, isDecided)
  for (const path of sequential.nodes) {
    target.delete(path)
    keep(path)
  }
  return {
    target,
    // A directory's sequence counter must pass the numbers of the jobs that return to it.
    spared: spared.difference(returning).union(sequential.nodes).union(unchanged),
    staying,
    leftOut: [...leftOut.keys()].sort().flatMap((key) => leftOut.get(key) ?? []),
    sequential: sequential.directories,
    displaced: [...displaced.filter((path) => spared.has(path)), ...sequential.displaced],
    replaced: [...replaced.intersection(spared)],
    uncertain: uncertain.filter((path) => spared.has(path)),
    laterLosses: findLaterLosses(trees, history, isProtected, isReplaced),
    trees,
    recipes,
    history,
  }
}

function jobIdentities(nodes: ReadonlyMap<string, unknown>, trees: RevertedTrees): Set<string> {
  return new Set([...nodes.keys()].flatMap((path) => jobNodeAt(path, trees)?.identity ?? []))
}

/** Returns a test of whether a job was put again with its key, or moved to another queue, and exists or has finished there. */
function findReplacements(
  trees: RevertedTrees,
  { created, endings }: RecipeHistory,
  scope: RevertScope,
): (job: JobNode) => boolean {
  const past = jobIdentities(trees.past, trees)
  const newer = [...created.values(), ...[...trees.now.keys()].flatMap((path) => jobNodeAt(path, trees) ?? [])]
  const present = jobIdentities(trees.now, trees)
  const isLost = (identity: string): boolean => !present.has(identity) && endings.get(identity) === 'deleted'
  // The revert deletes the newer jobs of an included queue, so they stand for none.
  const kept = newer.filter(({ queue }) => !scope.inclusions.some((top) => isAtOrBelow(queue, top)))
  const aliases = new Set(kept.filter(({ identity }) => !past.has(identity) && !isLost(identity)).flatMap(aliasesOf))
  return (job) => aliasesOf(job).some((alias) => aliases.has(alias))
}

/** Finds the past jobs that were deleted before they had finished, or may have been. `returning` includes their ancestors. */
function findDeletedJobs(
  trees: RevertedTrees,
  { endings }: RecipeHistory,
  isReplaced: (job: JobNode) => boolean,
): { returning: Set<string>; displaced: string[]; replaced: Set<string>; uncertain: string[] } {
  const returning = new Set<string>()
  const replaced = new Set<string>()
  const displaced = [] as string[]
  const uncertain: string[] = []
  const present = jobIdentities(trees.now, trees)
  for (const path of trees.past.keys()) {
    const job = jobNodeAt(path, trees)
    const ending = job === null ? undefined : endings.get(job.identity)
    if (job === null || ending === 'finished') continue
    if (present.has(job.identity)) {
      if (ending === undefined || !trees.now.has(path) || !differs(path, trees)) continue
      if (ending === 'deleted') displaced.push(path)
      else uncertain.push(path)
    } else if (ending !== 'deleted') uncertain.push(path)
    else if (isReplaced(job)) replaced.add(path)
    else for (let above = path; !returning.has(above); above = parentPath(above)) returning.add(above)
  }
  return { returning, displaced, replaced, uncertain }
}

function findLaterLosses(
  trees: RevertedTrees,
  { deletions, endings, highest, marked }: RecipeHistory,
  isProtected: (path: string, recipe: Recipe) => boolean,
  isReplaced: (job: JobNode) => boolean,
): LaterLoss[] {
  const known = new Set([...jobIdentities(trees.past, trees), ...jobIdentities(trees.now, trees)])
  const loserOf = (path: string): Recipe | null => {
    const job = jobNodeAt(path, trees)
    if (job !== null)
      return endings.get(job.identity) === 'deleted' && !known.has(job.identity) && !isReplaced(job)
        ? { kind: 'queue', path: job.queue }
        : null
    const most = highest.get(path)
    const live = trees.now.get(path)
    const kind = marked.has(path) ? 'counter' : 'schedule'
    if (most === undefined || stateNumberOf(kind, most.data) === null || trees.past.has(path)) return null
    if (live !== undefined && (stateNumberOf(kind, live.data) ?? most.number) >= most.number) return null
    return { kind, path: kind === 'counter' ? path : parentPath(path) }
  }
  const losses = new Map<string, LaterLoss>()
  // Deletions are newest first, so each recipe ends up with its earliest.
  for (const [path, zxid] of deletions) {
    const recipe = trees.includes(path) ? loserOf(path) : null
    if (recipe === null || !isProtected(path, recipe)) continue
    // An earlier deletion of the same job only renamed it.
    known.add(jobNodeAt(path, trees)?.identity ?? path)
    losses.set(recipe.path, { ...recipe, zxid: zxid - 1 })
  }
  return [...losses.values()].sort((left, right) => left.zxid - right.zxid)
}

function differs(path: string, { past, now }: RevertedTrees): boolean {
  const then = past.get(path)
  const live = now.get(path)
  return then === undefined || live === undefined || !isSameNodeData(then.data, live.data)
}

/** Whether a node of a queue that is gone had vanished in the ordinary course of work. */
function hasEnded(path: string, trees: RevertedTrees, { drained, endings }: RecipeHistory): boolean {
  const job = jobNodeAt(path, trees)
  if (job !== null) return (endings.get(job.identity) ?? 'deleted') !== 'deleted'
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
