// tskeeper's extension by which a client learns the results of writes whose replies were lost with a connection.
//
// A client that wants this takes its xids from a reserved range. A transaction carries the xid of its request, so every member can
// tell which results to keep, even while it replays its log.
//
// The query is a valid setWatches without watches. Its `relativeZxid` is `encodeResumePoint(zxid)`, and asks for the results of the
// session's transactions after that zxid. Other servers answer without a body, and so does a tskeeper server that cannot know. Otherwise
// the body of the reply is:
//
//   boolean isComplete | long zxid with which to ask for the rest, or negative | outcomes, oldest first, to the end of the frame
//   outcome: int xid | int error code | buffer body of the lost reply, or null if the server does not have it or may not show it
//
// `isComplete` is false if the server no longer has some results from before the first outcome.
//
// A byte follows the query: the client accepts that a partitioned member releases it.
//
// A second byte asks for the server's `jute.maxbuffer`. The body then ends with that int, even if it has nothing else. No outcome is as
// short as an int. A client without `retryWrites` asks only for the limit, with a `relativeZxid` of 0.

/** The reserved xids. Other clients count up from 1, or from the Unix time in seconds, which is above this range. */
export const KEPT_XID_MIN = 0x20000000
export const KEPT_XID_MAX = 0x3fffffff

/** No reply with outcomes is longer than this. */
export const OUTCOMES_BYTES_MAX: number = 256 * 1024

/** Replaces the zxid for the rest in the last reply. It says that the client may probe this server with connections that send nothing. */
export const OUTCOMES_END_ALLOWING_PROBES: number = -2

/** Whether servers keep the result of the write with this xid. */
export function isKeptXid(xid: number): boolean {
  return xid >= KEPT_XID_MIN && xid <= KEPT_XID_MAX
}
