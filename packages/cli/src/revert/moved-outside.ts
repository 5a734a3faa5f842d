// Finds a job that was moved out of the reverted subtree, and that a revert would double. The copy can be anywhere. But a move creates
// its copies before it deletes their sources, and in the same session. So the search reads the changes of the sessions that have deleted
// jobs. The plan warns of the moves that it misses.

import { isSameNodeData } from '@tskeeper/history/tree-difference'
import { baseName, parentPath } from '@tskeeper/protocol'
import { hexText, shownText } from '@tskeeper/protocol/basics'
import { CommandError } from '../command/command-error.ts'
import { queryHistory } from '../history/query-history.ts'
import { ignoreErrorCodes } from '../subtree/tree-walk.ts'
import { returningJobs } from './moved-jobs.ts'
import { isAtOrBelow, optionArgument } from './revert-scope.ts'
import { prunedPaths, type RevertRequest, type RevertSource, withoutHistoryWarnings } from './revert-source.ts'
import type { SparedRecipes } from './spare-recipes.ts'

/** A query is part of a URL. With more sessions, the search reads the changes of all. */
const NAMED_SESSIONS_MAX = 100

/** A node that was created outside the subtree. */
interface Copy {
  readonly path: string
  /** The returning jobs of the same name that the same session has deleted. */
  readonly sources: readonly string[]
  /** The transaction that created the node. */
  readonly zxid: number
}

/** Why the revert must not run, or null. Options are relative to `chroot`, which is `/` if there is none. */
export async function movedOutsideRefusal(
  found: SparedRecipes,
  source: RevertSource,
  request: RevertRequest,
  chroot: string,
): Promise<string | null> {
  for (const copy of await readCopies(found, source, request)) {
    const job = await sourceOf(copy, found, request)
    if (job === null) continue
    const directory = parentPath(job)
    const oldPlace = directory === request.path || found.trees.now.has(directory) ? job : directory
    return [
      `Nothing was changed: ${shownText(job)} seems to have been moved to ${shownText(copy.path)}, ` +
        `outside ${shownText(request.path)}, and this revert would leave the job in both places.`,
      'To undo the move, first move the jobs back with mv, or delete their copies',
      `To leave the job in the new place, add --except ${optionArgument(oldPlace, chroot)}`,
    ].join('\n')
  }
  return null
}

async function readCopies(
  found: SparedRecipes,
  source: RevertSource,
  { path: root, scope, environment }: RevertRequest,
): Promise<Copy[]> {
  // The key is the session and the node's name, which repeats in every directory.
  const deleted = new Map<string, string[]>()
  const sessions = new Set<string>()
  let lastZxid = 0
  for (const job of returningJobs(found)) {
    const deletion = found.history.deletions.get(job)
    if (deletion === undefined) continue
    deleted.getOrInsert(`${deletion.sessionId}/${baseName(job)}`, []).push(job)
    sessions.add(hexText(deletion.sessionId))
    lastZxid = Math.max(lastZxid, deletion.zxid)
  }
  if (lastZxid === 0 || root === '/') return []
  const query = {
    ask: 'changes',
    path: '/',
    isRecursive: true,
    since: { zxid: source.zxid },
    until: { zxid: lastZxid },
    countMax: null,
    pruned: prunedPaths(scope, [root]),
    jobs: 'names',
    sessions: sessions.size <= NAMED_SESSIONS_MAX ? [...sessions] : undefined,
  } as const
  const copies: Copy[] = []
  try {
    for await (const item of queryHistory(source.location, query, withoutHistoryWarnings(environment))) {
      if (item.item !== 'change' || item.change.zxid <= source.zxid) continue
      const { path, deed, zxid, sessionId } = item.change
      const sources = deleted.get(`${sessionId}/${baseName(path)}`)
      if (sources !== undefined && deed.type === 'created' && !isAtOrBelow(path, root)) copies.push({ path, sources, zxid })
    }
  } catch (error) {
    // A corrupt log, or a user who may read only the subtree, must not prevent a revert.
    if (!(error instanceof CommandError)) throw error
  }
  return copies
}

/** Null if the node is gone, or is a copy of none of its `sources`. */
async function sourceOf(
  { path, sources, zxid }: Copy,
  { trees }: SparedRecipes,
  { client }: RevertRequest,
): Promise<string | null> {
  const live = await client.get(path).catch(ignoreErrorCodes('NO_NODE', 'NO_AUTH'))
  if (live == null || Number(live.stat.czxid) !== zxid) return null
  // A copy that a client has written to since can have any data.
  return sources.find((job) => live.stat.version !== 0 || isSameNodeData(trees.past.get(job)?.data ?? null, live.data)) ?? null
}
