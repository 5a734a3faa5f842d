import type { SnapshotTarget } from '@tskeeper/core'
import { DecodeError } from '@tskeeper/protocol/server'
import { type Disk, type DiskFile, errorCodeOf } from '../disk/disk.ts'
import type { StoredFile } from '../disk/file-names.ts'
import { CorruptSnapshotError } from './corrupt-snapshot-error.ts'
import { SnappyError } from './snappy.ts'
import { SnappyFrameDecoder } from './snappy-frames.ts'
import { formatOfName } from './snapshot-format.ts'
import { SnapshotParser, type SnapshotSummary } from './snapshot-parser.ts'

/** The size of each read from the file. */
const CHUNK_BYTES = 1 << 20
/** The size of gunzip's output chunks. */
const GUNZIP_CHUNK_BYTES = 256 * 1024

/**
 * Loads a snapshot file into an empty target. Throws `CorruptSnapshotError` if the file is incomplete or damaged; discard the
 * target then. A `DiskError` propagates unchanged.
 */
export async function loadSnapshot(disk: Disk, snapshot: StoredFile, target: SnapshotTarget): Promise<SnapshotSummary> {
  const file = disk.open(snapshot.path, 'read')
  try {
    const parser = new SnapshotParser(target)
    switch (formatOfName(snapshot.name)) {
      case 'plain':
        readPlain(file, parser)
        break
      case 'snappy':
        readSnappy(file, parser)
        break
      case 'gz':
        await readGzip(file, parser)
        break
    }
    return parser.finish(snapshot.zxid)
  } catch (error) {
    if (!isCorruption(error)) throw error
    throw new CorruptSnapshotError(snapshot.path, error.message, { cause: error })
  } finally {
    file.close()
  }
}

function readPlain(file: DiskFile, parser: SnapshotParser): void {
  const size = file.size()
  let position = 0
  for (;;) {
    parser.reserve(Math.min(CHUNK_BYTES, Math.max(1, size - position)))
    const read = file.read(parser.bytes, parser.filled, parser.bytes.length - parser.filled, position)
    if (read === 0) return
    position += read
    parser.accept(read)
  }
}

function readSnappy(file: DiskFile, parser: SnapshotParser): void {
  const decoder = new SnappyFrameDecoder(parser)
  const chunk = new Uint8Array(CHUNK_BYTES)
  try {
    for (let position = 0; ; ) {
      const read = file.read(chunk, 0, chunk.length, position)
      if (read === 0) break
      position += read
      decoder.push(chunk.subarray(0, read))
    }
    decoder.finish()
  } catch (error) {
    if (error instanceof SnappyError) error.message += ` at byte ${decoder.offset}`
    throw error
  }
}

/** Asynchronous, because Node can decompress gzip incrementally only in a stream. */
async function readGzip(file: DiskFile, parser: SnapshotParser): Promise<void> {
  const gunzip = process.getBuiltinModule('node:zlib').createGunzip({ chunkSize: GUNZIP_CHUNK_BYTES })
  const chunk = new Uint8Array(CHUNK_BYTES)
  let position = 0
  await new Promise<void>((resolve, reject) => {
    const fail = (error: unknown): void => {
      gunzip.destroy()
      reject(error)
    }
    const feed = (): void => {
      try {
        const read = file.read(chunk, 0, chunk.length, position)
        position += read
        if (read === 0) gunzip.end()
        // The buffer may be reused once the callback runs.
        else gunzip.write(chunk.subarray(0, read), (error) => (error ? fail(error) : feed()))
      } catch (error) {
        fail(error)
      }
    }
    gunzip.on('data', (bytes: Uint8Array) => {
      try {
        parser.push(bytes)
      } catch (error) {
        fail(error)
      }
    })
    gunzip.on('error', (error) => fail(Object.assign(error, { message: `${error.message} after byte ${gunzip.bytesWritten}` })))
    gunzip.on('end', resolve)
    feed()
  })
}

/** Whether the error comes from malformed input to the parser or a decompressor. */
export function isCorruption(error: unknown): error is Error {
  return error instanceof DecodeError || error instanceof SnappyError || errorCodeOf(error).startsWith('Z_')
}
