// Disks from other installations: a separate ensemble that has changed its leader many times, and a standalone server. Each
// process creates them once from a fixed seed, so that all runs get the same disks.

import { ZooKeeper } from '@tskeeper/client'
import { silentLogger } from '@tskeeper/server'
import type { MemoryDisk } from '@tskeeper/server/internal/memory-disk'
import { detachProbe } from '../probe/state-observer.ts'
import { DEFAULT_BASE_SETTINGS, SESSION_TIMEOUT_MS } from '../scenario/base-settings.ts'
import type { Scenario } from '../scenario/scenario.ts'
import { SHARED_KEY_COUNT } from '../scenario/scenario.ts'
import { Machine } from '../world/machine.ts'
import { machineClientRuntime } from '../world/machine-client-runtime.ts'
import { VirtualNetwork } from '../world/virtual-network.ts'
import { World } from '../world/world.ts'
import { Ensemble } from './ensemble.ts'

/** The disks, indexed by their last epoch. Index 0 is the standalone server's. */
export type ForeignClusterDisks = readonly MemoryDisk[]

const SEED = 0xf0e16
const EPOCHS = 16
const WRITES_IN_EPOCH = 12
/** A generous limit for creating the disks. */
const LIMIT_MS = 120_000

let library: Promise<ForeignClusterDisks> | null = null

export function getForeignClusterDisks(): Promise<ForeignClusterDisks> {
  library ??= makeLibrary()
  return library
}

async function makeLibrary(): Promise<ForeignClusterDisks> {
  detachProbe()
  const alone = await new Installation(1).disksOfEpochs(1)
  return [...alone, ...(await new Installation(3).disksOfEpochs(EPOCHS))]
}

class Installation {
  private readonly world = new World(SEED)
  private readonly ensemble: Ensemble
  private readonly zk: ZooKeeper
  private valueCount = 0

  constructor(voterCount: number) {
    const { world } = this
    const network = new VirtualNetwork(world)
    this.ensemble = new Ensemble(world, network, scenarioOf(voterCount), () => silentLogger)
    const machine = new Machine(world, 'stranger', '10.0.3.1')
    network.addMachine(machine)
    machine.boot()
    this.zk = new ZooKeeper(this.ensemble.connectString, {
      runtime: machineClientRuntime(machine, network),
      retryWrites: false,
      sessionTimeoutMs: SESSION_TIMEOUT_MS,
      renewSession: true,
    })
  }

  async disksOfEpochs(count: number): Promise<MemoryDisk[]> {
    const { world, ensemble, zk } = this
    for (const node of ensemble.nodes) world.after(0, () => node.start())
    world.after(0, () => void zk.connect().catch(() => {}))
    for (let key = 0; key < SHARED_KEY_COUNT; key++) await this.settled(() => zk.create(`/r${key}`, this.newValue()))
    const disks: MemoryDisk[] = []
    for (let epoch = 1; epoch <= count; epoch++) {
      for (let i = 0; i < WRITES_IN_EPOCH; i++) await this.settled(() => zk.set(`/r${i % SHARED_KEY_COUNT}`, this.newValue()))
      const leader = ensemble.nodes.find(({ server }) => server?.mode === 'leader' || server?.mode === 'standalone')
      if (leader === undefined) throw new Error(`the other installation has no leader in epoch ${epoch}`)
      const disk = leader.disk.disk.clone()
      disk.crash()
      disks.push(disk)
      if (epoch === count) break
      leader.killProcess()
      world.after(0, () => leader.start())
      await this.settled(() => zk.set('/r0', this.newValue()))
    }
    return disks
  }

  private newValue(): string {
    return `#foreign-${++this.valueCount}`
  }

  /** Repeats the request until it succeeds. */
  private async settled(ask: () => Promise<unknown>): Promise<void> {
    const { world } = this
    let isDone = false
    const attempt = (): void => {
      ask().then(
        () => {
          isDone = true
        },
        () => world.after(50, attempt),
      )
    }
    world.after(0, attempt)
    if (!(await world.runUntil(world.nowMs + LIMIT_MS, () => isDone))) throw new Error('the other installation does not serve')
  }
}

function scenarioOf(voterCount: number): Scenario {
  return {
    seed: SEED,
    voterCount,
    observerCount: 0,
    clockRates: [],
    snapCount: 40,
    isReconfigEnabled: false,
    isSnapshotForced: false,
    traits: DEFAULT_BASE_SETTINGS,
    faults: [],
    clients: [],
    idleMs: 0,
    calmMs: 0,
  }
}

/** Makes a disk look like one of Apache's server, which stores no cluster ID. */
export function removeClusterId(disk: MemoryDisk): void {
  for (const name of ['historyId', 'diskRecord']) disk.remove(`/data/version-2/${name}`)
}
