// Decompresses a plain, gzip or Snappy snapshot into a parser. Call the parser's `finish` after the decoder's.

import type { Gunzip } from 'node:zlib'
import { SnappyFrameDecoder } from './snappy-frames.ts'
import type { SnapshotFormat } from './snapshot-format.ts'
import type { SnapshotParser } from './snapshot-parser.ts'

type Chunks = IterableIterator<Uint8Array> | AsyncIterableIterator<Uint8Array>

export class SnapshotDecoder {
  private readonly format: SnapshotFormat
  private readonly parser: SnapshotParser
  private readonly snappy: SnappyFrameDecoder | null
  private readonly gzipChunks: Uint8Array[] = []
  private gunzip: Gunzip | null = null

  constructor(format: SnapshotFormat, parser: SnapshotParser) {
    this.format = format
    this.parser = parser
    this.snappy = format === 'snappy' ? new SnappyFrameDecoder(parser) : null
  }

  /** The number of compressed bytes consumed so far, for error messages. */
  get offset(): number {
    return this.snappy?.offset ?? this.gunzip?.bytesWritten ?? 0
  }

  /** Node has no synchronous gzip stream, so gzip input is buffered until `finish`. Use `decodeStream` if it may be large. */
  push(bytes: Uint8Array): void {
    if (this.format === 'gz') this.gzipChunks.push(Buffer.from(bytes))
    else (this.snappy ?? this.parser).push(bytes)
  }

  /** Throws if the compressed input is incomplete. */
  finish(): void {
    if (this.format === 'gz') this.parser.push(process.getBuiltinModule('node:zlib').gunzipSync(Buffer.concat(this.gzipChunks)))
    else this.snappy?.finish()
  }

  /**
   * Replaces `push` and `finish`, and needs bounded memory in every format. The chunks may share one buffer. Gzip output is parsed
   * in steps of `gzipStepBytes`, one in each turn of the event loop.
   */
  async decodeStream(chunks: Chunks, gzipStepBytes: number = 16 * 1024): Promise<void> {
    if (this.format === 'gz') return this.gunzipStream(chunks, gzipStepBytes)
    for await (const chunk of chunks) this.push(chunk)
    this.finish()
  }

  private gunzipStream(chunks: Chunks, chunkSize: number): Promise<void> {
    const gunzip = process.getBuiltinModule('node:zlib').createGunzip({ chunkSize })
    this.gunzip = gunzip
    return new Promise<void>((resolve, reject) => {
      const feed = async (): Promise<void> => {
        while (gunzip.writable) {
          const { done, value } = await chunks.next()
          if (done) gunzip.end()
          else await new Promise((written) => gunzip.write(value, written))
        }
      }
      gunzip.on('error', reject).on('end', resolve)
      gunzip.on('data', (bytes: Uint8Array) => {
        try {
          this.parser.push(bytes)
        } catch (error) {
          gunzip.destroy()
          reject(error)
        }
      })
      feed().catch(reject)
    }).finally(() => gunzip.destroy())
  }
}

/** Decompresses the first bytes of a gzip file. Returns the input unchanged if it is not valid gzip. */
export function gunzipFileStart(head: Buffer): Buffer {
  const { gunzipSync, constants } = process.getBuiltinModule('node:zlib')
  try {
    return gunzipSync(head, { finishFlush: constants.Z_SYNC_FLUSH })
  } catch {
    return head
  }
}
