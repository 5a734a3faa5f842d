// The API calls that read the current tree.

import { parseJobName } from '@tskeeper/protocol/layouts'
import type { JobPageRequest } from '@tskeeper/protocol/recipe-state'
import type { HttpResponse } from '../../runtime/http.ts'
import type { ChildrenReply, CommandTarget, NodeReply, SearchReply } from './api.ts'
import {
  type ApiCall,
  type ApiHandlers,
  type ConsoleDeps,
  integerOrDefault,
  jsonHandler,
  pathParameter,
  readOnlyCallOf,
} from './api-call.ts'
import { connectOptionsOf } from './ensemble-status.ts'
import { describeRecipe, findRecipes, type RecipeViewDeps } from './recipe-view.ts'
import { Refused } from './refused-error.ts'
import { eventStreamResponse, response } from './responses.ts'
import { streamSubtreeChanges } from './subtree-feed.ts'
import { noSuchNode, requireLogin, requireReadableNode, treeReaderFor } from './tree-access.ts'
import { exportTree, requireExportable } from './tree-export.ts'
import { searchTree } from './tree-search.ts'

/** The default and maximum number of children on a page. */
const CHILDREN_MAX = 500
/** The data bytes sent by default. The page can request the rest. */
const DISPLAYED_DATA_BYTES = 64 * 1024
/** Concurrent searches are limited, because each one takes time from clients. */
const SEARCHES_MAX = 4

export function treeHandlers(deps: ConsoleDeps): ApiHandlers {
  const searches = { count: 0 }
  const withTarget = async (reply: Promise<object>): Promise<CommandTarget> => ({
    ...(await reply),
    connectOptions: connectOptionsOf(deps.view, deps.config),
  })
  return {
    'GET children': jsonHandler((call) => readChildren(deps, call)),
    'GET node': jsonHandler((call) => readNode(deps, call)),
    'GET recipe': jsonHandler((call) =>
      withTarget(describeRecipe(...recipeArguments(deps, call), jobPageParameters(call.query))),
    ),
    'GET recipes': jsonHandler((call) => withTarget(findRecipes(...recipeArguments(deps, call)))),
    'GET search': jsonHandler((call) => search(deps, call, searches)),
    'GET changes': (call) => openSubtreeFeed(deps, call),
    'GET export': (call) => download(deps, call),
  }
}

async function readChildren(deps: ConsoleDeps, call: ApiCall): Promise<ChildrenReply> {
  const { query } = call
  const tree = treeReaderFor(deps, readOnlyCallOf(call))
  const path = pathParameter(query)
  const node = requireReadableNode(tree, path)
  const limit = Math.min(integerOrDefault(query.get('limit'), CHILDREN_MAX), CHILDREN_MAX)
  const request = { after: query.get('after') ?? '', filter: query.get('filter') ?? '', limit }
  const page = await tree.children(node, request, () => deps.scheduler.pause())
  if (page === null) throw noSuchNode(path)
  // Check read access again, because the ACL may have changed while the listing yielded.
  requireReadableNode(tree, path)
  const children = page.names.flatMap((name) => tree.child(path, name) ?? [])
  const wanted = query.get('wanted') ?? ''
  return {
    path,
    total: tree.countChildren(tree.find(path)),
    children,
    hasMore: page.hasMore,
    wanted: wanted === '' ? null : tree.child(path, wanted),
  }
}

function readNode(deps: ConsoleDeps, call: ApiCall): NodeReply {
  const { query } = call
  const tree = treeReaderFor(deps, readOnlyCallOf(call))
  const path = pathParameter(query)
  return tree.node(path, requireReadableNode(tree, path), integerOrDefault(query.get('bytes'), DISPLAYED_DATA_BYTES))
}

function recipeArguments(deps: ConsoleDeps, call: ApiCall): [path: string, nowMs: number, RecipeViewDeps] {
  const reader = treeReaderFor(deps, readOnlyCallOf(call))
  const path = pathParameter(call.query)
  requireReadableNode(reader, path)
  const walking = { tree: deps.database().tree, reader, pause: () => deps.scheduler.pause(), ended: call.ended }
  return [path, deps.runtime.clock.nowMs(), { ...walking, queues: deps.queues, timers: deps.runtime.timers }]
}

function jobPageParameters(query: ApiCall['query']): JobPageRequest | undefined {
  const state = query.get('jobs')
  const name = query.get('after') ?? ''
  if (state === null) return undefined
  if (state !== 'waiting' && state !== 'delayed' && state !== 'running' && state !== 'failed' && state !== 'all')
    throw new Refused('bad request', 'The parameter jobs must be waiting, delayed, running, failed or all.')
  const after = parseJobName(name)
  if (after === null && name !== '') throw new Refused('bad request', "The parameter after must be the name of a job's node.")
  return { state, after, group: query.get('group') || undefined }
}

async function search(deps: ConsoleDeps, call: ApiCall, searches: { count: number }): Promise<SearchReply> {
  const { query, ended } = call
  const text = query.get('text') ?? ''
  if (text === '') throw new Refused('bad request', 'There is nothing to search for.')
  const reader = treeReaderFor(deps, readOnlyCallOf(call))
  requireLogin(reader.access)
  if (searches.count >= SEARCHES_MAX) throw new Refused('busy', 'Too many searches are running. Try again in a moment.')
  searches.count++
  try {
    return await searchTree(text, { tree: deps.database().tree, reader, pause: () => deps.scheduler.pause(), ended })
  } finally {
    searches.count--
  }
}

function openSubtreeFeed(deps: ConsoleDeps, call: ApiCall): HttpResponse {
  const { query, remoteAddress, ended } = call
  const { acceptClient, runtime, database } = deps
  const { identities } = call.consoleSession
  const path = pathParameter(query)
  const tree = treeReaderFor(deps, readOnlyCallOf(call))
  requireReadableNode(tree, path)
  const body = streamSubtreeChanges(path, { identities, remoteAddress }, ended, {
    acceptClient,
    database,
    access: tree.access,
    ...runtime,
  })
  return eventStreamResponse(body)
}

/** With the parameter `check`, only says whether the download would succeed, so that the page can show the reason. */
async function download(deps: ConsoleDeps, call: ApiCall): Promise<HttpResponse> {
  const { query, ended } = call
  const reader = treeReaderFor(deps, readOnlyCallOf(call))
  const path = pathParameter(query)
  requireReadableNode(reader, path)
  const name = path.slice(path.lastIndexOf('/') + 1).replace(/[^\w.-]/g, '_') || 'tree'
  const source = { tree: deps.database().tree, reader, pause: () => deps.scheduler.pause(), ended }
  await requireExportable(path, source)
  if (query.has('check')) return response(200, 'application/json', '{}')
  // The node may have been deleted during the check.
  requireReadableNode(reader, path)
  const body = exportTree(path, source)
  return response(200, 'application/jsonl', body, { 'Content-Disposition': `attachment; filename="${name}.jsonl"` })
}
