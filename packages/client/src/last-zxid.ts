const TWO_TO_32 = 4_294_967_296n

/**
 * The highest zxid seen in a reply. Stored as two 32-bit halves, because a bigint per reply would cost more than the rest of the
 * header.
 */
export class LastZxid {
  #high = 0
  #low = 0

  get value(): bigint {
    return BigInt(this.#high) * TWO_TO_32 + BigInt(this.#low)
  }

  /** The zxid as a number, which is exact for all zxids of tskeeper's servers. */
  get number(): number {
    return this.#high * 2 ** 32 + this.#low
  }

  /** Forgets the zxid, after the ensemble's data was rolled back. */
  reset(): void {
    this.#high = 0
    this.#low = 0
  }

  /** Records the zxid at `offset` if it is the highest so far. */
  record(view: DataView, offset: number): void {
    const high = view.getInt32(offset)
    if (high < this.#high) return
    const low = view.getUint32(offset + 4)
    if (high === this.#high && low <= this.#low) return
    this.#high = high
    this.#low = low
  }
}
