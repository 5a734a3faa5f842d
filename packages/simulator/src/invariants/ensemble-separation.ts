// Checks that no server with data stores or serves a transaction, an epoch or a member list of the other ensemble. Both ensembles can
// have equal zxids, epochs and lists, so the checks go by origin: who has proposed it, and where a learner's connection leads.

import { hexText } from '@tskeeper/protocol/basics'
import { Op } from '@tskeeper/protocol/server'
import type { ObservedRuntime, StateObserver } from '@tskeeper/server/internals'
import { stateObserver } from '../probe/state-observer.ts'
import { ELECTION_PORT, type Ensemble } from '../run/ensemble.ts'
import type { Machine } from '../world/machine.ts'
import type { ServerNode } from '../world/server-node.ts'
import type { VirtualNetwork } from '../world/virtual-network.ts'
import { durableEpochIn } from './epoch-durability.ts'
import { latin1Text } from './transaction.ts'
import { Violation } from './violation.ts'
import { durableClusterIdIn } from './vote-monitor.ts'

/** A transaction begins with its session, xid, zxid and time. Its type follows. */
const HEADER_BYTES = 28

/** What one ensemble has created itself. */
class Origin {
  readonly ensemble: Ensemble
  /** The headers of its proposals. They are unique, because the ensembles' clocks differ. */
  readonly headers = new Set<string>()
  readonly listVersions = new Set<number>()
  readonly clusterIds = new Set<string>()
  highestEpoch = 0

  constructor(ensemble: Ensemble) {
    this.ensemble = ensemble
  }
}

export function checkEnsembleSeparation({ pool, world }: VirtualNetwork, one: Ensemble, other: Ensemble): void {
  const first = new Origin(one)
  const second = new Origin(other)
  const checkers = new Map([
    ...one.nodes.map((node) => [node.machine.name, new MemberChecker(node, first, second)] as const),
    ...other.nodes.map((node) => [node.machine.name, new MemberChecker(node, second, first)] as const),
  ])
  pool.onConnection = (from, to, port) => {
    const isForeign = from.network !== to.network
    if (port !== ELECTION_PORT) checkers.get(from.machine.name)?.follows(isForeign ? to.machine : null)
    if (isForeign) for (const { machine } of [from, to]) checkers.get(machine.name)?.meetsStranger()
  }
  const { afterEvent } = world
  world.afterEvent = () => {
    checkers.get(world.active?.name ?? '')?.poll()
    afterEvent()
  }
}

class MemberChecker {
  private readonly node: ServerNode
  private readonly own: Origin
  private readonly other: Origin
  private foreignLeader: Machine | null = null
  private hasMetStranger = false
  private hasDiskChanged = false
  /** The disk on which the member has last had its ensemble's cluster ID. A server without one cannot tell the ensembles apart. */
  private identifiedDisk: object | null = null

  constructor(node: ServerNode, own: Origin, other: Origin) {
    this.node = node
    this.own = own
    this.other = other
    const extras: Partial<ObservedRuntime> = { ...node.runtimeExtras, stateObserver: this.observer() }
    node.runtimeExtras = extras
    node.changeListeners.add((_, path) => (this.hasDiskChanged ||= !path.includes('/log.')))
  }

  follows(foreignLeader: Machine | null): void {
    this.foreignLeader = foreignLeader
  }

  meetsStranger(): void {
    this.hasMetStranger = true
  }

  poll(): void {
    if (this.hasDiskChanged) this.checkFiles()
    this.hasDiskChanged = false
    const list = this.node.view?.ensemble?.membership
    if (list === undefined) return
    const { own, other } = this
    const hasForeignHost = [...list.members.values()].some(({ id, addresses }) => addresses[0]?.host !== own.ensemble.hostOf(id))
    if (hasForeignHost || (other.listVersions.has(list.version) && !own.listVersions.has(list.version)))
      this.fail(`has the member list ${hexText(list.version)}`)
  }

  private checkFiles(): void {
    const { own, other } = this
    const { disk } = this.node.disk
    const clusterId = durableClusterIdIn(disk)
    if (other.clusterIds.has(clusterId)) this.fail('stores the cluster ID')
    else if (clusterId !== '') {
      own.clusterIds.add(clusterId)
      this.identifiedDisk = disk
    }
    // A leader chooses the epoch after its learners' highest, so it skips one only if it has counted a stranger. But a server that
    // its oracle lets lead alone may use only every second epoch.
    const step = own.ensemble.hasOracle ? 2 : 1
    const epoch = durableEpochIn(disk, 'acceptedEpoch')
    if (this.hasMetStranger && epoch > own.highestEpoch + step && epoch <= other.highestEpoch + step)
      this.fail(`skips from epoch ${own.highestEpoch} to ${epoch}, for an epoch`)
    if (epoch > own.highestEpoch) own.highestEpoch = epoch
  }

  private observer(): StateObserver {
    const { own, other } = this
    return {
      ...stateObserver,
      proposed: (epoch, batch) => {
        for (let index = 0; index < batch.count; index++) {
          const start = batch.starts[index] as number
          own.headers.add(headerAt(batch.entries.bytes, start))
          if (batch.entries.view.getInt32(start + HEADER_BYTES) === Op.reconfig) own.listVersions.add(batch.firstZxid + index)
        }
        stateObserver.proposed(epoch, batch)
      },
      applied: (database, previousZxid, bytes, view, start, end) => {
        if (other.headers.has(headerAt(bytes, start))) this.fail(`applies the transaction ${hexText(database.appliedZxid)}`)
        stateObserver.applied(database, previousZxid, bytes, view, start, end)
      },
      promised: (epoch) => {
        if (this.foreignLeader !== null) this.fail(`accepts epoch ${epoch} from ${this.foreignLeader.name}`)
        stateObserver.promised(epoch)
      },
      adopted: (epoch, lastZxid) => {
        if (this.foreignLeader !== null) this.fail(`stores the history up to ${hexText(lastZxid)}`)
        stateObserver.adopted(epoch, lastZxid)
      },
    }
  }

  private fail(act: string): void {
    const { machine, disk } = this.node
    if (this.identifiedDisk === disk.disk)
      machine.world.fail(new Violation('ensembles stay apart', `${machine.name} ${act} of the other ensemble`))
  }
}

function headerAt(bytes: Uint8Array, start: number): string {
  return latin1Text(bytes.subarray(start, start + HEADER_BYTES))
}
