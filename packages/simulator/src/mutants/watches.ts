// Bugs in watches that continue on a new connection.

import type { TransportConnection } from '@tskeeper/client'
import { Database, RecentChanges } from '@tskeeper/core'
import { Op } from '@tskeeper/protocol/server'
import { VirtualTransport } from '../world/machine-client-runtime.ts'
import { type Mutant, methodMutant } from './mutant.ts'

export const WATCH_MUTANTS: readonly Mutant[] = [
  methodMutant(
    'resumes-without-history',
    'a server resumes watches although it lacks some of the missed changes',
    ['watches miss nothing'],
    Database,
    'hasChangesAfter',
    () => () => true,
  ),
  methodMutant(
    'resumes-without-ephemerals',
    'missed events leave out the nodes that were deleted with their session',
    ['watches miss nothing'],
    RecentChanges,
    'wants',
    () => () => false,
  ),
  methodMutant(
    'renews-from-last-reply',
    'a client asks for the changes since its last reply, although only some of its watches were set by then',
    ['watch before data'],
    VirtualTransport,
    'connect',
    (original) =>
      function (this: object, ...call: never[]): TransportConnection {
        return renewingFromLastReply(original.apply(this, call) as TransportConnection)
      },
  ),
]

/** The client's classes are private, so this rewrites its requests: setWatches gets the zxid of the connect request. */
function renewingFromLastReply(connection: TransportConnection): TransportConnection {
  let lastZxid: bigint | null = null
  const write = (bytes: Uint8Array, length: number): boolean => {
    const frames = Buffer.from(bytes.subarray(0, length))
    // In a connect request the zxid follows the length and the version. Other frames have a length, an xid and an opcode before
    // the body.
    if (lastZxid === null) lastZxid = frames.readBigInt64BE(8)
    else {
      for (let at = 0; at < length; at += 4 + frames.readInt32BE(at))
        if (frames.readInt32BE(at + 8) === Op.setWatches) frames.writeBigInt64BE(lastZxid, at + 12)
    }
    return connection.write(new Uint8Array(frames), length)
  }
  return { write, destroy: () => connection.destroy() }
}
