// Keeps a revert from undoing the work of queues, schedules and counters that the user has not named.
//
//   the recipe                       its nodes
//   is named, or in `--include`      are reverted like any others
//   exists                           keep their present state; only their ACLs are reverted, and deleted jobs come back
//   was deleted and created again    likewise, and a queue also gets back its pause and its limits
//   was deleted                      come back, without the jobs that had finished and with the highest value that they had
//
// It also spares the other sequential nodes that `sequential-nodes.ts` finds.

import type { PastNode } from '@tskeeper/history/past-tree'
import { isSameNodeData } from '@tskeeper/history/tree-difference'
import { baseName, parentPath } from '@tskeeper/protocol'
import { ADMISSIONS_NODE, LIMITS_NODE, PAUSE_NODE, TIMED_PAUSE_NODE } from '@tskeeper/protocol/layouts'
import { findNamesakes } from './moved-jobs.ts'
import { RecipeHistory } from './recipe-history.ts'
import {
  aliasesOf,
  findRecipeNodes,
  type JobNode,
  jobNodeAt,
  jobOfReason,
  type Recipe,
  type RevertedTrees,
  stateNumberOf,
} from './recipe-nodes.ts'
import { isAtOrBelow, type RevertScope, withAncestors } from './revert-scope.ts'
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

/** What the decisions about all nodes are based on. */
interface Facts {
  readonly trees: RevertedTrees
  readonly history: RecipeHistory
  readonly scope: RevertScope
  readonly recipes: ReadonlyMap<string, Recipe>
  readonly deletedJobs: DeletedJobs
}

/**
 * - `revert`: the node returns to its past state, like any other.
 * - `spare`: it keeps its present data, or stays absent.
 * - `raise`: it returns, but with the highest value that it has had.
 */
type Decision = 'revert' | 'spare' | 'raise'

function findSpared(trees: RevertedSubtree, history: RecipeHistory, source: RevertSource, scope: RevertScope): SparedRecipes {
  const recipes = findRecipeNodes(trees, source.reapablePaths ?? new Set(), history.marked)
  const isReplaced = findReplacements(trees, history, scope)
  const deletedJobs = findDeletedJobs(trees, history, isReplaced)
  const facts: Facts = { trees, history, scope, recipes, deletedJobs }

  // Parents precede their children.
  const decisions = new Map<string, Decision>()
  for (const [path, recipe] of recipes) decisions.set(path, decide(path, recipe, decisions.get(parentPath(path)), facts))
  const spared = new Set(recipes.keys().filter((path) => decisions.get(path) === 'spare'))

  // A job that is still unread has not changed, unless one of the trees lacks it.
  const unchanged = new Set(trees.unreadJobs.filter((path) => !recipes.has(path) && trees.past.has(path) && trees.now.has(path)))
  const isDecided = (path: string): boolean => recipes.has(path) || unchanged.has(path) || scope.isIncluded(path)
  const sequential = findSparedSequentialNodes(trees, history, isDecided)
  const untouched = spared.union(sequential.nodes)

  return {
    target: targetOf(decisions, sequential.nodes, facts),
    // A directory's sequence counter must pass the numbers of the jobs that return to it.
    spared: spared.difference(deletedJobs.returning).union(sequential.nodes).union(unchanged),
    staying: withAncestors(untouched.values().filter((path) => trees.now.has(path))),
    leftOut: findLeftOut(spared, facts),
    sequential: sequential.directories,
    displaced: [...deletedJobs.displaced.filter((path) => spared.has(path)), ...sequential.displaced],
    replaced: [...deletedJobs.replaced.intersection(spared)],
    uncertain: deletedJobs.uncertain.filter((path) => spared.has(path)),
    laterLosses: findLaterLosses(facts, isReplaced),
    trees,
    recipes,
    history,
  }
}

/** `above` is the decision about the parent, if that is a recipe's node too. */
function decide(path: string, recipe: Recipe, above: Decision | undefined, facts: Facts): Decision {
  const past = facts.trees.past.get(path)
  const live = facts.trees.now.get(path)
  // A timed pause counts from its node's ctime, so it would begin again.
  if (past !== undefined && path.split('/').includes(TIMED_PAUSE_NODE)) return 'spare'
  if (isNamed(path, recipe, facts.scope)) return 'revert'
  if (recipe.kind === 'queue') return decideInQueue(path, recipe, above, facts)
  const wasDeleted = past !== undefined && past.stat.czxid !== live?.stat.czxid
  return wasDeleted ? 'raise' : 'spare'
}

function decideInQueue(path: string, queue: Recipe, above: Decision | undefined, facts: Facts): Decision {
  const { trees, history, deletedJobs } = facts
  if (trees.now.has(path)) return 'spare'
  if (deletedJobs.returning.has(path)) return 'revert'
  if (trees.now.has(queue.path)) return isDeletedSetting(path, queue, history) ? 'revert' : 'spare'
  // The whole queue is gone.
  if (above === 'spare' || deletedJobs.replaced.has(path)) return 'spare'
  return hasEnded(path, trees, history) ? 'spare' : 'revert'
}

/**
 * Whether a pause or a limit went with its queue. Producers create a deleted queue again, and its jobs must not return without them.
 * A new `czxid` would not tell, because a container that the servers have removed gets one too.
 */
function isDeletedSetting(path: string, queue: Recipe, { deletions }: RecipeHistory): boolean {
  if (parentPath(path) !== queue.path || ![PAUSE_NODE, LIMITS_NODE, ADMISSIONS_NODE].includes(baseName(path))) return false
  const queueZxid = deletions.get(queue.path)?.zxid
  const settingZxid = deletions.get(path)?.zxid
  // A later deletion was meant, such as a `resume` after an earlier revert.
  return queueZxid !== undefined && settingZxid !== undefined && settingZxid <= queueZxid
}

/** Whether the user has asked to revert this node of a recipe. */
function isNamed(path: string, recipe: Recipe, scope: RevertScope): boolean {
  return isAtOrBelow(scope.root, recipe.path) || scope.isIncluded(path)
}

function targetOf(
  decisions: ReadonlyMap<string, Decision>,
  sequentialNodes: ReadonlySet<string>,
  { trees, history, recipes }: Facts,
): Map<string, PastNode> {
  const target = new Map(trees.past)
  for (const [path, recipe] of recipes) {
    const decision = decisions.get(path)
    const past = trees.past.get(path)
    const live = trees.now.get(path)
    if (decision === 'revert' || past === undefined) continue
    if (decision === 'raise') target.set(path, { ...past, data: highestData(recipe, [past, live, history.highest.get(path)]) })
    else if (live === undefined) target.delete(path)
    else target.set(path, { ...past, data: live.data })
  }
  for (const path of sequentialNodes) target.delete(path)
  return target
}

/** The recipes that a full revert would have changed, sorted by path. */
function findLeftOut(spared: ReadonlySet<string>, { trees, recipes }: Facts): Recipe[] {
  const byKey = new Map<string, Recipe>()
  for (const [path, recipe] of recipes) {
    if (!spared.has(path) || !differs(path, trees)) continue
    // The directories and claims of a queue come and go, which is not worth a mention.
    const isSetting = [PAUSE_NODE, LIMITS_NODE].includes(baseName(path))
    if (recipe.kind === 'queue' && !isSetting && jobNodeAt(path, trees) === null) continue
    byKey.set(`${recipe.path}\0${recipe.kind}`, recipe)
  }
  return [...byKey.keys()].sort().flatMap((key) => byKey.get(key) ?? [])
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

/** The paths of the past jobs that were deleted before they had finished, or may have been. See `SparedRecipes`. */
interface DeletedJobs {
  /** Includes the jobs' last errors and reasons of failure, and all ancestors. */
  readonly returning: ReadonlySet<string>
  readonly replaced: ReadonlySet<string>
  readonly displaced: readonly string[]
  readonly uncertain: readonly string[]
}

function findDeletedJobs(trees: RevertedTrees, { endings }: RecipeHistory, isReplaced: (job: JobNode) => boolean): DeletedJobs {
  const present = jobIdentities(trees.now, trees)
  const fateOf = (path: string): keyof DeletedJobs | 'not lost' => {
    const job = jobNodeAt(path, trees)
    if (job === null) return 'not lost'
    const ending = endings.get(job.identity)
    if (ending === 'finished') return 'not lost'
    if (present.has(job.identity)) {
      const hasOtherData = trees.now.has(path) && differs(path, trees)
      return ending === 'deleted' && hasOtherData ? 'displaced' : 'not lost'
    }
    if (ending === undefined) return 'uncertain'
    return isReplaced(job) ? 'replaced' : 'returning'
  }
  const { returning = [], replaced = [], displaced = [], uncertain = [] } = Object.groupBy(trees.past.keys(), fateOf)
  const identities = new Set(returning.map((path) => jobNodeAt(path, trees)?.identity))
  const reasons = trees.past.keys().filter((path) => identities.has(jobOfReason(path) ?? ''))
  return { returning: withAncestors([...returning, ...reasons]), replaced: new Set(replaced), displaced, uncertain }
}

function findLaterLosses({ trees, history, scope }: Facts, isReplaced: (job: JobNode) => boolean): LaterLoss[] {
  const { deletions, endings, highest, marked } = history
  const known = jobIdentities(trees.past, trees).union(jobIdentities(trees.now, trees))
  const loserOf = (path: string): Recipe | null => {
    const job = jobNodeAt(path, trees)
    if (job !== null) {
      const isLost = endings.get(job.identity) === 'deleted' && !known.has(job.identity) && !isReplaced(job)
      return isLost ? { kind: 'queue', path: job.queue } : null
    }
    const most = highest.get(path)
    const live = trees.now.get(path)
    const kind = marked.has(path) ? 'counter' : 'schedule'
    if (most === undefined || stateNumberOf(kind, most.data) === null || trees.past.has(path)) return null
    if (live !== undefined && (stateNumberOf(kind, live.data) ?? most.number) >= most.number) return null
    return { kind, path: kind === 'counter' ? path : parentPath(path) }
  }
  const losses = new Map<string, LaterLoss>()
  // Deletions are newest first, so each recipe ends up with its earliest.
  for (const [path, { zxid }] of deletions) {
    const recipe = trees.includes(path) ? loserOf(path) : null
    if (recipe === null || isNamed(path, recipe, scope)) continue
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
  const identity = jobNodeAt(path, trees)?.identity ?? jobOfReason(path)
  if (identity !== null) return endings.get(identity) === 'finished'
  // The servers also remove a directory that was emptied by mistake.
  const hasDeletedJob = ({ children }: PastNode, directory: string): boolean =>
    children.some((name) => {
      const child = `${directory}/${name}`
      const childJob = jobNodeAt(child, trees)
      if (childJob !== null && endings.get(childJob.identity) === 'deleted') return true
      const node = trees.past.get(child)
      return node !== undefined && hasDeletedJob(node, child)
    })
  const node = trees.past.get(path)
  return drained.has(path) && node !== undefined && !hasDeletedJob(node, path)
}

function highestData({ kind }: Recipe, states: readonly ({ readonly data: Uint8Array | null } | undefined)[]): Uint8Array | null {
  let best: { readonly number: bigint; readonly data: Uint8Array | null } | null = null
  for (const state of states) {
    const data = state?.data ?? null
    const number = stateNumberOf(kind, data)
    if (number !== null && (best === null || number > best.number)) best = { number, data }
  }
  return best?.data ?? null
}
