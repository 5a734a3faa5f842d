import { NO_BYTES } from '@tskeeper/protocol/basics'
import { crc32 } from '@tskeeper/protocol/server'
import { SnappyFrameEncoder } from './snappy-frames.ts'
import { type SnapshotFormat } from './snapshot-format.ts'

/** Compresses a snapshot's content. Each returned array is valid until the next call. */
export interface SnapshotEncoder {
  begin(): Uint8Array
  encode(bytes: Uint8Array, length: number): Uint8Array
  end(): Uint8Array
}

const plainEncoder: SnapshotEncoder = {
  begin: () => NO_BYTES,
  encode: (bytes, length) => bytes.subarray(0, length),
  end: () => NO_BYTES,
}

export function createSnapshotEncoder(format: SnapshotFormat): SnapshotEncoder {
  switch (format) {
    case 'plain':
      return plainEncoder
    case 'gz':
      return new GzipFrameEncoder()
    case 'snappy':
      return new SnappyFrameEncoder()
  }
}

/** The compression level. On trees of small nodes, level 6 took 1.6 times as long and saved only 1 %. */
const LEVEL = 3

/** The gzip header as Java writes it: deflate, no flags, no time, unknown system. */
const HEADER = [0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff]
/** An empty final deflate block. */
const LAST_BLOCK = [0x03, 0x00]
const TRAILER_SIZE = 8

/**
 * A synchronous, incremental gzip encoder. Node's zlib offers only asynchronous streams and one-shot calls. But separately
 * compressed deflate chunks can be concatenated if each ends on a byte boundary and only the last is marked as final. So each
 * chunk takes one short call, and this class tracks the checksum and length.
 */
class GzipFrameEncoder {
  // Loaded lazily, because most servers never compress a snapshot.
  private readonly zlib = process.getBuiltinModule('node:zlib')
  private crc = 0
  private length = 0

  begin(): Uint8Array {
    return Uint8Array.from(HEADER)
  }

  /** Compresses `bytes[0, length)`. */
  encode(bytes: Uint8Array, length: number): Uint8Array {
    this.crc = crc32(bytes, 0, length, this.crc)
    this.length += length
    return this.zlib.deflateRawSync(bytes.subarray(0, length), { level: LEVEL, finishFlush: this.zlib.constants.Z_SYNC_FLUSH })
  }

  /** Returns the final block and the gzip trailer. */
  end(): Uint8Array {
    const bytes = new Uint8Array(LAST_BLOCK.length + TRAILER_SIZE)
    bytes.set(LAST_BLOCK)
    const view = new DataView(bytes.buffer)
    view.setUint32(LAST_BLOCK.length, this.crc, true)
    view.setUint32(LAST_BLOCK.length + 4, this.length % 4294967296, true)
    return bytes
  }
}
