// One new client after another, each of which names its ensemble and knows only host names. None may get a session in the other
// ensemble, or give up because it has met a server of that one.

import { isZooKeeperError, ZooKeeper } from '@tskeeper/client'
import { Violation } from '../invariants/violation.ts'
import type { Ensemble } from '../run/ensemble.ts'
import { Machine } from '../world/machine.ts'
import { machineClientRuntime } from '../world/machine-client-runtime.ts'
import { CLIENT_PORT } from '../world/server-node.ts'
import type { VirtualNetwork } from '../world/virtual-network.ts'

const INVARIANT = 'named clients find their ensemble'
const INTERVAL_MS = 700
/** The first client creates this node, before any address changes. */
const MARKER_PATH = '/named'

export class NamedClients {
  private readonly network: VirtualNetwork
  private readonly ensemble: Ensemble
  private readonly machine: Machine
  private isMarked = false

  constructor(network: VirtualNetwork, ensemble: Ensemble) {
    this.network = network
    this.ensemble = ensemble
    this.machine = new Machine(network.world, 'named client', '10.0.6.1')
    network.addMachine(this.machine)
    this.machine.boot()
  }

  start(untilMs: number): void {
    const { world } = this.network
    if (world.nowMs >= untilMs) return
    this.machine.after(INTERVAL_MS, () => {
      void this.visit()
        .catch((error: unknown) => isZooKeeperError(error) || world.fail(error))
        .then(() => this.start(untilMs))
    })
  }

  private async visit(): Promise<void> {
    const { ensemble } = this
    const zk = new ZooKeeper(ensemble.nodes.map(({ id }) => `${ensemble.hostOf(id)}:${CLIENT_PORT}`).join(), {
      runtime: machineClientRuntime(this.machine, this.network),
      retryWrites: false,
      auth: [{ scheme: 'ensemble', auth: ensemble.name }],
    })
    try {
      await zk.connect().catch((error: unknown) => {
        const isRefused = isZooKeeperError(error, 'SESSION_EXPIRED') || isZooKeeperError(error, 'AUTH_FAILED')
        throw isRefused ? new Violation(INVARIANT, `a new client gives up: ${error.message}`) : error
      })
      if ((await zk.exists(MARKER_PATH)) === null) {
        if (this.isMarked) throw new Violation(INVARIANT, `a new client reads the other ensemble's tree at ${zk.server}`)
        await zk.create(MARKER_PATH)
      }
      this.isMarked = true
    } finally {
      await zk.close()
    }
  }
}
