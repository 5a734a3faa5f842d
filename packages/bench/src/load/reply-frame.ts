import { numberAt } from '@tskeeper/protocol/basics'
import type { PayloadMaker } from './payload.ts'
import { Violation, type ViolationKind } from './violation.ts'

/** Bytes of a reply header: xid, zxid, error code. */
export const REPLY_HEADER_BYTES = 16
/** Bytes of a Stat record. */
export const STAT_BYTES = 68

/**
 * The current reply, in place in the buffer that received it. One object serves all replies of a session: it is valid during the
 * call only.
 */
export class ReplyFrame {
  bytes: Buffer = EMPTY
  view: DataView = EMPTY_VIEW
  /** The offset after the header. */
  body = 0
  /** The offset after the last byte. */
  end = 0
  xid = 0
  zxid = 0
  error = 0
  readonly sessionIndex: number

  constructor(sessionIndex: number) {
    this.sessionIndex = sessionIndex
  }

  /** Points this frame at `bytes[start, end)` and decodes the reply header, which must be complete. */
  set(bytes: Buffer, view: DataView, start: number, end: number): void {
    this.bytes = bytes
    this.view = view
    this.xid = view.getInt32(start)
    this.zxid = numberAt(view, start + 4)
    this.error = view.getInt32(start + 12)
    this.body = start + REPLY_HEADER_BYTES
    this.end = end
  }

  violation(kind: ViolationKind, detail: string): Violation {
    return new Violation(kind, this.sessionIndex, `${detail} (reply to xid ${this.xid})`)
  }

  /** Checks that the request succeeded. */
  expectSuccess(): void {
    if (this.error !== 0) throw this.violation('error code', `the request failed with error ${this.error}`)
  }

  /** Checks that the body has exactly this many bytes. */
  expectBody(length: number): void {
    const actual = this.end - this.body
    if (actual !== length) throw this.violation('frame length', `the body has ${actual} bytes, expected ${length}`)
  }

  /** Checks that the body has this field at `at`: a length and the same bytes. */
  expectField(at: number, field: Buffer): void {
    if (this.bytes.compare(field, 0, field.length, at, at + field.length) !== 0) {
      const expected = field.toString('latin1', 4)
      const actual = this.bytes.toString('latin1', at + 4, at + field.length)
      throw this.violation('path', `got ${JSON.stringify(actual)}, expected ${JSON.stringify(expected)}`)
    }
  }

  statMzxid(at: number): number {
    return numberAt(this.view, at + 8)
  }

  statVersion(at: number): number {
    return this.view.getInt32(at + 32)
  }

  statChildCount(at: number): number {
    return this.view.getInt32(at + 56)
  }

  /** Checks that the Stat at `at` describes a persistent, childless node with this run's payload size. */
  expectLeafStat(at: number, payload: PayloadMaker): void {
    const view = this.view
    if (view.getInt32(at + 52) !== payload.sizeBytes) {
      throw this.violation('stat', `dataLength is ${view.getInt32(at + 52)}, expected ${payload.sizeBytes}`)
    }
    if (view.getInt32(at + 44) !== 0 || view.getInt32(at + 48) !== 0)
      throw this.violation('stat', 'a persistent node has an ephemeral owner')
    if (view.getInt32(at + 56) !== 0) throw this.violation('stat', `numChildren is ${view.getInt32(at + 56)}, expected 0`)
    if (numberAt(view, at) > numberAt(view, at + 8)) throw this.violation('stat', 'czxid is greater than mzxid')
  }
}

const EMPTY: Buffer = Buffer.alloc(0)
const EMPTY_VIEW: DataView = new DataView(EMPTY.buffer, EMPTY.byteOffset, 0)
