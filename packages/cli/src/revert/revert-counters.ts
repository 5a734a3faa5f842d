// Computes the sequence counters that nodes need after a revert. A deleted node has lost its counter, so the numbers that it
// issued after the target moment must be found in the later history.

import type { AnswerFilter } from '@tskeeper/history/answer-filter'
import type { PastNode } from '@tskeeper/history/past-tree'
import { baseName, childPath, counterAfterName, counterOfChildName, parentPath } from '@tskeeper/protocol'
import { shownText } from '@tskeeper/protocol/basics'
import { CommandError } from '../command/command-error.ts'
import type { HistoryLocation } from '../history/history-location.ts'
import { queryHistory } from '../history/query-history.ts'
import type { LiveNode } from '../subtree/read-nodes.ts'
import {
  type CounterRaise,
  type RequiredCounter,
  sequenceCounterAfterChild,
  sequenceCounterOf,
} from '../subtree/sequence-counters.ts'
import { EPHEMERAL_DIRECTORIES, QUEUE_DIRECTORIES } from './recipe-nodes.ts'
import type { RevertPlan } from './revert-plan.ts'
import { prunedPaths, type RevertRequest, type RevertSource, withoutHistoryWarnings } from './revert-source.ts'

/**
 * A node's history after the target moment. If its sequence counter was `n` at that moment, the highest value since then is
 * `max(n + added, floor)`.
 */
interface LaterNodeHistory {
  added: number
  floor: number
  isDeleted: boolean
  isSequential: boolean
  /** The node was never deleted since the target moment, so it has kept its counter, unless a restore has reset the counter. */
  readonly hasSurvived: boolean
}

/** Computes the sequence counters that the revert must raise. Warns about counters that cannot be determined. */
export async function requiredSequenceCounters(
  source: RevertSource,
  now: ReadonlyMap<string, LiveNode>,
  { steps }: RevertPlan,
  request: RevertRequest,
  spared: ReadonlySet<string>,
): Promise<RequiredCounter[]> {
  const created = new Set(steps.filter(({ type }) => type === 'create').map(({ path }) => path))
  const lives = new Map<string, LaterNodeHistory>()
  const lasting = [...source.nodes].filter(([path, { kind }]) => {
    return kind !== 'ephemeral' && (created.has(path) || now.get(path)?.stat.ephemeralOwner === 0n)
  })
  for (const [path, { stat }] of lasting) {
    const hasSurvived = source.successor === null && now.get(path)?.stat.czxid === stat.czxid
    lives.set(path, { added: 0, floor: 0, isDeleted: false, isSequential: false, hasSurvived })
  }
  // A whole queue may be called `groups` or `replies`, and the counters below it matter.
  const lastingParents = new Set(lasting.map(([path]) => parentPath(path)))
  const isQueueDirectory = (path: string): boolean =>
    QUEUE_DIRECTORIES.includes(baseName(path)) || (EPHEMERAL_DIRECTORIES.has(baseName(path)) && !lastingParents.has(path))
  const queueDirectories = [...spared].filter(isQueueDirectory)
  const filter = { pruned: prunedPaths(request.scope, queueDirectories), jobs: 'names' } as const
  const isComplete = await readLaterHistories(source, lives, request, filter).catch((error: unknown) => {
    if (!(error instanceof CommandError)) throw error
    return false
  })
  const creations = creationCounts(steps)

  const wanted: RequiredCounter[] = []
  /** Nodes whose sequence counter is unknown and appears unused. There can be many, so they share one warning. */
  const doubtful: string[] = []
  for (const [path, past] of lasting) {
    const later = lives.get(path)
    const mayBeSetBack = later?.isSequential === true && !isComplete
    const life = later?.hasSurvived === true && !mayBeSetBack ? undefined : later
    const then = sequenceCounterOf(past.stat)
    const byName = (names: readonly string[]): number =>
      names.reduce((most, name) => Math.max(most, sequenceCounterAfterChild(name, then)), 0)
    const isSequential = byName(past.children) > 0 || life?.isSequential === true
    if (later !== undefined && !request.isTrusted) {
      // The counter is unknown if the history has a gap, which may hide a restore, or a node's creation and deletion.
      const isKnown = isComplete && (later.hasSurvived || later.isDeleted || source.successor !== null)
      const isCounterUsed = isSequential || then > past.stat.numChildren
      if (!isKnown && !isCounterUsed) doubtful.push(path)
      else if (!isKnown)
        request.environment.error(
          `The history cannot tell the last sequence counter of ${shownText(path)}, so numbers may repeat\n`,
        )
    }
    const live = now.get(path)
    const from = live === undefined ? 0 : sequenceCounterOf(live.stat)
    const to = Math.max(then + (life?.added ?? 0), life?.floor ?? 0)
    const count = creations.get(path) ?? 0
    // Recreating the children raises the counter by `count`. Do not rely on that for sequential children: a concurrent sequential
    // create could take a child's name first.
    if (to <= from + (isSequential ? 0 : count) || isUnusedContainer(past)) continue
    const least = byName(past.children.filter((name) => created.has(childPath(path, name)))) - count
    const mayVanish = live?.stat.cversion === 0 && count === 0 && (source.reapablePaths?.has(path) ?? path !== '/')
    // Subtract one for a recreated container, because it gets its first child before its counter is raised.
    const early = Number(live === undefined && past.kind === 'container' && count > 0)
    wanted.push({ path, from, to: to - early, least, isOwn: live === undefined, mayVanish })
  }
  const [example] = doubtful
  if (example !== undefined) {
    const nodes = `${shownText(example)}${doubtful.length > 1 ? ' or another node' : ''}`
    request.environment.error(`The history is incomplete. If ${nodes} later had sequential children, their numbers may repeat\n`)
  }
  return [...(await parentCounter(source, request, created)), ...wanted]
}

/** The next sequence number of each node after the revert, including the increase from recreated children. */
export function sequenceCountersAfterRevert(
  { steps }: RevertPlan,
  raises: ReadonlyMap<string, CounterRaise>,
): Map<string, number> {
  const creations = creationCounts(steps)
  return new Map([...raises].map(([path, { to }]) => [path, to + (creations.get(path) ?? 0)]))
}

/** Counts the planned creations by parent path. */
function creationCounts(steps: RevertPlan['steps']): Map<string, number> {
  const counts = new Map<string, number>()
  for (const { type, path } of steps) if (type === 'create') counts.set(parentPath(path), (counts.get(parentPath(path)) ?? 0) + 1)
  return counts
}

/** Whether the node is a container that has never had a child. Its counter must stay 0, or the servers would delete it. */
function isUnusedContainer({ kind, stat }: PastNode): boolean {
  return kind === 'container' && stat.cversion === 0
}

/**
 * The counter that the subtree's parent needs. If the subtree's root is a sequential node and its parent was recreated, the
 * parent must not issue the root's name again.
 */
async function parentCounter(
  source: RevertSource,
  { client, path }: RevertRequest,
  created: ReadonlySet<string>,
): Promise<RequiredCounter[]> {
  const name = baseName(path)
  const to = source.parentCounter === null ? counterAfterName(name) : sequenceCounterAfterChild(name, source.parentCounter)
  const stat = to > 0 && created.has(path) ? await client.exists(parentPath(path)) : null
  return stat === null ? [] : [{ path: parentPath(path), from: sequenceCounterOf(stat), to, least: to - 1, isOwn: false }]
}

/** Updates `lives` with the changes since the target moment. Returns false if the history of that period is incomplete. */
async function readLaterHistories(
  { location, zxid, successor, isBehind }: RevertSource,
  lives: ReadonlyMap<string, LaterNodeHistory>,
  request: RevertRequest,
  filter: AnswerFilter,
): Promise<boolean> {
  const { path, environment } = request
  let isComplete = !isBehind
  if (lives.size === 0) return isComplete
  const query = { ask: 'changes', path, isRecursive: true, since: { zxid }, until: null, countMax: null, ...filter } as const
  for await (const item of queryHistory(location, query, withoutHistoryWarnings(environment))) {
    if (item.item === 'gap' && item.gap.beforeZxid > zxid) isComplete = false
    if (item.item !== 'change' || item.change.zxid <= zxid) continue
    const { change } = item
    const own = lives.get(change.path)
    if (own !== undefined && change.deed.type === 'deleted') own.isDeleted = true
    if (change.deed.type !== 'created') continue
    if (own !== undefined) {
      // The node was recreated, so its counter restarted at 0.
      own.floor = Math.max(own.floor, own.added)
      own.added = 0
    }
    const parent = lives.get(parentPath(change.path))
    if (parent === undefined) continue
    const name = baseName(change.path)
    parent.floor = Math.max(parent.floor, counterOfChildName(name) + parent.added)
    parent.added++
    parent.isSequential ||= counterAfterName(name) > 0
  }
  return (successor === null || (await readHistoriesAfterRestore(successor, lives, request, filter))) && isComplete
}

/**
 * Updates `lives` with the creates after a restore. The restore reset the sequence counters to the backup's, so only child names show how
 * far they rose afterwards. Returns false if that history has a gap.
 */
async function readHistoriesAfterRestore(
  location: HistoryLocation,
  lives: ReadonlyMap<string, LaterNodeHistory>,
  { path, environment }: RevertRequest,
  filter: AnswerFilter,
): Promise<boolean> {
  let isComplete = true
  const query = { ask: 'changes', path, isRecursive: true, since: null, until: null, countMax: null, ...filter } as const
  for await (const item of queryHistory(location, query, withoutHistoryWarnings(environment))) {
    if (item.item === 'gap') isComplete = false
    if (item.item !== 'change' || item.change.deed.type !== 'created') continue
    const parent = lives.get(parentPath(item.change.path))
    const name = baseName(item.change.path)
    if (parent !== undefined) parent.floor = Math.max(parent.floor, counterOfChildName(name) || counterAfterName(name))
  }
  return isComplete
}
