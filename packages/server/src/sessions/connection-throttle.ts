import type { ServerConfig } from '../config/server-config.ts'

export type ConnectionThrottleSettings = Pick<
  ServerConfig,
  | 'connectionMaxTokens'
  | 'connectionTokenFillTimeMs'
  | 'connectionTokenFillCount'
  | 'connectionFreezeTimeMs'
  | 'connectionDropIncrease'
  | 'connectionDropDecrease'
  | 'connectionDecreaseRatio'
  | 'isConnectionWeightEnabled'
  | 'connectionGlobalSessionWeight'
  | 'connectionLocalSessionWeight'
  | 'connectionRenewSessionWeight'
>

/** The session that a client asks for: a new global one, a new local one, or an existing one. */
export type RequestedSessionKind = 'global' | 'local' | 'renewed'

/**
 * Rate-limits connect requests with a token bucket. It also drops requests at random, so that a storm of reconnecting clients
 * spreads out. The drop probability rises while the bucket lacks the tokens for a new session, and falls while the bucket is
 * nearly full.
 *
 * With weights, the cost of a request depends on its kind of session, and the bucket's size and refills are measured in new global
 * sessions. Otherwise each request costs one token.
 */
export class ConnectionThrottle {
  /** The probability that the next connect request is dropped at random, from 0 to 1. */
  dropProbability = 0
  private readonly config: ConnectionThrottleSettings
  private readonly random: () => number
  /** The cost of a new global session, in tokens. */
  private readonly unit: number
  private readonly maxTokens: number
  private readonly fillCount: number
  private tokens: number
  private filledMs: number
  private adaptedMs: number

  /** `random` returns numbers in [0, 1). */
  constructor(config: ConnectionThrottleSettings, nowMs: number, random: () => number) {
    this.config = config
    this.random = random
    this.unit = config.isConnectionWeightEnabled ? config.connectionGlobalSessionWeight : 1
    this.maxTokens = config.connectionMaxTokens * this.unit
    this.fillCount = config.connectionTokenFillCount * this.unit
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
    if (this.config.connectionFreezeTimeMs >= 0) this.adapt(nowMs)
    if (this.dropProbability > 0 && this.random() < this.dropProbability) return false
    const cost = this.costOf(kind)
    if (this.tokens < cost) return false
    this.tokens -= cost
    return true
  }

  /** Adds whole tokens only. The time left over counts towards the next refill. */
  private fill(nowMs: number): void {
    const { connectionTokenFillTimeMs } = this.config
    const count = Math.floor(((nowMs - this.filledMs) * this.fillCount) / connectionTokenFillTimeMs)
    if (count <= 0) return
    this.tokens = Math.min(this.tokens + count, this.maxTokens)
    // A full bucket earns no credit for later.
    this.filledMs = this.tokens === this.maxTokens ? nowMs : this.filledMs + (count * connectionTokenFillTimeMs) / this.fillCount
  }

  /** Changes the drop probability, at most once per freeze time. */
  private adapt(nowMs: number): void {
    const { connectionFreezeTimeMs, connectionDropIncrease, connectionDropDecrease, connectionDecreaseRatio } = this.config
    if (nowMs - this.adaptedMs <= connectionFreezeTimeMs) return
    this.adaptedMs = nowMs
    if (this.tokens < this.unit) this.dropProbability = Math.min(this.dropProbability + connectionDropIncrease, 1)
    else if (this.missingTokens <= this.maxTokens * connectionDecreaseRatio)
      this.dropProbability = Math.max(this.dropProbability - connectionDropDecrease, 0)
  }

  private costOf(kind: RequestedSessionKind): number {
    const { isConnectionWeightEnabled, connectionLocalSessionWeight, connectionRenewSessionWeight } = this.config
    if (!isConnectionWeightEnabled || kind === 'global') return this.unit
    return kind === 'local' ? connectionLocalSessionWeight : connectionRenewSessionWeight
  }
}
