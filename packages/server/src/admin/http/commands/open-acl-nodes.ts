// `GET /commands/open_nodes`: finds the nodes that everybody may use although an ancestor is protected, for `tskeeper doctor
// --security`. The root does not count as such an ancestor, because protecting it is a part of every installation.

import { type Database, NodeField, TreeWalk } from '@tskeeper/core'
import { Perm } from '@tskeeper/protocol/server'
import type { HttpResponse } from '../../../runtime/http.ts'
import type { CallerPermissions } from '../../../security/auth/access-control.ts'
import { type Command, type CommandContext, commandFailure, commandResponse } from '../command.ts'

const NAME = 'open_nodes'
const NAMES_MAX = 100
/** Concurrent searches are limited, because each one slows writes a little and needs no authentication. */
const SEARCHES_MAX = 4
/** The work between two pauses. A node counts as 1, and a path that is checked as its length. */
const SLICE_WORK = 8192

export const openAclNodesCommand: Command = {
  name: NAME,
  aliases: [],
  summary: 'counts the [open nodes below protected ones](security.md#protect-a-subtree-with-inherited-acls), and names up to 100',
  isAlwaysReady: false,
  takesPost: false,
  async answer(context, _request, access): Promise<HttpResponse> {
    const { accessControl, config, searches } = context
    if (searches.count >= SEARCHES_MAX) return commandFailure(NAME, 'too many searches are running: try again later', 503)
    searches.count++
    const { count, found } = await search(context, access).finally(() => searches.count--)
    const database = accessControl.database()
    return commandResponse(NAME, {
      count,
      // Filter the paths again, because ACLs may have changed while the search yielded.
      nodes: found.filter(({ path }) => access.mayKnow(path)),
      open_inheriting_paths: config.inheritingPaths.filter(
        (path) => path !== '/' && access.mayKnow(path) && isOpen(database, database.find(path)),
      ),
    })
  },
}

/** `below` is the highest protected ancestor. */
type OpenNode = { readonly path: string; readonly below: string }

async function search(
  { accessControl, scheduler }: CommandContext,
  access: CallerPermissions,
): Promise<{ count: number; found: OpenNode[] }> {
  const database = accessControl.database()
  const { tree } = database
  const found: OpenNode[] = []
  let count = 0
  let work = 0
  const outer = new TreeWalk(tree, tree.root)
  /** The walk below a protected node. */
  let inner: TreeWalk | null = null
  let below = ''
  try {
    for (outer.advance(); outer.next !== 0 || inner !== null; work++) {
      const node: number = (inner ?? outer).next
      if (inner === null) {
        if (node === tree.findPath('/zookeeper')) outer.skipSubtree()
        else if (isOpen(database, node)) outer.advance()
        else {
          outer.skipSubtree()
          inner = new TreeWalk(tree, node)
          below = tree.path(node)
        }
      } else if (node === 0) {
        inner.close()
        inner = null
      } else {
        if (isOpen(database, node)) {
          count++
          const path = found.length < NAMES_MAX ? tree.path(node) : ''
          work += path.length
          if (path !== '' && access.mayKnow(path)) found.push({ path, below })
        }
        inner.advance()
      }
      if (work < SLICE_WORK) continue
      await scheduler.pause()
      work = 0
    }
    return { count, found }
  } finally {
    inner?.close()
    outer.close()
  }
}

function isOpen({ tree, acls }: Database, node: number): boolean {
  if (node === 0) return false
  const acl = acls.list(tree.nodes.getInt(node, NodeField.ACL_ID))
  return acl.length === 0 || acl.some(({ scheme, perms }) => scheme === 'world' && (perms & Perm.all) === Perm.all)
}
