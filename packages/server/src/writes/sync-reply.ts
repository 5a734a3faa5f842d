import { type ByteReader, ByteWriter, CONFIRMED_SYNC_PATH, LINEARIZABLE_SYNC_PATH } from '@tskeeper/protocol/server'

const PROBE_RECORD = recordOf(LINEARIZABLE_SYNC_PATH)
const CONFIRMATION = recordOf(CONFIRMED_SYNC_PATH)

/**
 * Returns the body of the reply to a sync request, which normally repeats the request's path. A client probes for linearizable
 * syncs with a special path, and a server that supports them replies with another special path.
 */
export function syncReplyOf(
  { bytes, position, end }: Pick<ByteReader, 'bytes' | 'position' | 'end'>,
  isLinearizable: boolean,
): Uint8Array {
  const isAsked =
    isLinearizable && end - position === PROBE_RECORD.length && PROBE_RECORD.every((byte, i) => byte === bytes[position + i])
  return isAsked ? CONFIRMATION : Uint8Array.prototype.slice.call(bytes, position, end)
}

function recordOf(path: string): Uint8Array {
  const out = new ByteWriter(64)
  out.writeString(path)
  return out.toBytes()
}
