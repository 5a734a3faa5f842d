// Exports a subtree as JSON Lines, parents first, in the format that the shell's `import` reads.

import { NodeField, TreeWalk } from '@tskeeper/core'
import { parentPath, ReservedPath } from '@tskeeper/protocol/server'
import { Refused } from './refused-error.ts'
import type { TreeSearchDeps } from './tree-search.ts'

/** The number of characters sent at a time. */
const CHUNK_LENGTH = 64 * 1024
/** A skipped node counts as its path plus this many characters, so that a long run of them also pauses. */
const SKIPPED_LENGTH = 32

/**
 * Skips nodes that the operator may not read, and applies backpressure. Throws if read access is revoked during the export, so
 * that the download fails instead of looking complete.
 */
export async function* exportTree(top: string, { tree, reader, pause, ended }: TreeSearchDeps): AsyncGenerator<string> {
  const walk = new TreeWalk(tree, reader.find(top))
  const prefixLength = top === '/' ? 0 : top.length
  try {
    let text = ''
    let skippedLength = 0
    // Access is checked again after each pause, because an ancestor's ACL may have changed meanwhile.
    let hasPaused = true
    while (walk.next !== 0 && !ended.aborted) {
      const node = walk.next
      const path = tree.path(node)
      if (hasPaused && !reader.access.maySee(path === top ? top : parentPath(path), top))
        throw new Refused('not allowed', 'The right to read these nodes was withdrawn during the export.')
      hasPaused = false
      if (reader.mayRead(node) && path !== ReservedPath.zookeeper) {
        const kind = tree.nodes.kind(node) === NodeField.KIND_EPHEMERAL ? { kind: 'ephemeral' } : {}
        const counter = tree.nodes.getInt(node, NodeField.PERSISTED_CVERSION)
        const isImplied = counter <= tree.nodes.getInt(node, NodeField.CHILD_COUNT)
        const fields = { ...dataFields(tree.data(node)), ...kind, ...(isImplied ? {} : { counter }) }
        text += `${JSON.stringify({ path: path.slice(prefixLength) || '/', ...fields })}\n`
        walk.advance()
      } else {
        skippedLength += SKIPPED_LENGTH + path.length
        walk.skipSubtree()
      }
      if (text.length + skippedLength < CHUNK_LENGTH) continue
      if (text !== '') yield text
      text = ''
      skippedLength = 0
      await pause()
      hasPaused = true
    }
    yield text
  } finally {
    walk.close()
  }
}

function dataFields(data: Uint8Array | null): object {
  if (data === null) return { data: null, encoding: null }
  try {
    return { data: new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(data), encoding: 'utf8' }
  } catch {
    return { data: Buffer.from(data.buffer).toString('base64'), encoding: 'base64' }
  }
}
