// Servers ignore the bytes after the end of a snapshot. So of two backups in one file, as `backup - >> file` leaves them, a restore
// takes the older one.

import { createReadStream } from 'node:fs'
import { pipeline } from 'node:stream/promises'
import { createGunzip } from 'node:zlib'
import { SNAPPY_MAGIC, SnappyFrameDecoder } from '@tskeeper/storage/snapshot/snappy-frames'
import { GZIP_MAGIC } from '@tskeeper/storage/snapshot/snapshot-format'
import { IGNORING_TARGET, SnapshotParser } from '@tskeeper/storage/snapshot/snapshot-parser'

/** The warning about a valid snapshot file that goes on after its end; otherwise null. */
export async function trailingBytesWarning(path: string): Promise<string | null> {
  const parser = new SnapshotParser(IGNORING_TARGET)
  const [first] = (await createReadStream(path, { end: 0 }).toArray()).map((piece: Buffer) => piece[0])
  const sink = first === SNAPPY_MAGIC[0] ? new SnappyFrameDecoder(parser) : parser
  const parse = async (pieces: AsyncIterable<Uint8Array>): Promise<void> => {
    for await (const piece of pieces) sink.push(piece)
  }
  await (first === GZIP_MAGIC[0] ? pipeline(createReadStream(path), createGunzip(), parse) : parse(createReadStream(path)))
  parser.finish(0)
  const rest = Buffer.from(parser.rest())
  if (rest.length === 0) return null
  return rest.includes('ZKSN')
    ? 'Warning: another backup is appended to this one, and a restore takes only the first. Write each backup to a file of its own, with > instead of >>\n'
    : 'Warning: there are more bytes after the end of the backup, which a restore ignores\n'
}
