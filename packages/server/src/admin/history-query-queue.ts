// Runs history queries one at a time. A query is aborted if its client reads slowly while other queries wait, or if memory runs
// short.

import { formatResultLine } from '@tskeeper/history/result-json'
import type { RequestMemory } from '../runtime/process-memory.ts'
import type { TimerHandle, Timers } from '../runtime/runtime.ts'

const CHECK_INTERVAL_MS = 20
/** The most memory that a worker loading a snapshot can allocate between two checks. */
const BYTES_PER_CHECK = 8 << 20
/** While other queries wait, a client may lag this far behind a reading rate of 1 MB per second. */
const LAG_MS_MAX = 3000
const BYTES_PER_MS_MIN = 1000
const WAIT_MS_MAX = 30_000

const TOO_SLOW = `the answer was read at less than 1 MB a second for ${LAG_MS_MAX / 1000} s while other queries waited`
const WAITED = `other queries have kept this server busy for ${WAIT_MS_MAX / 1000} s: try again, or ask another member`

interface QueuedQuery {
  /** The query may build a past tree. Only these queries are aborted when memory runs short, because the others need little. */
  readonly mayNeedTree: boolean
  readonly stop: AbortController
  /** Resumes the query when it reaches the head of the queue. */
  wake: () => void
  waitedMs: number
  /** The client has not consumed the last chunk yet. */
  isWithReader: boolean
  lagMs: number
  /** Why the query was aborted. */
  failure: string | null
}

export class HistoryQueryQueue {
  private readonly timers: Timers
  private readonly memory: RequestMemory
  /** The first entry is the running query. */
  private readonly turns: QueuedQuery[] = []
  private timer: TimerHandle | null = null

  constructor(timers: Timers, memory: RequestMemory) {
    this.timers = timers
    this.memory = memory
  }

  get count(): number {
    return this.turns.length
  }

  /**
   * Waits in the queue, then yields the chunks of `answer`, which must end when its signal aborts. After an abort, the last line
   * gives the reason.
   */
  async *take(
    answer: (stopped: AbortSignal) => Promise<AsyncIterable<string>>,
    ended: AbortSignal,
    mayNeedTree: boolean,
  ): AsyncGenerator<string> {
    if (ended.aborted) return
    const turn: QueuedQuery = {
      mayNeedTree,
      stop: new AbortController(),
      wake: () => {},
      waitedMs: 0,
      isWithReader: false,
      lagMs: 0,
      failure: null,
    }
    const leave = (): void => this.end(turn, null)
    ended.addEventListener('abort', leave)
    this.turns.push(turn)
    this.scheduleCheck()
    try {
      if (this.turns[0] !== turn)
        await new Promise<void>((resolve) => {
          turn.wake = resolve
        })
      const { signal } = turn.stop
      const texts = signal.aborted ? [] : await answer(signal)
      for await (const text of signal.aborted ? [] : texts) {
        turn.isWithReader = true
        yield text
        turn.isWithReader = false
        turn.lagMs = Math.max(0, turn.lagMs - text.length / BYTES_PER_MS_MIN)
      }
      if (turn.failure !== null) yield formatResultLine({ item: 'failure', message: turn.failure, begin: null })
    } finally {
      ended.removeEventListener('abort', leave)
      leave()
    }
  }

  /** Removes a query from the queue without waiting for its client, which may never read the rest. */
  private end(turn: QueuedQuery, failure: string | null): void {
    const index = this.turns.indexOf(turn)
    if (index < 0) return
    this.turns.splice(index, 1)
    turn.failure = failure
    turn.stop.abort()
    turn.wake()
    this.turns[0]?.wake()
    if (this.turns.length > 0) return
    this.timer?.cancel()
    this.timer = null
  }

  private scheduleCheck(): void {
    if (this.turns.length > 0) this.timer ??= this.timers.after(CHECK_INTERVAL_MS, () => this.check())
  }

  private check(): void {
    this.timer = null
    const [running, ...waiting] = this.turns
    if (running === undefined) return
    for (const turn of waiting) {
      turn.waitedMs += CHECK_INTERVAL_MS
      if (turn.waitedMs >= WAIT_MS_MAX) this.end(turn, WAITED)
    }
    if (running.isWithReader && waiting.length > 0) running.lagMs += CHECK_INTERVAL_MS
    if (running.lagMs >= LAG_MS_MAX) this.end(running, TOO_SLOW)
    else if (running.mayNeedTree && !this.memory.takeSpare(BYTES_PER_CHECK))
      this.end(
        running,
        `the server has no memory for this answer: ${this.memory.shortage}. Ask another member, or query the data directory`,
      )
    this.scheduleCheck()
  }
}
