// tskeeper's extension by which a server asks a client to pin a container that has just got its first value.
//
// Our client takes its xids from a reserved range, so every member can tell its writes from those of other clients. If such a write gives
// data to a container that has none, the reply has a suffix, in its recorded outcome too:
//
//   reply of the setData or multi | int index of each operation whose container needs a pin, to the end of the body (0 for a setData)
//
// Until the pin exists, the replies to later values repeat the request, because the first reply may have been lost.

import { KEPT_XID_MAX, KEPT_XID_MIN } from './write-outcomes.ts'

/** The xids of our client if it needs no outcomes. They follow the kept xids, and end below the Unix time in seconds. */
export const UNKEPT_XID_MIN: number = KEPT_XID_MAX + 1
export const UNKEPT_XID_MAX = 0x4fffffff

/** Whether the client that sent this xid pins containers on request. */
export function isPinningXid(xid: number): boolean {
  return xid >= KEPT_XID_MIN && xid <= UNKEPT_XID_MAX
}
