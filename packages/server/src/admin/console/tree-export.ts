// Exports a subtree as JSON Lines, parents first, in the format that the shell's `import` reads.

import { NodeField, TreeWalk } from '@tskeeper/core'
import { exportLine } from '@tskeeper/history/export-line'
import {
  type Acl,
  hasMaskedPasswordHash,
  OPEN_ACL,
  ownerTtlMs,
  parentPath,
  ReservedPath,
  withoutTemporaryEntries,
} from '@tskeeper/protocol/server'
import { Refused } from './refused-error.ts'
import type { TreeReader } from './tree-reader.ts'
import type { TreeSearchDeps } from './tree-search.ts'

/** The number of characters sent at a time. */
const CHUNK_LENGTH = 64 * 1024
/** The number of nodes that `requireExportable` checks between two pauses. */
const CHECKS_PER_STEP = 2000

/** Throws `Refused` if `exportTree` would. A download that has begun can only break off, without saying why. */
export async function requireExportable(top: string, { tree, reader, pause, ended }: TreeSearchDeps): Promise<void> {
  const walk = new TreeWalk(tree, reader.find(top))
  try {
    for (let count = 1; walk.next !== 0 && !ended.aborted; count++) {
      const path = tree.path(walk.next)
      if (path === ReservedPath.zookeeper && path !== top) walk.skipSubtree()
      else {
        exportedAcl(reader, walk.next, path)
        walk.advance()
      }
      if (count % CHECKS_PER_STEP !== 0) continue
      await pause()
      requireStillVisible(reader, top, walk.next === 0 ? top : tree.path(walk.next))
    }
  } finally {
    walk.close()
  }
}

/** Applies backpressure. Throws at a node or ACL that the operator may not read, so that the download fails instead of looking complete. */
export async function* exportTree(top: string, { tree, reader, pause, ended }: TreeSearchDeps): AsyncGenerator<string> {
  const walk = new TreeWalk(tree, reader.find(top))
  const prefixLength = top === '/' ? 0 : top.length
  try {
    let text = ''
    while (walk.next !== 0 && !ended.aborted) {
      const node = walk.next
      const path = tree.path(node)
      if (text === '') requireStillVisible(reader, top, path)
      if (path === ReservedPath.zookeeper && path !== top) {
        walk.skipSubtree()
        continue
      }
      const acl = exportedAcl(reader, node, path)
      const counter = tree.nodes.getInt(node, NodeField.PERSISTED_CVERSION)
      const kind = tree.nodes.kind(node)
      const line = exportLine({
        path: path.slice(prefixLength) || '/',
        data: tree.data(node),
        isEphemeral: kind === NodeField.KIND_EPHEMERAL,
        ttlMs: kind === NodeField.KIND_TTL ? ownerTtlMs(tree.nodes.getLong(node, NodeField.STORED_OWNER)) : null,
        acl,
        counter: counter > tree.nodes.getInt(node, NodeField.CHILD_COUNT) ? counter : null,
      })
      text += `${line}\n`
      walk.advance()
      if (text.length < CHUNK_LENGTH) continue
      yield text
      text = ''
      await pause()
    }
    yield text
  } finally {
    walk.close()
  }
}

/** An ancestor's ACL may have changed during a pause. */
function requireStillVisible(reader: TreeReader, top: string, path: string): void {
  if (!reader.access.maySee(path === top ? top : parentPath(path), top))
    throw new Refused('not allowed', 'The right to read these nodes was withdrawn during the export.')
}

function exportedAcl(reader: TreeReader, node: number, path: string): readonly Acl[] {
  const advice = 'Under "Reading as", add a user who has that permission, or the super user.'
  if (!reader.mayRead(node))
    throw new Refused('not allowed', `The export would be incomplete: the ACL of ${path} does not let you read it. ${advice}`)
  const acl = withoutTemporaryEntries(reader.acl(node))
  if (acl.some(hasMaskedPasswordHash))
    throw new Refused(
      'not allowed',
      `Exporting the ACL of ${path} needs the admin permission. ${advice} The command "tskeeper export -noacl" omits the ACLs.`,
    )
  // Everybody may access a node with an empty ACL, which servers reject.
  return acl.length === 0 ? OPEN_ACL : acl
}
