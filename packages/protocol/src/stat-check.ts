// A check of a node's Stat inside a multi. It is ClickHouse Keeper's operation 504, which our leaders accept from every client.

import type { ByteWriter } from './byte-writer.ts'

export const CHECK_STAT = 504

/**
 * An ordinary check that fails with this version gets BAD_ARGUMENTS from a leader that accepts `CHECK_STAT`. Sending the operation
 * itself is no way to ask: Apache's server would log the request as an error, and other servers may end the session.
 */
export const CHECK_STAT_PROBE_VERSION = -504

/** The key under which a check of the client carries its `ExpectedStat`. Only our commands use it. */
export const EXPECTED_STAT: unique symbol = Symbol.for('tskeeper.client.expectedStat')

/** The Stat fields that `CHECK_STAT` expects. Absent fields are not compared. */
export interface ExpectedStat {
  readonly czxid: bigint
  readonly cversion?: number
  readonly aversion?: number
}

/** Writes a Stat with -1 in the fields that are not compared. */
export function writeExpectedStat(out: ByteWriter, { czxid, cversion = -1, aversion = -1 }: ExpectedStat): void {
  for (const long of [czxid, -1n, -1n, -1n]) out.writeLong(long)
  for (const int of [-1, cversion, aversion]) out.writeInt(int)
  out.writeLong(-1n)
  out.writeInt(-1)
  out.writeInt(-1)
  out.writeLong(-1n)
}
