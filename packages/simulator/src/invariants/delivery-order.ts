// Checks the order in which one of our clients hands results, rejections, watch events and changes of state to its program, and the
// order in which its calls take effect. All calls concern one node, which only this client writes.

import { isZooKeeperError, type Stat, type StateChange, type WatchEvent } from '@tskeeper/client'
import { hexText } from '@tskeeper/protocol/basics'
import { Violation } from './violation.ts'

export interface OrderedClientCall {
  /** The position in the order of the calls. A `set` writes this number. */
  readonly number: number
  readonly kind: 'get' | 'set' | 'setAcl'
  /** True if the call waits for a read fence or a write guard. If that check fails, the call may be rejected out of order. */
  readonly isChecked: boolean
  /** The number of connection state changes before the call; -1 without a connection. */
  readonly period: number
}

interface Result {
  readonly stat: Stat
  /** For a `get`: the call number of the `set` that wrote the returned data. */
  readonly writer?: number
  /** The ACL that a `setAcl` has stored. */
  readonly acl?: string
}

export class DeliveryOrderChecker {
  private readonly who: string
  private readonly areWritesRetried: boolean
  private readonly onViolation: (error: unknown) => void
  private callCount = 0
  private readonly unsettled = new Set<OrderedClientCall>()
  /** The writes whose errors have said that they were not applied. */
  private readonly unapplied = new Set<number>()
  /** For each one-shot watch that has not fired, the mzxid that its read has shown; null before that. */
  private readonly watches = new Map<OrderedClientCall, bigint | null>()
  /** The position of each `addAuth` in the order of the calls, and that of the last `removeWatches`. */
  private readonly users = new Map<string, number>()
  private lastRemoval = 0
  private state = 'connecting'
  private period = 0
  /** The mzxid of the last result, and the zxid of the last event on this connection. */
  private resultZxid = 0n
  private eventZxid = 0n

  constructor(who: string, areWritesRetried: boolean, onViolation: (error: unknown) => void) {
    this.who = who
    this.areWritesRetried = areWritesRetried
    this.onViolation = onViolation
  }

  begin(kind: OrderedClientCall['kind'], isChecked: boolean): OrderedClientCall {
    const period = this.state === 'connected' ? this.period : -1
    const call = { number: ++this.callCount, kind, isChecked, period }
    this.unsettled.add(call)
    return call
  }

  removingWatches(): void {
    this.lastRemoval = ++this.callCount
  }

  addingUser(user: string): void {
    this.users.set(user, ++this.callCount)
  }

  /** Returns the callback for the one-shot watch of a read. */
  watchOf(call: OrderedClientCall): (event: WatchEvent) => void {
    this.watches.set(call, null)
    return (event) => {
      if (this.unsettled.has(call)) this.fail(`gets an event of the watch of ${nameOf(call)} before its result`)
      if (!this.watches.delete(call)) this.fail(`gets a second event of the watch of ${nameOf(call)}`)
      if (event.type === 'data-watch-removed' && this.lastRemoval < call.number)
        this.fail(`loses the watch of ${nameOf(call)} to an earlier removeWatches`)
      this.notified(event)
    }
  }

  notified({ type, zxid }: WatchEvent): void {
    if (type === 'changed' && zxid !== null && zxid > this.eventZxid) this.eventZxid = zxid
  }

  stateChanged({ state, previous }: StateChange): void {
    if (previous !== this.state) this.fail(`learns that ${state} follows ${previous}, but its last state was ${this.state}`)
    this.state = state
    this.period++
    // Forget the last event's zxid, because the next server may not have applied that change yet.
    this.eventZxid = 0n
  }

  succeeded(call: OrderedClientCall, { stat: { mzxid }, writer = 0, acl }: Result): void {
    const name = nameOf(call)
    this.settle(call, (earlier) => (earlier.kind === 'get') === (call.kind === 'get'))
    if (this.state !== 'connected') this.fail(`gets the result of ${name} while it is ${this.state}`)
    if (mzxid < this.resultZxid) this.fail(`gets ${hexText(mzxid)} from ${name} after a result with ${hexText(this.resultZxid)}`)
    this.resultZxid = mzxid
    if (writer > call.number) this.fail(`reads the data of the later set ${writer} with ${name}`)
    if (this.unapplied.has(writer)) this.fail(`reads the data of set ${writer}, whose error said that it was not applied`)
    for (const [read, seen] of this.watches)
      if (seen !== null && mzxid > seen) this.fail(`gets ${hexText(mzxid)} from ${name} before the event for ${nameOf(read)}`)
    if (this.watches.has(call)) this.watches.set(call, mzxid)
    if (acl !== undefined) this.checkUsers(call, acl)
  }

  /** Checks that a result is not older than the last watch event when it is used. A cache would stay stale until the next event. */
  used(call: OrderedClientCall, { mzxid }: Stat): void {
    if (mzxid < this.eventZxid && (call.kind === 'get' || !this.mayBeRepeated(call)))
      this.fail(`gets ${hexText(mzxid)} from ${nameOf(call)} after the event of ${hexText(this.eventZxid)}`)
  }

  failed(call: OrderedClientCall, error: unknown): void {
    if (!isZooKeeperError(error)) return this.onViolation(error)
    if (call.kind === 'set' && !error.mayHaveBeenApplied) this.unapplied.add(call.number)
    if (error.code === 'CONNECTION_LOSS' && this.state === 'connected' && !this.areWritesRetried)
      this.fail(`learns from ${nameOf(call)} that the connection is lost, before the change of state`)
    if (call.isChecked || error.code === 'TIMEOUT' || error.code === 'ABORTED') this.unsettled.delete(call)
    else this.settle(call, () => false)
  }

  closed(): void {
    for (const call of this.unsettled) this.fail(`is closed before ${nameOf(call)} has settled`)
  }

  /** Checks that no earlier call is still pending. If `retryWrites` moved `call` to another connection, only `isOrdered` calls count. */
  private settle(call: OrderedClientCall, isOrdered: (earlier: OrderedClientCall) => boolean): void {
    this.unsettled.delete(call)
    for (const other of this.unsettled) {
      if (other.number < call.number && (!this.mayBeRepeated(call) || isOrdered(other)))
        this.fail(`gets the outcome of ${nameOf(call)} before that of ${nameOf(other)}`)
    }
  }

  /** Checks that a write ran with the identities of all earlier `addAuth` calls, and of no later one. */
  private checkUsers(call: OrderedClientCall, acl: string): void {
    for (const [user, number] of this.users) {
      const isIncluded = acl.includes(`digest:${user}:`)
      if (isIncluded !== number < call.number)
        this.fail(`has made ${nameOf(call)} ${isIncluded ? 'with' : 'without'} the user of addAuth ${number}`)
    }
  }

  private mayBeRepeated(call: OrderedClientCall): boolean {
    return this.areWritesRetried && call.period !== this.period
  }

  private fail(what: string): void {
    this.onViolation(new Violation('clients keep the order', `${this.who} ${what}`))
  }
}

function nameOf({ kind, number }: OrderedClientCall): string {
  return `${kind} ${number}`
}
