/** The values of the `connection...` settings. */
export interface ConnectionThrottleOptions {
  /** Size of the bucket, at least 1. */
  readonly maxTokens: number
  /** The bucket gains `fillCount` tokens every `fillTimeMs`. */
  readonly fillTimeMs: number
  readonly fillCount: number
  /** The minimum time between two changes of the drop probability. If it is negative, the probability stays 0. */
  readonly freezeTimeMs: number
  /** Steps by which the drop probability goes up and down. */
  readonly dropIncrease: number
  readonly dropDecrease: number
  /**
   * The drop probability falls while the bucket is nearly full, which means that at most this fraction of its tokens is missing.
   */
  readonly decreaseRatio: number
  /** Whether the cost of a request depends on its kind of session. Otherwise each costs one token. */
  readonly isWeighted: boolean
  readonly globalSessionWeight: number
  readonly localSessionWeight: number
  readonly renewedSessionWeight: number
}

/** The session that a client asks for: a new global one, a new local one, or an existing one. */
export type RequestedSessionKind = 'global' | 'local' | 'renewed'

/**
 * Rate-limits connect requests with a token bucket. It also drops requests at random, so that a storm of reconnecting clients
 * spreads out. The drop probability rises while the bucket lacks the tokens for a new session, and falls while the bucket is
 * nearly full.
 *
 * With weights, `maxTokens` and `fillCount` are measured in new global sessions.
 */
export class ConnectionThrottle {
  /** The probability that the next connect request is dropped at random, from 0 to 1. */
  dropProbability = 0
  private readonly options: ConnectionThrottleOptions
  private readonly random: () => number
  /** The cost of a new global session, in tokens. */
  private readonly unit: number
  private readonly maxTokens: number
  private readonly fillCount: number
  private tokens: number
  private filledMs: number
  private adaptedMs: number

  /** `random` returns numbers in [0, 1). */
  constructor(options: ConnectionThrottleOptions, nowMs: number, random: () => number) {
    this.options = options
    this.random = random
    this.unit = options.isWeighted ? options.globalSessionWeight : 1
    this.maxTokens = options.maxTokens * this.unit
    this.fillCount = options.fillCount * this.unit
    this.tokens = this.maxTokens
    this.filledMs = nowMs
    this.adaptedMs = nowMs
  }

  get missingTokens(): number {
    return this.maxTokens - this.tokens
  }

  /** Whether to serve a connect request that arrives at the monotonic time `nowMs`. If so, it takes its tokens. */
  admit(kind: RequestedSessionKind, nowMs: number): boolean {
    this.fill(nowMs)
    if (this.options.freezeTimeMs >= 0) this.adapt(nowMs)
    if (this.dropProbability > 0 && this.random() < this.dropProbability) return false
    const cost = this.costOf(kind)
    if (this.tokens < cost) return false
    this.tokens -= cost
    return true
  }

  /** Adds whole tokens only. The time left over counts towards the next refill. */
  private fill(nowMs: number): void {
    const { fillTimeMs } = this.options
    const count = Math.floor(((nowMs - this.filledMs) * this.fillCount) / fillTimeMs)
    if (count <= 0) return
    this.tokens = Math.min(this.tokens + count, this.maxTokens)
    // A full bucket earns no credit for later.
    this.filledMs = this.tokens === this.maxTokens ? nowMs : this.filledMs + (count * fillTimeMs) / this.fillCount
  }

  private adapt(nowMs: number): void {
    const { freezeTimeMs, dropIncrease, dropDecrease, decreaseRatio } = this.options
    if (nowMs - this.adaptedMs <= freezeTimeMs) return
    this.adaptedMs = nowMs
    if (this.tokens < this.unit) this.dropProbability = Math.min(this.dropProbability + dropIncrease, 1)
    else if (this.missingTokens <= this.maxTokens * decreaseRatio)
      this.dropProbability = Math.max(this.dropProbability - dropDecrease, 0)
  }

  private costOf(kind: RequestedSessionKind): number {
    const { isWeighted, localSessionWeight, renewedSessionWeight } = this.options
    if (!isWeighted || kind === 'global') return this.unit
    return kind === 'local' ? localSessionWeight : renewedSessionWeight
  }
}
