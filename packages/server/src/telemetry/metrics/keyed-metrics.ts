import { copyStringUnshared } from '@tskeeper/history/truncate-text'
import { SUMMARY_SET_PRECISION_BITS, Summary } from './summary.ts'

/** The maximum number of keys in a set. Clients choose the names, so without a limit they could exhaust the memory. */
export const METRIC_SET_KEYS_MAX = 256

/** The maximum length of a key. Each key is repeated in many lines of every scrape. */
export const METRIC_KEY_LENGTH_MAX = 256

/** The key used for names that are too long, or that arrive when the set is full. */
export const OVERFLOW_METRIC_KEY = 'other'

/** Summaries by key: one for each namespace or each server of the ensemble. */
export class SummarySet {
  private readonly summaries = new Map<string, Summary>()

  /** Returns the key's summary, creating it on first use. */
  get(key: string): Summary {
    return this.summaries.get(key) ?? this.addSummary(key)
  }

  entries(): Iterable<readonly [string, Summary]> {
    return this.summaries
  }

  private addSummary(key: string): Summary {
    const name = metricKeyOrOverflow(this.summaries, key)
    const existing = this.summaries.get(name)
    if (existing !== undefined) return existing
    const summary = new Summary(SUMMARY_SET_PRECISION_BITS)
    this.summaries.set(name, summary)
    return summary
  }
}

/** Counters by key. */
export class CounterSet {
  private readonly counts = new Map<string, number>()

  add(key: string, amount: number): void {
    const name = metricKeyOrOverflow(this.counts, key)
    this.counts.set(name, (this.counts.get(name) ?? 0) + amount)
  }

  entries(): Iterable<readonly [string, number]> {
    return this.counts
  }
}

/** The sanitised key, or `OVERFLOW_METRIC_KEY` if the key is too long or the set is full. */
export function metricKeyOrOverflow(known: ReadonlyMap<string, unknown>, key: string): string {
  if (key.length > METRIC_KEY_LENGTH_MAX) return OVERFLOW_METRIC_KEY
  const name = sanitiseMetricKey(key)
  if (known.has(name)) return name
  return known.size < METRIC_SET_KEYS_MAX ? copyStringUnshared(name) : OVERFLOW_METRIC_KEY
}

/**
 * Makes a key safe for use in a metric name. A znode's name may contain spaces, for example, which would break parsers of `mntr`.
 */
export function sanitiseMetricKey(key: string): string {
  return key.replace(/[^A-Za-z0-9_.-]/g, '_')
}
