// The API calls that read the current tree.

import type { HttpResponse } from '../../runtime/http.ts'
import type { ChildrenReply, NodeReply, RecipeReply, SearchReply } from './api.ts'
import { type Call, type Calls, type ConsoleDeps, inquiryOf, integerOrDefault, json, pathOf } from './call.ts'
import { describeRecipe } from './recipe-view.ts'
import { Refused } from './refused.ts'
import { feedResponse, response } from './responses.ts'
import { followSubtree } from './subtree-feed.ts'
import { exportTree } from './tree-export.ts'
import { searchTree } from './tree-search.ts'
import { findReadable, noSuchNode, requireLogin, treeOf } from './visible-tree.ts'

/** The default and maximum number of children on a page. */
const CHILDREN_MAX = 500
/** The data bytes sent by default. The page can request the rest. */
const DISPLAYED_DATA_BYTES = 64 * 1024
/** Concurrent searches are limited, because each one takes time from clients. */
const SEARCHES_MAX = 4

export function treeCalls(deps: ConsoleDeps): Calls {
  const searches = { count: 0 }
  return {
    'GET children': json((call) => readChildren(deps, call)),
    'GET node': json((call) => readNode(deps, call)),
    'GET recipe': json((call) => readRecipe(deps, call)),
    'GET search': json((call) => search(deps, call, searches)),
    'GET changes': (call) => openSubtreeFeed(deps, call),
    'GET export': (call) => download(deps, call),
  }
}

async function readChildren(deps: ConsoleDeps, call: Call): Promise<ChildrenReply> {
  const { query } = call
  const tree = treeOf(deps, inquiryOf(call))
  const path = pathOf(query)
  const node = findReadable(tree, path)
  const limit = Math.min(integerOrDefault(query.get('limit'), CHILDREN_MAX), CHILDREN_MAX)
  const request = { after: query.get('after') ?? '', filter: query.get('filter') ?? '', limit }
  const page = await tree.children(node, request, () => deps.scheduler.pause())
  if (page === null) throw noSuchNode(path)
  // The ACL may have changed during the pauses.
  findReadable(tree, path)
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

function readNode(deps: ConsoleDeps, call: Call): NodeReply {
  const { query } = call
  const tree = treeOf(deps, inquiryOf(call))
  const path = pathOf(query)
  return tree.node(path, findReadable(tree, path), integerOrDefault(query.get('bytes'), DISPLAYED_DATA_BYTES))
}

function readRecipe(deps: ConsoleDeps, call: Call): Promise<RecipeReply> {
  const reader = treeOf(deps, inquiryOf(call))
  const path = pathOf(call.query)
  findReadable(reader, path)
  const walking = { tree: deps.database().tree, reader, pause: () => deps.scheduler.pause(), ended: call.ended }
  return describeRecipe(path, deps.runtime.clock.nowMs(), walking)
}

async function search(deps: ConsoleDeps, call: Call, searches: { count: number }): Promise<SearchReply> {
  const { query, ended } = call
  const text = query.get('text') ?? ''
  if (text === '') throw new Refused('bad request', 'There is nothing to search for.')
  const reader = treeOf(deps, inquiryOf(call))
  requireLogin(reader.access)
  if (searches.count >= SEARCHES_MAX) throw new Refused('busy', 'Too many searches are running. Try again in a moment.')
  searches.count++
  try {
    return await searchTree(text, { tree: deps.database().tree, reader, pause: () => deps.scheduler.pause(), ended })
  } finally {
    searches.count--
  }
}

function openSubtreeFeed(deps: ConsoleDeps, call: Call): HttpResponse {
  const { query, remoteAddress, ended } = call
  const { takeClient, runtime, database } = deps
  const { identities } = call.consoleSession
  const path = pathOf(query)
  const tree = treeOf(deps, inquiryOf(call))
  findReadable(tree, path)
  const body = followSubtree(path, { identities, remoteAddress }, ended, {
    takeClient,
    database,
    access: tree.access,
    ...runtime,
  })
  return feedResponse(body)
}

function download(deps: ConsoleDeps, call: Call): HttpResponse {
  const { query, ended } = call
  const reader = treeOf(deps, inquiryOf(call))
  const path = pathOf(query)
  findReadable(reader, path)
  const name = path.slice(path.lastIndexOf('/') + 1).replace(/[^\w.-]/g, '_') || 'tree'
  const body = exportTree(path, { tree: deps.database().tree, reader, pause: () => deps.scheduler.pause(), ended })
  return response(200, 'application/jsonl', body, { 'Content-Disposition': `attachment; filename="${name}.jsonl"` })
}
