// Queries several running servers, one after another until the combined answer is complete. Then asks all of them for the journal
// entries of the sessions involved.

import type { ServerEntry } from '@tskeeper/history/journal-reader'
import { combineAnswers, type HistoryResult, isWhole } from '@tskeeper/history/merge-member-results'
import { sessionIdsOf, withJournal } from '@tskeeper/history/node-explanation'
import type { PastNode } from '@tskeeper/history/past-tree'
import type { AnswerItem, HistoryQuery } from '@tskeeper/history/query'
import { clientsOf } from '@tskeeper/history/session-clients'
import { differingFields } from '@tskeeper/history/tree-difference'
import { parentPath } from '@tskeeper/protocol'
import { hexText } from '@tskeeper/protocol/basics'
import { CommandError } from '../command/command-error.ts'

export type QueryServerFn = (admin: string, question: HistoryQuery) => AsyncIterable<AnswerItem>

/** Calls `warn` for each server that fails. Throws a `CommandError` if all fail. */
export async function queryMembersForHistory(
  admins: readonly string[],
  query: HistoryQuery,
  queryServer: QueryServerFn,
  warn: (message: string) => void,
): Promise<HistoryResult> {
  const absent = new Map<string, CommandError>()
  const queryOne = async (admin: string, sentQuery: HistoryQuery): Promise<AnswerItem[] | null> => {
    const items: AnswerItem[] = []
    try {
      for await (const item of queryServer(admin, sentQuery)) items.push(item)
      return items
    } catch (error) {
      if (!(error instanceof Error)) throw error
      absent.set(
        admin,
        error instanceof CommandError ? error : new CommandError(`${admin} sent an incomplete answer: ${error.message}`),
      )
      return null
    }
  }
  const queryInTurn = async (sentQuery: HistoryQuery): Promise<HistoryResult> => {
    const responses: HistoryResult[] = []
    for (const admin of admins.filter((each) => !absent.has(each))) {
      const items = await queryOne(admin, sentQuery)
      if (items === null) continue
      responses.push(items)
      if (isWhole(sentQuery, combineAnswers(sentQuery, responses))) break
    }
    if (responses.length === 0) throw new CommandError([...absent.values()].map(({ message }) => message).join('\n'))
    return combineAnswers(sentQuery, responses)
  }
  let response = await queryInTurn(query)
  if (query.ask === 'difference' && !hasMoments(response)) response = (await compareTrees(query, queryInTurn)) ?? response
  const entries: ServerEntry[] = []
  const sessions = response.flatMap((each) =>
    each.item === 'story' ? sessionIdsOf(each.story) : each.item === 'session' ? hexText(each.session.id) : [],
  )
  if (sessions.length > 0 || response.some(({ item }) => item === 'story')) {
    const path = ('path' in query && query.path) || '/'
    const journal = { ask: 'journal', sessions, path } as const
    const replies = await Promise.all(admins.filter((admin) => !absent.has(admin)).map((admin) => queryOne(admin, journal)))
    for (const reply of replies.flat()) if (reply?.item === 'journal') for (const entry of reply.entries) entries.push(entry)
    entries.sort((left, right) => left.ms - right.ms)
  }
  for (const { message } of absent.values()) warn(message)
  // Replace the client details in the answer with those from `entries`, which combines the journals of all reachable members.
  return response.map((each) => {
    if (each.item === 'story') return { ...each, story: withJournal({ ...each.story, clients: [], troubles: [] }, entries) }
    if (each.item !== 'session') return each
    const clients = clientsOf(hexText(each.session.id), entries)
    return clients.length < each.clients.length ? each : { ...each, clients }
  })
}

function hasMoments(response: HistoryResult): boolean {
  return response.every((each) => each.item !== 'failure' && (each.item !== 'moment' || each.moment.missing === null))
}

/**
 * Compares the trees at two moments when no single member's history covers both. Returns null if no member has the tree for one
 * of the moments.
 */
async function compareTrees(
  { path: top, from, to }: Extract<HistoryQuery, { ask: 'difference' }>,
  queryInTurn: (query: HistoryQuery) => Promise<HistoryResult>,
): Promise<HistoryResult | null> {
  const items: AnswerItem[] = []
  const trees: Extract<AnswerItem, { item: 'tree' }>[] = []
  const nodes = { from: new Map<string, PastNode>(), to: new Map<string, PastNode>() }
  const denied = new Set<string>()
  for (const name of ['from', 'to'] as const) {
    const response = await queryInTurn({ ask: 'tree', path: top, isDeep: true, at: name === 'from' ? from : to })
    if (!hasMoments(response)) return null
    for (const each of response) {
      if (each.item === 'node') nodes[name].set(each.path, each.node)
      else if (each.item === 'denied') denied.add(each.path)
      else if (each.item === 'tree') trees.push(each)
      else items.push(each.item === 'moment' ? { ...each, name } : each)
    }
  }
  const [first, second] = trees
  if (first === undefined || second === undefined || first.zxid > second.zxid) return null
  items.push({ ...second, isExact: first.isExact && second.isExact })
  // Below a node that is unreadable at either moment, nodes are unknown rather than absent. Parents sort before their children.
  const unknown = new Set<string>()
  for (const path of [...new Set([...nodes.from.keys(), ...nodes.to.keys(), ...denied])].sort()) {
    const before = nodes.from.get(path) ?? null
    const after = nodes.to.get(path) ?? null
    if (path !== top && unknown.has(parentPath(path))) unknown.add(path)
    else if (denied.has(path)) {
      unknown.add(path)
      items.push({ item: 'denied', path })
    } else if (before === null || after === null || differingFields(before, after).length > 0)
      items.push({ item: 'difference', difference: { path, before, after } })
  }
  return items
}
