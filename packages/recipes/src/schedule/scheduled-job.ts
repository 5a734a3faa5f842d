import { type Acl, decodeText, TransactionError, type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import * as checks from '@tskeeper/client/internal/argument-checks'
import { expectingErrors } from '@tskeeper/client/internal/caller-stack'
import { loggerOf } from '@tskeeper/client/internal/warning-logger'
import * as layouts from '@tskeeper/protocol/layouts'
import { ACL_OPTION_RULES, checkRecipeArguments, rules } from '../argument-rules.ts'
import type { Lease } from '../lock/lease.ts'
import { Lock } from '../lock/lock.ts'
import { type AccessOptions, aclFromOptions } from '../nodes/acl-options.ts'
import { readNode, validateRecipePath } from '../nodes/directory.ts'
import { handlerBackoffMs, logLoopFailure, repeatAcrossSessions } from '../session/background-loop.ts'
import { Cancellation, pause, unlessAborted } from '../session/cancellation.ts'
import { combineAbortSignals, isCausedByAbort } from '../session/lease-loss-signal.ts'
import { retryInSession } from '../session/retry.ts'
import { runWithTimeLimit, TIME_LIMIT_RULE } from '../session/time-limit.ts'

/** Options of a scheduled job. */
export interface ScheduledJobOptions extends AccessOptions {
  /**
   * An interval in milliseconds, whose periods begin at its multiples since 1970 (UTC). Or a function that returns the first time
   * later than `after`, and null if there is none. It may add jitter: a delay that is shorter than the period, and drawn anew
   * at each call. One draw is recorded for each period, and all instances use it.
   */
  readonly schedule: number | ((after: Date) => Date | number | null)
  /**
   * What becomes of periods that were missed or interrupted, or whose handler threw. With `'skip'`, the default, a period starts at
   * most once. It is missed when the next one is due, or after a minute plus the session timeout. With `'make-up'`, all periods
   * run in order, each until it succeeds. The delay after an error doubles from a second up to a minute. Each skipped
   * period is logged as an error, up to 100 in a row.
   */
  readonly missed?: 'skip' | 'make-up'
  /**
   * The time limit of a run. None by default. It aborts the signal, and the run has then failed. If the event loop is blocked at
   * the limit, that happens up to a second after the block. A handler that still runs 2 s after the abort is abandoned, and may
   * overlap with the next run.
   */
  readonly timeoutMs?: number
}

/** One run of a scheduled job. */
export interface Period {
  /** The time at which the period was due. It identifies the period in all instances and attempts. */
  readonly time: Date
  /**
   * Aborted when the lock is lost, and with `TIMEOUT` when the time is up. The period then counts as interrupted, even if the handler
   * returns. A shutdown does not abort it.
   */
  readonly signal: AbortSignal
  /** The token of the lock. It grows whenever the lock changes hands. */
  readonly fencingToken: bigint
}

type PeriodRecord = layouts.ScheduleRecord

/** Writes the job's `PeriodRecord`. `nextMs` defaults to the schedule's next period. */
type Recorder = (timeMs: number, nextMs?: number | null) => Promise<void>

/** The longest sleep. The wall clock may be adjusted, and timers cannot wait longer than 24 days. */
const RECHECK_MS = 60_000
/** How late a period may start with `'skip'`, in addition to the session timeout that a takeover needs. */
const LATE_MS = 60_000
/** After a long stop, a short interval has millions of missed periods. One log line summarizes those beyond this number. */
const LOGGED_SKIPS_MAX = 100
/** The maximum number of calls to the schedule function that are made to estimate one period's jitter range. */
const DRAWS_MAX = 256

const OPTIONS = rules.options<ScheduledJobOptions>(
  {
    schedule: rules.required(
      rules.duration(
        rules.rule(
          'a whole number of milliseconds above 0, or a function such as (after) => cron.nextRun(after)',
          (value) => typeof value === 'function' || (layouts.isScheduleTime(value) && value > 0),
        ),
      ),
    ),
    missed: rules.oneOf('skip', 'make-up'),
    timeoutMs: TIME_LIMIT_RULE,
    ...ACL_OPTION_RULES,
  },
  { example: '{ schedule: 60_000 }' },
)
const RUN = checks.endlessOptions({ signal: checks.signal }, { timeoutMs: "pass it to the job's constructor" })

/**
 * A job that runs on one instance of a program for each period of a schedule.
 *
 * **Guarantees.** The instance that holds a lock runs the periods, one at a time. It records each period in a transaction that
 * checks the lock: before the run with `'skip'`, and after it with `'make-up'`. A period runs only if it is later than the record,
 * so clocks that differ or jump never repeat one. The first period is the first after the job's very first start. A changed
 * schedule continues after the record, and makes up no period that precedes the old schedule's next one.
 *
 * **Failure modes.** A handler that ignores its signal, or was paused, may overlap with its successor: use `fencingToken`. With
 * `'make-up'`, a period runs again if the lock is lost before the record is written, so make the work idempotent. A handler that
 * never returns keeps the lock, unless you set `timeoutMs`. A clock that is far ahead runs periods early, and the others then wait for the
 * period after the record and log an error. To start afresh, stop all instances and delete the record.
 *
 * **Layout**: `<path>/lock/...`, a `Lock`; `<path>/record`, persistent, JSON `{"timeMs","nextMs"}`.
 *
 * ```ts
 * const hourly = new ScheduledJob(zk, '/reports', { schedule: 3_600_000, missed: 'make-up' })
 * await hourly.run(({ signal, fencingToken }) => writeReport({ signal, token: fencingToken }), { signal: shutdown })
 * ```
 */
export class ScheduledJob {
  readonly path: string
  readonly #zk: ZooKeeper
  readonly #schedule: ScheduledJobOptions['schedule']
  readonly #makesUp: boolean
  readonly #timeoutMs: number | undefined
  readonly #acl: readonly Acl[]
  readonly #recordPath: string
  #failures = 0

  static {
    const run = { rejects: { handler: rules.callback, options: RUN } }
    checks.checkMethods(ScheduledJob.prototype, 'ScheduledJob.', { run }, (self) => self.#zk)
  }

  constructor(zk: ZooKeeper, path: string, options: ScheduledJobOptions) {
    ;[options] = checkRecipeArguments('ScheduledJob', { options: OPTIONS }, [zk, path, options])
    this.path = validateRecipePath(path)
    this.#zk = zk
    this.#schedule = options.schedule
    this.#makesUp = options.missed === 'make-up'
    this.#timeoutMs = options.timeoutMs
    this.#acl = aclFromOptions(options)
    this.#recordPath = `${path}/${layouts.SCHEDULE_RECORD_NODE}`
  }

  /**
   * Competes to run periods until the signal is aborted, the client closes or the schedule ends. Resolves once a running handler has
   * finished. Errors of the handler go to the client's logger. Rejects if the schedule throws or returns an invalid time, if the
   * servers refuse a request, and with `SESSION_EXPIRED` if the client lacks `renewSession`.
   */
  async run(handler: (period: Period) => unknown, options: { readonly signal?: AbortSignal } = {}): Promise<void> {
    using shutdown = new Cancellation(this.#zk, `running ${this.path}`, options)
    const lock = new Lock(this.#zk, `${this.path}/lock`, { acl: this.#acl })
    await repeatAcrossSessions(this.#zk, shutdown.signal, async () => {
      await using lease = await expectingErrors(() => lock.acquire({ signal: shutdown.signal }))
      return await this.#lead(handler, lease, shutdown.signal)
    }).catch((error: unknown) => {
      logLoopFailure(this.#zk, `running ${this.path}`, error)
      throw error
    })
  }

  /** Runs periods while this instance has the lock. Returns false when the schedule has ended. */
  async #lead(handler: (period: Period) => unknown, lease: Lease, shutdown: AbortSignal): Promise<boolean> {
    using ending = combineAbortSignals(lease.signal, shutdown)
    const record: Recorder = (timeMs, nextMs) => this.#write(timeMs, lease, shutdown, nextMs)
    try {
      for (;;) {
        const timeMs = await this.#untilDue(record, ending.signal)
        if (timeMs === null) return false
        ending.signal.throwIfAborted()
        if (!this.#makesUp) await record(timeMs)
        if (!this.#makesUp && lease.signal.aborted) this.#logSkip(timeMs, 'the lock was lost before it started')
        lease.signal.throwIfAborted()
        const isDone = await this.#runPeriod(handler, timeMs, lease)
        if (!this.#makesUp) continue
        if (!isDone) break
        await record(timeMs)
      }
      // The handler failed. Back off and then release the lock, because the period may succeed on another instance.
      await pause(this.#zk, handlerBackoffMs(this.#zk, this.#failures), ending.signal)
    } catch (error) {
      const isFencedOff = error instanceof TransactionError && error.failedIndex === 0 && error.code === 'NO_NODE'
      if (!isFencedOff && !isCausedByAbort(error, ending.signal)) throw error
    }
    return true
  }

  /** Returns whether the period is done. */
  async #runPeriod(handler: (period: Period) => unknown, timeMs: number, { signal, fencingToken }: Lease): Promise<boolean> {
    const run = (signal: AbortSignal): unknown => handler({ time: dateOf(timeMs), signal, fencingToken })
    try {
      await (this.#timeoutMs === undefined
        ? run(signal)
        : runWithTimeLimit(this.#zk, { signal }, this.#timeoutMs, (signalOf) => run(signalOf())))
      this.#failures = 0
      if (!signal.aborted) return true
    } catch (error) {
      this.#failures += 1
      if (!isCausedByAbort(error, signal)) {
        loggerOf(this.#zk).error(`the period ${dateOf(timeMs).toISOString()} of ${this.path} failed`, { error })
        return false
      }
    }
    if (!this.#makesUp && this.#zk.state !== 'closed') this.#logSkip(timeMs, 'the lock was lost while it ran')
    return false
  }

  #logSkip(timeMs: number, reason: string): void {
    loggerOf(this.#zk).error(`the period ${dateOf(timeMs).toISOString()} of ${this.path} is skipped: ${reason}`)
  }

  /** Creates a logger for missed periods. The logger returns false once `LOGGED_SKIPS_MAX` is exceeded. */
  #missLogger(nowMs: number): (timeMs: number) => boolean {
    let count = 0
    return (timeMs) => {
      const rest =
        ++count > LOGGED_SKIPS_MAX ? `, and the same holds for all periods until about ${dateOf(nowMs).toISOString()}` : ''
      if (count <= LOGGED_SKIPS_MAX + 1) this.#logSkip(timeMs, `no instance was running and free when it was due${rest}`)
      return count <= LOGGED_SKIPS_MAX
    }
  }

  /** Waits for the next period to run and returns its time, or null if the schedule has ended. */
  async #untilDue(record: Recorder, signal: AbortSignal): Promise<number | null> {
    const { clock } = this.#zk.runtime
    for (;;) {
      const stored = await this.#read(signal)
      const readMs = Math.floor(clock.nowMs())
      if (stored === null) {
        await record(readMs)
        continue
      }
      const last = await this.#adopt(stored, readMs, record)
      const dueMs = last.nextMs
      if (dueMs === null) return null
      while (clock.nowMs() < dueMs) await pause(this.#zk, Math.min(RECHECK_MS, Math.ceil(dueMs - clock.nowMs())), signal)
      if (this.#makesUp) return dueMs
      const nowMs = clock.nowMs()
      const missedMs = Math.floor(nowMs - LATE_MS - this.#zk.negotiatedTimeoutMs)
      const log = this.#missLogger(nowMs)
      const { timeMs, nextMs } = dueMs < missedMs ? this.#skip(dueMs, missedMs, log) : last
      if (nextMs === null) return null
      if (nextMs <= nowMs) return this.#latest(nextMs, nowMs, log)
      await record(timeMs, nextMs)
    }
  }

  /**
   * Returns the record that skips the periods from `dueMs` to `missedMs`. It steps through them one by one while they are being
   * logged, because calling the schedule with a time inside a period's jitter would skip that period.
   */
  #skip(dueMs: number, missedMs: number, log: (timeMs: number) => boolean): PeriodRecord {
    for (let timeMs: number | null = dueMs; timeMs !== null && log(timeMs);) {
      const nextMs = this.#peek(timeMs)
      if (nextMs !== null && nextMs > missedMs) return { timeMs, nextMs }
      timeMs = nextMs
    }
    return { timeMs: missedMs, nextMs: this.#next(missedMs) }
  }

  /**
   * Reconciles the stored record with this instance's schedule. A jittered schedule returns a different time on each call, so the stored
   * `nextMs` is kept if the schedule could have produced it. Otherwise the schedule has changed, and a newly computed time is recorded.
   */
  async #adopt(stored: PeriodRecord, nowMs: number, record: Recorder): Promise<PeriodRecord> {
    const { timeMs, nextMs } = stored
    const dueMs = this.#next(timeMs)
    if (dueMs === null) return { timeMs, nextMs: null }
    const [firstMs, lastMs] = this.#range(timeMs, dueMs, nextMs)
    if (this.#couldDraw(nextMs, firstMs, lastMs)) return stored
    if (nextMs !== null && nextMs < Math.min(dueMs, nowMs))
      this.#logSkip(nextMs, 'the schedule has changed, or depends on the clock instead of its argument')
    // Like a new job, a changed schedule does not make up periods from before it existed.
    const beginMs = Math.min(nowMs, (nextMs ?? Number.POSITIVE_INFINITY) - 1)
    if (lastMs >= beginMs) {
      // Record the period's time before it runs. Otherwise a retry after a failure would detect the schedule change again and skip it.
      if (firstMs < lastMs || this.#makesUp) await record(timeMs, Math.max(dueMs, beginMs))
      return { timeMs, nextMs: Math.max(dueMs, beginMs) }
    }
    // Keep the record if `nextMs` is close to the new time: it is the same period, only moved earlier, for example by less jitter.
    if (
      this.#makesUp &&
      nextMs !== null &&
      nextMs - lastMs < (this.#peek(lastMs) ?? 0) - nextMs &&
      nextMs - lastMs < lastMs - timeMs
    )
      return stored
    this.#logSkip(dueMs, `the schedule has changed, and starts after ${dateOf(beginMs).toISOString()}`)
    // Search from before `beginMs`, to include a period whose jitter range has already begun. The old schedule may share that period.
    const first = this.#firstPeriod(Math.max(lastMs, beginMs - 2 * (lastMs - firstMs)), beginMs, nextMs)
    await record(first.timeMs, first.nextMs)
    return first
  }

  /** Returns a record whose `nextMs` is the first period that can be due after `beginMs`. Reuses `recordedMs` if the jitter allows it. */
  #firstPeriod(fromMs: number, beginMs: number, recordedMs: number | null): PeriodRecord {
    for (let timeMs = fromMs; ;) {
      const dueMs = this.#next(timeMs)
      if (dueMs === null) return { timeMs, nextMs: null }
      const [firstMs, lastMs] = this.#range(timeMs, dueMs, recordedMs)
      if (this.#couldDraw(recordedMs, firstMs, lastMs)) return { timeMs, nextMs: recordedMs }
      if (lastMs > beginMs) return { timeMs, nextMs: Math.max(dueMs, beginMs) }
      timeMs = lastMs
    }
  }

  /** Samples the schedule for the earliest and latest jittered time of `drawnMs`'s period. Stops once they enclose `wantedMs`. */
  #range(afterMs: number, drawnMs: number, wantedMs: number | null): [number, number] {
    let firstMs = drawnMs
    let lastMs = drawnMs
    for (let count = 1; count < DRAWS_MAX && (wantedMs === null || wantedMs < firstMs || wantedMs > lastMs); count++) {
      const timeMs = this.#peek(afterMs) ?? drawnMs
      ;[firstMs, lastMs] = [Math.min(firstMs, timeMs), Math.max(lastMs, timeMs)]
    }
    return [firstMs, lastMs]
  }

  /**
   * Whether the jittered schedule could return `timeMs`, given the sampled range `firstMs` to `lastMs`. Sampling misses the extremes, so a
   * time just outside the range is accepted unless another period lies in between.
   */
  #couldDraw(timeMs: number | null, firstMs: number, lastMs: number): boolean {
    if (timeMs === null) return false
    const distanceMs = Math.max(firstMs - timeMs, timeMs - lastMs)
    if (distanceMs <= 0) return true
    if (distanceMs > lastMs - firstMs) return false
    const fromMs = Math.min(timeMs, firstMs)
    const toMs = Math.max(timeMs, lastMs)
    const followingMs = this.#peek(fromMs)
    return followingMs === null || this.#range(fromMs, followingMs, toMs)[0] > toMs
  }

  /** Returns the latest period between `dueMs` and `nowMs`, and calls `onMissed` for each earlier one in that range. */
  #latest(dueMs: number, nowMs: number, onMissed: (timeMs: number) => unknown): number {
    for (let latestMs = dueMs; ;) {
      const nextMs = this.#peek(latestMs)
      if (nextMs === null || nextMs > nowMs) return latestMs
      onMissed(latestMs)
      latestMs = nextMs
    }
  }

  #next(afterMs: number): number | null {
    const schedule = this.#schedule
    if (typeof schedule === 'number') return (Math.floor(afterMs / schedule) + 1) * schedule
    const next = schedule(dateOf(afterMs))
    if (next === null) return null
    if (rules.isPromise(next)) Promise.resolve(next).catch(() => undefined)
    const nextMs = Math.ceil(Number(next))
    if (layouts.isScheduleTime(nextMs) && nextMs > afterMs) return nextMs
    const result = layouts.isScheduleTime(nextMs) ? dateOf(nextMs).toISOString() : rules.formatValue(next)
    const message = `the schedule of ${this.path} returned ${result} for ${dateOf(afterMs).toISOString()}; it must return a later time, or null to end`
    throw new ZooKeeperError('BAD_ARGUMENTS', message, { path: this.path })
  }

  /** Like `#next`, but returns null on an error, so that the current period still runs and is recorded. `#next` throws it later. */
  #peek(afterMs: number): number | null {
    try {
      return this.#next(afterMs)
    } catch {
      return null
    }
  }

  async #read(signal: AbortSignal): Promise<PeriodRecord | null> {
    const path = this.#recordPath
    const node = await readNode(this.#zk, path, signal)
    if (node === null) return null
    const record = layouts.parseScheduleRecord(decodeText(node.data))
    if (record === null) {
      throw new ZooKeeperError('BAD_ARGUMENTS', `${path} is not the record of a scheduled job: delete it, or use another path`, {
        path,
      })
    }
    const { timeMs } = record
    if (timeMs > this.#zk.runtime.clock.nowMs() + LATE_MS) {
      loggerOf(this.#zk).error(`${path} is ahead of this clock: no period runs until after ${dateOf(timeMs).toISOString()}`)
    }
    return record
  }

  /** Writes the record if the lease's node still exists. Repeating that after a lost reply is harmless. */
  async #write(timeMs: number, lease: Lease, shutdown: AbortSignal, nextMs = this.#peek(timeMs)): Promise<void> {
    const data = layouts.scheduleRecordText({ timeMs, nextMs })
    const fenced = () => this.#zk.transaction().check(lease.path, -1)
    const writing = retryInSession(this.#zk, null, async () => {
      try {
        await expectingErrors(() => fenced().set(this.#recordPath, data).commit())
      } catch (error) {
        if (!(error instanceof TransactionError && error.failedIndex === 1 && error.code === 'NO_NODE')) throw error
        await fenced().create(this.#recordPath, data, { acl: this.#acl }).commit()
      }
    })
    // Keep waiting for the write after losing the lease, until shutdown. The session may still be alive, and the record keeps a finished
    // period from running again.
    await unlessAborted(lease.signal, writing).catch(() => unlessAborted(shutdown, writing))
  }
}

function dateOf(timeMs: number): Date {
  // oxlint-disable-next-line no-restricted-globals -- converts a time, and reads no clock
  return new Date(timeMs)
}
