// The operations of the mixed workload: containers and TTL nodes, a queue, an election, a notice board, settings with locks below them, and
// read-only reads.

import { type CreateOptions, isZooKeeperError, ZooKeeper } from '@tskeeper/client'
import type { Lease } from '@tskeeper/recipes'
import type { SessionView } from '../invariants/client-guarantees.ts'
import { QUEUE_PATH } from '../invariants/queue-monitor.ts'
import type { Operation } from '../scenario/scenario.ts'
import { machineClientRuntime } from '../world/machine-client-runtime.ts'
import type { WorkloadClientDeps } from './client-deps.ts'
import { RecipeFactory } from './recipe-factory.ts'

const LEADER_PATH = '/leader'
const BOARD_PATH = '/board'
/** The time after which a reader that finds no server gives up. */
const READER_DEADLINE_MS = 3000

/** The checked operations that the client provides to `MixedWorkload`. */
export interface MixedWorkloadHost {
  newValue(): string
  /** Creates a node, checks the answer and returns its path. */
  createNode(path: string, data: string, options: CreateOptions): Promise<string>
  setNode(path: string): Promise<string>
  deleteNode(path: string): Promise<void>
  getNode(path: string): Promise<string>
}

/** The client's session in which an operation runs. */
export interface MixedWorkloadSession {
  readonly zk: ZooKeeper
  readonly view: SessionView
  readonly deadlineMs: number
}

export class MixedWorkload {
  private readonly deps: WorkloadClientDeps
  private readonly host: MixedWorkloadHost
  private readonly recipes = new RecipeFactory()
  private nodeCount = 0
  /** The containers and TTL nodes that this client has created, the newest last, and their children. */
  private readonly reaped: string[] = []
  private readonly children: string[] = []

  constructor(deps: WorkloadClientDeps, host: MixedWorkloadHost) {
    this.deps = deps
    this.host = host
  }

  carryOut(session: MixedWorkloadSession, operation: Operation): Promise<string> {
    switch (operation.kind) {
      case 'put':
        return this.put(session)
      case 'take':
        return this.take(session, operation.workMs)
      case 'lead':
        return this.lead(session, operation.holdMs)
      case 'select':
        return this.select(session, operation.holdMs)
      case 'publish':
        return this.publish(session, `/setting-${operation.key}`)
      case 'lock-below':
        return this.lockBelow(session, `/setting-${operation.key}`)
      case 'post':
        return this.host.createNode(`${BOARD_PATH}/n-`, this.host.newValue(), this.recipes.notice())
      case 'clear-board':
        return this.clearBoard(session, operation.holdMs, operation.parent)
      case 'read-only-get':
        return this.readOnlyGet(`/r${operation.key}`)
      case 'make-reaped':
        return this.makeReaped(operation.ttlMs)
      default:
        return this.withReaped(operation)
    }
  }

  // --- nodes that the servers delete -------------------------------------------------------------

  private async makeReaped(ttlMs: number): Promise<string> {
    const data = this.host.newValue()
    const path = `/${ttlMs === 0 ? 'c' : 't'}-${data.slice(1)}`
    await this.host.createNode(path, data, ttlMs === 0 ? { mode: 'container' } : { mode: 'ttl', ttlMs })
    this.reaped.push(path)
    return path
  }

  private async withReaped({ kind }: Operation): Promise<string> {
    const path = this.reaped[Math.max(0, this.reaped.length - 1 - (this.nodeCount % 3))]
    if (path === undefined) return 'nothing'
    switch (kind) {
      case 'fill-reaped': {
        const child = `${path}/${this.nodeCount++}`
        await this.host.createNode(child, this.host.newValue(), {})
        this.children.push(child)
        return child
      }
      case 'empty-reaped': {
        const child = this.children.shift()
        if (child !== undefined) await this.host.deleteNode(child)
        return child ?? 'nothing'
      }
      case 'touch-reaped':
        return this.host.setNode(path)
      case 'replace-reaped':
        await this.host.deleteNode(path)
        await this.host.createNode(path, this.host.newValue(), {})
        return path
      default:
        return this.host.getNode(path)
    }
  }

  // --- recipes ------------------------------------------------------------------------------------

  private async put({ zk }: MixedWorkloadSession): Promise<string> {
    // The value is unique, like all others. So a lost answer can be checked later, even if a consumer has removed the entry
    // meanwhile.
    const path = await this.recipes.queue(zk, QUEUE_PATH).put(this.host.newValue())
    if (path === null) return 'an entry that is gone already'
    this.deps.queue.put(path)
    return path
  }

  private async take({ zk, view }: MixedWorkloadSession, workMs: number): Promise<string> {
    const { queue } = this.deps
    const entry = await this.recipes.queue(zk, QUEUE_PATH).poll()
    if (entry === null) return 'nothing'
    queue.taken(view.who, entry)
    await this.pause(workMs)
    // Sometimes the consumer does not do the work, and the entry returns to the queue.
    if (workMs % 5 === 0) {
      await entry.release()
      return `${entry.path} and puts it back`
    }
    queue.finish(entry)
    await entry.acknowledge()
    queue.finishedBy(entry)
    return entry.path
  }

  private async lead({ zk, view, deadlineMs }: MixedWorkloadSession, holdMs: number): Promise<string> {
    const latch = this.recipes.candidate(zk, LEADER_PATH, view.who)
    try {
      return await this.holdTerm(view, await latch.whenLeading({ deadlineMs }), holdMs)
    } finally {
      await latch.close()
    }
  }

  private async select({ zk, view, deadlineMs }: MixedWorkloadSession, holdMs: number): Promise<string> {
    const end = new AbortController()
    const deadline = this.deps.machine.after(deadlineMs, () => end.abort())
    let outcome = 'gives up'
    const lead = async (term: Lease): Promise<void> => {
      outcome = await this.holdTerm(view, term, holdMs)
    }
    await this.recipes
      .selector(zk, LEADER_PATH)
      .run(lead, { signal: end.signal, termsMax: 1 })
      .finally(() => deadline.cancel())
    return outcome
  }

  private async holdTerm({ who }: SessionView, term: Lease, holdMs: number): Promise<string> {
    const { locks } = this.deps
    locks.granted(who, LEADER_PATH, term)
    await this.pause(holdMs)
    return `token ${term.fencingToken.toString(16)}`
  }

  private async publish({ zk, deadlineMs }: MixedWorkloadSession, path: string): Promise<string> {
    // The checks report a unique value that is written twice.
    await this.recipes.publish(zk, path, this.host.newValue(), deadlineMs)
    this.deps.nodes.keep(path)
    return path
  }

  private async lockBelow({ zk, deadlineMs }: MixedWorkloadSession, parent: string): Promise<string> {
    const lease = await this.recipes.lock(zk, `${parent}/lock`).acquire({ deadlineMs })
    await lease.release()
    return parent
  }

  /** Deletes children of `BOARD_PATH` as soon as they appear, possibly before their creators have received the reply to the create. */
  private async clearBoard({ zk }: MixedWorkloadSession, holdMs: number, parent = 'kept'): Promise<string> {
    const end = new AbortController()
    this.deps.machine.after(holdMs, () => end.abort())
    let count = 0
    for await (const { value } of zk.observeChildren(BOARD_PATH, { signal: end.signal })) {
      const names = value?.children ?? []
      count += names.length
      if (parent === 'kept') for (const name of names) await zk.delete(`${BOARD_PATH}/${name}`, { missingOk: true })
      else if (names.length > 0) await removeBoard(zk, names, parent === 'replaced')
    }
    return `of ${count} notices`
  }

  private pause(delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      this.deps.machine.after(delayMs, resolve)
    })
  }

  // --- reads without a quorum ---------------------------------------------------------------------

  /** Uses a new local session, because creating a global one needs a quorum. */
  private async readOnlyGet(path: string): Promise<string> {
    const { machine, network, connectString, sessionTimeoutMs, history } = this.deps
    const runtime = machineClientRuntime(machine, network)
    const reader = new ZooKeeper(connectString, { runtime, retryWrites: false, sessionTimeoutMs, readOnly: true })
    try {
      await reader.connect({ deadlineMs: READER_DEADLINE_MS })
      const { data, stat } = await reader.get(path, { deadlineMs: READER_DEADLINE_MS })
      const isReadOnly = reader.state === 'connected-read-only'
      const seen = { mzxid: Number(stat.mzxid), data: Buffer.from(data).toString('latin1') }
      history.shown(path, seen)
      if (isReadOnly) this.readsWithoutQuorum++
      return `${path} ${seen.data}${isReadOnly ? ' without a quorum' : ''}`
    } catch (error) {
      if (isZooKeeperError(error, 'NO_NODE')) return `${path} is not there`
      throw error
    } finally {
      reader.close({ deadlineMs: READER_DEADLINE_MS }).catch(() => {})
    }
  }

  /** The number of reads that a server without a quorum answered. */
  readsWithoutQuorum = 0
}

async function removeBoard(zk: ZooKeeper, names: readonly string[], isReplaced: boolean): Promise<void> {
  const removal = zk.transaction()
  for (const name of names) removal.delete(`${BOARD_PATH}/${name}`)
  removal.delete(BOARD_PATH)
  if (isReplaced) removal.create(BOARD_PATH)
  await removal.commit().catch((error: unknown) => {
    // The delete is retried after the next listing of the children.
    if (!isZooKeeperError(error)) throw error
  })
}
