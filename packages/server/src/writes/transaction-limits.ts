// Limits the size of transactions. A server refuses to read a transaction above its own limit, both from its log and from its
// leader. So a leader obeys the smallest limit of all members, and a standalone server obeys its own.

import type { TooLongTransaction } from '@tskeeper/core'
import { hexText, type Logger } from '@tskeeper/protocol/basics'
import { opName, standsFor } from '@tskeeper/protocol/server'
import type { ServerConfig } from '../config/server-config.ts'
import type { Clock } from '../runtime/runtime.ts'

/** The most bytes that precede a transaction in a packet's data: the leader's id in INFORMANDACTIVATE. */
const PACKET_OVERHEAD = 8
const WARNING_INTERVAL_MS = 10_000

/** The size in bytes of the largest log entry or packet data that a server with this configuration reads. */
export function logEntryReadLimitBytes({
  juteMaxBuffer,
  juteMaxBufferExtraSize,
}: Pick<ServerConfig, 'juteMaxBuffer' | 'juteMaxBufferExtraSize'>): number {
  return juteMaxBuffer + juteMaxBufferExtraSize
}

/** The size of the largest transaction that a server with this read limit can receive. */
export function transactionBytesMaxOf(readableBytes: number): number {
  return readableBytes - PACKET_OVERHEAD
}

/** Logs rate-limited warnings about requests that were refused because their transactions would be too large. */
export class OversizedTxnWarnings {
  private readonly clock: Clock
  private readonly logger: Logger
  private nextMs = Number.NEGATIVE_INFINITY
  private unloggedCount = 0
  /** The server that has the smallest limit. */
  limitedBy = 'this server'
  /** If set, replaces the default advice in the warning. */
  advice: string | null = null

  constructor(clock: Clock, logger: Logger) {
    this.clock = clock
    this.logger = logger
  }

  refused({ op, sessionId, bytes, bytesMax }: TooLongTransaction): void {
    this.warn(
      op,
      sessionId,
      `its transaction would have ${bytes} bytes or more, and the limit is ${bytesMax}, because of ${this.limitedBy}. ${this.advice ?? 'Send less at a time, or raise jute.maxbuffer on every server and client'}`,
    )
  }

  /** Reports a request that a learner did not forward, because the leader would have closed the link. */
  notForwarded(sessionId: bigint, op: number, bytes: number, bytesMax: number): void {
    this.warn(
      op,
      sessionId,
      `it has ${bytes} bytes, and the leader's limit is assumed to be ${bytesMax} (it does not tell its limit: see jute.maxbuffer.others)`,
    )
  }

  private warn(op: number, sessionId: bigint, reason: string): void {
    const nowMs = this.clock.monotonicMs()
    if (nowMs < this.nextMs) {
      this.unloggedCount++
      return
    }
    const others = this.unloggedCount === 0 ? '' : ` (${this.unloggedCount} more were refused since the last warning)`
    this.logger.warn(
      `Refused a ${opName(standsFor(op))} of session ${hexText(sessionId)} with MARSHALLINGERROR: ${reason}${others}`,
    )
    this.nextMs = nowMs + WARNING_INTERVAL_MS
    this.unloggedCount = 0
  }
}
