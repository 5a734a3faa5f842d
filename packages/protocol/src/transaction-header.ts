// Reads single fields of the encoded transaction at `start`, for hot paths that must not allocate.
//
//   | session, long | cxid, int | zxid, long | time, long | type, int | record, from TXN_HEADER_SIZE on

import { numberAt } from './basics/int64.ts'

/** Field offsets, for callers that have no DataView. */
export const TXN_ZXID_AT = 12
export const TXN_TYPE_AT = 28

export function txnSessionId(view: DataView, start: number): bigint {
  return view.getBigInt64(start)
}

export function txnCxid(view: DataView, start: number): number {
  return view.getInt32(start + 8)
}

export function txnZxid(view: DataView, start: number): number {
  return numberAt(view, start + TXN_ZXID_AT)
}

/** The low half of the zxid, as a signed number. */
export function txnCounter(view: DataView, start: number): number {
  return view.getInt32(start + TXN_ZXID_AT + 4)
}

/** The transaction's time, by the leader's clock. */
export function txnTimeMs(view: DataView, start: number): number {
  return numberAt(view, start + 20)
}

export function txnType(view: DataView, start: number): number {
  return view.getInt32(start + TXN_TYPE_AT)
}
