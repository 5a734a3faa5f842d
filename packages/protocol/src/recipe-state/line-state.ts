// Tells from their nodes who holds a lock, an election, a semaphore or a shard, and who waits.

import * as layouts from '../layouts/index.ts'
import { baseName, childPath, parentPath } from '../paths.ts'
import { RecipeReader } from './recipe-reader.ts'

/** The node of a lock's holder or waiter. If it is unreadable, only `path` and `side` (read or write) are known. */
export interface Contender {
  readonly path: string
  /** Null unless the node's name tells the side of a read/write lock. */
  readonly side: 'read' | 'write' | null
  readonly isReadable: boolean
  /** The start of the node's data. */
  readonly name: string
  readonly session: string | null
  /** The time of the request, not of the grant. Null for a semaphore's permit, whose node is created after the wait. */
  readonly askedAtMs: number | null
}

export interface LineState {
  readonly kind: 'lock' | 'election' | 'semaphore' | 'shard'
  readonly path: string
  /** A count is null if its directory could not be listed. */
  readonly holderCount: number | null
  readonly waitingCount: number | null
  /**
   * The first holders and waiters, in the order of the wait queue. Both are empty if the wait queue moved faster than its nodes could
   * be read.
   */
  readonly holders: readonly Contender[]
  readonly waiters: readonly Contender[]
  /** Only for the lock of a `ScheduledJob`, whose waiters are standbys. `nextMs` is its next period, or null if there is none. */
  readonly schedule?: { readonly nextMs: number | null }
}

export interface PartitionerState {
  readonly kind: 'partitioner'
  readonly path: string
  readonly memberCount: number | null
  readonly shardCount: number
  /** The first shards by name, each with its holder. */
  readonly shards: readonly LineState[]
}

/** The maximum number of attempts to read a wait queue whose nodes keep being deleted during the reads. */
const ROUNDS_MAX = 4
/** The UUID with which all libraries begin the name of a node in a wait queue. */
const UNIQUE_PREFIX = /^(?:_c_[\da-f-]{32,37}|[\da-f]{32})/
const LEAF_KINDS = [...layouts.WAIT_QUEUE_MARKERS, layouts.LEASE_MARKER]
/** Matches `block-` and `clock-` names, which only look like lock nodes. ClickHouse's `block-0000000001` is even ephemeral. */
const NO_LOCK = /(?<![a-z\d])[bc]lock-+\d+$/i
const KAZOO_LEASE = /^[\da-f]{32}$/
/** Curator's default data: the IP address of the client. */
const CURATOR_DATA = /^(?:\d+(?:\.\d+){3}|[\da-f]+(?::[\da-f]+){7}(?:%.*)?)$/
const PARTITIONERS = [layouts.PARTITIONER_NAMES, layouts.KAZOO_PARTITIONER_NAMES]

/** Whether a child belongs to a wait queue, a semaphore or a queue by its name, so that a search need not look below it. */
export function isRecipeLeafName(name: string): boolean {
  const entry = layouts.parseJobName(name)
  return (
    UNIQUE_PREFIX.test(entry?.firstName ?? name) && (entry !== null || layouts.parseSequentialName(name, LEAF_KINDS) !== null)
  )
}

export class LineStateReader extends RecipeReader {
  /**
   * Reads the state of the lock, election, semaphore or shard at `path`, whose children are `names`. For a directory of a semaphore,
   * returns the state and path of the whole semaphore. Null for the consumers' wait queue of a job queue, and if no client holds or waits.
   */
  async line(path: string, names: readonly string[]): Promise<LineState | null> {
    const semaphore = await this.semaphoreAt(path, names)
    if (semaphore !== null) return semaphore
    const waitQueue = await this.sorted(path, names, layouts.WAIT_QUEUE_MARKERS)
    if (waitQueue.every(({ name }) => NO_LOCK.test(name)) || (await this.isQueueLine(path))) return null
    const isElection = waitQueue.every(({ kind }) => kind === layouts.LATCH_MARKER)
    const kind = (await this.isShard(path)) ? 'shard' : isElection ? 'election' : 'lock'
    const state = await this.lock(kind, path, waitQueue, this.listedMax)
    // Require a UUID prefix or an ephemeral holder. Other sequential nodes only look like a wait queue.
    const isMeant = waitQueue.some(({ name }) => UNIQUE_PREFIX.test(name)) || state.holders[0]?.session != null
    return isMeant && state.holderCount !== 0 ? { ...state, ...(await this.scheduleOf(path)) } : null
  }

  /** Reads a partitioner's state. Null unless the node is a partitioner with at least one held shard. */
  async partitioner(path: string, names: readonly string[], shardsMax: number): Promise<PartitionerState | null> {
    const layout = PARTITIONERS.find(({ members, shards }) => names.includes(members) && names.includes(shards))
    if (layout === undefined) return null
    const directory = childPath(path, layout.shards)
    const all = (await this.source.list(directory)) ?? []
    const shards = await this.inWindows(all.toSorted().slice(0, shardsMax), async (name): Promise<LineState> => {
      const path = childPath(directory, name)
      const nodes = await this.source.list(path)
      if (nodes === null) return { kind: 'shard', path, holderCount: null, waitingCount: null, holders: [], waiters: [] }
      return this.lock('shard', path, await this.sorted(path, nodes, layouts.WAIT_QUEUE_MARKERS), 1)
    })
    if (!shards.some(({ holders }) => holders.length > 0)) return null
    const memberCount = await this.childCount(childPath(path, layout.members))
    return { kind: 'partitioner', path, memberCount, shardCount: all.length, shards }
  }

  private async scheduleOf(lock: string): Promise<Pick<LineState, 'schedule'>> {
    const record = baseName(lock) === 'lock' ? await this.facts(childPath(parentPath(lock), layouts.SCHEDULE_RECORD_NODE)) : null
    const parsed = layouts.recogniseScheduleRecord(record?.text ?? '')
    return parsed === null ? {} : { schedule: { nextMs: parsed.nextMs } }
  }

  private async semaphoreAt(path: string, names: readonly string[]): Promise<LineState | null> {
    const name = baseName(path)
    if (name === layouts.LEASES_DIRECTORY || name === layouts.REQUESTS_DIRECTORY) {
      const whole = await this.semaphore(parentPath(path), false)
      if (whole !== null) return whole
    }
    if (name.endsWith(layouts.KAZOO_REQUESTS_SUFFIX) && name !== layouts.KAZOO_REQUESTS_SUFFIX)
      return this.semaphore(path.slice(0, -layouts.KAZOO_REQUESTS_SUFFIX.length), true)
    if (names.includes(layouts.LEASES_DIRECTORY)) {
      const state = await this.semaphore(path, false)
      // If the path also has lock nodes, report the lock instead. The semaphore is independent, and is still reported for its
      // subdirectories.
      if (state !== null && !names.some((each) => layouts.parseSequentialName(each, layouts.WAIT_QUEUE_MARKERS) !== null))
        return state
    }
    const permits = await this.parsed(names, (each) => (isOurLease(each) || KAZOO_LEASE.test(each) ? each : null))
    return permits.length > 0 ? this.semaphore(path, true, permits) : null
  }

  private async semaphore(path: string, isKazoo: boolean, known?: readonly string[]): Promise<LineState | null> {
    const paths = layouts.semaphorePaths(path, isKazoo)
    // A semaphore in kazoo's layout may itself be called `leases`.
    if (!isKazoo && (await this.source.node(paths.leases + layouts.KAZOO_REQUESTS_SUFFIX)) !== null) return null
    const names = known ?? (await this.source.list(paths.leases))
    // kazoo names both permits and other recipes' nodes with bare UUIDs. They are permits only if a sibling wait queue exists.
    const hasKazooLine = isKazoo && path !== '/' && (await this.source.node(paths.requests)) !== null
    const permits = await this.sorted(paths.leases, (names ?? []).filter(isOurLease), [layouts.LEASE_MARKER])
    if (hasKazooLine) for (const name of names ?? []) if (KAZOO_LEASE.test(name)) permits.push({ name, kind: '', sequence: 0 })
    if (names === null ? !hasKazooLine && (await this.source.node(paths.requests)) === null : permits.length === 0) return null
    const requests = await this.source.list(paths.requests)
    const waitQueue = await this.sorted(paths.requests, requests ?? [], layouts.WAIT_QUEUE_MARKERS)
    if (names === null && waitQueue.length === 0) return null
    const waiting = await this.read(paths.requests, waitQueue, () => 0, this.listedMax)
    // The newest permit can be pending only if there is another permit.
    const isPending = permits.length > 1 && (await this.isPending(paths, permits.at(-1), waiting.waiters[0]))
    const held = await this.read(paths.leases, isPending ? permits.slice(0, -1) : permits, (all) => all.length, this.listedMax)
    return {
      kind: 'semaphore',
      path,
      holderCount: names === null ? null : held.holderCount,
      waitingCount: requests === null ? null : waiting.waitingCount,
      holders: held.holders.map((holder) => ({ ...holder, askedAtMs: null })),
      waiters: waiting.waiters,
    }
  }

  /**
   * Whether the newest permit node is not granted yet. In Curator, the first waiter creates its permit node before a permit is free. Our
   * waiters create none, so a permit that is newer than our first waiter and has its session belongs to an earlier request. In that case
   * the earlier request has since left the wait queue, and the nodes lack Curator's default data.
   */
  private async isPending(paths: layouts.SemaphorePaths, newest?: layouts.SequentialName, first?: Contender): Promise<boolean> {
    if (newest?.kind !== layouts.LEASE_MARKER || first === undefined) return false
    const nodes = [childPath(paths.leases, newest.name), first.path, paths.requests]
    const [permit, request, waitQueue] = await Promise.all(nodes.map((path) => this.facts(path)))
    if (!permit || !request || !waitQueue || permit.session !== request.session || permit.czxid < request.czxid) return false
    return waitQueue.pzxid < permit.czxid || CURATOR_DATA.test(request.text)
  }

  private async isQueueLine(path: string): Promise<boolean> {
    return (
      baseName(path) === layouts.WAITING_DIRECTORY &&
      (await this.hasSibling(path, layouts.ENTRIES_DIRECTORY, layouts.CLAIMS_DIRECTORY))
    )
  }

  private async isShard(path: string): Promise<boolean> {
    const directory = parentPath(path)
    const layout = PARTITIONERS.find(({ shards }) => shards === baseName(directory))
    return layout !== undefined && (await this.hasSibling(directory, layout.members))
  }

  private async hasSibling(path: string, ...names: readonly string[]): Promise<boolean> {
    for (const name of names) if ((await this.source.node(childPath(parentPath(path), name))) !== null) return true
    return false
  }

  private async lock(
    kind: LineState['kind'],
    path: string,
    waitQueue: layouts.SequentialName[],
    listedMax: number,
  ): Promise<LineState> {
    return { kind, path, ...(await this.read(path, waitQueue, layouts.countHolders, listedMax)) }
  }

  /**
   * Reads the first holders and waiters. Nodes deleted since the listing are skipped, and the next ones are read instead. If nodes
   * disappear faster than they can be read, returns only the counts from the listing, so that a busy lock does not look free.
   */
  private async read(
    directory: string,
    listed: readonly layouts.SequentialName[],
    countHolders: (waitQueue: readonly layouts.SequentialName[]) => number,
    listedMax: number,
  ): Promise<Omit<LineState, 'kind' | 'path'>> {
    const found = new Map<string, Contender | null>()
    let waitQueue = listed
    for (let round = 0; round < ROUNDS_MAX && waitQueue.length > 0; round++) {
      const holderCount = countHolders(waitQueue)
      const holders = waitQueue.slice(0, Math.min(holderCount, listedMax))
      const waiters = waitQueue.slice(holderCount, holderCount + listedMax)
      const unread = [...holders, ...waiters].filter(({ name }) => !found.has(name))
      await this.inWindows(unread, async (entry) => found.set(entry.name, await this.contender(directory, entry)))
      if (unread.some(({ name }) => found.get(name) === null)) {
        waitQueue = waitQueue.filter(({ name }) => found.get(name) !== null)
        continue
      }
      const contenders = (part: typeof waitQueue): Contender[] => part.flatMap(({ name }) => found.get(name) ?? [])
      return {
        holderCount,
        waitingCount: waitQueue.length - holderCount,
        holders: contenders(holders),
        waiters: contenders(waiters),
      }
    }
    const holderCount = countHolders(listed)
    return { holderCount, waitingCount: listed.length - holderCount, holders: [], waiters: [] }
  }

  private async contender(directory: string, { name, kind }: layouts.SequentialName): Promise<Contender | null> {
    const path = childPath(directory, name)
    const side = layouts.isReader(kind) ? 'read' : kind === layouts.WRITE_LOCK_MARKER ? 'write' : null
    const node = await this.source.node(path)
    if (node === 'unreadable') return { path, side, isReadable: false, name: '', session: null, askedAtMs: null }
    return node && { path, side, isReadable: true, name: node.text, session: node.session, askedAtMs: node.ctimeMs }
  }

  private async sorted(directory: string, names: readonly string[], kinds: readonly string[]): Promise<layouts.SequentialName[]> {
    const waitQueue = layouts.sortBySequence(await this.parsed(names, (name) => layouts.parseSequentialName(name, kinds)))
    // All nodes may have the same sequence number, so the tied ones are read in batches beforehand.
    const tied = waitQueue.filter(
      ({ sequence }, at) => waitQueue[at - 1]?.sequence === sequence || waitQueue[at + 1]?.sequence === sequence,
    )
    const czxids = new Map<string, bigint | null>()
    const czxidOf = async (name: string): Promise<bigint | null> => {
      if (!czxids.has(name)) {
        const node = await this.source.node(childPath(directory, name))
        czxids.set(name, node === 'unreadable' ? 2n ** 63n : (node?.czxid ?? null))
      }
      return czxids.get(name) ?? null
    }
    await this.inWindows(tied, ({ name }) => czxidOf(name))
    return layouts.breakTies(waitQueue, czxidOf)
  }
}

function isOurLease(name: string): boolean {
  return UNIQUE_PREFIX.test(name) && layouts.parseSequence(name, layouts.LEASE_MARKER) !== null
}
