// Records which voters have new disks, and decides which disks can be replaced without losing an acknowledged write. A write is
// safe if every possible quorum has it.
//
// A member with a new disk does not count towards a quorum until it has received the history from a leader that the others
// elected. It does count if every quorum must also include a member that still has its history.

import type { MemoryDisk } from '@tskeeper/server/internal/memory-disk'
import type { QuorumGroupsAndWeights } from '../scenario/base-settings.ts'
import { isDurable } from './durable-log.ts'
import { durableEpochIn, type EpochFile } from './epoch-durability.ts'
import { highestReachedByQuorum, isInEveryQuorum } from './quorum.ts'
import type { ZabHistoryMonitor } from './replicated-history.ts'

/**
 * The origin of a server's data. A server can detect an empty disk, corrupted files, data of another installation, and a copy of another
 * member's disk. It cannot detect an old copy of its own disk.
 */
export type DiskOrigin = 'empty' | 'damaged' | 'foreign' | 'copied' | 'own'

export interface DiskChange {
  readonly server: string
  readonly origin: DiskOrigin
  readonly disk: MemoryDisk
}

export interface DiskReplacementTrackerDeps {
  /** The voters' names, starting with server 1. */
  readonly voters: readonly string[]
  readonly hierarchy: QuorumGroupsAndWeights | null
  /** Whether this run removes and re-adds voters by reconfiguration. */
  readonly areMembersChanged: boolean
  readonly diskOf: (server: string) => MemoryDisk
  readonly history: ZabHistoryMonitor
}

export class DiskReplacementTracker {
  private readonly deps: DiskReplacementTrackerDeps
  /** Servers whose disk was replaced, and that have not yet received a leader's history. */
  private readonly newcomers = new Map<string, DiskOrigin>()
  /** Servers that have not served clients since their disk was replaced, and so may still treat the disk as new. */
  readonly unproven: Set<string> = new Set()
  /** The last transaction on the server's previous disk. */
  private readonly heldBefore = new Map<string, number>()
  /**
   * The epochs that a quorum had stored before the last disk replacement. Servers must still respect them, although fewer disks
   * have them now.
   */
  private readonly epochsBefore = new Map<EpochFile, number>()

  constructor(deps: DiskReplacementTrackerDeps) {
    this.deps = deps
  }

  /** The origin of the server's current data. */
  originOf(server: string): DiskOrigin {
    return this.newcomers.get(server) ?? 'own'
  }

  /** Whether the server's disk counts as new. A voter that has never joined looks like one that has lost its disk. */
  isNew(server: string): boolean {
    return this.newcomers.has(server) || hasNeverJoined(this.deps.diskOf(server))
  }

  /** Whether the server's data comes from outside of this ensemble. */
  isForeign(server: string): boolean {
    return this.originOf(server) === 'foreign'
  }

  /** Whether the server's files were corrupted, and have not healed yet. */
  isCorrupt(server: string): boolean {
    return this.originOf(server) === 'damaged'
  }

  /** The server has received a leader's history. A DIFF does not repair corruption that the server has not noticed. */
  adopted(server: string): void {
    if (!this.isCorrupt(server)) this.newcomers.delete(server)
  }

  /** A server whose files were corrupted serves again, and has all transactions up to `heldUpTo`. */
  healed(server: string, heldUpTo: number): void {
    this.replaced({ server, origin: 'own', disk: this.deps.diskOf(server) }, heldUpTo)
    this.unproven.delete(server)
  }

  /** Whether this transaction was on the server's previous disk, so that the server may have acknowledged it before the replacement. */
  hadBefore(server: string, zxid: number): boolean {
    return zxid <= (this.heldBefore.get(server) ?? 0)
  }

  replaced({ server, origin }: DiskChange, heldUpTo: number): void {
    for (const file of ['acceptedEpoch', 'currentEpoch'] as const) this.epochsBefore.set(file, this.epochOfQuorum(file))
    this.heldBefore.set(server, Math.max(heldUpTo, this.heldBefore.get(server) ?? 0))
    this.unproven.add(server)
    if (origin === 'own') this.newcomers.delete(server)
    else this.newcomers.set(server, origin)
  }

  /**
   * Whether every committed transaction, and every epoch that a quorum has accepted or started, survives these changes, whichever servers
   * fail afterwards.
   */
  isSafe(changes: readonly DiskChange[], acknowledged: readonly number[]): boolean {
    const { voters, diskOf, history } = this.deps
    const after = new Map(changes.map((change) => [change.server, change]))
    // Even a unanimous vote cannot elect a leader that lacks the transactions that a voter lost to corruption. So with corruption, a
    // replaced disk counts as new until its server has served clients.
    const hasCorruption = voters.some((server) => (after.get(server)?.origin ?? this.originOf(server)) === 'damaged')
    const isNew = (server: string): boolean => {
      const change = after.get(server)
      if (hasCorruption && (change !== undefined || this.unproven.has(server))) return true
      return change === undefined ? this.isNew(server) : change.origin !== 'own' || hasNeverJoined(change.disk)
    }
    const newcomers = idsOf(voters, isNew)
    const survives = (isHeldBy: (disk: MemoryDisk) => boolean): boolean => {
      const holders = idsOf(voters, (server) => !isNew(server) && isHeldBy(after.get(server)?.disk ?? diskOf(server)))
      return this.isInEveryQuorum(holders, newcomers)
    }
    const isEpochKept = (file: EpochFile): boolean => {
      const epoch = this.epochOfQuorum(file)
      return survives((disk) => durableEpochIn(disk, file) >= epoch)
    }
    return (
      [history.lastCommitted, ...acknowledged].every((zxid) => zxid === 0 || survives((disk) => isDurable(disk, zxid))) &&
      isEpochKept('acceptedEpoch') &&
      isEpochKept('currentEpoch')
    )
  }

  /** The latest epoch that a quorum has, or had, on its disks. */
  private epochOfQuorum(file: EpochFile): number {
    const { voters, hierarchy, diskOf } = this.deps
    const epochs = voters.map((server) => (this.newcomers.has(server) ? 0 : durableEpochIn(diskOf(server), file)))
    return Math.max(this.epochsBefore.get(file) ?? 0, highestReachedByQuorum(epochs, hierarchy))
  }

  private isInEveryQuorum(holders: ReadonlySet<number>, newcomers: ReadonlySet<number>): boolean {
    const { voters, hierarchy, areMembersChanged } = this.deps
    const all = voters.map((_, index) => index + 1)
    // A run with reconfigurations may have removed any one voter. So also check each configuration that lacks one voter.
    const configurations =
      areMembersChanged && hierarchy === null ? [all, ...all.map((away) => all.filter((id) => id !== away))] : [all]
    return configurations.every((members) => isInEveryQuorum(members, holders, newcomers, hierarchy))
  }
}

function hasNeverJoined(disk: MemoryDisk): boolean {
  return durableEpochIn(disk, 'currentEpoch') === 0
}

function idsOf(voters: readonly string[], isMeant: (server: string) => boolean): Set<number> {
  return new Set(voters.flatMap((server, index) => (isMeant(server) ? [index + 1] : [])))
}
