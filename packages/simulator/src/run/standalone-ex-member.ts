// A member that has left its ensemble with its data and serves its own client as a standalone server. It reuses the ensemble's
// epoch and zxids.

import { ZooKeeper } from '@tskeeper/client'
import { silentLogger } from '@tskeeper/server'
import type { MemoryDisk } from '@tskeeper/server/internal/memory-disk'
import { SESSION_TIMEOUT_MS, TICK_MS } from '../scenario/base-settings.ts'
import { Machine } from '../world/machine.ts'
import { machineClientRuntime } from '../world/machine-client-runtime.ts'
import { CLIENT_PORT, ServerNode } from '../world/server-node.ts'
import type { VirtualNetwork } from '../world/virtual-network.ts'
import type { World } from '../world/world.ts'

/** The base of the server ids given to standalone ex-members. Their network addresses are derived from those ids. */
const FIRST_ID = 100
const WRITE_INTERVAL_MS = 15

export class StandaloneExMember {
  private readonly node: ServerNode
  private readonly machine: Machine
  private readonly zk: ZooKeeper
  private valueCount = 0
  private isOver = false

  constructor(world: World, network: VirtualNetwork, id: number, disk: MemoryDisk) {
    const properties = new Map([
      ['tickTime', String(TICK_MS)],
      ['admin.enableServer', 'false'],
      ['preAllocSize', '16'],
    ])
    const options = { properties, systemProperties: new Map<string, string>(), hasConfigFile: false, hasId: false }
    this.node = new ServerNode(world, network, { ...options, id: FIRST_ID + id, logger: silentLogger })
    this.node.replaceDisk(disk)
    this.machine = new Machine(world, `stranger ${id}`, `10.0.4.${id}`)
    network.addMachine(this.machine)
    this.machine.boot()
    this.zk = new ZooKeeper(`${this.node.machine.address}:${CLIENT_PORT}`, {
      runtime: machineClientRuntime(this.machine, network),
      retryWrites: false,
      sessionTimeoutMs: SESSION_TIMEOUT_MS,
      renewSession: true,
    })
    world.after(0, () => this.node.start())
    this.machine.after(0, () => {
      this.zk.connect().catch(() => {})
      this.write()
    })
  }

  private write(): void {
    if (this.isOver) return
    const value = `#${this.machine.name}-${++this.valueCount}`
    this.zk.create(`/${value.slice(1)}`, value).catch(() => {})
    this.zk.set('/r0', value).catch(() => {})
    this.machine.after(WRITE_INTERVAL_MS, () => this.write())
  }

  /** Stops the server and returns its disk. */
  end(): MemoryDisk {
    this.isOver = true
    this.node.killProcess()
    this.machine.kill()
    return this.node.disk.disk.clone()
  }
}
