// Random histories of a queue, and a naive model of it: a set of names, which each question filters and sorts anew.

import * as fc from 'fast-check'
import { compareJobs, entryPrefix, type JobName, keyPrefix, parseJobName } from '../../src/layouts/queue.ts'
import type { JobIndex } from '../../src/queues/job-index.ts'
import { JobListing } from '../../src/queues/job-listing.ts'

export const EPOCH_MS = 1_800_000_000_000
/** The last but one has no time, and the last one's lies in the future. */
export const IDS: readonly string[] = [
  idOf(EPOCH_MS + 2, 'a'),
  idOf(EPOCH_MS + 6, 'b'),
  idOf(EPOCH_MS, 'c', 4),
  idOf(2 * EPOCH_MS, 'd'),
]
export const KEYS: readonly string[] = ['one', 'a/b', 'key=one='].map(keyPrefix)

/** Clocks and due times are close together, so that they often tie, and step back as often as forward. */
export const times: fc.Arbitrary<number> = fc.nat(12).map((offsetMs) => EPOCH_MS + offsetMs)
export const priorities: fc.Arbitrary<number> = fc.nat(2)

const ownPrefixes = fc
  .tuple(fc.constantFrom(...IDS), fc.constantFrom('', '', ...KEYS), fc.oneof(priorities, times))
  .map(([id, key, rank]) => `_c_${id}-${key}${entryPrefix(rank)}`)
const kazooPrefixes = priorities.map((priority) => `entry-00${priority}-`)
/** The attempts with a leading zero are those of a postponed job. A small time means no delay. */
const retryPrefixes = fc
  .tuple(fc.constantFrom('0', '1', '2', '3', '00', '01'), fc.oneof(fc.constantFrom(1, 2), times, times))
  .map(([attempts, atMs]) => `retry-${attempts}-${atMs}-`)
/** Any client can create a name with any number. */
const sequences = fc.oneof(fc.nat(9), fc.nat(9), fc.constantFrom(1_500_000_000, 2 ** 31 - 1, -(2 ** 31), -1_300_000_000))
const names = fc
  .tuple(fc.oneof(fc.constant(''), retryPrefixes), fc.oneof(ownPrefixes, ownPrefixes, kazooPrefixes), sequences)
  .map(([retry, prefix, sequence]) => `${retry}${prefix}${String(sequence).padStart(10, '0')}`)

export type Change =
  | { readonly kind: 'add' | 'delete' | 'claim' | 'release'; readonly name: string; readonly atMs: number }
  | { readonly kind: 'list entries' | 'list claims'; readonly names: readonly string[]; readonly atMs: number }

export interface History {
  /** All names that the changes may use. */
  readonly pool: readonly string[]
  readonly changes: readonly Change[]
}

export const histories: fc.Arbitrary<History> = fc
  .uniqueArray(names, { minLength: 1, maxLength: 24, size: 'max' })
  .chain((pool) => {
    const name = fc.constantFrom(...pool, 'no entry')
    const single = fc.record({ kind: fc.constantFrom('add', 'add', 'add', 'delete', 'claim', 'release'), name, atMs: times })
    const listing = fc.record({ kind: fc.constantFrom('list entries', 'list claims'), names: fc.subarray(pool), atMs: times })
    const change = fc.oneof({ arbitrary: single, weight: 20 }, { arbitrary: listing, weight: 1 })
    return fc.record({ pool: fc.constant(pool), changes: fc.array<Change>(change, { maxLength: 80, size: 'max' }) })
  })

export class QueueModel {
  readonly listing: JobListing = new JobListing()
  readonly index: JobIndex = this.listing.index
  /** The ctime of each name. */
  names: Map<string, number> = new Map()
  claims: Set<string> = new Set()

  constructor(changes: readonly Change[] = []) {
    for (const change of changes) this.apply(change)
  }

  /** In the queue's order. */
  get entries(): JobName[] {
    return [...this.names.keys()].flatMap((name) => parseJobName(name) ?? []).sort(compareJobs)
  }

  get free(): JobName[] {
    return this.entries.filter(({ name }) => !this.claims.has(name))
  }

  get running(): JobName[] {
    return this.entries.filter(({ name }) => this.claims.has(name))
  }

  /** Changes both the model and the index. */
  apply(change: Change): void {
    const { listing } = this
    switch (change.kind) {
      case 'add':
        this.names.getOrInsert(change.name, change.atMs)
        return listing.add(change.name, change.atMs)
      case 'delete':
        this.names.delete(change.name)
        return listing.delete(change.name)
      case 'claim':
      case 'release':
        this.claims[change.kind === 'claim' ? 'add' : 'delete'](change.name)
        return listing.setClaim(change.name, change.kind === 'claim')
      case 'list entries':
        this.names = new Map(change.names.map((name) => [name, this.names.get(name) ?? change.atMs]))
        return listing.setEntries(change.names, () => change.atMs)
      case 'list claims':
        this.claims = new Set(change.names)
        return listing.setClaims(change.names)
    }
  }
}

export function idOf(timeMs: number, digit: string, version = 7): string {
  const time = timeMs.toString(16).padStart(12, '0')
  return `${time.slice(0, 8)}-${time.slice(8)}-${version}000-8000-${digit.padStart(12, '0')}`
}

/** An index of these jobs, which were all created at `EPOCH_MS`. */
export function indexOf(names: readonly string[]): JobIndex {
  const listing = new JobListing()
  listing.setEntries(names, () => EPOCH_MS)
  return listing.index
}

/** A job with a real time in its name, unless the name also says that it has never run. */
export function joinsWhenDue({ name, retryAtMs }: JobName): boolean {
  return retryAtMs > 1_000 && !name.startsWith('retry-0-')
}

export function namesOf(entries: Iterable<{ readonly name: string }>): string[] {
  return Array.from(entries, ({ name }) => name)
}

export function dueAtMs({ rank, retryAtMs }: JobName, isRankTime: boolean): number {
  return isRankTime && rank > retryAtMs ? rank : retryAtMs
}

/** A stable sort, so entries with equal keys keep the queue's order. */
export function sortedBy(entries: readonly JobName[], keyOf: (entry: JobName) => number): JobName[] {
  return entries.toSorted((left, right) => keyOf(left) - keyOf(right))
}
