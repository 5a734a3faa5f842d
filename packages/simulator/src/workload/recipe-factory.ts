// Creates the recipes for all clients in one place, so that bugs can be planted here.

import type { CreateOptions, ZooKeeper } from '@tskeeper/client'
import {
  type Acquirable,
  Configuration,
  FifoQueue,
  LeaderLatch,
  LeaderSelector,
  type Lease,
  Lock,
  ReadWriteLock,
  type TakenEntry,
  textCodec,
} from '@tskeeper/recipes'

/** The operations of a queue that the clients use. */
export interface WorkQueue {
  put(data: string): Promise<string | null>
  poll(): Promise<TakenEntry | null>
}

export class RecipeFactory {
  /** Returns a lock or a write lock, depending on the session. The two kinds must exclude each other. */
  lock(zk: ZooKeeper, path: string): Acquirable {
    return zk.sessionId % 2n === 0n ? new Lock(zk, path) : new ReadWriteLock(zk, path).write
  }

  downgrade(zk: ZooKeeper, path: string, writing: Lease, deadlineMs: number): Promise<Lease> {
    return new ReadWriteLock(zk, path).downgrade(writing, { deadlineMs })
  }

  queue(zk: ZooKeeper, path: string): WorkQueue {
    return new FifoQueue(zk, path)
  }

  /** The options for creating a notice: a node that other clients delete as soon as they see it. */
  notice(): CreateOptions {
    return { mode: 'persistent-sequential', protected: true, withParents: true }
  }

  candidate(zk: ZooKeeper, path: string, id: string): LeaderLatch {
    return new LeaderLatch(zk, path, { id })
  }

  selector(zk: ZooKeeper, path: string): Pick<LeaderSelector, 'run'> {
    return new LeaderSelector(zk, path)
  }

  async publish(zk: ZooKeeper, path: string, value: string, deadlineMs: number): Promise<void> {
    await new Configuration(zk, path, textCodec).publish(value, { deadlineMs })
  }
}
