// The recent claims of a queue with a rate, as stored in its admissions node. All times are the servers'.
//
//   uint32                 the claims of the transaction that wrote the node. Their time is the node's mtime, which the writer cannot know
//   32 x (uint32, float64) earlier claims and their time, the oldest first; zeros if unused
//
// The size is fixed, so that a claim needs no byte quota and no memory. If the records do not suffice, two neighbours are merged under the
// later time. That only keeps claims in the window for longer, so the rate still holds.

/** Claims with the same time. */
export interface ClaimRecord {
  readonly count: number
  readonly timeMs: number
}

const RECORDS_MAX = 32
const HEADER_BYTES = 4
const RECORD_BYTES = 12
const LOG_BYTES = HEADER_BYTES + RECORDS_MAX * RECORD_BYTES

/** The claims in the window that ends at `nowMs`, the oldest first. Data of another size counts as no claims. */
export function claimsInWindow(data: Uint8Array, mtimeMs: number, windowMs: number, nowMs: number): ClaimRecord[] {
  if (data.length !== LOG_BYTES) return []
  const view = new DataView(data.buffer, data.byteOffset, LOG_BYTES)
  const records: ClaimRecord[] = []
  // A time in the future is cut to the present. Otherwise a clock that is set back by a day would stop the queue for a day.
  for (let at = HEADER_BYTES; at < LOG_BYTES; at += RECORD_BYTES)
    records.push({ count: view.getUint32(at), timeMs: Math.min(view.getFloat64(at + 4), mtimeMs, nowMs) })
  records.push({ count: view.getUint32(0), timeMs: Math.min(mtimeMs, nowMs) })
  return records.filter(({ count, timeMs }) => count > 0 && timeMs + windowMs > nowMs)
}

/** The data for a transaction with `newCount` claims. `earlier` is a result of `claimsInWindow`. */
export function encodeRateLog(earlier: readonly ClaimRecord[], newCount: number): Uint8Array {
  const view = new DataView(new ArrayBuffer(LOG_BYTES))
  view.setUint32(0, newCount)
  for (const [index, { count, timeMs }] of (earlier.length > RECORDS_MAX ? withOneMerged(earlier) : earlier).entries()) {
    view.setUint32(HEADER_BYTES + index * RECORD_BYTES, count)
    view.setFloat64(HEADER_BYTES + index * RECORD_BYTES + 4, timeMs)
  }
  return new Uint8Array(view.buffer)
}

/** Merges the pair of neighbours for which that delays the fewest claims by the least time. */
function withOneMerged(records: readonly ClaimRecord[]): ClaimRecord[] {
  const pairs = records.slice(1).map((later, index) => {
    const { count, timeMs } = records[index] as ClaimRecord
    return { index, cost: count * (later.timeMs - timeMs), merged: { count: count + later.count, timeMs: later.timeMs } }
  })
  const { index, merged } = pairs.reduce((best, pair) => (pair.cost < best.cost ? pair : best))
  return [...records.slice(0, index), merged, ...records.slice(index + 2)]
}
