// Reads single fields of the encoded transaction that begins at `start`, for operators.

import { type ByteWriter, ErrorCode, Op, utf8Read } from '@tskeeper/protocol/server'

/** Offset of the type in a transaction, after session, cxid, zxid and time. It is the last field of the header. */
export const TYPE_AT = 28
const RECORD_AT = 32

/** Does the record of such a transaction begin with the one path that it changes? */
export function beginsWithPath(type: number): boolean {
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

/** Null for a transaction that does not change a single path, and for one that only contains the error of its request. */
export function pathOf({ bytes, view }: ByteWriter, start: number): string | null {
  if (!beginsWithPath(view.getInt32(start + TYPE_AT))) return null
  const pathStart = start + RECORD_AT + 4
  return utf8Read(bytes, pathStart, pathStart + view.getInt32(start + RECORD_AT))
}

/** The error of a failed request. A failed multi has its errors in its parts, and none here. */
export function codeOf({ view }: ByteWriter, start: number): number {
  return view.getInt32(start + TYPE_AT) === Op.error ? view.getInt32(start + RECORD_AT) : ErrorCode.OK
}
