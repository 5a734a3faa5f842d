// Reads what became of jobs and counters after the target moment. The two trees cannot tell: a finished job is as absent as a
// deleted one, a drained queue as absent as a deleted one, and a counter without connected writers looks like any number.

import type { Change } from '@tskeeper/history/node-change'
import { isSameNodeData } from '@tskeeper/history/tree-difference'
import { baseName, parentPath } from '@tskeeper/protocol'
import { CLAIMS_DIRECTORY, ENTRIES_DIRECTORY } from '@tskeeper/protocol/layouts'
import { CommandError } from '../command/command-error.ts'
import { queryHistory } from '../history/query-history.ts'
import { claimOf, jobNodeAt, type RevertedTrees, stateNumberOf, WRITER_MARKER } from './recipe-nodes.ts'
import { type RevertRequest, type RevertSource, withoutHistoryWarnings } from './revert-source.ts'

export class RecipeHistory {
  /** How each job's last node was removed, by the job's identity. A job is missing if the history does not tell. */
  readonly endings: Map<string, 'finished' | 'deleted'> = new Map()
  /** The past nodes that the servers removed because they were empty. */
  readonly drained: Set<string> = new Set()
  /** The zxid at which a client last deleted each node. */
  readonly deletions: Map<string, number> = new Map()
  /** The nodes below which an `AtomicCounter` or an `AtomicValue` has put its marker. */
  readonly marked: Set<string> = new Set()
  /** The data with the highest value or time that each counter or record has had. */
  readonly highest: Map<string, { readonly number: bigint; readonly data: Uint8Array | null }> = new Map()
  private readonly trees: RevertedTrees

  constructor(trees: RevertedTrees) {
    this.trees = trees
  }

  async read({ location, zxid }: RevertSource, { path, environment }: RevertRequest): Promise<void> {
    const query = { ask: 'changes', path, isRecursive: true, since: { zxid }, until: null, countMax: null } as const
    let transaction: Change[] = []
    try {
      for await (const item of queryHistory(location, query, withoutHistoryWarnings(environment))) {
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
    }
  }

  /** Transactions arrive newest first. */
  private add(changes: readonly Change[]): void {
    const deleted = new Set(changes.filter(({ deed }) => deed.type === 'deleted').map(({ path }) => path))
    // A worker deletes a job together with its claim. So does a recursive delete, but that also takes their directories.
    const isRecursive = [...deleted].some((path) => [CLAIMS_DIRECTORY, ENTRIES_DIRECTORY].includes(baseName(path)))
    for (const { path, deed, zxid } of changes) {
      if (WRITER_MARKER.test(baseName(path))) this.marked.add(parentPath(path))
      if ('data' in deed) this.raise(path, deed.data)
      const [job, past] = [jobNodeAt(path, this.trees), this.trees.past.get(path)]
      // A queue that was created again can give a name twice. What became of the later job says nothing about the earlier one.
      if (job !== null && deed.type === 'created' && past !== undefined && !isSameNodeData(past.data, deed.data))
        this.endings.delete(job.identity)
      if (deed.type !== 'deleted') continue
      if (deed.by === 'servers' && past !== undefined) this.drained.add(path)
      else this.drained.delete(path)
      if (deed.by !== 'servers' && deed.by !== 'session' && !this.deletions.has(path)) this.deletions.set(path, zxid)
      if (job === null || this.endings.has(job.identity)) continue
      if (job.entry !== null && this.trees.includes(claimOf(path)))
        this.endings.set(job.identity, deleted.has(claimOf(path)) && !isRecursive ? 'finished' : 'deleted')
      else if (job.entry === null && deleted.has(job.queue)) this.endings.set(job.identity, 'deleted')
    }
  }

  private raise(path: string, data: Uint8Array | null): void {
    const number = stateNumberOf('counter', data) ?? stateNumberOf('schedule', data)
    if (number !== null && number >= (this.highest.get(path)?.number ?? number)) this.highest.set(path, { number, data })
  }
}
