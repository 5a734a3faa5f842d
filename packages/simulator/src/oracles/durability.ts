// The oracle for files: whenever the power fails, the servers must start from their own files, and together serve every acknowledged
// write. It judges only process exits and a client's results.
//
// The copies of the disks start after the run, in a world of their own, so they change none of its events or random draws.

import { isZooKeeperError, ZooKeeper } from '@tskeeper/client'
import { SeededRandom } from '@tskeeper/core'
import { hexText } from '@tskeeper/protocol/basics'
import { silentLogger } from '@tskeeper/server'
import type { MemoryDisk } from '@tskeeper/server/internal/memory-disk'
import type { PersistentWrite } from '../invariants/client-guarantees.ts'
import { latin1Text } from '../invariants/transaction.ts'
import { Violation } from '../invariants/violation.ts'
import { Ensemble } from '../run/ensemble.ts'
import type { Scenario } from '../scenario/scenario.ts'
import { Machine } from '../world/machine.ts'
import { machineClientRuntime } from '../world/machine-client-runtime.ts'
import type { ServerNode } from '../world/server-node.ts'
import { VirtualNetwork } from '../world/virtual-network.ts'
import { World } from '../world/world.ts'

const STARTS = 'untouched files start'
const SERVES = 'the files hold every acknowledged write'
/** The time limit for starting the servers and reading the data back. */
const LIMIT_MS = 60_000
const RETRY_MS = 100
/** Disables the state observer, because the playground may already be observing its next run. */
const UNOBSERVED: object = { stateObserver: undefined }

export interface DurabilityOracleDeps {
  readonly scenario: Scenario
  readonly nodes: readonly ServerNode[]
  /** Whether the disk has content that no server of this ensemble has written. */
  readonly isTampered: (server: string) => boolean
  /** The last acknowledged write of each path, except writes that may have been undone since. */
  readonly writes: () => readonly PersistentWrite[]
}

interface Copies {
  readonly moment: string
  readonly servers: readonly { readonly id: number; readonly isAlone: boolean; readonly disk: MemoryDisk }[]
  readonly writes: readonly PersistentWrite[]
}

export class DurabilityOracle {
  private readonly deps: DurabilityOracleDeps
  private readonly random: SeededRandom
  private readonly copies: Copies[] = []

  constructor(deps: DurabilityOracleDeps) {
    this.deps = deps
    this.random = new SeededRandom(deps.scenario.seed).fork('files')
  }

  /** Copies each untampered disk as a power failure would leave it now. A copy has unlimited space and no faults. */
  copyDisks(moment: string): void {
    const { random } = this
    const { nodes, isTampered, writes } = this.deps
    const servers = nodes
      .filter(({ machine }) => !isTampered(machine.name))
      .map(({ id, isAlone, disk }) => ({ id, isAlone, disk: disk.disk.clone() }))
    for (const { disk } of servers) {
      const keptShare = random.pick([0, random.next()])
      disk.crash({ survives: () => random.next() < keptShare, survivingNameChanges: random.below(4) })
    }
    // Check the writes only if all disks were copied, because the ensemble may rightly wait for a missing member.
    this.copies.push({ moment, servers, writes: servers.length === nodes.length ? writes() : [] })
  }

  /** Starts servers on the disk copies and reads the writes back. Call it after the run's last event. Throws a `Violation`. */
  async judge(): Promise<void> {
    // Clear the active process, or the invariants would attribute events of the copies to it.
    for (const { machine } of this.deps.nodes) machine.world.active = null
    for (const copies of this.copies.splice(0)) await startCopies(this.deps.scenario, copies)
  }
}

async function startCopies(scenario: Scenario, { moment, servers, writes }: Copies): Promise<void> {
  const world = new World(scenario.seed)
  const network = new VirtualNetwork(world)
  const { linkBytesPerMs: _narrow, ...settings } = scenario.settings ?? {}
  const ensemble = new Ensemble(world, network, { ...scenario, settings }, () => silentLogger)
  const nodes = servers.map(({ id, isAlone, disk }) => {
    const node = ensemble.node(id)
    node.isAlone = isAlone
    node.disk.replace(disk)
    node.runtimeExtras = UNOBSERVED
    world.after(0, () => node.start())
    return node
  })
  world.afterEvent = () => {
    for (const { exitError, isOutsider, machine } of nodes)
      if (exitError !== null && !isOutsider)
        throw new Violation(STARTS, `after a power failure ${moment}, ${machine.name} exits: ${exitError.message}`)
  }
  if (!(await world.runUntil(LIMIT_MS, () => nodes.every((node) => node.server !== null || node.isOutsider))))
    throw new Violation(STARTS, `after a power failure ${moment}, a server has not started in ${LIMIT_MS} ms`)
  const problem = writes.length === 0 ? null : await readBack(network, ensemble.connectString, writes)
  if (problem !== null) throw new Violation(SERVES, `after a power failure ${moment}, ${problem}`)
}

/** Returns the first problem that a new client finds, or null. */
async function readBack(network: VirtualNetwork, servers: string, writes: readonly PersistentWrite[]): Promise<string | null> {
  const { world } = network
  const machine = new Machine(world, 'reader', '10.0.2.3')
  network.addMachine(machine)
  machine.boot()
  const zk = new ZooKeeper(servers, { runtime: machineClientRuntime(machine, network), retryWrites: false, renewSession: true })
  const problems: (string | null)[] = []
  const read = (): void => {
    zk.sync()
      .then(() => Promise.all(writes.map((write) => problemWith(zk, write))))
      .then(
        (found) => problems.push(...found),
        (error: unknown) => (isZooKeeperError(error) ? machine.after(RETRY_MS, read) : world.fail(error)),
      )
  }
  zk.connect().catch(() => {})
  read()
  if (!(await world.runUntil(LIMIT_MS, () => problems.length > 0))) return `no client is served in ${LIMIT_MS} ms`
  return problems.find((problem) => problem !== null) ?? null
}

async function problemWith(zk: ZooKeeper, { path, data, zxid }: PersistentWrite): Promise<string | null> {
  if (data === null) return (await zk.exists(path)) === null ? null : `the deleted ${path} is back`
  try {
    const node = await zk.get(path)
    // A later write may be durable without having been acknowledged.
    if (node.stat.mzxid > zxid || latin1Text(node.data) === data) return null
  } catch (error) {
    if (!isZooKeeperError(error, 'NO_NODE')) throw error
  }
  return `${path} lacks the write ${hexText(zxid)}`
}
