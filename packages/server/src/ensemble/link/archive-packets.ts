// The report packet that an archive member sends with each PING reply. It goes only to leaders that have sent a cluster ID, because other
// leaders do not support it.

import type { HistoryGap } from '@tskeeper/history/restorable-range'
import {
  type ByteReader,
  type ByteWriter,
  beginDataPacket,
  endDataPacket,
  type QuorumPacketType,
} from '@tskeeper/protocol/server'
import type { RestorableTimeRange } from '../../telemetry/metrics/metric-readings.ts'

export const ARCHIVE_REPORT_PACKET_TYPE = 0x64_01

/** `syncedZxid` is the last transaction on the archive's disk. */
export function writeArchiveReport(
  out: ByteWriter,
  syncedZxid: number,
  { oldestMs, lostFromMs, gaps }: RestorableTimeRange,
): void {
  const start = beginDataPacket(out, ARCHIVE_REPORT_PACKET_TYPE as QuorumPacketType, syncedZxid)
  out.writeInt(gaps.length)
  for (const { afterZxid, lastZxid } of gaps) {
    out.writeNumber(afterZxid)
    out.writeNumber(lastZxid)
  }
  // The times are left out until the archive has read its files. 0 stands for none.
  if (oldestMs !== undefined)
    for (const timeMs of [oldestMs, lostFromMs, ...gaps.flatMap(({ fromMs, untilMs }) => [fromMs, untilMs])])
      out.writeNumber(timeMs ?? 0)
  endDataPacket(out, start)
}

export function readArchiveReport(data: ByteReader): RestorableTimeRange {
  const gaps: HistoryGap[] = []
  for (let left = data.readInt(); left > 0; left--) gaps.push({ afterZxid: data.readNumber(), lastZxid: data.readNumber() })
  if (data.remaining() === 0) return { gaps }
  const time = (): number | null => data.readNumber() || null
  return { oldestMs: time(), lostFromMs: time(), gaps: gaps.map((gap) => ({ ...gap, fromMs: time(), untilMs: time() })) }
}
