// An operator loses all servers with their disks, and restores the last backup into new ones while the programs keep running. The new
// servers use the zxids of the lost ones again, so the invariants of ordinary runs, which know one history, do not apply.

import type { SeededRandom, SessionClosePolicy } from '@tskeeper/core'
import { asError, epochOf, hexText } from '@tskeeper/protocol/basics'
import { silentLogger } from '@tskeeper/server'
import { MemoryDisk } from '@tskeeper/server/internal/memory-disk'
import { durableEpochIn } from '../invariants/epoch-durability.ts'
import { LockMonitor } from '../invariants/lock-monitor.ts'
import { Violation } from '../invariants/violation.ts'
import { detachProbe } from '../probe/state-observer.ts'
import { type BackupCommands, backupCommandsOf, toAsyncChunks } from '../run/backup-operator.ts'
import { Ensemble } from '../run/ensemble.ts'
import { removeClusterId } from '../run/foreign-cluster-disks.ts'
import { scenarioWithFeatures } from '../scenario/generator.ts'
import { Machine } from '../world/machine.ts'
import type { ServerNode } from '../world/server-node.ts'
import { VirtualNetwork } from '../world/virtual-network.ts'
import { World } from '../world/world.ts'
import { DisasterClient, SESSION_TIMEOUT_MS } from './disaster-client.ts'

const WAIT_TIMEOUT_MS = 60_000
const PROGRAM_COUNT = 4
/** Epochs from this one on can only come from a restore, because no run has this many elections. */
const SKIPPED_EPOCH_MIN = 500
/** Longer than a restore takes without faults. */
const RESTORE_MS = 40
const PROOF_MS = 3000

export interface DisasterOutcome {
  readonly failure: Error | null
  /** The number of failed restores. `keptCount` is the number of client programs that kept their sessions. */
  readonly failedCount: number
  readonly keptCount: number
}

export async function runDisasterRecovery(seed: number): Promise<DisasterOutcome> {
  detachProbe()
  const disaster = new Disaster(seed)
  const failure = await disaster.run().then(() => null, asError)
  return { failure, failedCount: disaster.failedCount, keptCount: disaster.keptCount }
}

class Disaster {
  failedCount = 0
  keptCount = 0
  private readonly world: World
  private readonly network: VirtualNetwork
  private readonly random: SeededRandom
  private readonly nodes: readonly ServerNode[]
  private readonly programs: DisasterClient[] = []
  private readonly ending: SessionClosePolicy
  /** Whether clients are partitioned from the new servers while those are empty. If not, locks have no guarantee. */
  private readonly areProgramsKeptAway: boolean
  /** The member whose disk survives the disaster, if any. That disk is two epochs ahead of the backup. */
  private readonly survivor: ServerNode | null
  /** The condition that triggers the next fault. */
  private aim: (() => boolean) | null = null

  constructor(seed: number) {
    const world = new World(seed)
    this.world = world
    this.network = new VirtualNetwork(world)
    const random = world.forkRandom()
    this.random = random
    const setting = random.pick([[], [], ['standalone'], ['observer'], ['five-voters'], ['local-sessions']])
    const scenario = scenarioWithFeatures(seed, ...setting)
    const traits = { ...scenario.traits, sessionTimeoutMs: SESSION_TIMEOUT_MS }
    const { nodes, connectString } = new Ensemble(world, this.network, { ...scenario, traits }, () => silentLogger)
    this.nodes = nodes
    this.ending = random.pick(['changed', 'changed', 'all', 'none'])
    this.areProgramsKeptAway = random.next() < 0.8
    this.survivor = nodes.length > 1 && random.next() < 0.25 ? random.pick(nodes) : null
    // Locks are not checked if the restore keeps all sessions, because such a session may block a lock forever.
    const locks = this.areProgramsKeptAway && this.ending !== 'none' ? new LockMonitor() : null
    for (let index = 1; index <= PROGRAM_COUNT; index++) {
      const machine = new Machine(world, `program${index}`, `10.0.1.${index}`)
      machine.boot()
      this.network.addMachine(machine)
      const deps = { machine, network: this.network, random: world.forkRandom(), connectString, locks }
      machine.after(0, () => this.programs.push(new DisasterClient(deps)))
    }
  }

  async run(): Promise<void> {
    const { random, survivor } = this
    await this.start(this.nodes)
    await this.work(random.below(3))
    // Partition some clients before the backup. They see none of the lost transactions, so their sessions may continue.
    for (const program of this.programs) if (random.next() < 0.3) this.link(program, 'cut')
    const backup = await this.backUp()
    await this.work(survivor === null ? random.below(3) : 2)
    const survivorEpoch = survivor === null ? 0 : durableEpochIn(survivor.disk.disk, 'currentEpoch')
    const lostZxid = await this.lose()
    const expiries = this.programs.map(({ expiryCount }) => expiryCount)
    if (survivor !== null && random.next() < 0.5) {
      // Start the new members first. Unless they have served for a while without the survivor, the survivor wins their next election.
      await this.start(this.members)
      this.world.after(0, () => survivor.start())
      await this.pass(PROOF_MS)
    }
    // Inject faults only if no disk survived: failed restores use up epochs, so the new ensemble could rightly overtake that disk.
    for (
      let isDisturbed = survivor === null;
      !(await this.restore(backup.chunks, isDisturbed));
      isDisturbed = random.next() < 0.5
    )
      this.failedCount++
    await this.checkZxids(lostZxid)
    if (survivor !== null && !survivor.machine.isUp) {
      // A disk with the lost cluster's ID never reaches the leader. One without an ID, such as Apache's, is refused only for its epoch.
      if (random.next() < 0.5) removeClusterId(survivor.disk.disk)
      this.world.after(0, () => survivor.start())
    }
    for (const program of this.programs) this.link(program, 'mend')
    await this.checkBeliefs()
    this.keptCount = this.programs.filter(({ expiryCount }, index) => expiryCount === expiries[index]).length
    if (survivor?.server?.mode != null && survivorEpoch > epochOf(backup.zxid) + 1)
      throw new Violation(
        'foreign histories stay outside',
        `${survivor.machine.name} has given up its disk of epoch ${survivorEpoch}`,
      )
    await this.proveWork()
    await this.checkBeliefs()
  }

  private get members(): ServerNode[] {
    return this.nodes.filter((node) => node !== this.survivor)
  }

  private async start(nodes: readonly ServerNode[]): Promise<void> {
    for (const node of nodes) this.world.after(0, () => node.machine.isUp || node.start())
    await this.until('the servers do not serve', () => nodes.every(({ server }) => server?.mode != null))
  }

  /** Lets the programs work through `changeCount` more failovers. */
  private async work(changeCount: number): Promise<void> {
    await this.pass(100 + this.random.below(300))
    for (let left = changeCount; left > 0; left--) {
      this.nodes.find(({ server }) => server?.mode === 'leader')?.killProcess()
      await this.start(this.nodes)
      await this.pass(this.random.below(200))
    }
  }

  private backUp(): Promise<{ readonly zxid: number; readonly chunks: readonly Uint8Array[] }> {
    return this.command(this.random.pick(this.nodes), async (data) => {
      const snapshot = await data.takeSnapshot()
      const chunks: Uint8Array[] = []
      for await (const chunk of snapshot.read()) chunks.push(chunk.slice())
      return { zxid: snapshot.zxid, chunks }
    }).then((backup) => backup ?? this.backUp())
  }

  /** Destroys the servers, and returns their last zxid. */
  private async lose(): Promise<number> {
    const { world, nodes } = this
    const lostZxid = Math.max(...nodes.map(({ view }) => view?.lastZxid ?? 0))
    for (const node of nodes) node.crash()
    for (const node of this.members) node.replaceDisk(new MemoryDisk())
    for (const program of this.programs) {
      program.isResting = true
      this.link(program, this.areProgramsKeptAway ? 'cut' : 'mend')
    }
    // Wait until the leases from the lost servers expire, because no restore can end them.
    await this.pass(SESSION_TIMEOUT_MS)
    world.afterEvent = () => {
      this.members.forEach(checkEpoch)
      if (this.aim?.() !== true) return
      this.aim = null
      world.after(0, () => this.disturb())
    }
    return lostZxid
  }

  /** Returns false if the operator cannot tell that the restore has worked. */
  private async restore(chunks: readonly Uint8Array[], isDisturbed: boolean): Promise<boolean> {
    const { random, members } = this
    await this.start(members)
    const faultCount = isDisturbed ? random.below(3) : 0
    // Target the narrowest race: a member has accepted the restored leader's epoch, but has not yet received that leader's data.
    const promises = (): number =>
      members.reduce((sum, node) => sum + (isRestored(node) ? 0 : durableEpochIn(node.disk.disk, 'acceptedEpoch')), 0)
    const before = promises()
    if (faultCount > 0 && random.next() < 0.5) this.aim = () => promises() > before
    else for (let left = faultCount; left > 0; left--) this.world.after(random.next() * RESTORE_MS, () => this.disturb())
    const options = { isAnew: true, ending: this.ending }
    const zxid = await this.command(random.pick(members), (data) => data.restore(toAsyncChunks(chunks), options))
    this.aim = null
    await this.pass(faultCount > 0 ? 1500 : 0)
    await this.start(members)
    if (zxid !== null && !members.every(isRestored))
      throw new Violation('restores are whole', 'a restore succeeded, but a member serves its previous data')
    return zxid !== null
  }

  /** Briefly crashes or partitions a server, usually one that has already restored the backup. */
  private disturb(): void {
    const { random, network, members } = this
    const victim = (random.next() < 0.7 ? members.find(isRestored) : undefined) ?? random.pick(members)
    const links = members.flatMap(({ machine: { address } }) => [
      [address, victim.machine.address] as const,
      [victim.machine.address, address] as const,
    ])
    const isCut = random.next() < 0.3
    if (isCut) for (const [from, to] of links) network.cut(from, to)
    else victim.crash()
    this.world.after(random.below(1400), () => {
      if (isCut) for (const [from, to] of links) network.mend(from, to)
      else if (!victim.machine.isUp) victim.start()
    })
  }

  /** Resolves to null if the command fails, or if its server dies. */
  private async command<T>({ machine, server }: ServerNode, run: (data: BackupCommands) => Promise<T>): Promise<T | null> {
    const { incarnation } = machine
    const outcomes: (T | null)[] = []
    if (server === null) return null
    machine.deliver(incarnation, () => {
      run(backupCommandsOf(server)).then(
        (value) => outcomes.push(value),
        () => outcomes.push(null),
      )
    })
    await this.until('a command has not ended', () => outcomes.length > 0 || !incarnation.isAlive)
    return outcomes[0] ?? null
  }

  /**
   * Checks that every member's zxid exceeds `lostZxid`. Other client libraries keep their last seen zxid, so a server that is behind it
   * refuses them.
   */
  private async checkZxids(lostZxid: number): Promise<void> {
    const behind = (): ServerNode | undefined => this.members.find(({ view }) => (view?.lastZxid ?? 0) <= lostZxid)
    if (await this.world.runUntil(this.world.nowMs + RESTORE_MS, () => behind() === undefined)) return
    throw new Violation('clients come back', `${behind()?.machine.name} refuses the clients that have seen ${hexText(lostZxid)}`)
  }

  private async checkBeliefs(): Promise<void> {
    for (const program of this.programs) program.isResting = true
    // Wait for the steps in progress to finish, and for the watch events of their writes.
    await this.pass(2 * SESSION_TIMEOUT_MS)
    let unchecked = this.programs.length
    const check = (program: DisasterClient): void => {
      program.machine.after(50, () => {
        program.check(this.ending !== 'none').then(
          (isChecked) => (isChecked ? unchecked-- : check(program)),
          (error: unknown) => this.world.fail(error),
        )
      })
    }
    for (const program of this.programs) check(program)
    await this.until('a program has no usable session', () => unchecked === 0)
  }

  private async proveWork(): Promise<void> {
    const before = this.programs.map(({ stepCount }) => stepCount)
    for (const program of this.programs) program.isResting = false
    await this.until('a program does not work', () => this.programs.every(({ stepCount }, index) => stepCount !== before[index]))
  }

  private link({ machine: { address } }: DisasterClient, how: 'cut' | 'mend'): void {
    for (const { machine } of this.nodes) {
      this.network[how](address, machine.address)
      this.network[how](machine.address, address)
    }
  }

  private async pass(durationMs: number): Promise<void> {
    await this.world.runUntil(this.world.nowMs + durationMs)
  }

  private async until(problem: string, isDone: () => boolean): Promise<void> {
    if (!(await this.world.runUntil(this.world.nowMs + WAIT_TIMEOUT_MS, isDone)))
      throw new Violation('recovery', `${problem} after ${WAIT_TIMEOUT_MS} ms`)
  }
}

function isRestored({ server }: ServerNode): boolean {
  return server !== null && backupCommandsOf(server).describe().restoredAt > 0
}

function checkEpoch(node: ServerNode): void {
  const zxid = node.view?.lastZxid ?? 0
  if (node.server?.mode == null || epochOf(zxid) < SKIPPED_EPOCH_MIN || isRestored(node)) return
  throw new Violation('only restored data skip epochs', `${node.machine.name} serves its previous tree at ${hexText(zxid)}`)
}
