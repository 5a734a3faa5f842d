// Checks a queue: an entry disappears only after a consumer has finished its work, and no consumer gets an entry that another one
// works on.

import { parentPath } from '@tskeeper/protocol'
import type { TakenEntry } from '@tskeeper/recipes'
import type { NodeHistory } from './node-history.ts'
import { Violation } from './violation.ts'

export class QueueMonitor {
  private readonly nodes: NodeHistory
  /** The entries whose creation was acknowledged. */
  private readonly entries = new Set<string>()
  private readonly takers = new Map<string, { readonly who: string; readonly entry: TakenEntry }>()
  private readonly tokens = new Map<string, bigint>()
  /** The entries whose consumers have asked for the deletion. */
  private readonly finishing = new Set<string>()
  private readonly finished = new Set<string>()

  constructor(nodes: NodeHistory) {
    this.nodes = nodes
    nodes.onDeleted = (path) => this.deleted(path)
  }

  put(path: string): void {
    this.entries.add(path)
  }

  taken(who: string, entry: TakenEntry): void {
    const { path, signal, fencingToken } = entry
    if (signal.aborted) return
    const taker = this.takers.get(path)
    if (taker !== undefined && !taker.entry.signal.aborted) {
      throw new Violation('entries have one taker', `${who} gets ${path} while ${taker.who} works on it`)
    }
    if (this.finished.has(path)) throw new Violation('entries have one taker', `${who} gets ${path}, which is already done`)
    const token = this.tokens.get(path) ?? 0n
    if (fencingToken <= token) {
      throw new Violation(
        'fencing tokens grow',
        `${who} gets ${path} with the token ${fencingToken}, which does not exceed ${token}`,
      )
    }
    this.tokens.set(path, fencingToken)
    this.takers.set(path, { who, entry })
  }

  /** The consumer is about to report the end of its work. */
  finish(entry: TakenEntry): void {
    this.finishing.add(entry.path)
  }

  /** Records that the consumer's delete of the entry was acknowledged. */
  finishedBy(entry: TakenEntry): void {
    this.finished.add(entry.path)
    if (this.takers.get(entry.path)?.entry === entry) this.takers.delete(entry.path)
  }

  private deleted(path: string): void {
    if (parentPath(path) !== `${QUEUE_PATH}/entries` || this.finishing.has(path)) return
    throw new Violation('no entry is lost', `${path} was deleted before a consumer finished it`)
  }

  /** Checks that each entry still exists or is done. */
  checkNothingLost(): void {
    for (const path of this.entries) {
      if (this.nodes.exists(path) || this.finishing.has(path)) continue
      throw new Violation('no entry is lost', `${path} was enqueued and is gone, but no consumer finished it`)
    }
  }
}

export const QUEUE_PATH = '/queue'
