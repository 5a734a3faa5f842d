// A program that makes many calls on one node at once, and tells `DeliveryOrderChecker` of each result, watch event and change of state at
// the moment at which the client delivers it. No other client writes that node.

import { isZooKeeperError, type OperationOptions, type Stat, ZooKeeper } from '@tskeeper/client'
import { hooksOf } from '@tskeeper/client/internal/recipe-hooks'
import { SeededRandom } from '@tskeeper/core'
import { DeliveryOrderChecker, type OrderedClientCall } from '../invariants/delivery-order.ts'
import { machineClientRuntime } from '../world/machine-client-runtime.ts'
import type { WorkloadClientDeps } from './client-deps.ts'

const DEADLINE_MS = 20_000
/** The number of nested async functions that an application may have between a call and its use of the result. */
const PROGRAM_DEPTH = 10
const USERS_MAX = 6
/** An ACL with an `auth` entry, which the leader replaces with the authenticated users of the request. */
const USERS_ACL = [
  { perms: 31, scheme: 'world', id: 'anyone' },
  { perms: 1, scheme: 'auth', id: '' },
]

export class PipelineWorkload {
  isClosed = false
  private readonly deps: WorkloadClientDeps
  private readonly path: string
  private readonly zk: ZooKeeper
  private readonly order: DeliveryOrderChecker
  private userCount = 0

  constructor(deps: WorkloadClientDeps, name: string, retryWrites: boolean) {
    this.deps = deps
    this.path = `/pipeline-${name}`
    this.order = new DeliveryOrderChecker(`the pipeline ${name}`, retryWrites, deps.onViolation)
    this.zk = new ZooKeeper(deps.connectString, {
      runtime: machineClientRuntime(deps.machine, deps.network),
      sessionTimeoutMs: deps.sessionTimeoutMs,
      requestTimeoutMs: DEADLINE_MS,
      renewSession: true,
      retryWrites,
    })
    this.zk.on('state', (change) => this.order.stateChanged(change))
    this.zk.addWatch(this.path, 'persistent', (event) => this.order.notified(event)).catch(() => {})
  }

  /** Makes a series of calls without waiting for any. `choice` is their seed. */
  async send(choice: number): Promise<string> {
    const { zk, order, path } = this
    const random = new SeededRandom(choice)
    const calls: Promise<unknown>[] = this.deps.nodes.exists(path) ? [] : [zk.create(path)]
    for (let left = 3 + random.below(10); left > 0; left--) calls.push(this.call(random))
    this.isClosed = random.below(15) === 0
    // If the connection breaks during `close`, that call resolves a few microtasks before writes pending under `retryWrites` reject.
    if (this.isClosed)
      calls.push(
        zk
          .close({ deadlineMs: DEADLINE_MS })
          .then(passProgram)
          .then(() => order.closed()),
      )
    const failures = (await Promise.allSettled(calls)).flatMap((one) => (one.status === 'rejected' ? [one.reason] : []))
    for (const error of failures) if (!isZooKeeperError(error)) throw error
    return `of ${calls.length} calls, of which ${failures.length} failed`
  }

  private call(random: SeededRandom): Promise<unknown> {
    const { zk, order, path } = this
    const dice = random.below(100)
    if (dice < 5) {
      order.removingWatches()
      return zk.removeWatches(path, 'data')
    }
    if (dice < 12 && this.userCount < USERS_MAX) {
      const user = `user${this.userCount++}`
      order.addingUser(user)
      return zk.addAuth('digest', `${user}:secret`)
    }
    const limits = this.limits(random)
    if (dice < 58) {
      const isGuarded = random.below(4) === 0
      const guard = isGuarded && hooksOf(zk).guard({ path, isTrusted: false, refusal: () => null })
      const options = { ...limits, ...guard }
      const call = order.begin(dice < 22 ? 'setAcl' : 'set', isGuarded)
      if (call.kind === 'set') return this.follow(call, zk.set(path, String(call.number), options), (stat) => ({ stat }))
      return this.follow(call, zk.setAcl(path, USERS_ACL, options), (stat) => ({ stat, acl: this.aclOf(stat) }))
    }
    const linearizable = random.below(5) === 0
    const call = order.begin('get', linearizable)
    const reading = zk.get(path, { ...limits, linearizable, ...(dice < 80 && { watch: order.watchOf(call) }) })
    return this.follow(call, reading, (value) => ({ stat: value.stat, writer: Number(value.text()) }))
  }

  /** Gives a few calls a short deadline or an abort signal, so that they are cancelled at a random stage. */
  private limits(random: SeededRandom): OperationOptions {
    const dice = random.below(25)
    const delayMs = random.next() * random.pick([2, 50])
    if (dice > 1) return {}
    if (dice === 0) return { deadlineMs: Math.ceil(delayMs) }
    const controller = new AbortController()
    this.deps.machine.after(delayMs, () => controller.abort())
    return { signal: controller.signal }
  }

  private async follow<T>(
    call: OrderedClientCall,
    promise: Promise<T>,
    shown: (result: T) => Parameters<DeliveryOrderChecker['succeeded']>[1],
  ): Promise<void> {
    promise.then(
      (result) => this.order.succeeded(call, shown(result)),
      (error: unknown) => this.order.failed(call, error),
    )
    const { stat } = shown(await promise)
    await passProgram()
    this.order.used(call, stat)
  }

  private aclOf({ aversion }: Stat): string {
    const states = this.deps.nodes.model.between(this.path, 0, Number.POSITIVE_INFINITY)
    return states.find((node) => node?.stat.aversion === aversion)?.acl ?? ''
  }
}

async function passProgram(): Promise<void> {
  for (let depth = 0; depth < PROGRAM_DEPTH; depth++) await Promise.resolve()
}
