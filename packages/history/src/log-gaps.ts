// Range operations on the gaps in a member's logs.

/** The transactions strictly between these two zxids are missing. */
export interface Gap {
  readonly afterZxid: number
  readonly beforeZxid: number
}

/** The gaps that may hold a transaction after `fromZxid` and up to `toZxid`. */
export function logGapsInRange<Each extends Gap>(gaps: readonly Each[], fromZxid: number, toZxid: number): Each[] {
  return gaps.filter(({ afterZxid, beforeZxid }) => beforeZxid - 1 > fromZxid && afterZxid < toZxid)
}

/** The intersection of two members' gaps. */
export function intersectLogGaps<Each extends Gap>(local: readonly Each[], others: readonly Gap[]): Each[] {
  return local.flatMap((gap) =>
    logGapsInRange(others, gap.afterZxid, gap.beforeZxid - 1).map((other) => ({
      ...gap,
      afterZxid: Math.max(gap.afterZxid, other.afterZxid),
      beforeZxid: Math.min(gap.beforeZxid, other.beforeZxid),
    })),
  )
}
