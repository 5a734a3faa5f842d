// Streams a snapshot from a leader to a learner. The stream has sessions, ACL lists and nodes as in a snapshot file, without header
// and checksums, and ends with a signature. The leader writes it in chunks while the tree keeps changing. Those changes follow as
// transactions.

import type { Database, SnapshotSource, SnapshotTarget } from '@tskeeper/core'
import { DecodeError, SNAPSHOT_SIGNATURE, utf8Bytes } from '@tskeeper/protocol/server'
import { SnapshotParser } from '@tskeeper/storage/snapshot/snapshot-parser'
import { writeSessionsAndAcls } from '@tskeeper/storage/snapshot/snapshot-writer'
import type { ChunkProducer } from './quorum-link.ts'

/** Bytes of the tree in one chunk. */
const CHUNK_BYTES = 128 * 1024
const SIGNATURE_SIZE = 4 + SNAPSHOT_SIGNATURE.length

/** Writes the snapshot chunk by chunk. Calls `onChunk` for each, and `onEnd` after the last. */
export function createSnapshotChunkProducer(source: SnapshotSource, onChunk: () => void, onEnd: () => void): ChunkProducer {
  let isBegun = false
  return (out) => {
    if (!isBegun) writeSessionsAndAcls(out, source)
    isBegun = true
    const isLast = source.isHalted !== true && source.writeNodes(out, CHUNK_BYTES)
    onChunk()
    if (!isLast) return false
    out.writeString('/')
    out.writeString(SNAPSHOT_SIGNATURE)
    onEnd()
    return true
  }
}

/** Reads the snapshot that a leader sends. */
export class SnapshotReceiver {
  readonly database: Database
  private readonly parser: SnapshotParser
  private readonly zxid: number

  constructor(database: Database, target: SnapshotTarget, zxid: number) {
    this.database = database
    this.zxid = zxid
    this.parser = new SnapshotParser(target, true)
  }

  /**
   * Consumes `bytes[start, end)`. Returns -1 if the snapshot is incomplete, or else how many of these bytes belonged to it.
   * Throws `DecodeError` for an invalid snapshot.
   */
  receive(bytes: Uint8Array, start: number, end: number): number {
    const { parser } = this
    parser.push(bytes.subarray(start, end))
    if (!parser.hasAllNodes) return -1
    const rest = parser.rest()
    if (rest.length < SIGNATURE_SIZE) return -1
    for (let i = 0; i < SIGNATURE_SIZE; i++) {
      if (rest[i] !== SIGNATURE[i]) throw new DecodeError('the snapshot of the leader does not end with its signature', i)
    }
    parser.finishStream(this.zxid)
    return end - start - (rest.length - SIGNATURE_SIZE)
  }
}

const SIGNATURE = makeSignature()

function makeSignature(): Uint8Array {
  const text = utf8Bytes(SNAPSHOT_SIGNATURE)
  const bytes = new Uint8Array(SIGNATURE_SIZE)
  new DataView(bytes.buffer).setInt32(0, text.length)
  bytes.set(text, 4)
  return bytes
}
