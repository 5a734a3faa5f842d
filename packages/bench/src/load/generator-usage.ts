/** The resources that the generator itself used during the measurement. */
export interface LoadGeneratorUsage {
  readonly cpuS: number
  /** The share of one core. Above 0.85 the generator is the bottleneck, and the result says little about the server. */
  readonly utilisation: number
  /** The longest time in which the generator did not read its sockets. */
  readonly longestStallMs: number
}

/** The measured interval on the machine's monotonic clock, which other processes can read as well. */
export interface MeasuredInterval {
  readonly beginMs: number
  readonly endMs: number
}

const TURN_MS = 1

/**
 * Measures the generator between two moments, and distinguishes the server's pauses from its own. In each millisecond a timer
 * runs, then Node polls the sockets, then an immediate runs. If the generator received nothing in between, the server had sent
 * nothing when the timer ran.
 *
 *     timer, 1 ms      poll the sockets      immediate
 *     turnMs = now --> replies? endGap() --> silentUntilMs = turnMs
 */
export class LoadGeneratorMeter {
  private readonly cpuAtBegin: NodeJS.CpuUsage
  private readonly beginMs: number
  private readonly timer: NodeJS.Timeout
  private turnMs: number
  /** The time of the last socket poll. If the last reply is older, the server was silent until this time. */
  private silentUntilMs: number
  private longestStallMs = 0
  private longestGapMs = 0
  private readonly onPolled: () => void

  constructor() {
    this.cpuAtBegin = process.cpuUsage()
    this.beginMs = monotonicMs()
    this.turnMs = performance.now()
    this.silentUntilMs = this.turnMs
    this.onPolled = () => {
      this.silentUntilMs = this.turnMs
    }
    this.timer = setInterval(() => this.onTurn(), TURN_MS)
  }

  /**
   * Ends the gap that began at `lastReplyMs`. The gap counts only up to the last poll that found nothing. After that the
   * generator was waiting for the CPU, which is not the server's fault.
   */
  endGap(lastReplyMs: number): void {
    this.longestGapMs = Math.max(this.longestGapMs, this.silentUntilMs - lastReplyMs)
  }

  end(): { usage: LoadGeneratorUsage; interval: MeasuredInterval; longestGapMs: number } {
    clearInterval(this.timer)
    const cpu = process.cpuUsage(this.cpuAtBegin)
    const endMs = monotonicMs()
    const cpuS = (cpu.user + cpu.system) / 1e6
    return {
      usage: { cpuS, utilisation: cpuS / Math.max((endMs - this.beginMs) / 1000, 1e-9), longestStallMs: this.longestStallMs },
      interval: { beginMs: this.beginMs, endMs },
      longestGapMs: this.longestGapMs,
    }
  }

  /** Stops measuring, for a run that failed. */
  abandon(): void {
    clearInterval(this.timer)
  }

  private onTurn(): void {
    const nowMs = performance.now()
    this.longestStallMs = Math.max(this.longestStallMs, nowMs - this.turnMs - TURN_MS)
    this.turnMs = nowMs
    setImmediate(this.onPolled)
  }
}

/** CLOCK_MONOTONIC in milliseconds. */
export function monotonicMs(): number {
  return Number(process.hrtime.bigint() / 1000n) / 1000
}
