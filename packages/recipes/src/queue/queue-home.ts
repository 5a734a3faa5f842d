// Where a client keeps what it knows about queues.
//
// A program may construct a queue object for each call, and may reach one queue through several views from `zk.at()`. So whatever those
// objects must share is kept with the client that owns the session:
//
//   ClientState     one for each client
//     QueueState    one for each queue that the client is using, by its path on the server
//
// A `QueueHome` is a queue object's way to both.

import type { ZooKeeper } from '@tskeeper/client'
import { TimeUuids } from '@tskeeper/protocol/basics'
import { rootClientOf } from '../nodes/directory.ts'
import { BacklogState } from './fallback/backlog-cache.ts'
import { WaitingCalls } from './leader/member-wait-queue.ts'
import { QueuePaths } from './queue-paths.ts'
import type { SettingWatch } from './queue-setting.ts'
import { ServerSupport } from './server-support.ts'
import { RiskyJobs } from './take/crash-isolation.ts'
import { CreationWatch } from './take/creation-watch.ts'

/** A client keeps the states of at least this many queues, also while it does not use them. */
const QUEUES_KEPT = 64

const stateOfClient = new WeakMap<ZooKeeper, ClientState>()

export class QueueHome {
  readonly zk: ZooKeeper
  readonly paths: QueuePaths
  readonly client: ClientState
  readonly serverPath: string

  constructor(zk: ZooKeeper, path: string) {
    this.zk = zk
    this.paths = new QueuePaths(path)
    this.client = ClientState.of(zk)
    this.serverPath = zk.chroot + path
  }

  /** Do not keep the result across an `await`, unless you have put something into it: an unused state may be replaced. */
  get shared(): QueueState {
    return this.client.queueAt(this.serverPath)
  }

  /** The home of the dead-letter queue. */
  get failed(): QueueHome {
    return new QueueHome(this.zk, this.paths.failed.queue)
  }
}

export class ClientState {
  readonly support: ServerSupport
  /** The ids of the client's jobs. Jobs go by them once their directory's sequence numbers are used up. */
  readonly jobIds: TimeUuids
  readonly riskyJobs: RiskyJobs = new RiskyJobs()
  /** The attempts that the servers have refused to count, by the job's czxid and path. The least recently claimed comes first. */
  readonly attemptCounts: Map<string, number> = new Map()
  /** The last acknowledgement whose keys the client looks up itself. Such transactions fail each other, so it makes one at a time. */
  keyedAcknowledgement: Promise<unknown> | null = null
  readonly #queues = new Map<string, QueueState>()
  /** With this many queues, the unused ones are forgotten. */
  #sweepSize = QUEUES_KEPT

  private constructor(root: ZooKeeper) {
    this.support = new ServerSupport(root)
    this.jobIds = new TimeUuids(root.runtime.random)
  }

  static of(zk: ZooKeeper): ClientState {
    return stateOfClient.getOrInsertComputed(rootClientOf(zk), (root) => new ClientState(root))
  }

  queueAt(serverPath: string): QueueState {
    const known = this.#queues.get(serverPath)
    if (known !== undefined) return known
    if (this.#queues.size >= this.#sweepSize) this.#forgetUnused()
    const state = new QueueState()
    this.#queues.set(serverPath, state)
    return state
  }

  #forgetUnused(): void {
    for (const [path, state] of this.#queues) if (state.isUnused) this.#queues.delete(path)
    // Doubling keeps the cost for each new queue constant.
    this.#sweepSize = Math.max(QUEUES_KEPT, 2 * this.#queues.size)
  }
}

export class QueueState {
  /** The calls that wait for a producer to create the directory of jobs. */
  readonly creationWatch: CreationWatch = new CreationWatch()
  /** The creations of the directory of claims that are in progress, by their ACLs. */
  readonly creations: Map<string, Promise<unknown>> = new Map()
  /** The calls that wait at the member. It has one wait queue for delay queues, and one for the other kinds. */
  readonly waitingByTime: WaitingCalls = new WaitingCalls()
  readonly waitingByPriority: WaitingCalls = new WaitingCalls()

  /** The fallback's listings. */
  readonly backlog: BacklogState = new BacklogState()
  /** The watched pauses and limits, by the names of their nodes. */
  readonly settings: Map<string, SettingWatch<unknown>> = new Map()
  /** How many jobs the calls that claim by name want together, and the jobs that they are claiming. They leave each other's alone. */
  wantedCount = 0
  readonly claiming: Map<string, Promise<unknown>> = new Map()
  /** The jobs that are being claimed without a mark. Only its session identifies such a claim, so there is one at a time for a job. */
  readonly unmarkedClaims: Set<string> = new Set()

  /** The attached puts into this queue that the servers have not answered yet. */
  attachedPutCount = 0
  /** Until when attached puts assume that the queue has no quota, on the monotonic clock. */
  unlimitedUntilMs = 0

  /** Whether a new state would do as well. */
  get isUnused(): boolean {
    const parts = [this.creationWatch, this.waitingByTime, this.waitingByPriority, this.backlog]
    const counts = [this.creations.size, this.settings.size, this.wantedCount, this.unmarkedClaims.size, this.attachedPutCount]
    return parts.every((part) => part.isUnused) && counts.every((count) => count === 0)
  }
}
