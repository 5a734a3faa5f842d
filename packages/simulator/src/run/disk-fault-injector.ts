// Operator actions on disks: losing, corrupting, copying, restoring and mixing up volumes. An action is skipped if even correct servers
// would lose a write as a result. After any other action, the servers must keep all data.

import { SeededRandom } from '@tskeeper/core'
import { MemoryDisk } from '@tskeeper/server/internal/memory-disk'
import type { DiskChange, DiskOrigin } from '../invariants/disk-replacement-tracker.ts'
import { lastDurableZxidOn } from '../invariants/durable-log.ts'
import type { Invariants } from '../invariants/invariants.ts'
import type { Fault } from '../scenario/scenario.ts'
import { LOG_DIRECTORY, type ServerNode } from '../world/server-node.ts'
import type { VirtualNetwork } from '../world/virtual-network.ts'
import type { World } from '../world/world.ts'
import type { Ensemble } from './ensemble.ts'
import type { FaultConditionTracker } from './fault-conditions.ts'
import { type CorruptionFault, corruptFiles, corruptionsOf } from './file-corruption.ts'
import { type ForeignClusterDisks, removeClusterId } from './foreign-cluster-disks.ts'
import { StandaloneExMember } from './standalone-ex-member.ts'

export type DiskFault =
  | CorruptionFault
  | Extract<Fault, { readonly kind: 'empty-disk' | 'older-disk' | 'strayed-disk' | 'foreign-disk' | 'copied-disk' }>

const CHECK_INTERVAL_MS = 200
/** A separate random stream decides which unsynced data survives. */
const COPY_STREAM = 0xc0b1ed00

export interface DiskFaultInjectorDeps {
  readonly world: World
  readonly network: VirtualNetwork
  readonly ensemble: Ensemble
  readonly invariants: Invariants
  readonly foreign: ForeignClusterDisks
  readonly conditions: FaultConditionTracker
  readonly recordEvent: (who: string, what: string) => void
}

interface Replacement {
  readonly node: ServerNode
  readonly origin: DiskOrigin
  readonly disk: MemoryDisk
}

export class DiskFaultInjector {
  private readonly deps: DiskFaultInjectorDeps
  private readonly random: SeededRandom

  constructor(deps: DiskFaultInjectorDeps) {
    this.deps = deps
    this.random = new SeededRandom(deps.world.seed * 4 + COPY_STREAM)
  }

  /** Returns a function for the end of the fault. */
  begin(fault: DiskFault, restart: (node: ServerNode) => void): () => void {
    const node = this.deps.ensemble.node(fault.server)
    if (fault.kind === 'damage' || fault.kind === 'lost-logs' || fault.kind === 'deleted-files') {
      const state = fault.kind === 'damage' ? fault.state : 'kill'
      if (state !== 'running') node[state === 'kill' ? 'killProcess' : state]()
      return () => {
        this.damage(node, fault)
        if (state !== 'running') restart(node)
      }
    }
    // Skip faults that would copy a corrupted disk, because the invariant checks cannot track corruption on a copy.
    const sources = fault.kind === 'copied-disk' ? [node, this.deps.ensemble.node(fault.source)] : [node]
    if (fault.kind !== 'empty-disk' && sources.some((source) => this.wasCorrupted(source))) return () => {}
    if (fault.kind === 'older-disk') {
      const copy = this.copyOf(node)
      return () => {
        this.replace([{ node, ...copy }])
        restart(node)
      }
    }
    if (fault.kind === 'strayed-disk') return this.stray(node, restart)
    const replacements = this.replacementsFor(fault, node)
    this.replace(replacements)
    return () => {
      // Restart each server in a separate event, because only one process may act in an event.
      for (const { node: each } of replacements) this.deps.world.after(0, () => restart(each))
    }
  }

  wasCorrupted(node: ServerNode): boolean {
    return this.deps.invariants.corruption.wasCorrupted(node.machine.name)
  }

  /** Corrupts the member's files. Its disk counts as new until it is repaired, so only a minority is corrupt at a time. */
  private damage(node: ServerNode, fault: CorruptionFault): void {
    const { invariants, recordEvent } = this.deps
    const server = node.machine.name
    const { disk } = node.disk
    const change = { server, origin: 'damaged', disk } as const
    const wasIntact = !invariants.disks.isCorrupt(server)
    const isNew = wasIntact && (invariants.disks.isNew(server) || invariants.disks.unproven.has(server))
    if (isNew || node.logDirectory === null || !this.mayReplace([change]))
      return recordEvent(server, 'keeps its files: it is new, or may have the only copy of some data')
    invariants.diskReplaced(change)
    this.deps.conditions.diskChanged(node, 'damaged')
    for (const corruption of corruptionsOf(fault)) {
      const earlier = disk.clone()
      corruptFiles(disk, corruption, (path, before) => {
        invariants.corruption.harmed(server, path, before, earlier)
        recordEvent(server, `has a damaged file: ${path} is ${corruption.way}`)
      })
    }
  }

  /** Starts checking each `diskRecord`, and detecting when a member has repaired its corrupt files. */
  watch(): void {
    const { world, ensemble, invariants, recordEvent } = this.deps
    const { corruption, disks } = invariants
    for (const { machine, server } of ensemble.nodes) {
      const { name } = machine
      if (server !== null) corruption.checkFloor(name)
      if (!disks.isCorrupt(name) || !/leader|follower|observer/.test(server?.mode ?? '')) continue
      if (corruption.hasCorruptMarker(name) || corruption.hasCorruptLastLog(name) || !corruption.isWhole(name)) continue
      disks.healed(name, corruption.heldBy(name))
      recordEvent(name, 'has healed')
    }
    world.after(CHECK_INTERVAL_MS, () => this.watch())
  }

  /** Wipes a disk whose corruption the server cannot detect (a documented limitation), because it might vote as if the disk were intact. */
  beforeStart(node: ServerNode): void {
    const { invariants, recordEvent } = this.deps
    const limit = this.wasCorrupted(node) ? invariants.corruption.limitOf(node.machine.name) : null
    if (limit === null) return
    recordEvent(node.machine.name, `cannot notice its loss: ${limit}`)
    this.empty(node)
  }

  /** Lets a server run standalone on a copy of its disk, while the others continue without it. */
  private stray(node: ServerNode, restart: (node: ServerNode) => void): () => void {
    const { world, network, invariants } = this.deps
    const copy = this.copyOf(node)
    if (!this.replace([{ node, ...copy }])) return () => restart(node)
    const { history } = invariants
    // Count the copy's uncommitted proposals as shared history, because the ensemble may still commit them.
    const lastShared = Math.max(history.lastCommitted, lastDurableZxidOn(copy.disk))
    const stray = new StandaloneExMember(world, network, node.id, copy.disk.clone())
    return () => {
      const disk = stray.end()
      // Use the standalone server's disk only if the ensemble has committed something else in the meantime. Otherwise the two
      // histories have not diverged, and the ensemble could rightly adopt the standalone server's transactions.
      if (history.lastCommitted > lastShared) this.replace([{ node, origin: 'foreign', disk }])
      restart(node)
    }
  }

  /** Gives the server an empty volume, as its exit message tells the operator to do. */
  empty(node: ServerNode): void {
    this.put([{ node, origin: 'empty', disk: new MemoryDisk() }])
  }

  private replacementsFor(fault: DiskFault, node: ServerNode): Replacement[] {
    const { ensemble, foreign, invariants } = this.deps
    switch (fault.kind) {
      case 'foreign-disk': {
        const epoch = Math.max(0, Math.min(invariants.history.lastEpoch + fault.epochsAhead, foreign.length - 1))
        const disk = (foreign[epoch] as MemoryDisk).clone()
        if (fault.hasNoId === true) removeClusterId(disk)
        return [{ node, origin: 'foreign', disk }]
      }
      case 'copied-disk': {
        const source = ensemble.node(fault.source)
        if (source === node) return []
        const copied = { node, ...asCopied(this.copyOf(source)) }
        return fault.isSwapped ? [copied, { node: source, ...asCopied(this.copyOf(node)) }] : [copied]
      }
      default:
        return [{ node, origin: 'empty', disk: new MemoryDisk() }]
    }
  }

  /** A copy of the volume as it would be after a power failure now. */
  private copyOf(node: ServerNode): Omit<Replacement, 'node'> {
    const disk = node.disk.disk.clone()
    const keptShare = this.random.next()
    disk.crash({ survives: () => this.random.next() < keptShare })
    return { disk, origin: this.deps.invariants.disks.originOf(node.machine.name) }
  }

  /** Replaces the disks. Does nothing and returns false if that could destroy the only copy of some data. */
  private replace(replacements: readonly Replacement[]): boolean {
    const { recordEvent } = this.deps
    const changes = replacements.map(changeOf)
    if (this.mayReplace(changes)) {
      this.put(replacements)
      return true
    }
    for (const { server } of changes) recordEvent(server, 'keeps its disk: it may have the only copy of some data')
    return false
  }

  private mayReplace(changes: readonly DiskChange[]): boolean {
    const { conditions, ensemble, invariants } = this.deps
    const isChanged = (id: number): boolean => changes.some(({ server }) => server === ensemble.node(id).machine.name)
    // Never replace the disk of a sole voter: the invariants handle one removed voter, but not an ensemble that has shrunk to one.
    const isSoleVoter = conditions.read().lists.some(({ voters }) => voters.length === 1 && voters.every(isChanged))
    return !isSoleVoter && invariants.mayReplace(changes)
  }

  private put(replacements: readonly Replacement[]): void {
    for (const replacement of replacements) {
      const { node, origin, disk } = replacement
      node.killProcess()
      this.deps.invariants.diskReplaced(changeOf(replacement))
      this.deps.conditions.diskChanged(node, origin)
      node.replaceDisk(disk)
      // Set `dataLogDir` again if it was omitted. On a new disk the server cannot detect the omission, and would reject the setting later.
      node.logDirectory ??= LOG_DIRECTORY
      this.deps.recordEvent(node.machine.name, `has another disk: ${DESCRIPTIONS[origin]}`)
    }
  }
}

const DESCRIPTIONS: Readonly<Record<DiskOrigin, string>> = {
  empty: 'an empty one',
  damaged: 'a damaged one',
  foreign: 'a disk from another installation',
  copied: 'a copy from another member',
  own: 'an older copy of its own',
}

/** Marks a disk as copied from another member. */
function asCopied({ origin, disk }: Omit<Replacement, 'node'>): Omit<Replacement, 'node'> {
  return { origin: origin === 'own' ? 'copied' : origin, disk }
}

function changeOf({ node, origin, disk }: Replacement): DiskChange {
  return { server: node.machine.name, origin, disk }
}
