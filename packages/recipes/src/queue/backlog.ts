import { SortedList } from '../state/sorted-list.ts'
import {
  compareEntries,
  deduplicationKeyPrefixOf,
  type EntryName,
  isRepeatedRetry,
  jobIdOf,
  parseEntryName,
} from './entry-name.ts'

type NameIndex = Map<string, readonly string[]>

/** The entries of a queue as a client knows them: by name, by key, and in the order in which consumers take them. */
export class QueueBacklog {
  /** The total length of all entry names. */
  nameLength = 0
  readonly #byName = new Map<string, EntryName>()
  /** The current name of each renamed entry, by its `firstName`. */
  readonly #renamed = new Map<string, string>()
  /** Entry names by deduplication key. Several entries can share a key, because `requeue` ignores keys. */
  readonly #byKey: NameIndex = new Map()
  /** Entry names by job id; copies of a job share theirs. Null until `withId` is called, because consumers never need it. */
  #byId: NameIndex | null = null
  readonly #ready = new SortedList(compareEntries)
  /** Retries that were not due when a consumer last checked. They are stored separately, so that consumers need not step over them. */
  readonly #retries = new SortedList(compareRetries)
  /** The due jobs that keep failing, sorted by time and by rank, because all queue types at a path share one backlog. */
  readonly #repeatersByTime = new SortedList(compareRetries)
  readonly #repeatersByRank = new SortedList<EntryName>((left, right) => left.rank - right.rank || compareRetries(left, right))

  get size(): number {
    return this.#byName.size
  }

  /** The due time of the earliest retry that `inOrder` has omitted; infinity if there is none. */
  get nextRetryMs(): number {
    return this.#retries.first?.retryAtMs ?? Number.POSITIVE_INFINITY
  }

  has(name: string): boolean {
    return this.#byName.has(name)
  }

  /** The present name of the entry with this `firstName`. */
  currentName(firstName: string): string | undefined {
    return this.has(firstName) ? firstName : this.#renamed.get(firstName)
  }

  /** All entries, in no particular order. */
  all(): Iterable<EntryName> {
    return this.#byName.values()
  }

  /**
   * Returns the entries in processing order, omitting retries that have not become due yet. Repeatedly failing jobs (`repeaters`) of equal
   * priority are ordered by due time, so that they do not starve each other.
   */
  inOrder(nowMs: number, isRankTime: boolean): Record<'repeaters' | 'others', Iterable<EntryName>> {
    for (let retry = this.#retries.first; retry !== undefined && retry.retryAtMs <= nowMs; retry = this.#retries.first) {
      this.#retries.delete(retry)
      for (const list of this.#listsWhenDue(retry)) list.add(retry)
    }
    return { repeaters: isRankTime ? this.#repeatersByTime : this.#repeatersByRank, others: this.#ready }
  }

  /** The names of the entries with this `deduplicationKeyPrefix`. */
  withKey(key: string): readonly string[] {
    return this.#byKey.get(key) ?? []
  }

  /** The names of the entries with this job id. */
  withId(id: string): readonly string[] {
    if (this.#byId === null) {
      this.#byId = new Map()
      for (const name of this.#byName.keys()) addToIndex(this.#byId, jobIdOf(name), name)
    }
    return this.#byId.get(id) ?? []
  }

  /** Replaces the entries with those in a listing of the directory. */
  replace(names: readonly string[]): void {
    const listed = new Set(names)
    for (const name of this.#byName.keys()) if (!listed.has(name)) this.delete(name)
    for (const name of names) this.add(name)
  }

  /** Adds an entry by its node name. Ignores names that are not entry names. */
  add(name: string): void {
    const entry = this.#byName.has(name) ? null : parseEntryName(name)
    if (entry === null) return
    this.#byName.set(name, entry)
    if (entry.firstName !== name) this.#renamed.set(entry.firstName, name)
    this.nameLength += name.length
    ;(entry.retryAtMs === 0 ? this.#ready : this.#retries).add(entry)
    const key = deduplicationKeyPrefixOf(name)
    if (key !== null) addToIndex(this.#byKey, key, name)
    if (this.#byId !== null) addToIndex(this.#byId, jobIdOf(name), name)
  }

  delete(name: string): void {
    const entry = this.#byName.get(name)
    if (entry === undefined) return
    this.#byName.delete(name)
    if (entry.firstName !== name && this.#renamed.get(entry.firstName) === name) this.#renamed.delete(entry.firstName)
    this.nameLength -= name.length
    if (!this.#retries.delete(entry)) for (const list of this.#listsWhenDue(entry)) list.delete(entry)
    const key = this.#byKey.size === 0 ? null : deduplicationKeyPrefixOf(name)
    if (key !== null) deleteFromIndex(this.#byKey, key, name)
    if (this.#byId !== null) deleteFromIndex(this.#byId, jobIdOf(name), name)
  }

  #listsWhenDue(entry: EntryName): SortedList<EntryName>[] {
    return isRepeatedRetry(entry) ? [this.#repeatersByTime, this.#repeatersByRank] : [this.#ready]
  }
}

function addToIndex(index: NameIndex, key: string, name: string): void {
  index.set(key, index.get(key)?.concat(name) ?? [name])
}

function deleteFromIndex(index: NameIndex, key: string, name: string): void {
  const others = index.get(key)?.filter((other) => other !== name) ?? []
  if (others.length === 0) index.delete(key)
  else index.set(key, others)
}

function compareRetries(left: EntryName, right: EntryName): number {
  return left.retryAtMs - right.retryAtMs || compareEntries(left, right)
}
