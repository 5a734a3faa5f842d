/** The index of each field in a point of the metric series. The web page imports this file, so it must have no imports. */
export const HistoryField = {
  /** Wall clock, milliseconds since 1970. */
  TIME_MS: 0,
  /** Replies per second. */
  READS: 1,
  WRITES: 2,
  /** The median and the 99th percentile of the latency; NaN if nothing was measured. */
  READ_P50_MS: 3,
  READ_P99_MS: 4,
  WRITE_P50_MS: 5,
  WRITE_P99_MS: 6,
  /** Gauges: the current numbers of outstanding requests and of connections. */
  OUTSTANDING: 7,
  CONNECTIONS: 8,
  /** The duration of log syncs. */
  SYNC_P50_MS: 9,
  SYNC_P99_MS: 10,
} as const

export const METRIC_SERIES_FIELD_COUNT = 11
