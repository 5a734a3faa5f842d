// Reads the state of a recipe from the server's tree, with the operator's permissions.

import { NodeField, nodesBelow, PointInTimeWalk } from '@tskeeper/core'
import { hexText, NO_BYTES, type Timers } from '@tskeeper/protocol/basics'
import { CLAIMS_DIRECTORY, ENTRIES_DIRECTORY } from '@tskeeper/protocol/layouts'
import { answerQuery, type JobIndex, JobListing, type JobQueries, type JobQuery, showsClaims } from '@tskeeper/protocol/queues'
import {
  displayTextOfNodeData,
  isQueuePartName,
  isRecipeLeafName,
  type JobPageRequest,
  type LineState,
  LineStateReader,
  type QueueSource,
  type QueueState,
  QueueStateReader,
  type RecipeNodeInfo,
} from '@tskeeper/protocol/recipe-state'
import { childPath, parentPath } from '@tskeeper/protocol/server'
import type { QueueIndexes } from '../../queues/queue-indexes.ts'
import { SCAN_MAX } from '../../queues/served-queue.ts'
import type { JobView, RecipeReply, RecipeSearchReply, ServiceView } from './api.ts'
import { Refused } from './refused-error.ts'
import { isInstanceEnabled, serviceAddressOf } from './service-address.ts'
import type { TreeSearchDeps } from './tree-search.ts'

export interface RecipeViewDeps extends TreeSearchDeps {
  readonly queues: () => QueueIndexes
  readonly timers: Timers
}

/** The most holders that the page lists. The same limit applies to waiters, the jobs of each state, and instances. */
const LISTED_MAX = 50
const SHARDS_MAX = 500
/** The most queues that a search lists, and the most locks. */
const FOUND_MAX = 200
/** Enough for the 200 characters that the page shows. */
const PAYLOAD_BYTES_MAX = 800
/** The most child names that one request lists. An open page repeats its request, so each must be cheap. */
const NAMES_MAX = 100_000
/** The part of `NAMES_MAX` that a search spends on finding queues and locks. */
const SEARCHED_MAX = 10_000
/** The nodes that a search visits between two pauses. */
const SLICE_VISITS = 200
/** The names listed between two pauses: about a millisecond of work. */
const SLICE_NAMES = 1000
/** The jobs indexed between two pauses. */
const SLICE_JOBS = 100
/** How often a request looks whether a queue's index has been built. */
const BUILDING_POLL_MS = 20
const NO_JOBS = new JobListing().index

/** `list` asks for a page of a queue's jobs, in place of its oldest running and failed ones. */
export async function describeRecipe(
  path: string,
  nowMs: number,
  deps: RecipeViewDeps,
  list?: JobPageRequest,
): Promise<RecipeReply> {
  const source = new TreeSource(path, deps, NAMES_MAX)
  const lines = new LineStateReader(source, LISTED_MAX)
  const queues = new QueueStateReader(source, LISTED_MAX)
  const names = (await source.list(path)) ?? []
  const other = (await lines.line(path, names)) ?? (await lines.partitioner(path, names, SHARDS_MAX))
  const isDeadLetters = await queues.isDeadLetterDirectory(path, names)
  const isQueue = other === null && !isDeadLetters && (await queues.isQueue(path, names))
  const queue = isQueue ? await queues.queue(path, nowMs, list) : null
  const recipe = other ?? queue?.state ?? null
  const page = queue?.page && {
    ...queue.page,
    jobs: queue.page.jobs.map((job) => ({ ...job, payload: payloadOf(source.data(job.path)) })),
  }
  const jobs = list && queue && { state: list.state, after: list.after?.name ?? '', group: list.group, page: page ?? null }
  const service = recipe === null ? await describeService(path, names, source) : null
  const failure = await queues.failureAt(path)
  await source.checkAgain()
  return {
    recipe,
    ...(jobs && { jobs }),
    ...(service && { service }),
    ...(isDeadLetters && { failedJobsOf: parentPath(path) }),
    ...(failure && { failure }),
    nowMs,
    isPartlyHidden: source.isPartlyHidden,
    exceededChildren: source.isTooLarge ? NAMES_MAX : null,
  }
}

function payloadOf(data: Uint8Array | null): JobView['payload'] {
  return data && { start: Buffer.from(data.subarray(0, PAYLOAD_BYTES_MAX)).toString('base64'), length: data.length }
}

async function describeService(path: string, names: readonly string[], source: TreeSource): Promise<ServiceView | null> {
  const instances: ServiceView['instances'][number][] = []
  for (const name of names.slice(0, LISTED_MAX)) {
    const each = childPath(path, name)
    const data = source.data(each)
    const address = serviceAddressOf(data)
    const isEnabled = isInstanceEnabled(data)
    const node = address === null ? null : await source.node(each)
    if (address !== null && node !== null && node !== 'unreadable')
      instances.push({ path: each, address, isEnabled, session: node.session, registeredAtMs: node.ctimeMs })
  }
  instances.sort((left, right) => left.address.localeCompare(right.address, 'en', { numeric: true }))
  return instances.length === 0 ? null : { instances, unlistedCount: names.length - instances.length }
}

/** Searches the subtree level by level. Searching and counting have separate limits, so that a long queue hides no other. */
export async function findRecipes(top: string, nowMs: number, deps: RecipeViewDeps): Promise<RecipeSearchReply> {
  const searching = new TreeSource(top, deps, SEARCHED_MAX)
  const counting = new TreeSource(top, deps, NAMES_MAX - SEARCHED_MAX)
  const queueReader = new QueueStateReader(counting, 0)
  const lockReader = new LineStateReader(counting, 1)
  const paths = [top]
  const queues: QueueState[] = []
  // Each directory of a semaphore yields the same semaphore.
  const locks = new Map<string, LineState>()
  // The loop also visits the paths that it appends.
  for (const [index, path] of paths.entries()) {
    if (index % SLICE_VISITS === SLICE_VISITS - 1) await searching.pause()
    const names = (await searching.list(path)) ?? []
    const queue = (await queueReader.isQueue(path, names)) ? await queueReader.queue(path, nowMs) : null
    if (queue !== null) queues.push(queue.state)
    if (queues.length > FOUND_MAX) break
    const lock = locks.size > FOUND_MAX ? null : await lockReader.line(path, names)
    if (lock !== null) locks.set(lock.path, lock)
    if (queue !== null || lock !== null) await searching.pause()
    for (const name of names)
      if (!isRecipeLeafName(name) && (queue === null || !isQueuePartName(name))) paths.push(childPath(path, name))
  }
  await searching.checkAgain()
  await counting.checkAgain()
  const isIncomplete = Math.max(queues.length, locks.size) > FOUND_MAX || searching.isTooLarge || searching.isPartlyHidden
  return { queues: firstByPath(queues), locks: firstByPath([...locks.values()]), isIncomplete }
}

function firstByPath<Found extends { readonly path: string }>(found: readonly Found[]): Found[] {
  return found.slice(0, FOUND_MAX).sort((left, right) => (left.path < right.path ? -1 : 1))
}

function decode(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString()
}

class TreeSource implements QueueSource {
  isPartlyHidden = false
  isTooLarge = false
  private readonly top: string
  private readonly deps: RecipeViewDeps
  /** The paths read so far, whose ACLs `checkAgain` rechecks. */
  private readonly revealed = new Set<string>()
  /** The queues that the server has refused an index, so that a request lists each directory once. */
  private readonly listed = new Map<string, JobIndex | null>()
  private namesLeft: number

  constructor(top: string, deps: RecipeViewDeps, namesMax: number) {
    this.namesLeft = namesMax
    this.top = top
    this.deps = deps
  }

  async list(path: string): Promise<readonly string[] | null> {
    const { tree, reader } = this.deps
    const node = this.findDirectory(path)
    if (node === 0) return []
    if (node === null) return null
    if (reader.countChildren(node) === 0) return []
    if (reader.countChildren(node) > this.namesLeft) {
      this.isTooLarge = true
      return null
    }
    this.namesLeft -= reader.countChildren(node)
    const names: string[] = []
    const start = path === '/' ? 1 : path.length + 1
    const walk = new PointInTimeWalk(
      tree,
      nodesBelow(tree, node, false),
      (child) => void names.push(tree.path(child).slice(start)),
    )
    try {
      for (let count = 1; walk.advance(); count++) {
        if (count % SLICE_NAMES !== 0) continue
        await this.pause()
        if (this.find(path) === 0) return []
      }
      return names
    } finally {
      walk.close()
    }
  }

  async ask<Kind extends keyof JobQueries>(
    queue: string,
    query: JobQuery<Kind> & { readonly kind: Kind },
  ): Promise<JobQueries[Kind]['answer'] | null> {
    const index = await this.indexOf(queue)
    if (index === null) return null
    if (showsClaims(query.kind) && this.findDirectory(childPath(queue, CLAIMS_DIRECTORY)) === null) return null
    return answerQuery(index, query as JobQuery, SCAN_MAX, Number.POSITIVE_INFINITY) as JobQueries[Kind]['answer']
  }

  /** Null if the jobs may not be listed, or if they are too many for a listing and the server has no memory for their index. */
  private async indexOf(queue: string): Promise<JobIndex | null> {
    const path = childPath(queue, ENTRIES_DIRECTORY)
    for (;;) {
      const directory = this.findDirectory(path)
      if (directory === null) return null
      if (directory === 0 || this.deps.reader.countChildren(directory) === 0) return NO_JOBS
      const indexes = this.deps.queues()
      if (indexes.database.tree !== this.deps.tree)
        throw new Refused('not serving', 'The server has loaded another tree. Try again.')
      const opened = indexes.open(path)
      if (opened === 'refused') return await this.listedIndexOf(queue)
      if (opened !== 'building') return opened.index
      await new Promise<void>((resolve) => this.deps.timers.after(BUILDING_POLL_MS, resolve))
      await this.pause()
    }
  }

  private async listedIndexOf(queue: string): Promise<JobIndex | null> {
    if (!this.listed.has(queue)) this.listed.set(queue, await this.buildIndex(queue))
    return this.listed.get(queue) ?? null
  }

  private async buildIndex(queue: string): Promise<JobIndex | null> {
    const claimsPath = childPath(queue, CLAIMS_DIRECTORY)
    // `ask` answers nothing that shows hidden claims.
    const claims = this.findDirectory(claimsPath) === null ? [] : await this.list(claimsPath)
    const names = await this.list(childPath(queue, ENTRIES_DIRECTORY))
    if (claims === null || names === null) return null
    const claimed = new Set(claims)
    const jobs = new JobListing()
    for (const [at, name] of names.entries()) {
      if (at % SLICE_JOBS === SLICE_JOBS - 1) await this.pause()
      jobs.setClaim(name, claimed.has(name))
      // Only a choice needs the ctime.
      jobs.add(name, 0)
    }
    return jobs.index
  }

  /** Like `find`, for a node whose children the request needs. */
  private findDirectory(path: string): number | null {
    const node = this.find(path)
    if (node === null) this.isPartlyHidden = true
    return node
  }

  /** A view of the node's data, valid until the next write. Null if the node is missing or unreadable. */
  data(path: string): Uint8Array | null {
    const node = this.find(path)
    return node === 0 || node === null ? null : (this.deps.tree.data(node) ?? NO_BYTES)
  }

  async node(path: string, textLengthMax?: number): Promise<RecipeNodeInfo | 'unreadable' | null> {
    const { tree } = this.deps
    const { nodes } = tree
    const node = this.find(path)
    if (node === 0) return null
    if (node === null) return 'unreadable'
    return {
      czxid: BigInt(nodes.getNumber(node, NodeField.CZXID)),
      pzxid: BigInt(nodes.getNumber(node, NodeField.PZXID)),
      ctimeMs: nodes.getNumber(node, NodeField.CTIME),
      session: nodes.kind(node) === NodeField.KIND_EPHEMERAL ? hexText(nodes.getLong(node, NodeField.OWNER)) : null,
      childCount: nodes.getInt(node, NodeField.CHILD_COUNT),
      text: await displayTextOfNodeData(nodes.getInt(node, NodeField.DATA_LENGTH), () => tree.data(node), decode, textLengthMax),
    }
  }

  async pause(): Promise<void> {
    await this.deps.pause()
    if (this.deps.ended.aborted) throw new Refused('not allowed', 'The request has ended.')
  }

  /** Throws `Refused` if a node that was read has become unreadable, because ACLs may change while the request yields. */
  async checkAgain(): Promise<void> {
    for (const [index, path] of [...this.revealed].entries()) {
      if (index > 0 && index % SLICE_NAMES === 0) await this.pause()
      if (this.find(path) === null) throw new Refused('not allowed', 'An ACL changed during this request.')
    }
  }

  /** Returns 0 if the node is missing, and null if the operator may not read it, or may not know whether it exists. */
  private find(path: string): number | null {
    const { reader } = this.deps
    const node = reader.find(path)
    const isBelow = this.top === '/' || path.startsWith(`${this.top}/`)
    if (node !== 0 && !reader.mayRead(node)) return null
    if (isBelow && !reader.access.maySee(path, this.top)) return null
    if (node !== 0) this.revealed.add(path)
    return node
  }
}
