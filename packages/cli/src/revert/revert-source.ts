// Reads and validates the past state that a revert will write. A history from another ensemble, or one that ends too early, would
// yield a plausible tree and destroy data. The checks use only the client protocol, so they work with Apache's servers.

import { resolve } from 'node:path'
import type { Stat, ZooKeeper } from '@tskeeper/client'
import { hasJobName } from '@tskeeper/history/answer-filter'
import type { PastNode } from '@tskeeper/history/past-tree'
import type { Moment } from '@tskeeper/history/point-in-time'
import { baseName, childPath, parentPath, SEQUENCE_MAX } from '@tskeeper/protocol'
import { hexText, shownText } from '@tskeeper/protocol/basics'
import { CommandError } from '../command/command-error.ts'
import type { Environment } from '../command/environment.ts'
import { historyPointText, INEXACT_TREE_WARNING } from '../history/gap-warnings.ts'
import type { HistoryLocation } from '../history/history-location.ts'
import { loadPastTree, type PastTreeView } from '../history/query-history.ts'
import { dryRun } from '../subtree/dry-run.ts'
import { sequenceCounterAfterChild, sequenceCounterOf } from '../subtree/sequence-counters.ts'
import { forEachConcurrently, ignoreErrorCodes, walkTreeWithFetcher } from '../subtree/tree-walk.ts'
import { addContainerPins, unreadableNodeError, walkPastSubtree } from './revert-plan.ts'
import type { RevertScope } from './revert-scope.ts'

export interface RevertRequest {
  readonly client: ZooKeeper
  readonly path: string
  readonly scope: RevertScope
  readonly moment: Moment
  /** `--trust-history` was given, which skips the validation. */
  readonly isTrusted: boolean
  readonly environment: Environment
}

export interface RevertSource {
  readonly location: HistoryLocation
  readonly nodes: ReadonlyMap<string, PastNode>
  /** The jobs among `nodes` that are only an `UNREAD_JOB`. */
  readonly unreadJobs: ReadonlySet<string>
  /** The paths of `--except` that did not exist at the target moment. */
  readonly absentExceptions: readonly string[]
  readonly zxid: number
  /** The target moment's zxid and time, for messages. */
  readonly momentText: string
  /**
   * The location of the newer history if a restore replaced this one; otherwise null. It is needed because no transaction records which
   * nodes a restore removes.
   */
  readonly successor: HistoryLocation | null
  /** The servers are known to have transactions after the end of the history. */
  readonly isBehind: boolean
  /** The sequence counter of the subtree's parent at the target moment, if the subtree's root may be a sequential node. */
  readonly parentCounter: number | null
  /** The live containers and TTL nodes; null if the history was not compared with the servers. */
  readonly reapablePaths: ReadonlySet<string> | null
}

/** The result of comparing the newest tree of a history with the servers. */
interface HistoryEnd {
  readonly zxid: number
  /** The servers' zxid just before the tree was read. */
  readonly serversZxid: number
  /** Whether the history has caught up with the live servers. */
  readonly isLevel: boolean
  /** The newest transaction that a live node proves to be in both histories; 0 if there is none. */
  readonly commonZxid: number
  /**
   * A live node's pzxid disagrees with the history at `zxid`. This alone does not prove that the history is from another
   * ensemble, because the trees that old releases stored can disagree on a pzxid.
   */
  readonly hasOtherChildren: boolean
  /** The live containers and TTL nodes. Apache's servers do not reveal a node's kind to clients. */
  readonly reapablePaths: readonly string[]
}

export const TRUST_HISTORY_HINT = 'If you are sure, add --trust-history'
/** How long to wait for a lagging history: enough for a member to log a committed transaction and record that it is alive. */
const CATCH_UP_MS = 1500
/** The number of children of each ancestor that are compared. */
const NEIGHBOURS_MAX = 100
const REPLACED_FOLDER = /[\\/]set-aside[\\/][^\\/]+-restore([\\/]version-2)?$/
/** A query is part of a URL, whose length servers and proxies limit. */
const PRUNED_LENGTH_MAX = 4000

/** Stands for a job of which only the name is known. */
export const UNREAD_JOB: PastNode = {
  data: null,
  acl: [],
  kind: 'persistent',
  ttlMs: null,
  children: [],
  stat: {
    ...{ czxid: 0n, mzxid: 0n, pzxid: 0n, ctime: 0, mtime: 0, ephemeralOwner: 0n },
    ...{ version: 0, cversion: 0, aversion: 0, dataLength: 0, numChildren: 0 },
  },
}

/** The subtrees that a query need not send: those of `--except`, then `others`, as far as they fit. */
export function prunedPaths(scope: RevertScope, others: readonly string[] = []): string[] {
  let length = 0
  return [...scope.exceptions, ...others].filter(
    (path) => (length += encodeURIComponent(`"${path}",`).length) <= PRUNED_LENGTH_MAX,
  )
}

/** Uses the first of the named servers that passes the checks. Throws a `CommandError` if none does. */
export async function readRevertSource(location: HistoryLocation, request: RevertRequest): Promise<RevertSource> {
  const locations = location.admin?.split(',').map((admin) => ({ ...location, admin: admin.trim() })) ?? [location]
  const reasons: string[] = []
  for (const each of locations) {
    try {
      return await readOne(each, request)
    } catch (error) {
      if (!(error instanceof CommandError)) throw error
      reasons.push(locations.length > 1 ? `${each.admin}: ${error.message}` : error.message)
    }
  }
  throw new CommandError(`Nothing was changed: ${reasons.join('\n')}`)
}

async function readOne(location: HistoryLocation, request: RevertRequest): Promise<RevertSource> {
  const { path, scope, moment, isTrusted, environment } = request
  const owner = ownerOf(location, environment)
  // Compare with the servers before building the tree. If the history is up to date now, the tree that is built afterwards is
  // sure to include the target moment.
  const end = isTrusted ? null : await checkEnsemble(owner ?? location, request)
  const query = { path, isDeep: true, at: moment, pruned: prunedPaths(scope), jobs: 'names' } as const
  const tree = await loadPastTree(location, query, withoutHistoryWarnings(environment))
  const unreadJobs = new Set<string>()
  const node: PastTreeView['node'] = (each) => {
    const found = tree.node(each)
    if (found !== null || each === path || !hasJobName(each)) return found
    unreadJobs.add(each)
    return UNREAD_JOB
  }
  const nodes = new Map(walkPastSubtree({ node }, path, scope.exceptions))
  addContainerPins(nodes, end?.reapablePaths ?? [])
  const momentText = tree.moment === null ? hexText(tree.zxid) : historyPointText(tree.moment)
  const isReached = 'zxid' in moment || tree.moment?.missing === null || (end?.isLevel === true && owner === null)
  if (!isReached) {
    throw new CommandError(
      `The history ends at ${momentText}, before that moment, and the servers have later transactions. ` +
        'Use the history of a running member, or an earlier moment',
    )
  }
  // If the target is a time, the history must also match the servers in the first transaction after that time. Otherwise the servers may
  // have earlier transactions that the history lacks.
  if (end?.isLevel === false) refuseFork(end, 'zxid' in moment ? moment.zxid : tree.zxid + 1)
  if (!tree.isExact && !isTrusted)
    throw new CommandError(`${INEXACT_TREE_WARNING}Choose a later moment or another member. ${TRUST_HISTORY_HINT}`)
  if (!tree.isExact) environment.error(INEXACT_TREE_WARNING)
  const parentCounter = await readParentCounter(location, tree, request)
  const reapablePaths = end === null ? null : new Set(end.reapablePaths)
  const isBehind = end?.isLevel === false
  const absentExceptions = [...scope.exceptions].filter(
    (each) => scope.includes(parentPath(each)) && !nodes.get(parentPath(each))?.children.includes(baseName(each)),
  )
  return {
    location,
    nodes,
    unreadJobs,
    absentExceptions,
    zxid: tree.zxid,
    momentText,
    successor: owner,
    isBehind,
    parentCounter,
    reapablePaths,
  }
}

async function readParentCounter(
  location: HistoryLocation,
  tree: PastTreeView,
  { path, moment, environment }: RevertRequest,
): Promise<number | null> {
  if (sequenceCounterAfterChild(baseName(path), SEQUENCE_MAX) === 0) return null
  const query = { path: parentPath(path), isDeep: false, at: moment }
  // The tree from a server contains only the subtree, so query the parent separately.
  const above = location.admin === undefined ? tree : await loadPastTree(location, query, withoutHistoryWarnings(environment))
  const parent = above.node(query.path)
  return parent === null || parent === 'denied' ? null : sequenceCounterOf(parent.stat)
}

/**
 * Throws unless a live node proves that the servers share this history up to `zxid`. A history that is behind the servers may
 * have diverged: it may come from a cloned ensemble, or from a leader whose last proposals were never committed.
 */
function refuseFork(end: HistoryEnd, zxid: number): void {
  if (zxid <= end.commonZxid) return
  throw new CommandError(
    `The history ends at ${hexText(end.zxid)}, behind the servers, and nothing on the servers shows that they share it after ` +
      `${hexText(end.commonZxid)}. Use the history of a member that is up to date. ${TRUST_HISTORY_HINT}`,
  )
}

/**
 * Suppresses the queries' warnings about incomplete history. A revert compares the history with the servers instead, and fails if
 * it is incomplete.
 */
export function withoutHistoryWarnings(environment: Environment): Environment {
  return Object.create(environment, { error: { value: () => undefined } }) as Environment
}

/**
 * For a folder that a restore has quarantined, returns the enclosing data directory; otherwise null. The quarantined history
 * contradicts the live tree, so the enclosing directory is compared with the servers instead.
 */
function ownerOf({ data, logs, admin }: HistoryLocation, { workingDirectory }: Environment): HistoryLocation | null {
  if (admin !== undefined || data === undefined || !REPLACED_FOLDER.test(resolve(workingDirectory, data))) return null
  const above = (folder: string): string => resolve(workingDirectory, folder).replace(REPLACED_FOLDER, '')
  return { data: above(data), logs: logs === undefined ? undefined : above(logs) }
}

/**
 * Throws unless the history belongs to these servers. Zxids alone prove nothing, since all ensembles begin with the same ones.
 * The proof is a node with the same zxid and time on both sides, or a history that advances along with the servers.
 */
async function checkEnsemble(location: HistoryLocation, request: RevertRequest): Promise<HistoryEnd> {
  const first = await compareEnd(location, request)
  if (first.isLevel && first.commonZxid > 0 && !first.hasOtherChildren) return first
  if (!first.isLevel) await request.environment.sleep(CATCH_UP_MS)
  const second = await compareEnd(location, request)
  if (second.zxid >= first.serversZxid && second.zxid > first.zxid) return { ...second, isLevel: true }
  if (second.commonZxid > 0) return { ...second, isLevel: false }
  throw new CommandError(
    `The history ends at ${hexText(second.zxid)} and has no node in common with the servers, so it may be that of another ensemble. ` +
      `Use the history of a running member. ${TRUST_HISTORY_HINT}`,
  )
}

/** Compares the newest tree of the history with the servers. Throws if they contradict each other. */
async function compareEnd(location: HistoryLocation, request: RevertRequest): Promise<HistoryEnd> {
  const { client, path, scope, environment } = request
  const before = await nextZxid(client)
  const query = { path, isDeep: true, at: null, pruned: prunedPaths(scope), jobs: 'none' } as const
  const end = await loadPastTree(location, query, withoutHistoryWarnings(environment)).catch((error: unknown) => {
    if (!(error instanceof CommandError)) throw error
    throw new CommandError(`${error.message}\nSo the history cannot be compared with the servers. ${TRUST_HISTORY_HINT}`)
  })
  if (end.node(path) === 'denied') throw unreadableNodeError(path)
  const after = await nextZxid(client)
  if (end.zxid > after) throw foreign(`it goes up to ${hexText(end.zxid)}, but the servers are only at ${hexText(after)}`)
  let commonZxid = 0
  let commonChildZxid = 0
  let hasOtherChildren = false
  const reapablePaths: string[] = []
  // Nodes outside the subtree can be compared only if the history comes from a data directory. With --admin, the server sends
  // only the subtree.
  for (const [each, stat] of await liveStats(request, end, location.admin === undefined)) {
    if (stat.czxid > end.zxid) continue
    const node = end.node(each)
    if (node === 'denied' || (node === null && each !== path && isHidden(end, parentPath(each)))) continue
    if (node === null || contradicts(stat, node, end.zxid))
      throw foreign(`${shownText(each)} has a different history on the servers`)
    hasOtherChildren ||= stat.pzxid <= end.zxid && stat.pzxid !== node.stat.pzxid
    if (stat.pzxid === node.stat.pzxid && stat.cversion === node.stat.cversion)
      commonChildZxid = Math.max(commonChildZxid, Number(stat.pzxid))
    // The built-in nodes are the same in every ensemble, so they prove nothing.
    if (stat.ctime > 0) commonZxid = Math.max(commonZxid, Number(stat.mzxid <= end.zxid ? stat.mzxid : stat.czxid))
    if (node.kind === 'container' || node.kind === 'ttl') reapablePaths.push(each)
  }
  // The only trace of a deletion is the parent's pzxid. A pzxid has no timestamp and could match by chance, so it counts as proof
  // only if a node already matches.
  if (commonZxid > 0) commonZxid = Math.max(commonZxid, commonChildZxid)
  return { zxid: end.zxid, serversZxid: before, isLevel: end.zxid >= before, commonZxid, hasOtherChildren, reapablePaths }
}

function isHidden(tree: PastTreeView, path: string): boolean {
  const node = tree.node(path)
  return node === null || node === 'denied'
}

/** Whether the live Stat contradicts the node in the history's tree at `zxid`. Changes after `zxid` are ignored. */
function contradicts(live: Stat, { stat }: PastNode, zxid: number): boolean {
  if (live.czxid !== stat.czxid || live.ctime !== stat.ctime || live.pzxid < stat.pzxid) return true
  return live.mzxid <= zxid && (live.mzxid !== stat.mzxid || live.mtime !== stat.mtime)
}

function foreign(reason: string): CommandError {
  return new CommandError(
    `The history does not match these servers: ${reason}. It belongs to another ensemble, or a restore has replaced it. ${TRUST_HISTORY_HINT}`,
  )
}

/** Returns the servers' current zxid by sending a failing write, which takes a zxid and is answered after all earlier ones. */
async function nextZxid(client: ZooKeeper): Promise<number> {
  await dryRun(client, [])
  return Number(client.lastZxid)
}

/**
 * Reads the Stats of the subtree, and with `hasNeighbours` those of its ancestors and some of their children. It omits
 * exceptions, jobs, and /zookeeper, which differs between members.
 */
async function liveStats(
  { client, path: root, scope }: RevertRequest,
  end: PastTreeView,
  hasNeighbours: boolean,
): Promise<Map<string, Stat>> {
  const stats = new Map<string, Stat>()
  const orNothing = ignoreErrorCodes('NO_NODE', 'NO_AUTH')
  const fetch = async (path: string): Promise<{ path: string; stat: Stat | null; children: string[] }> => {
    const known = end.node(path)
    // If the history has left out jobs here, the list may be long, and the history names the other children.
    const { children, stat } =
      known !== null && known !== 'denied' && known.children.length < known.stat.numChildren
        ? { children: known.children, stat: await client.exists(path) }
        : await client.childrenWithStat(path, { withPin: true })
    const isWanted = (child: string): boolean => !scope.exceptions.has(child) && !(hasJobName(child) && end.node(child) === null)
    return { path, stat, children: children.map((name) => childPath(path, name)).filter(isWanted) }
  }
  try {
    for await (const { path, stat } of walkTreeWithFetcher(root, fetch, () => undefined)) if (stat !== null) stats.set(path, stat)
  } catch (error) {
    orNothing(error)
  }
  for (let below = root; hasNeighbours && below !== '/'; below = parentPath(below)) {
    const above = parentPath(below)
    const names = (await client.children(above, { withPin: true }).catch(orNothing)) ?? []
    await forEachConcurrently([above, ...names.slice(0, NEIGHBOURS_MAX).map((name) => childPath(above, name))], async (path) => {
      const stat = await client.exists(path).catch(orNothing)
      if (stat != null) stats.set(path, stat)
    })
  }
  for (const path of stats.keys()) if (`${path}/`.startsWith('/zookeeper/')) stats.delete(path)
  return stats
}
