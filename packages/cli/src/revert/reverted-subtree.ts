// The subtree of a revert, then and now. A queue may hold far more than all settings together, and a revert usually leaves it
// alone. So each job begins as a placeholder, made from its name, and is read only if the revert may change it.

import { isJob } from '@tskeeper/history/answer-filter'
import type { PastNode } from '@tskeeper/history/past-tree'
import { parentPath } from '@tskeeper/protocol'
import { CommandError } from '../command/command-error.ts'
import { loadPastTree, truncatedResponseError } from '../history/query-history.ts'
import { readLiveSubtree } from '../subtree/node-record.ts'
import type { LiveNode } from '../subtree/read-nodes.ts'
import { forEachConcurrently } from '../subtree/tree-walk.ts'
import type { RevertedTrees } from './recipe-nodes.ts'
import { walkPastSubtree } from './revert-plan.ts'
import { isAtOrBelow, withAncestors } from './revert-scope.ts'
import { prunedPaths, type RevertRequest, type RevertSource, UNREAD_JOB, withoutHistoryWarnings } from './revert-source.ts'

export class RevertedSubtree implements RevertedTrees {
  readonly past: Map<string, PastNode>
  readonly now: Map<string, LiveNode> = new Map()
  private readonly unreadPast: Set<string>
  private readonly unreadNow = new Set<string>()
  private readonly source: RevertSource
  private readonly request: RevertRequest

  constructor(source: RevertSource, request: RevertRequest) {
    this.source = source
    this.request = request
    this.past = new Map(source.nodes)
    this.unreadPast = new Set(source.unreadJobs)
  }

  includes(path: string): boolean {
    return this.request.scope.includes(path)
  }

  /** The jobs that are placeholders in one of the trees. */
  get unreadJobs(): string[] {
    return [...new Set([...this.unreadPast, ...this.unreadNow])]
  }

  async readPresent(): Promise<void> {
    const { client, path: root, scope } = this.request
    const isOmitted = (path: string): boolean => {
      if (scope.exceptions.has(path)) return true
      if (isJob(path, this.past.get(path))) this.unreadNow.add(path)
      return this.unreadNow.has(path)
    }
    for (const [path, node] of await readLiveSubtree(client, root, {}, isOmitted)) this.now.set(path, node)
    // A job that has not been read counts as unchanged.
    for (const path of this.unreadNow) this.now.set(path, { ...(this.past.get(path) ?? UNREAD_JOB), stat: UNREAD_JOB.stat })
  }

  /** Replaces the placeholders among `paths` by the jobs and their children. */
  async readJobs(paths: readonly string[]): Promise<void> {
    const { client, scope } = this.request
    await this.readPastJobs(paths.filter((path) => this.unreadPast.delete(path))).catch((error: unknown) => {
      throw error instanceof CommandError ? new CommandError(`Nothing was changed: ${error.message}`) : error
    })
    await forEachConcurrently(paths, async (path) => {
      if (!this.unreadNow.delete(path)) return
      const nodes = await readLiveSubtree(client, path, {}, (each) => scope.exceptions.has(each))
      if (nodes.size === 0) this.now.delete(path)
      for (const [each, node] of nodes) this.now.set(each, node)
    })
  }

  /** Asks once, because the server rebuilds its whole tree for each query. */
  private async readPastJobs(paths: readonly string[]): Promise<void> {
    let [top] = paths
    if (top === undefined) return
    const { scope, environment } = this.request
    for (const path of paths) while (!isAtOrBelow(path, top)) top = parentPath(top)
    const others = new Map<string, number>()
    for (const path of this.unreadPast) others.set(parentPath(path), (others.get(parentPath(path)) ?? 0) + 1)
    for (const path of withAncestors(paths)) others.delete(path)
    const largestFirst = [...others].sort(([, left], [, right]) => right - left).map(([directory]) => directory)
    const query = { path: top, isDeep: true, at: { zxid: this.source.zxid }, pruned: prunedPaths(scope, largestFirst) }
    const tree = await loadPastTree(this.source.location, query, withoutHistoryWarnings(environment))
    for (const path of paths) {
      if (tree.node(path) === null) throw truncatedResponseError(path)
      for (const [each, node] of walkPastSubtree(tree, path, scope.exceptions)) this.past.set(each, node)
    }
  }
}
