import { type ByteReader, DIGEST_VERSION, TXN_DIGEST_SIZE } from '@tskeeper/protocol/server'
import type { Steps } from '../lib/stepwise-work.ts'
import { KIND_EPHEMERAL, STORED_OWNER } from '../nodes/node-fields.ts'
import type { DatabaseState } from './database-state.ts'

/**
 * Applies a closeSession transaction, with about `changesPerStep` changes in each step. `reader` is positioned after the header.
 *
 * It deletes the paths that the transaction lists and all nodes that the session owns. The two sets differ only if the list is missing, or
 * if a fuzzy snapshot contains parts of later transactions.
 */
export function* applyCloseSession(database: DatabaseState, reader: ByteReader, changesPerStep: number): Steps {
  const { sessionId, appliedZxid } = database
  yield* deleteListedOthers(database, reader, changesPerStep)
  const deletion = database.changes.beginOwnedDeletion(sessionId, appliedZxid)
  while (deletion.advance(changesPerStep)) yield
  database.sessions.delete(sessionId)
  database.recent.droppedOutcomes.delete(sessionId)
}

/** Deletes the listed paths that the session does not own. */
function* deleteListedOthers({ tree, changes, sessionId, appliedZxid }: DatabaseState, reader: ByteReader, step: number): Steps {
  const { nodes } = tree
  const owned = tree.ephemerals.numbersOf(sessionId)
  let position = 0
  for (let index = 1, count = readPathCount(reader); index <= count; index++) {
    if (index % step === 0) yield
    const length = Math.max(reader.readSlice(), 0)
    // The list is usually in the order of `owned`, and a comparison is faster than a lookup.
    while (owned[position] === 0) position++
    const expected = owned[position++]
    if (expected !== undefined && nodes.hasPath(expected, reader.view, reader.sliceStart, length)) continue
    const node = tree.find(reader.view, reader.sliceStart, length)
    const isOwned = nodes.kind(node) === KIND_EPHEMERAL && nodes.getLong(node, STORED_OWNER) === sessionId
    if (!isOwned) changes.delete(reader, reader.sliceStart, length, appliedZxid)
  }
}

/**
 * The path list is optional, and so is the digest after it. A digest starts with version 2, like a list of two paths, but two
 * paths do not fit into a digest's twelve bytes.
 */
function readPathCount(reader: ByteReader): number {
  const left = reader.remaining()
  const hasPaths = left === TXN_DIGEST_SIZE ? reader.view.getInt32(reader.position) !== DIGEST_VERSION : left >= 4
  return hasPaths ? reader.readCount(4) : 0
}
