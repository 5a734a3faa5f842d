// Counts the clients that are refused because they have seen a later zxid than this server. That is normal for a moment at a member
// that lags. If it lasts, the data has been rolled back, and `tskeeper doctor` reports it.

/** Refusals are forgotten after this time. Clients that retry with a backoff come back sooner. */
const FORGET_MS = 120_000

export interface FutureZxidRefusal {
  /** The latest zxid among the refused clients. */
  readonly zxid: number
  readonly count: number
}

export class FutureZxidRefusals {
  private zxid = 0
  private count = 0
  /** The monotonic time at which a client last came with `zxid`. */
  private seenMs = Number.NEGATIVE_INFINITY

  record(zxid: number, nowMs: number): void {
    if (this.current(nowMs) === null) [this.zxid, this.count] = [0, 0]
    this.count++
    if (zxid >= this.zxid) [this.zxid, this.seenMs] = [zxid, nowMs]
  }

  current(nowMs: number): FutureZxidRefusal | null {
    return nowMs - this.seenMs > FORGET_MS ? null : { zxid: this.zxid, count: this.count }
  }
}
