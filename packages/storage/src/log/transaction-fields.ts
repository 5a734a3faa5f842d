// Reads single fields of an encoded transaction at offset `start`, without decoding the rest.

import { isSinglePathTxnType } from '@tskeeper/protocol/opcode-table'
import { type ByteWriter, ErrorCode, Op, TXN_HEADER_SIZE, txnType, utf8Read } from '@tskeeper/protocol/server'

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
