import type { Identity, Requester } from '@tskeeper/core'
import { ByteReader } from '@tskeeper/protocol/server'

/** The request header: int xid, int operation. */
export const HEADER_BYTES = 8

/**
 * The current request, in place in its frame. The server reuses one cursor for all requests. A function must not keep the cursor, or the
 * bytes behind it, after it returns.
 */
export class RequestCursor implements Requester {
  op = 0
  xid = 0
  /** The requesting session and its client's identities; set only for writes. */
  sessionId = 0n
  identities: readonly Identity[] = NO_IDENTITIES
  /** The monotonic time at which the request arrived. */
  arrivedMs = 0
  /** The wall-clock time for the transaction; set only for writes. */
  timeMs = 0
  /** The start of the frame in `record.bytes`. */
  frameStart = 0
  /** Reads the request's record, which extends to the end of the frame. */
  record: ByteReader = new ByteReader(new Uint8Array(0))

  /** Length of the frame, without its length prefix. */
  get frameLength(): number {
    return this.record.end - this.frameStart
  }

  /** Points the cursor at the frame `bytes[start, end)`, without reading its header. `view` covers `bytes`. */
  moveTo(bytes: Uint8Array, view: DataView, start: number, end: number): void {
    const { record } = this
    this.frameStart = start
    // The requests of a chunk share one array. Storing a reference is slower than storing a number, so it is skipped if possible.
    if (record.bytes !== bytes) record.reset(bytes, view, start, end)
    record.position = start
    record.end = end
  }

  /** Reads the xid and opcode. Returns false if the frame is too short for a header. */
  readHeader(): boolean {
    const { frameStart, record } = this
    if (record.end - frameStart < HEADER_BYTES) return false
    this.xid = record.view.getInt32(frameStart)
    this.op = record.view.getInt32(frameStart + 4)
    record.position = frameStart + HEADER_BYTES
    return true
  }

  /** Copies a write and the unread part of its record, for a caller that must keep it. */
  copy(): RequestCursor {
    const { op, xid, sessionId, identities, arrivedMs, timeMs } = this
    const { bytes, position, end } = this.record
    const record = new ByteReader(new Uint8Array(bytes.subarray(position, end)))
    return Object.assign(new RequestCursor(), { op, xid, sessionId, identities, arrivedMs, timeMs, record })
  }

  /** Goes back to the beginning of the record. */
  rewind(): void {
    this.record.position = this.frameStart + HEADER_BYTES
  }
}

const NO_IDENTITIES: readonly Identity[] = []
