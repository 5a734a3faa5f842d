// Tracks what is on each member's disk, so that a disk is replaced only if no write can be lost. The rule is the simulator's.

import { highestReachedByQuorum, isInEveryQuorum, subsetsOf } from '../../../packages/simulator/src/invariants/quorum.ts'
import { delay } from '../suite.ts'
import { type DiskFacts, NO_FACTS, readDiskFacts, type Site } from './site.ts'

/** The longest time that an operator waits for the other members to synchronise. */
const PATIENCE_MS = 4000
const POLL_MS = 50
const FIELDS = ['lastZxid', 'acceptedEpoch', 'currentEpoch'] as const

export interface DiskChange {
  readonly id: number
  /** A directory `version-2` to copy; null for an empty disk. */
  readonly source: string | null
  readonly worth: DiskWorth
  readonly origin?: DiskOrigin
}

/**
 * A disk's value to the ensemble. `own`: a copy of one of its disks. `new`: holds none of its data, and the server knows that.
 * `nothing`: holds none of its data, but the server joins as if it did.
 */
type DiskWorth = 'own' | 'new' | 'nothing'

/** Where a disk comes from, if not from its member. Until it is synchronised, it does not count towards a quorum. */
type DiskOrigin = 'member' | 'cluster'

export class DiskLedger {
  readonly #site: Site
  readonly #acknowledgedZxid: () => number
  /** Members with new disks that have not served since. A leader may have filled them meanwhile, or not. */
  readonly #unfilled = new Set<number>()
  /** Members with disks from elsewhere that have not served since. */
  readonly #origins = new Map<number, DiskOrigin>()

  constructor(site: Site, acknowledgedZxid: () => number) {
    this.#site = site
    this.#acknowledgedZxid = acknowledgedZxid
  }

  /** Whether the ensemble has acknowledged writes that a copy of one of its disks lacks. */
  hasGoneOnSince(copy: string): boolean {
    return this.#acknowledgedZxid() > readDiskFacts(copy).lastZxid
  }

  /** Replaces the disks of stopped servers. Returns false and changes nothing if they might hold the only copy of some data. */
  async replace(changes: readonly DiskChange[]): Promise<boolean> {
    const deadlineMs = performance.now() + PATIENCE_MS
    for (;;) {
      await this.#noteFilled()
      // No other step can happen between this check and the change.
      if (this.#isSafe(changes)) break
      if (performance.now() > deadlineMs) return false
      await delay(POLL_MS)
    }
    for (const { id, source, worth, origin } of changes) {
      this.#site.replaceDisk(id, source)
      if (worth === 'own') this.#unfilled.delete(id)
      else this.#unfilled.add(id)
      if (origin === undefined) this.#origins.delete(id)
      else this.#origins.set(id, origin)
    }
    return true
  }

  /** False if this member's disk may have no data of the ensemble. */
  async isFilled(id: number): Promise<boolean> {
    await this.#noteFilled()
    return !this.#unfilled.has(id)
  }

  /** Whether this member has another cluster's disk, and needs an operator. */
  async isStranded(id: number): Promise<boolean> {
    await this.#noteFilled()
    return this.#origins.get(id) === 'cluster'
  }

  async #noteFilled(): Promise<void> {
    for (const id of new Set([...this.#unfilled, ...this.#origins.keys()])) {
      if (!this.#site.ensemble.isRunning(id) || (await this.#site.ensemble.mode(id)) === null) continue
      this.#unfilled.delete(id)
      this.#origins.delete(id)
    }
  }

  /** While the members change, this must hold for the old and the new ones. */
  #isSafe(changes: readonly DiskChange[]): boolean {
    return this.#site.members.possibleIds.every((ids) => this.#isSafeFor(ids, changes))
  }

  #isSafeFor(ids: readonly number[], changes: readonly DiskChange[]): boolean {
    const disks = new Map(ids.map((id) => [id, this.#unfilled.has(id) ? NO_FACTS : readDiskFacts(this.#site.historyFolder(id))]))
    // The ensemble may have accepted or acknowledged everything that a quorum has.
    const required = { ...NO_FACTS }
    for (const field of FIELDS) {
      const values = [...disks.values()].map((disk) => disk[field])
      required[field] = highestReachedByQuorum(values, null)
    }
    required.lastZxid = Math.max(required.lastZxid, this.#acknowledgedZxid())
    for (const { id, source, worth } of changes)
      disks.set(id, worth === 'own' && source !== null ? readDiskFacts(source) : NO_FACTS)
    const hasAll = (disk: DiskFacts = NO_FACTS): boolean => FIELDS.every((field) => disk[field] >= required[field])
    const fresh = changes.filter(({ worth }) => worth === 'new').map(({ id }) => id)
    // A member with an unfilled disk may no longer take it for new.
    const doubtful = ids.filter((id) => this.#unfilled.has(id) && changes.every((change) => change.id !== id))
    return subsetsOf(doubtful).every((stillNew) => {
      const newcomers = new Set([...fresh, ...stillNew])
      return isInEveryQuorum(ids, new Set(ids.filter((id) => !newcomers.has(id) && hasAll(disks.get(id)))), newcomers, null)
    })
  }
}
