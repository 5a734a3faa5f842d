// Reads single fields of an encoded transaction at offset `start`, without decoding the rest.

import { type ByteWriter, ErrorCode, Op, TXN_HEADER_SIZE, txnType, utf8Read } from '@tskeeper/protocol/server'

/** Whether a transaction of this type changes exactly one path, which is the first field of its record. */
export function isSinglePathTxnType(type: number): boolean {
  switch (type) {
    case Op.setData:
    case Op.create:
    case Op.create2:
    case Op.delete:
    case Op.createContainer:
    case Op.createTTL:
    case Op.deleteContainer:
    case Op.setACL:
      return true
    default:
      return false
  }
}

/** The path that the transaction changes. Null for multis, session transactions and errors. */
export function txnPathOf({ bytes, view }: ByteWriter, start: number): string | null {
  if (!isSinglePathTxnType(txnType(view, start))) return null
  const pathStart = start + TXN_HEADER_SIZE + 4
  return utf8Read(bytes, pathStart, pathStart + view.getInt32(start + TXN_HEADER_SIZE))
}

/** The error code of a failed request. Returns OK for a failed multi, whose errors are in its operations. */
export function txnErrorCodeOf({ view }: ByteWriter, start: number): number {
  return txnType(view, start) === Op.error ? view.getInt32(start + TXN_HEADER_SIZE) : ErrorCode.OK
}
