// Answers history queries from the files of one server.

import { maskAcl } from '@tskeeper/core'
import { hexText } from '@tskeeper/protocol/basics'
import { childPath } from '@tskeeper/protocol/server'
import { childrenWithoutJobs, filterChange } from './answer-filter.ts'
import { ChangeAccessFilter, lastZxidWithUnknownAcls, type Reader } from './change-access-filter.ts'
import { readChangePage } from './change-page.ts'
import { readEnsembleEvents } from './ensemble-events.ts'
import type { HistorySource } from './history-source.ts'
import { newestEntriesPerEventType, readJournals, visibleJournalEntries } from './journal-reader.ts'
import { logGapsInRange } from './log-gaps.ts'
import type { Change } from './node-change.ts'
import { explainNode } from './node-explanation.ts'
import { NodeHistory } from './node-history.ts'
import { findNodeVersion } from './node-version.ts'
import { type PastNode, PastTree, resolveTreeMoment } from './past-tree.ts'
import type { Moment } from './point-in-time.ts'
import { lastPreRestoreFolder } from './pre-restore-history.ts'
import { type AnswerItem, type HistoryQuery, QUERY_POINT_IN_TIME_FIELDS } from './query.ts'
import { clientsOf } from './session-clients.ts'
import { findOrigin } from './snapshot-node-lookup.ts'
import { resolveQueryMoment } from './time-to-zxid.ts'
import { compareMoments } from './tree-difference.ts'

/** Runs a history query. A null `reader` is unrestricted. Throws `HistoryError`, `CorruptLogError` or `CorruptSnapshotError`. */
export async function* answer(
  source: HistorySource,
  query: HistoryQuery,
  reader: Reader | null = null,
): AsyncGenerator<AnswerItem> {
  const path = query.ask === 'journal' || query.ask === 'ensemble' ? null : query.path
  // This check uses only the current tree, so a denial does not reveal whether the node ever existed.
  if (reader !== null && path !== null && !(await reader.present(path, path)).isVisible) yield { item: 'denied', path }
  else yield* queryItems(source, yield* withZxids(source, query), reader)
}

/** Resolves the times in a query to zxids. Yields each resolved moment, and returns the rewritten query. */
async function* withZxids(source: HistorySource, query: HistoryQuery): AsyncGenerator<AnswerItem, HistoryQuery> {
  const settle = query.ask === 'tree' || query.ask === 'difference' ? resolveTreeMoment : resolveQueryMoment
  const pinned = { ...query }
  for (const name of QUERY_POINT_IN_TIME_FIELDS) {
    const given = Reflect.get(query, name) as Moment | null | undefined
    const isTime = given !== undefined && given !== null && !('zxid' in given)
    // `since` and `start` are inclusive bounds, so a zxid there need not match a transaction.
    if (given === undefined || (!isTime && (name === 'since' || name === 'start'))) continue
    const moment = await settle(source, isTime && name === 'since' ? { timeMs: given.timeMs - 1 } : given)
    if (moment === null) continue
    yield { item: 'moment', name, moment }
    // A time in a gap becomes the first missing transaction, so that the answer lists that gap.
    if (isTime && (name === 'since' || moment.missing === 'gap')) Reflect.set(pinned, name, { zxid: moment.zxid + 1 })
    else if (isTime && moment.missing !== 'start') Reflect.set(pinned, name, { zxid: moment.zxid })
  }
  return pinned
}

function queryItems(source: HistorySource, query: HistoryQuery, reader: Reader | null): AsyncGenerator<AnswerItem> {
  switch (query.ask) {
    case 'changes':
      return queryChanges(source, query, reader)
    case 'story':
      return queryExplanation(source, query, reader)
    case 'page':
      return queryOnce(async () => ({ item: 'page', page: await readChangePage(source, query, reader) }))
    case 'version':
      return queryOnce(async () => ({ item: 'version', version: await findNodeVersion(source, query, reader) }))
    case 'ensemble':
      return queryOnce(async () => ({ item: 'ensemble', past: readEnsembleEvents(source, query.sinceMs) }))
    case 'tree':
      return queryTree(source, query, reader)
    case 'journal':
      return queryJournal(source, query, reader)
    case 'difference':
      return queryDifference(source, query, reader)
  }
}

type QueryOf<QueryKind extends HistoryQuery['ask']> = Extract<HistoryQuery, { readonly ask: QueryKind }>

async function* queryOnce(find: () => Promise<AnswerItem>): AsyncGenerator<AnswerItem> {
  yield await find()
}

async function* queryChanges(
  source: HistorySource,
  query: QueryOf<'changes'>,
  reader: Reader | null,
): AsyncGenerator<AnswerItem> {
  const { path, isRecursive, since, until } = query
  const wantedCount = query.countMax ?? Number.POSITIVE_INFINITY
  // Hidden changes must not count towards the limit, so the loop below enforces it for restricted readers.
  const countMax = reader === null ? wantedCount : Number.POSITIVE_INFINITY
  const history = new NodeHistory({ source, path, isRecursive, since, until, countMax })
  const readable = new ChangeAccessFilter(source, path, isRecursive, reader)
  const visibleIds = new Set<bigint>()
  let oldest: Change | null = null
  let count = 0
  try {
    for (const each of history.changes()) {
      const visible = await readable.visible(each)
      const change = visible && filterChange(visible, query)
      if (change === null) continue
      if (++count >= wantedCount) history.stop()
      yield { item: 'change', change }
      visibleIds.add(change.sessionId)
      oldest = change
    }
    const isLimited = since !== null || until !== null || query.countMax !== null
    if (!isRecursive && !isLimited && oldest?.deed.type !== 'created') {
      const origin = await readable.visibleOrigin(await findOrigin(source, path, history.reach?.zxid ?? Number.POSITIVE_INFINITY))
      if (origin !== null) yield { item: 'origin', origin }
    }
  } finally {
    readable.close()
  }
  const sinceZxid = Math.max(since !== null && 'zxid' in since ? since.zxid : 0, count >= wantedCount ? (oldest?.zxid ?? 0) : 0)
  const untilZxid = until !== null && 'zxid' in until ? until.zxid : Number.POSITIVE_INFINITY
  for (const gap of logGapsInRange(history.gaps, sinceZxid - 1, untilZxid)) yield { item: 'gap', gap }
  const sessions = [...history.sessions.values()].filter(({ id }) => visibleIds.has(id))
  const ids = new Set(sessions.map(({ id }) => hexText(id)))
  const journal = ids.size === 0 ? [] : readJournals(source.disk, source.journalDirectories, ids)
  for (const session of sessions) yield { item: 'session', session, clients: clientsOf(hexText(session.id), journal) }
  if (reader !== null) {
    // The ACL is known throughout if the node predates the searched range and still has its original ACL.
    const { firstList } = await reader.present(path, path)
    const isKnown = !isRecursive && firstList !== null && firstList.zxid < Math.max(history.reach?.zxid ?? 0, sinceZxid + 1)
    const zxid = isKnown ? null : lastZxidWithUnknownAcls(source, history, sinceZxid)
    if (zxid !== null) yield { item: 'unknown-acls', zxid }
  }
  yield { item: 'reach', reach: history.reach, replaced: lastPreRestoreFolder(source) }
}

async function* queryJournal(
  source: HistorySource,
  { sessions, path = '/', countMax }: QueryOf<'journal'>,
  reader: Reader | null,
): AsyncGenerator<AnswerItem> {
  const ids = reader === null || reader.journal === 'all' ? new Set(sessions) : await authorsAmong(source, sessions, path, reader)
  const entries = visibleJournalEntries(readJournals(source.disk, source.journalDirectories, ids), reader, path)
  yield { item: 'journal', entries: countMax === undefined ? entries : newestEntriesPerEventType(entries, countMax) }
}

/** The sessions that made a change at or below `path` which the reader may see. */
async function authorsAmong(
  source: HistorySource,
  sessions: readonly string[],
  path: string,
  reader: Reader,
): Promise<Set<string>> {
  const wanted = new Set(sessions)
  const found = new Set<string>()
  if (wanted.size === 0) return found
  const history = new NodeHistory({ source, path, isRecursive: true })
  const readable = new ChangeAccessFilter(source, path, true, reader)
  try {
    for (const change of history.changes()) {
      const id = hexText(change.sessionId)
      if (wanted.has(id) && !found.has(id) && (await readable.visible(change)) !== null) found.add(id)
      if (found.size === wanted.size) break
    }
  } finally {
    readable.close()
  }
  return found
}

async function* queryExplanation(
  source: HistorySource,
  { path, until }: QueryOf<'story'>,
  reader: Reader | null,
): AsyncGenerator<AnswerItem> {
  const story = await explainNode(source, path, until, reader)
  const readable = new ChangeAccessFilter(source, path, false, reader)
  try {
    const last = story.last && (await readable.visible(story.last))
    const set = story.set && (await readable.visible(story.set))
    const created = story.created && (await readable.visible(story.created))
    const earlierDeletion =
      story.earlierDeletion && (await readable.visible(story.earlierDeletion.change)) ? story.earlierDeletion : null
    const origin = await readable.visibleOrigin(story.origin)
    const isDenied = (story.last !== null && last === null) || (story.origin !== null && origin === null)
    const isPartlyHidden = (story.set !== null && set === null) || (story.created !== null && created === null)
    const told = story.isContradicted && last ? { last: null, lastLogged: { zxid: last.zxid, timeMs: last.timeMs } } : { last }
    if (isDenied) yield { item: 'denied', path }
    else yield { item: 'story', story: { ...story, ...told, set, created, earlierDeletion, origin, isPartlyHidden } }
  } finally {
    readable.close()
  }
}

async function* queryTree(
  source: HistorySource,
  { path, isDeep, at, pruned = [], jobs }: QueryOf<'tree'>,
  reader: Reader | null,
): AsyncGenerator<AnswerItem> {
  const tree = await PastTree.open(source, at)
  yield { item: 'tree', zxid: tree.zxid, isExact: tree.isExact, hasNode: tree.acl(path) !== null }
  const readable = new ChangeAccessFilter(source, path, isDeep, reader)
  const waiting = [path]
  let isAnyDenied = false
  try {
    for (let each = waiting.pop(); each !== undefined; each = waiting.pop()) {
      const node = tree.node(each)
      if (node === null) continue
      if (!(await readable.mayRead(each, tree.zxid, [node.acl]))) {
        isAnyDenied = true
        yield { item: 'denied', path: each }
        continue
      }
      const isPruned = pruned.includes(each)
      const below = isPruned ? [] : jobs === undefined ? node.children : childrenWithoutJobs(tree, each, node)
      const children = jobs === 'names' && !isPruned ? node.children : below
      const acl = await readable.visibleAcl(each, tree.zxid, node.acl)
      yield { item: 'node', path: each, node: { ...node, data: isPruned ? null : node.data, children, acl } }
      if (isDeep) for (const name of below) waiting.push(childPath(each, name))
    }
    if (isAnyDenied && readable.isUncertainAfter(tree.zxid)) yield { item: 'unknown-acls', zxid: tree.zxid }
  } finally {
    readable.close()
  }
}

async function* queryDifference(
  source: HistorySource,
  { path, from, to }: QueryOf<'difference'>,
  reader: Reader | null,
): AsyncGenerator<AnswerItem> {
  const { nodes, zxid, isExact, moments } = await compareMoments(source, path, from, to)
  yield { item: 'tree', zxid, isExact }
  const readable = new ChangeAccessFilter(source, path, true, reader)
  const mayKnow = async (name: string): Promise<boolean> => {
    for (const above of readable.ancestorsOf(name)) {
      for (const moment of moments) {
        const acl = moment.ancestors.get(above) ?? null
        if (acl !== null && !(await readable.mayRead(above, moment.zxid, [acl]))) return false
      }
    }
    return true
  }
  try {
    for (const { path: each, before, after } of nodes) {
      if (reader !== null && !(await mayKnow(each))) continue
      const isDisclosed = async (node: PastNode | null, at: number): Promise<boolean> =>
        node === null || readable.mayRead(each, at, [node.acl])
      if ((await isDisclosed(before, moments[0].zxid)) && (await isDisclosed(after, zxid))) {
        const difference = { path: each, before: before && visibleTo(reader, before), after: after && visibleTo(reader, after) }
        yield { item: 'difference', difference }
      } else yield { item: 'denied', path: each }
    }
    // Send the notice even if nothing was hidden. Otherwise it would reveal a change below an unreadable node.
    if (readable.isUncertainAfter(moments[0].zxid)) yield { item: 'unknown-acls', zxid }
  } finally {
    readable.close()
  }
}

/** Masks the password hashes in the node's ACL, unless the reader is unrestricted. */
function visibleTo(reader: Reader | null, node: PastNode): PastNode {
  return reader === null ? node : { ...node, acl: maskAcl(node.acl) }
}
