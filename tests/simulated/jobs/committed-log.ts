import { readTransaction, type Transaction } from '../../../packages/simulator/src/invariants/transaction.ts'
import { stateObserver } from '../../../packages/simulator/src/probe/state-observer.ts'
import type { JobCluster } from './job-cluster.ts'

/** Collects the transactions that the servers apply. A restarted server also applies some that are truncated later. */
export class CommittedLog {
  private readonly byZxid = new Map<number, Transaction>()
  private readonly predecessors = new Map<number, number>()
  private readonly lastOfDatabase = new WeakMap<object, number>()

  private readonly observer: typeof stateObserver = {
    ...stateObserver,
    applied: (database, previousZxid, bytes, view, start, end) => {
      const zxid = database.appliedZxid
      if (!this.byZxid.has(zxid)) this.byZxid.set(zxid, readTransaction({ zxid, bytes, view, start, end }, 0, ''))
      // At the start of an epoch, `previousZxid` belongs to no transaction.
      const previous = this.byZxid.has(previousZxid) ? previousZxid : this.lastOfDatabase.get(database)
      if (previous !== undefined) this.predecessors.set(zxid, previous)
      this.lastOfDatabase.set(database, zxid)
    },
  }

  /** The servers must not have started yet. */
  constructor({ nodes }: JobCluster) {
    for (const node of nodes) Reflect.set(node, 'runtimeExtras', { stateObserver: this.observer })
  }

  /** The history that leads to the last transaction. */
  transactions(): Transaction[] {
    const history: Transaction[] = []
    for (let zxid: number | undefined = Math.max(...this.byZxid.keys()); zxid !== undefined; zxid = this.predecessors.get(zxid))
      history.push(this.byZxid.get(zxid) as Transaction)
    return history.reverse()
  }
}
