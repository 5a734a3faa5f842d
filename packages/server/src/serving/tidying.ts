import { type Database, NODES_PER_CHANGE } from '@tskeeper/core'
import type { TreeSharing } from '../requests/client-service.ts'
import type { Timers } from '../runtime/runtime.ts'

/**
 * Clears away what clients have left behind, some of it in each turn of the event loop: a client may have had a million watches and ephemeral nodes,
 * and the others must not wait for it.
 */
export class Tidying {
  private readonly database: Database
  private readonly timers: Timers
  /** They read the tree. */
  private readonly threads: TreeSharing | null
  private isScheduled = false
  private readonly step = (): void => {
    this.isScheduled = false
    this.threads?.beginChange()
    this.database.tidy(Math.ceil(this.database.tree.sliceNodes() / NODES_PER_CHANGE))
    this.threads?.endChange()
    this.wake()
  }

  constructor(database: Database, timers: Timers, threads: TreeSharing | null) {
    this.database = database
    this.timers = timers
    this.threads = threads
  }

  /** Something may have been left behind. */
  wake(): void {
    if (this.isScheduled || !this.database.isUntidy) return
    this.isScheduled = true
    this.timers.soon(this.step)
  }
}
