// Loads a snapshot from a stream, such as an uploaded backup. There is no file name, so the compression is detected from the
// first bytes. The zxid comes from the last section or, for snapshots from before Apache's 3.9, from the digest and the nodes.

import type { SnapshotAclList, SnapshotDigest, SnapshotSession, SnapshotTarget } from '@tskeeper/core'
import { numberAt, ZXID_MAX } from '@tskeeper/protocol/basics'
import { type ByteReader, DecodeError } from '@tskeeper/protocol/server'
import { SNAPPY_MAGIC } from './snappy-frames.ts'
import { SnapshotDecoder } from './snapshot-decoder.ts'
import { GZIP_MAGIC } from './snapshot-format.ts'
import { DISCARDING_SNAPSHOT_TARGET, SnapshotParser, type SnapshotSummary } from './snapshot-parser.ts'
import { isSnapshotDecodeError } from './snapshot-reader.ts'

/** The stream is not a complete, valid snapshot. */
export class UnusableSnapshotError extends Error {
  constructor(reason: string, options?: { readonly cause?: unknown }) {
    super(`this is no snapshot that can be used: ${reason}`, options)
    this.name = 'UnusableSnapshotError'
  }
}

/**
 * Loads the stream into `target`. Throws `UnusableSnapshotError` if it is not a valid snapshot or a node exceeds `lengthMax`;
 * discard the target then. `beforeBytes` is called with the size of each decompressed chunk before it is parsed, and may throw.
 */
export async function loadSnapshotStream(
  chunks: AsyncIterable<Uint8Array>,
  target: SnapshotTarget,
  lengthMax: number = Number.POSITIVE_INFINITY,
  beforeBytes: ((count: number) => void) | null = null,
): Promise<SnapshotSummary> {
  const tracking = new ZxidTrackingTarget(target)
  const parser = new SnapshotParser(tracking)
  parser.lengthMax = lengthMax
  parser.beforeBytes = beforeBytes
  try {
    await feed(parser, chunks)
    return parser.finish(({ lastProcessedZxid, digest }) => {
      if (lastProcessedZxid !== null) return lastProcessedZxid
      if (parser.rest().length > 0) throw new DecodeError('the snapshot is truncated after its nodes', 0)
      return Math.max(digest?.zxid ?? 0, tracking.newestZxid)
    })
  } catch (error) {
    if (isSnapshotDecodeError(error)) throw new UnusableSnapshotError(error.message, { cause: error })
    throw error
  }
}

/** The first decompressed bytes after the last section of a valid snapshot. Loading ignores them. */
export async function readBytesAfterSnapshot(chunks: AsyncIterable<Uint8Array>): Promise<Uint8Array> {
  const parser = new SnapshotParser(DISCARDING_SNAPSHOT_TARGET)
  await feed(parser, chunks)
  parser.finish(0)
  return parser.rest()
}

/**
 * Offsets from the end of a node's record, which ends with: long mzxid, ctime, mtime | int version, cversion, aversion | long
 * owner, pzxid.
 */
const MZXID_FROM_END = 52
const PZXID_FROM_END = 8

/** Forwards to another target and tracks the newest zxid in any node. */
class ZxidTrackingTarget implements SnapshotTarget {
  newestZxid = 0
  private readonly target: SnapshotTarget

  constructor(target: SnapshotTarget) {
    this.target = target
  }

  restoreSession(session: SnapshotSession): void {
    this.target.restoreSession(session)
  }

  restoreAclList(list: SnapshotAclList): void {
    this.target.restoreAclList(list)
  }

  restoreNode(reader: ByteReader): void {
    this.target.restoreNode(reader)
    this.trackZxid(reader, MZXID_FROM_END)
    this.trackZxid(reader, PZXID_FROM_END)
  }

  private trackZxid({ view, end }: ByteReader, fromEnd: number): void {
    const zxid = numberAt(view, end - fromEnd)
    // The zxid of /zookeeper/config is the configuration's version, which can be any number.
    if (zxid > this.newestZxid && zxid <= ZXID_MAX) this.newestZxid = zxid
  }

  finishRestore(zxid: number, digest: SnapshotDigest | null): void {
    this.target.finishRestore(zxid, digest)
  }
}

async function feed(parser: SnapshotParser, chunks: AsyncIterable<Uint8Array>): Promise<void> {
  const iterator = chunks[Symbol.asyncIterator]()
  const first = await startOf(iterator)
  const format = begins(first, SNAPPY_MAGIC) ? 'snappy' : begins(first, GZIP_MAGIC) ? 'gz' : 'plain'
  await new SnapshotDecoder(format, parser).decodeStream(prepend(first, iterator))
}

/** Reads enough bytes to detect the compression, or fewer if the stream ends. */
async function startOf(iterator: AsyncIterator<Uint8Array>): Promise<Uint8Array> {
  let start = new Uint8Array(0)
  while (start.length < SNAPPY_MAGIC.length) {
    const { value, done } = await iterator.next()
    if (done === true) break
    const joined = new Uint8Array(start.length + value.length)
    joined.set(start)
    joined.set(value, start.length)
    start = joined
  }
  return start
}

async function* prepend(first: Uint8Array, rest: AsyncIterator<Uint8Array>): AsyncGenerator<Uint8Array> {
  yield first
  yield* { [Symbol.asyncIterator]: () => rest }
}

function begins(bytes: Uint8Array, magic: readonly number[]): boolean {
  return bytes.length >= magic.length && magic.every((byte, index) => bytes[index] === byte)
}
