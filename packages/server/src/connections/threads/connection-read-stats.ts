import { byteAreaOf } from '@tskeeper/core'
import type { ServedReads } from '../../runtime/network.ts'
import type { RequestCursor } from '../listener/request-cursor.ts'

const COUNT = 0
const RECEIVED_BYTES = 4
const OP = 12
const XID = 16
const ZXID = 20
const SENT_BYTES = 28
const REPORT = byteAreaOf(new Uint8Array(36))

/** The reads that an I/O thread has answered for one connection since its last report. */
export class ConnectionReadStats implements ServedReads {
  count = 0
  receivedBytes = 0
  sentBytes = 0
  /** `op`, `xid` and `zxid` describe the last of these reads. */
  op = 0
  xid = 0
  zxid = 0

  add({ op, xid }: RequestCursor, receivedBytes: number, sentBytes: number, zxid: number): void {
    this.count++
    this.receivedBytes += receivedBytes
    this.sentBytes += sentBytes
    this.op = op
    this.xid = xid
    this.zxid = zxid
  }

  /** Encodes the report and resets the counts. The bytes are valid until the next call. */
  take(): Uint8Array {
    const { view, bytes } = REPORT
    view.setInt32(COUNT, this.count)
    view.setFloat64(RECEIVED_BYTES, this.receivedBytes)
    view.setFloat64(SENT_BYTES, this.sentBytes)
    view.setInt32(OP, this.op)
    view.setInt32(XID, this.xid)
    view.setFloat64(ZXID, this.zxid)
    this.count = 0
    this.receivedBytes = 0
    this.sentBytes = 0
    return bytes
  }

  /** Decodes the report at `start` into this object, which avoids an allocation for each busy client. */
  read(view: DataView, start: number): this {
    this.count = view.getInt32(start + COUNT)
    this.receivedBytes = view.getFloat64(start + RECEIVED_BYTES)
    this.sentBytes = view.getFloat64(start + SENT_BYTES)
    this.op = view.getInt32(start + OP)
    this.xid = view.getInt32(start + XID)
    this.zxid = view.getFloat64(start + ZXID)
    return this
  }
}
