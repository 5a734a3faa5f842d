import { isMultiPartTxnType, isTxnType } from '@tskeeper/protocol/opcode-table'
import { DecodeError, Op, TXN_HEADER_SIZE, TXN_TYPE_AT } from '@tskeeper/protocol/server'
import { StartupError } from '@tskeeper/storage/disk/startup-error'

/** The exit code if this server cannot apply a transaction that the leader proposes. */
const EXIT_UNKNOWN_TRANSACTION = 1

/**
 * Returns the first unknown type in the transaction `bytes[start, end)` or its ops, or null if all are known. Throws `DecodeError` for
 * a truncated multi.
 */
export function findUnknownTxnType(bytes: Uint8Array, start: number, end: number): number | null {
  const type = readInt(bytes, start + TXN_TYPE_AT)
  if (type === Op.multi) return unknownOpOf(bytes, start + TXN_HEADER_SIZE, end)
  return isTxnType(type) ? null : type
}

/**
 * The error that stops the server before it logs a transaction that it cannot apply. A restart could not replay that
 * transaction, and the leader would rely on its acknowledgement.
 */
export function unknownTxnTypeError(zxid: number, unknownType: number): StartupError {
  const message = `the leader proposes a transaction, 0x${zxid.toString(16)}, of the type ${unknownType}, which this release does not know. It was not logged. If the leader runs a newer release, upgrade this server, or let a server of this release lead`
  return new StartupError(message, EXIT_UNKNOWN_TRANSACTION)
}

/** The ops of a multi, from `at` on: int count, then int type, int length and the record of each op. */
function unknownOpOf(bytes: Uint8Array, at: number, end: number): number | null {
  if (end - at < 4) throw new DecodeError('a multi without the number of its parts', at)
  let offset = at + 4
  for (let left = readInt(bytes, at); left > 0; left--) {
    const length = end - offset < 8 ? -1 : readInt(bytes, offset + 4)
    if (length < 0 || length > end - offset - 8) throw new DecodeError('a multi with a truncated part', offset)
    const type = readInt(bytes, offset)
    if (!isMultiPartTxnType(type)) return type
    offset += 8 + length
  }
  return null
}

function readInt(bytes: Uint8Array, at: number): number {
  return ((bytes[at] ?? 0) << 24) | ((bytes[at + 1] ?? 0) << 16) | ((bytes[at + 2] ?? 0) << 8) | (bytes[at + 3] ?? 0)
}
