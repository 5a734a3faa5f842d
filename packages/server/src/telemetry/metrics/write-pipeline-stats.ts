// Statistics of the write pipeline, which the request limits read. They cover the transactions from all members.

/** Writes below this size are not tracked, because they cannot make a reply larger than `estimateReadCost` expects anyway. */
const LARGE_BYTES_MIN = 16 * 1024

/** An upper bound for the size of the large writes in a queue. Writes must be added in ascending order of position. */
export class LargestWriteTracker {
  bytes = 0
  private position = 0

  entered(bytes: number, position: number): void {
    if (bytes < LARGE_BYTES_MIN) return
    this.bytes = Math.max(this.bytes, bytes)
    this.position = position
  }

  left(position: number): void {
    if (position >= this.position) this.bytes = 0
  }
}

export class WritePipelineStats {
  /** The bytes that have reached each stage on this server. */
  preparedBytes = 0
  loggedBytes = 0
  appliedBytes = 0
  /** Bounds the size of the largest transaction that this server knows of and has not applied. Positions are zxids. */
  readonly unapplied: LargestWriteTracker = new LargestWriteTracker()
}
