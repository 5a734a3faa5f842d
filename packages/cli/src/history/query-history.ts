// Runs a history query against a data directory or a running server. Both give answers in the same format.

import { resolve } from 'node:path'
import { type AnswerFilter, childrenWithoutJobs } from '@tskeeper/history/answer-filter'
import { HistoryError, type HistorySource, openHistory } from '@tskeeper/history/history-source'
import type { HistoryResult } from '@tskeeper/history/merge-member-results'
import { isIncomplete } from '@tskeeper/history/node-explanation'
import { OutOfReachError } from '@tskeeper/history/out-of-reach-error'
import { type PastNode, PastTree } from '@tskeeper/history/past-tree'
import type { HistoryPoint, Moment, ResolvedMoment } from '@tskeeper/history/point-in-time'
import type { AnswerItem, HistoryQuery } from '@tskeeper/history/query'
import { answer } from '@tskeeper/history/run-query'
import { hexText, shownText } from '@tskeeper/protocol/basics'
import { NodeDisk } from '@tskeeper/storage/disk/node-disk'
import { CorruptLogError } from '@tskeeper/storage/log/corrupt-log-error'
import { CorruptSnapshotError } from '@tskeeper/storage/snapshot/corrupt-snapshot-error'
import { CommandError } from '../command/command-error.ts'
import type { Environment } from '../command/environment.ts'
import { timeText } from '../text/time-arguments.ts'
import { reportResolvedMoment } from './gap-warnings.ts'
import { type HistoryLocation, openHistoryConnector } from './history-location.ts'
import { configuredLocation } from './local-data.ts'
import { type QueryServerFn, queryMembersForHistory } from './query-members.ts'

const READING = 'Reading the history'
const UNKNOWN_ACLS =
  'The answer may be incomplete: the logs have a gap after the requested moment, so some ACLs at that moment are unknown. Nodes with an unknown ACL are left out. Ask another member, or log in as the super user\n'

/** Yields the items of the answer. Throws a `CommandError` if the query fails. */
export async function* queryHistory(
  location: HistoryLocation,
  query: HistoryQuery,
  environment: Environment,
): AsyncGenerator<AnswerItem> {
  let isEndReported = false
  environment.progress?.(READING)
  try {
    for await (const item of await itemsOf(location, query, environment)) {
      if (item.item === 'failure') throw new CommandError(item.begin === null ? item.message : beforeHistoryStartText(item.begin))
      if (item.item === 'moment' && !isEndReported) {
        reportResolvedMoment(item.name, item.moment, environment)
        isEndReported = item.moment.missing === 'end'
      }
      // The `history` command prints its own notice for this item.
      if (item.item === 'unknown-acls' && query.ask !== 'changes') environment.error(UNKNOWN_ACLS)
      yield item
    }
  } catch (error) {
    throw toCommandError(error)
  }
}

async function itemsOf(
  location: HistoryLocation,
  query: HistoryQuery,
  environment: Environment,
): Promise<AsyncIterable<AnswerItem> | HistoryResult> {
  const admins = [...new Set(location.admin?.split(',').map((each) => each.trim()))]
  const [admin] = admins
  if (admin === undefined) return answer(openHistoryLocation(location, environment), query)
  // Imported on demand, because loading the HTTP modules would slow down queries against a directory.
  const { queryServerHistory } = await import('./query-server.ts')
  const connector = await openHistoryConnector(location, environment)
  const queryOne: QueryServerFn = (server, sentQuery) => queryServerHistory(server, sentQuery, connector)
  return admins.length === 1
    ? queryOne(admin, query)
    : queryMembersForHistory(admins, query, queryOne, (text) => environment.error(`${text}\n`))
}

/** Whether this item shows that transactions relevant to the query are missing from the logs. */
export function revealsLogGap(item: AnswerItem): boolean {
  if (item.item === 'moment') return item.name !== 'since' && item.moment.missing === 'gap'
  return item.item === 'gap' || (item.item === 'story' && isIncomplete(item.story))
}

/** A read-only view of the tree, or a part of it, at a past moment. */
export interface PastTreeView {
  readonly zxid: number
  readonly isExact: boolean
  /** The transaction that the requested moment resolved to. Null for the present. */
  readonly moment: ResolvedMoment | null
  /** Returns null if the node did not exist. */
  node(path: string): PastNode | 'denied' | null
}

/** The error for a response that lacks a node. A proxy can truncate a response silently, for example if its server dies. */
export function truncatedResponseError(path: string): CommandError {
  return new CommandError(`The server's answer is incomplete: it lacks ${shownText(path)}. Try again, or ask another member`)
}

/** Loads the node at `path` at the moment `at`, with its subtree if `isDeep`. From a directory, the whole tree is loaded. */
export async function loadPastTree(
  location: HistoryLocation,
  query: { readonly path: string; readonly isDeep: boolean; readonly at: Moment | null } & AnswerFilter,
  environment: Environment,
): Promise<PastTreeView> {
  const { path, at } = query
  if (location.admin === undefined) {
    environment.progress?.(READING)
    try {
      const { tree, moment } = await PastTree.at(openHistoryLocation(location, environment), at)
      if (moment !== null) reportResolvedMoment('at', moment, environment)
      const node = (each: string): PastNode | null => {
        const found = tree.node(each)
        return found === null || query.jobs !== 'none' ? found : { ...found, children: childrenWithoutJobs(tree, each, found) }
      }
      return { zxid: tree.zxid, isExact: tree.isExact, moment, node }
    } catch (error) {
      throw toCommandError(error)
    }
  }
  const nodes = new Map<string, PastNode | 'denied'>()
  let tree = { zxid: 0, isExact: true }
  let moment: ResolvedMoment | null = null
  let isAbsent = false
  for await (const item of queryHistory(location, { ask: 'tree', ...query }, environment)) {
    if (item.item === 'tree') {
      tree = item
      isAbsent = item.hasNode !== true
    } else if (item.item === 'moment') moment = item.moment
    else if (item.item === 'node') nodes.set(item.path, item.node)
    else if (item.item === 'denied') nodes.set(item.path, 'denied')
  }
  if (!isAbsent && !nodes.has(path)) throw truncatedResponseError(path)
  return { ...tree, moment, node: (each) => nodes.get(each) ?? null }
}

/** Throws a `CommandError` if there is no history. */
function openHistoryLocation({ data, logs, journal = [] }: HistoryLocation, environment: Environment): HistorySource {
  const { workingDirectory } = environment
  const named = data === undefined ? configuredLocation(environment) : { dataDir: data, dataLogDir: null }
  const dataLogDir = logs ?? named.dataLogDir
  try {
    const source = openHistory(
      new NodeDisk(),
      resolve(workingDirectory, named.dataDir),
      dataLogDir === null ? null : resolve(workingDirectory, dataLogDir),
      journal.map((path) => resolve(workingDirectory, path)),
    )
    return { ...source, clock: { nowMs: Date.now, sleep: (timeMs) => environment.sleep(timeMs) } }
  } catch (error) {
    throw toCommandError(error)
  }
}

/** Converts errors in the data files to a `CommandError`, and returns other errors unchanged. */
function toCommandError(error: unknown): unknown {
  if (error instanceof OutOfReachError && error.begin !== null) return new CommandError(beforeHistoryStartText(error.begin))
  const isOfFiles = error instanceof HistoryError || error instanceof CorruptLogError || error instanceof CorruptSnapshotError
  return isOfFiles ? new CommandError(error.message) : error
}

function beforeHistoryStartText(begin: HistoryPoint): string {
  return `That time is no longer known: the logs go back to ${timeText(begin.timeMs)} (${hexText(begin.zxid)})`
}
