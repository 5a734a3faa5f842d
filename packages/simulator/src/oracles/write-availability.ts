// The test oracle for availability. A client of each member writes twice a second, and only acknowledged writes count as service.

import { isZooKeeperError, ZooKeeper } from '@tskeeper/client'
import { epochOf } from '@tskeeper/protocol/basics'
import { Violation } from '../invariants/violation.ts'
import { Machine } from '../world/machine.ts'
import { machineClientRuntime } from '../world/machine-client-runtime.ts'
import { CLIENT_PORT, serverAddress } from '../world/server-node.ts'
import type { VirtualNetwork } from '../world/virtual-network.ts'
import { containsQuorum, type EnsembleConditions, type ServiceExpectation, serviceExpectationOf } from './service-expectation.ts'

const WRITE_INTERVAL_MS = 500
const CHECK_INTERVAL_MS = 100
const SESSION_TIMEOUT_MS = 10_000

export interface AcknowledgedWrite {
  readonly server: number
  readonly sentMs: number
  readonly path: string
  readonly data: string
  readonly zxid: number
}

export interface WriteAvailabilityReport {
  /** The virtual time spent under each verdict, that is, each kind of `ServiceExpectation`. */
  readonly verdictMs: Readonly<Record<ServiceExpectation['kind'], number>>
  readonly lastVerdict: ServiceExpectation['kind']
  /** The longest time without an acknowledged write, whether or not the ensemble was required to serve. */
  readonly longestGapMs: number
  /** The longest time without an acknowledged write during which the same quorums were required to serve. */
  readonly longestOutageMs: number
}

export interface WriteAvailabilityOracleDeps {
  readonly network: VirtualNetwork
  /** What messages call the ensemble, if it is not the main one. */
  readonly subject?: string
  readonly conditions: () => EnsembleConditions
  readonly onWritten: (write: AcknowledgedWrite) => void
  readonly recordEvent: (who: string, what: string) => void
}

export class WriteAvailabilityOracle {
  private readonly deps: WriteAvailabilityOracleDeps
  private writers: readonly Writer[] = []
  private readonly verdictMs = { serve: 0, refuse: 0, wait: 0 }
  private verdict: ServiceExpectation = { kind: 'wait' }
  /** The time at which the `ServiceExpectation` or its quorums last changed. */
  private changedMs = 0
  /** The last time at which each member could sync while no quorum could. */
  private readonly syncingUntilMs = new Map<number, number>()
  private checkedMs = 0
  /** The start of the run, and the time of each acknowledgement. */
  private readonly writeTimes = [0]
  private longestOutageMs = 0
  private epoch = 0
  private disturbedMs = 0
  /** The highest outage limit since the last write. It never drops, because a slow sync or message outlasts the fault that slowed it. */
  private limitMs = 0

  constructor(deps: WriteAvailabilityOracleDeps) {
    this.deps = deps
  }

  get report(): WriteAvailabilityReport {
    return {
      verdictMs: this.verdictMs,
      lastVerdict: this.verdict.kind,
      longestGapMs: this.longestGapMsAfter(0),
      longestOutageMs: this.longestOutageMs,
    }
  }

  /** The start of the current stable period: the same `ServiceExpectation`, no gap between successful writes, and no new epoch. */
  get steadySinceMs(): number {
    return Math.max(this.changedMs, this.disturbedMs)
  }

  /** The longest gap between acknowledged writes that ended after `fromMs` or is still open. */
  longestGapMsAfter(fromMs: number): number {
    const times = [...this.writeTimes, this.deps.network.world.nowMs]
    return Math.max(0, ...times.map((endMs, index) => (endMs > fromMs ? endMs - (times[index - 1] ?? 0) : 0)))
  }

  start(): void {
    const { network, conditions } = this.deps
    this.checkedMs = network.world.nowMs
    this.writers = conditions().members.map(({ id }) => new Writer(network, id, (write) => this.written(write)))
    this.poll()
  }

  stop(): void {
    for (const writer of this.writers) writer.stop()
    this.writers = []
  }

  private poll(): void {
    this.check()
    if (this.writers.length > 0) this.deps.network.world.after(CHECK_INTERVAL_MS, () => this.poll())
  }

  /** Fails the run if an outage exceeds its limit. Also call it on each change of conditions, which may not last until the next poll. */
  check(): void {
    if (this.writers.length === 0) return
    const { world } = this.deps.network
    const { nowMs } = world
    const verdict = serviceExpectationOf(this.deps.conditions())
    if (describe(verdict) !== describe(this.verdict)) {
      this.changedMs = nowMs
      this.deps.recordEvent(this.deps.subject ?? 'service', describe(verdict))
    }
    for (const each of [this.verdict, verdict])
      if (each.kind === 'refuse') for (const id of each.syncing) this.syncingUntilMs.set(id, nowMs)
    this.verdictMs[this.verdict.kind] += nowMs - this.checkedMs
    this.verdict = verdict
    this.checkedMs = nowMs
    const writtenMs = this.writeTimes.at(-1) ?? 0
    if (nowMs - writtenMs > 2 * WRITE_INTERVAL_MS) this.disturbedMs = nowMs
    if (verdict.kind !== 'serve') return
    this.limitMs = Math.max(this.limitMs, verdict.limitMs + WRITE_INTERVAL_MS)
    const outageMs = nowMs - Math.max(this.changedMs, writtenMs)
    this.longestOutageMs = Math.max(this.longestOutageMs, outageMs)
    if (outageMs <= this.limitMs) return
    const problem = `the ${this.deps.subject ?? 'ensemble'} ${describe(verdict)}, but has acknowledged no write for ${Math.round(this.limitMs)} ms`
    world.fail(new Violation('clients are served', problem))
  }

  private written(write: AcknowledgedWrite): void {
    const { world } = this.deps.network
    this.check()
    if (this.verdict.kind === 'refuse' && write.sentMs > this.changedMs && !this.couldQuorumSync(write.sentMs))
      world.fail(new Violation('no write without a quorum', `server ${write.server} has acknowledged "${write.data}"`))
    if (epochOf(write.zxid) !== this.epoch) this.disturbedMs = world.nowMs
    this.epoch = epochOf(write.zxid)
    this.writeTimes.push(world.nowMs)
    this.limitMs = 0
    this.deps.onWritten(write)
  }

  /** The members of a quorum can sync a write one after another, without ever being able to at the same time. */
  private couldQuorumSync(sinceMs: number): boolean {
    const conditions = this.deps.conditions()
    const members = conditions.members.filter(({ id }) => (this.syncingUntilMs.get(id) ?? 0) >= sinceMs)
    return containsQuorum(members, conditions)
  }
}

function describe(verdict: ServiceExpectation): string {
  if (verdict.kind === 'serve') return `must serve with ${verdict.quorums.map((ids) => ids.join('+')).join(' or ')}`
  return verdict.kind === 'wait' ? 'may wait' : 'must acknowledge no new write'
}

/** A client that knows only one member. */
class Writer {
  private readonly machine: Machine
  private readonly zk: ZooKeeper
  private readonly server: number
  private readonly onWritten: (write: AcknowledgedWrite) => void
  private count = 0

  constructor(network: VirtualNetwork, server: number, onWritten: (write: AcknowledgedWrite) => void) {
    this.server = server
    this.onWritten = onWritten
    this.machine = new Machine(network.world, `writer ${server}`, `10.0.4.${server}`)
    network.addMachine(this.machine)
    this.machine.boot()
    this.zk = new ZooKeeper(`${serverAddress(server)}:${CLIENT_PORT}`, {
      runtime: machineClientRuntime(this.machine, network),
      retryWrites: false,
      sessionTimeoutMs: SESSION_TIMEOUT_MS,
      renewSession: true,
    })
    this.zk.connect().catch(() => {})
    this.loop()
  }

  stop(): void {
    this.machine.kill()
  }

  private loop(): void {
    const { machine } = this
    const nextMs = machine.world.nowMs + WRITE_INTERVAL_MS
    void this.write()
      .catch((error: unknown) => isZooKeeperError(error) || machine.world.fail(error))
      .then(() => machine.after(nextMs - machine.world.nowMs, () => this.loop()))
  }

  private async write(): Promise<void> {
    const { zk, server, machine } = this
    const path = `/writer-${server}`
    const data = `#writer-${server}.${++this.count}`
    const sentMs = machine.world.nowMs
    const { mzxid } = await zk.set(path, data).catch(async (error: unknown) => {
      if (!isZooKeeperError(error, 'NO_NODE')) throw error
      await zk.create(path)
      return zk.set(path, data)
    })
    this.onWritten({ server, sentMs, path, data, zxid: Number(mzxid) })
  }
}
