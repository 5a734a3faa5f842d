// A check of a node's Stat inside a multi. It is ClickHouse Keeper's operation 504, which our leaders accept from every client.

import type { ByteWriter } from './byte-writer.ts'

export const CHECK_STAT = 504

/**
 * Probes for `CHECK_STAT` support: if an ordinary check with this version fails, a leader with that support returns BAD_ARGUMENTS. Probing
 * with `CHECK_STAT` itself is unsafe: Apache's server would log the request as an error, and other servers may close the session.
 */
export const CHECK_STAT_PROBE_VERSION = -504

/** The property of a client's `check` operation that holds its `ExpectedStat`. Only tskeeper's own commands and queues use it. */
export const EXPECTED_STAT: unique symbol = Symbol.for('tskeeper.client.expectedStat')

/** The Stat fields that `CHECK_STAT` expects. Absent fields are not compared. */
export interface ExpectedStat {
  readonly czxid: bigint
  readonly cversion?: number
  readonly aversion?: number
}

const IGNORED_FIELDS = new Uint8Array(28).fill(0xff)
const LAST_IGNORED_FIELDS = new Uint8Array(24).fill(0xff)

/** Writes a Stat with -1 in the fields that are not compared. */
export function writeExpectedStat(out: ByteWriter, { czxid, cversion = -1, aversion = -1 }: ExpectedStat): void {
  out.writeLong(czxid)
  // The mzxid, ctime, mtime and version.
  out.writeBytes(IGNORED_FIELDS)
  out.writeInt(cversion)
  out.writeInt(aversion)
  // The ephemeralOwner, dataLength, numChildren and pzxid.
  out.writeBytes(LAST_IGNORED_FIELDS)
}
