// The final phase of a run with lasting faults: one quorum becomes healthy, and must serve a client while all other faults stay. Repairing
// everything would hide a quorum that is stuck until a member restarts or returns.

import { ZooKeeper } from '@tskeeper/client'
import type { LivenessMonitor } from '../invariants/liveness-monitor.ts'
import { Violation } from '../invariants/violation.ts'
import { Machine } from '../world/machine.ts'
import { machineClientRuntime } from '../world/machine-client-runtime.ts'
import { CLIENT_PORT, type ServerNode } from '../world/server-node.ts'
import type { VirtualNetwork } from '../world/virtual-network.ts'
import type { FaultInjector } from './fault-injector.ts'
import type { Transcript } from './transcript.ts'

const CHECK_INTERVAL_MS = 100
const CLIENT_TIMEOUT_MS = 4000

export interface LivenessDeps {
  readonly network: VirtualNetwork
  readonly service: LivenessMonitor
  readonly faults: FaultInjector
  readonly transcript: Transcript
}

/**
 * Repairs one quorum and requires a write within `limitMs`, which must allow for a slow leader outside the quorum. `LivenessMonitor` limits
 * the election time.
 */
export async function checkRepairedQuorumServes(deps: LivenessDeps, limitMs: number): Promise<void> {
  const { network, service, faults, transcript } = deps
  const { world } = network
  const quorum = chooseQuorum(deps)
  if (quorum === null) return
  const names = quorum.map(({ machine }) => machine.name).join(', ')
  transcript.recordEvent(world.nowMs, 'faults', `stay, but the quorum of ${names} is healthy`)
  const writer = new Writer(network, quorum)
  const untilMs = world.nowMs + limitMs
  // Recheck `mustServe` each time: after a pending reconfiguration, these servers may no longer be a quorum.
  while (!writer.isServed && service.mustServe(quorum)) {
    if (world.nowMs >= untilMs) throw new Violation('a healthy quorum serves', `${names} have taken no write in ${limitMs} ms`)
    faults.heal(quorum)
    await world.runUntil(world.nowMs + CHECK_INTERVAL_MS)
  }
  transcript.recordEvent(world.nowMs, 'quorum', writer.isServed ? 'has served' : 'may wait')
  writer.stop()
}

/** One of the smallest quorums, if possible one that needs no repair. Null if every quorum may wait for an operator. */
function chooseQuorum({ network, service, faults }: LivenessDeps): ServerNode[] | null {
  const quorums = service.quorums()
  const smallest = quorums.filter(({ length }) => length === quorums[0]?.length)
  const whole = smallest.filter((nodes) => service.areHealthy(nodes) && !nodes.some((node) => faults.isAfflicted(node)))
  return quorums.length === 0 ? null : network.random.pick(whole.length > 0 ? whole : smallest)
}

/** A new client that knows only these servers, and tries to write until it succeeds. */
class Writer {
  isServed = false
  private readonly machine: Machine

  constructor(network: VirtualNetwork, nodes: readonly ServerNode[]) {
    const machine = new Machine(network.world, 'writer', '10.0.2.2')
    this.machine = machine
    network.addMachine(machine)
    machine.boot()
    const zk = new ZooKeeper(nodes.map((node) => `${node.machine.address}:${CLIENT_PORT}`).join(), {
      runtime: machineClientRuntime(machine, network),
      retryWrites: false,
      sessionTimeoutMs: CLIENT_TIMEOUT_MS,
      renewSession: true,
    })
    const write = (): void => {
      zk.create('/alive-', '', { mode: 'persistent-sequential' }).then(
        () => (this.isServed = true),
        () => machine.after(CHECK_INTERVAL_MS, write),
      )
    }
    zk.connect().catch(() => {})
    write()
  }

  stop(): void {
    this.machine.kill()
  }
}
