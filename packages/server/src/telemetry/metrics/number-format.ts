/** Averages have four decimals, as in Apache's output. */
const DECIMALS_SCALE = 10_000

/** Larger doubles have no fraction. They are printed as bigints to avoid exponent notation. */
const NO_FRACTION_MIN = 2 ** 53

/** A whole number in plain decimal; fractions are rounded. */
export function formatMetricInteger(value: number): string {
  const rounded = Math.round(value)
  return Math.abs(rounded) >= NO_FRACTION_MIN ? BigInt(rounded).toString() : String(rounded)
}

/**
 * A double as `mntr` and `srvr` print it: rounded half up to at most four decimals, always with a point, never with
 * an exponent: `0.0`, `8.25`, `1.2317`.
 */
export function formatMetricDouble(value: number): string {
  if (Math.abs(value) >= NO_FRACTION_MIN) return `${BigInt(value)}.0`
  const scaled = Math.floor(value * DECIMALS_SCALE + 0.5)
  const rounded = Math.abs(scaled) < NO_FRACTION_MIN ? scaled / DECIMALS_SCALE : value
  return Number.isInteger(rounded) ? `${rounded}.0` : String(rounded)
}
