// Reads what became of jobs and counters after the target moment. The two trees cannot tell: a finished job is as absent as a
// deleted one, a drained queue as absent as a deleted one, and a counter without connected writers looks like any number.

import { hasJobName, isEntryPath } from '@tskeeper/history/answer-filter'
import type { Change } from '@tskeeper/history/node-change'
import { isSameNodeData } from '@tskeeper/history/tree-difference'
import { baseName, counterOfChildName, parentPath } from '@tskeeper/protocol'
import { CLAIMS_DIRECTORY, ENTRIES_DIRECTORY } from '@tskeeper/protocol/layouts'
import { CommandError } from '../command/command-error.ts'
import { queryHistory } from '../history/query-history.ts'
import { claimOf, type JobNode, jobNodeAt, type RevertedTrees, stateNumberOf, WRITER_MARKER } from './recipe-nodes.ts'
import { prunedPaths, type RevertRequest, type RevertSource, withoutHistoryWarnings } from './revert-source.ts'

export class RecipeHistory {
  /** How each job's last node was removed, by the job's identity. A job is missing if the history does not tell. */
  readonly endings: Map<string, 'finished' | 'deleted'> = new Map()
  /** The jobs that got a node, by their identities. */
  readonly created: Map<string, JobNode> = new Map()
  /** The past nodes that the servers removed because they were empty. */
  readonly drained: Set<string> = new Set()
  /** When and by which session each node was last deleted. Deletions by the servers do not count. */
  readonly deletions: Map<string, Pick<Change, 'zxid' | 'sessionId'>> = new Map()
  /** The zxid at which each past node was last created again with its past data, as by an earlier revert. */
  readonly returns: Map<string, number> = new Map()
  /** The nodes below which an `AtomicCounter` or an `AtomicValue` has put its marker. */
  readonly marked: Set<string> = new Set()
  /** The data with the highest value or time that each counter or record has had. */
  readonly highest: Map<string, { readonly number: bigint; readonly data: Uint8Array | null }> = new Map()
  /** The nodes with a job's name that may differ between the two trees, although both have them, or that may be no jobs. */
  readonly changedJobs: Set<string> = new Set()
  /** Whether the endings depend on the data of `changedJobs`, or on whether they are jobs. */
  needsJobs = false
  /** False if changes may be missing. */
  isComplete = true
  private readonly trees: RevertedTrees

  constructor(trees: RevertedTrees) {
    this.trees = trees
  }

  async read(
    { location, zxid, isBehind, successor }: RevertSource,
    { path, scope, environment }: RevertRequest,
    hasPayloads: boolean,
  ): Promise<void> {
    this.isComplete = !isBehind && successor === null
    const filter = { pruned: prunedPaths(scope), jobs: hasPayloads ? undefined : 'names' } as const
    const query = { ask: 'changes', path, isRecursive: true, since: { zxid }, until: null, countMax: null, ...filter } as const
    let transaction: Change[] = []
    try {
      for await (const item of queryHistory(location, query, withoutHistoryWarnings(environment))) {
        if ((item.item === 'gap' && item.gap.beforeZxid > zxid) || item.item === 'unknown-acls') this.isComplete = false
        if (item.item !== 'change' || item.change.zxid <= zxid) continue
        if (item.change.zxid !== transaction[0]?.zxid) {
          this.add(transaction)
          transaction = []
        }
        transaction.push(item.change)
      }
      this.add(transaction)
    } catch (error) {
      // A corrupt later log must not prevent a revert. `requiredSequenceCounters` reads the same logs, and warns.
      if (!(error instanceof CommandError)) throw error
      this.isComplete = false
    }
  }

  /** Transactions arrive newest first. */
  add(changes: readonly Change[]): void {
    const deleted = new Set(changes.filter(({ deed }) => deed.type === 'deleted').map(({ path }) => path))
    const made = new Set(changes.filter(({ deed }) => deed.type === 'created').map(({ path }) => path))
    // A worker deletes a job together with its claim. So does a recursive delete, but that also takes their directories.
    const isRecursive = [...deleted].some((path) => [CLAIMS_DIRECTORY, ENTRIES_DIRECTORY].includes(baseName(path)))
    // `changeAllFailedJobs` claims all jobs at once, by creating and deleting the claims' directory.
    const claimedAtOnce = made.intersection(deleted)
    // `queue --empty` raises the directory's counter instead.
    for (const path of deleted) if (counterOfChildName(baseName(path)) > 0) claimedAtOnce.add(parentPath(path))
    const isFinished = (claim: string): boolean => (deleted.has(claim) && !isRecursive) || claimedAtOnce.has(parentPath(claim))
    for (const change of changes) {
      const { path, deed, zxid, sessionId } = change
      if (WRITER_MARKER.test(baseName(path))) this.marked.add(parentPath(path))
      this.noteChangedJob(change)
      if ('data' in deed) this.raise(path, deed.data)
      const job = jobNodeAt(path, this.trees)
      const past = this.trees.past.get(path)
      if (deed.type === 'created' && past !== undefined) {
        if (isSameNodeData(past.data, deed.data)) this.returns.getOrInsert(path, zxid)
        // A queue that was created again can give a name twice. What became of the later job says nothing about the earlier one.
        else if (job !== null) this.endings.delete(job.identity)
      }
      if (job !== null && deed.type === 'created') this.created.set(job.identity, job)
      if (deed.type !== 'deleted') continue
      if (deed.by === 'servers' && past !== undefined) this.drained.add(path)
      else this.drained.delete(path)
      if (deed.by !== 'servers' && deed.by !== 'session' && !this.deletions.has(path))
        this.deletions.set(path, { zxid, sessionId })
      if (job === null || this.endings.has(job.identity) || !this.trees.includes(claimOf(path))) continue
      this.endings.set(job.identity, isFinished(claimOf(path)) ? 'finished' : 'deleted')
    }
  }

  private noteChangedJob({ path, deed }: Change): void {
    const parent = parentPath(path)
    const isOld = this.trees.past.has(path)
    if (deed.type === 'deleted') return
    if (isOld && hasJobName(path)) {
      this.changedJobs.add(path)
      this.needsJobs ||= deed.type === 'created'
    } else if (hasJobName(parent) && !isEntryPath(parent) && !this.trees.past.get(parent)?.stat.numChildren) {
      this.changedJobs.add(parent)
      this.needsJobs = true
    } else if (deed.type === 'acl-set' && isEntryPath(parent)) this.changedJobs.add(parent)
  }

  private raise(path: string, data: Uint8Array | null): void {
    const number = stateNumberOf('counter', data) ?? stateNumberOf('schedule', data)
    if (number !== null && number >= (this.highest.get(path)?.number ?? number)) this.highest.set(path, { number, data })
  }
}
