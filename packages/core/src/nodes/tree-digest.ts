const TWO_TO_32 = 4294967296

/** The sum of all node digests modulo 2^64, kept in two 32-bit halves to avoid bigints. */
export class TreeDigest {
  /** Signed 32 bits. */
  high = 0
  /** Unsigned 32 bits. */
  low = 0

  /** Replaces one node's digest in the sum. Both are unsigned 32-bit numbers, and 0 for an absent node. */
  replace(before: number, after: number): void {
    let low = this.low + after - before
    if (low < 0) {
      low += TWO_TO_32
      this.high = (this.high - 1) | 0
    } else if (low >= TWO_TO_32) {
      low -= TWO_TO_32
      this.high = (this.high + 1) | 0
    }
    this.low = low
  }

  copyFrom(other: TreeDigest): void {
    this.high = other.high
    this.low = other.low
  }

  /** The digest as an unsigned 64-bit number. */
  toBigInt(): bigint {
    return (BigInt(this.high >>> 0) << 32n) | BigInt(this.low)
  }
}
