// Runs long work in short steps, so that the event loop serves clients in between. Each thread has one scheduler, and its tasks share
// one time budget per turn of the event loop.
//
// A turn goes through the priorities from high to low, and through the tasks of one priority in round-robin order. Each priority gets at
// least one step per turn, even if the budget is used up. So no task starves.
//
// The event loop accepts only one connection per port in each turn. So while new clients keep arriving, the work below the high priority
// pauses for as long as it last ran. The turns in that pause are very short, and accepting clients and running tasks each get half of the
// thread's time.

import { NODE_VISITS_PER_TIME_SLICE, type YIELD_TO_EVENT_LOOP } from '@tskeeper/core'
import { type Clock, COUNTER_EXHAUSTED, Ring, type TimerHandle, type Timers } from '@tskeeper/protocol/basics'

export const TaskPriority = {
  /** Work that many clients wait for, such as transactions and their events. */
  HIGH: 0,
  /** Work for a single client. */
  NORMAL: 1,
  /** Snapshots and work for operators. All these tasks together get exactly one step per turn. */
  LOW: 2,
  /** Requests that did not fit into the turn in which they arrived. They have a budget of their own, which tasks cannot use up. */
  REQUESTS: 3,
} as const
export type TaskPriority = (typeof TaskPriority)[keyof typeof TaskPriority]

/** How much work a thread does at a time. The simulator uses tiny values, so that its small trees take the code paths of large ones. */
export interface SchedulerLimits {
  /** The time budget of all tasks per turn. A connection may handle requests for the same time before it yields. */
  readonly turnMs: number
  /** The step budget of all tasks per turn. It bounds work that the clock misses, such as the callbacks of closed sockets. */
  readonly stepsPerTurn: number
  /**
   * The delay between two slices of a task, by priority. Only the simulator needs a delay: its virtual time would otherwise stand
   * still until all tasks had ended.
   */
  readonly sliceDelaysMs: readonly [high: number, normal: number, low: number, requests?: number]
  /** A connection reads the clock only once per this many requests, because a reading costs as much as a quick request. */
  readonly requestsPerClockRead: number
  /** Work on more nodes than this is done in slices. */
  readonly sliceNodes: number
  /** Overrides the snapshot writer's own slice length. */
  readonly snapshotSliceBytes?: number
  /** A snapshot that nobody waits for sleeps this long after each slice. That leaves the processor and the disk to requests. */
  readonly snapshotPauseMs: number
  /** The most node changes that may be prepared and not yet applied, because a single turn may have to apply them all. */
  readonly loadMax: number
  /** Replaces `loadMax` if each change also writes a line to the audit log. */
  readonly auditedLoadMax: number
  /** A batch of records for another thread is sent before the end of the turn once it is longer than this. */
  readonly threadBatchBytes: number
  /** The most transactions in one epoch. */
  readonly epochLength: number
}

export const DEFAULT_SCHEDULER_LIMITS: SchedulerLimits = {
  turnMs: 3,
  stepsPerTurn: 64,
  sliceDelaysMs: [0, 0, 0],
  requestsPerClockRead: 64,
  sliceNodes: NODE_VISITS_PER_TIME_SLICE,
  snapshotPauseMs: 1,
  loadMax: 4096,
  auditedLoadMax: 1024,
  threadBatchBytes: 256 * 1024,
  epochLength: COUNTER_EXHAUSTED - 1,
}

/**
 * The budget for the requests of all connections, as a multiple of `turnMs` and `stepsPerTurn`. It is large enough to serve a few hundred
 * busy clients without the overhead of queueing.
 */
export const REQUEST_BUDGET_FACTOR = 4
/** The share of the budget that high-priority tasks get in a turn that is reserved for accepting new clients. */
const ADMISSION_BUDGET = 0.25

/** Like `Steps` of the core, but a step may also yield a number of milliseconds to sleep. */
export type TaskSteps = Generator<typeof YIELD_TO_EVENT_LOOP | number | undefined, void, boolean>

/** Called around each slice. A slice is the steps that a task takes in one turn. */
export interface TaskSliceHooks {
  before(nowMs: number): void
  after(): void
}

export interface Task {
  /** False once the task has completed, thrown or been cancelled. */
  readonly isActive: boolean
  /** Runs all remaining steps now. Does nothing if it is called from one of the task's own steps. */
  finish(): void
  /** Drops the remaining steps. The generator is not resumed, so its `finally` blocks do not run. */
  cancel(): void
}

export interface EventLoop {
  readonly clock: Clock
  readonly timers: Timers
}

/**
 * The scheduler of each event loop, which is identified by its timers and its clock. The scheduler cannot be a required member of
 * `Runtime`, because users' programs implement that interface.
 */
const schedulers = new WeakMap<Timers, WeakMap<Clock, Scheduler>>()

export class Scheduler {
  readonly limits: SchedulerLimits
  readonly clock: Clock
  /** Work for operators. It counts as one task, so that many admin requests cannot slow down a snapshot. */
  readonly adminQueue: ActionQueue = new ActionQueue(this, TaskPriority.LOW)
  /** The number of consecutive turns with a new client. If it is above 0, more clients may be waiting. Only the scheduler changes it. */
  admissionTurns = 0
  readonly timers: Timers
  private hasNewClient = false
  /** Until this monotonic time, an event loop turn that accepts a new client runs only high-priority tasks. */
  private admitsUntilMs = 0
  /**
   * How long lower-priority tasks will next pause so that new clients can be accepted. The pause starts with the next turn, because the I/O
   * poll before that turn is spent reading from the clients that were just served.
   */
  private pauseMs = 0
  /** The tasks that can take a step, by priority. */
  private readonly ready = Object.values(TaskPriority).map(() => new Ring<ScheduledTask>())
  private isTurnRequested = false
  /** The monotonic time at which the current turn's budget runs out. */
  private deadlineMs = 0
  private stepsLeft = 0

  /** The scheduler of this event loop. The first call creates it, with the given limits. */
  static of(loop: EventLoop, limits: SchedulerLimits = DEFAULT_SCHEDULER_LIMITS): Scheduler {
    const byClock = schedulers.get(loop.timers) ?? new WeakMap<Clock, Scheduler>()
    const scheduler = byClock.get(loop.clock) ?? new Scheduler(loop, limits)
    schedulers.set(loop.timers, byClock.set(loop.clock, scheduler))
    return scheduler
  }

  private constructor({ clock, timers }: EventLoop, limits: SchedulerLimits) {
    this.clock = clock
    this.timers = timers
    this.limits = limits
  }

  /** Starts a task. Its first step runs in a later turn. */
  run(steps: TaskSteps, priority: TaskPriority, sliceHooks: TaskSliceHooks | null = null): Task {
    const task = new ScheduledTask(steps, priority, sliceHooks, this.clock)
    this.enqueue(task)
    return task
  }

  /** Starts a task that has a single step. */
  defer(action: () => void, priority: TaskPriority): void {
    new ActionQueue(this, priority).add(action)
  }

  /** For an operator's long request in an async function: resolves when the caller may take its next step. */
  pause(): Promise<void> {
    return new Promise((resolve) => this.adminQueue.add(resolve))
  }

  /** Call when a connection is accepted, or its TLS handshake advances. */
  recordNewClient(): void {
    this.hasNewClient = true
    this.requestTurn()
  }

  private enqueue(task: ScheduledTask): void {
    this.ready[task.priority]?.push(task)
    this.requestTurn()
  }

  private requestTurn(): void {
    if (this.isTurnRequested) return
    this.isTurnRequested = true
    this.timers.soon(() => this.turn())
  }

  private turn(): void {
    const nowMs = this.clock.monotonicMs()
    if (this.pauseMs > 0) this.admitsUntilMs = nowMs + this.pauseMs
    this.pauseMs = 0
    const isForNewClients = this.hasNewClient && nowMs < this.admitsUntilMs
    this.admissionTurns = this.hasNewClient ? this.admissionTurns + 1 : 0
    this.hasNewClient = false
    this.setBudget(isForNewClients ? ADMISSION_BUDGET : 1)
    // Tasks that become ready during this turn wait for the next one.
    const counts = this.ready.map(({ size }) => size)
    try {
      this.runTasks(TaskPriority.HIGH, counts)
      if (!isForNewClients) this.runLowerPriorities(counts)
    } finally {
      // An exception in one task must not stop the others: several servers in a process share the scheduler.
      this.isTurnRequested = false
      if (this.admissionTurns > 0 || this.ready.some(({ size }) => size > 0)) this.requestTurn()
    }
  }

  private runLowerPriorities(counts: readonly number[]): void {
    const beganMs = this.clock.monotonicMs()
    this.runTasks(TaskPriority.NORMAL, counts)
    this.runTasks(TaskPriority.LOW, counts)
    this.setBudget(REQUEST_BUDGET_FACTOR)
    this.runTasks(TaskPriority.REQUESTS, counts)
    // Cap the pause, so that a stall of the process does not count as time spent on tasks.
    this.pauseMs = Math.min(this.clock.monotonicMs() - beganMs, 2 * REQUEST_BUDGET_FACTOR * this.limits.turnMs)
  }

  private setBudget(length: number): void {
    this.deadlineMs = this.clock.monotonicMs() + this.limits.turnMs * length
    this.stepsLeft = this.limits.stepsPerTurn * length
  }

  private runTasks(priority: TaskPriority, counts: readonly number[]): void {
    const tasks = this.ready[priority] as Ring<ScheduledTask>
    for (let left = counts[priority] as number; left > 0; left--) {
      const task = tasks.shift() as ScheduledTask
      if (!task.isActive) continue
      this.runSlice(task)
      if (!this.hasBudget(task.priority)) return
    }
  }

  private runSlice(task: ScheduledTask): void {
    let delayMs = this.limits.sliceDelaysMs[task.priority] ?? 0
    task.slice(false, (yielded) => {
      this.stepsLeft--
      if (typeof yielded === 'number') delayMs += yielded
      return yielded === undefined && this.hasBudget(task.priority)
    })
    if (!task.isActive) return
    if (delayMs === 0) this.enqueue(task)
    else task.timer = this.timers.after(delayMs, () => this.enqueue(task))
  }

  private hasBudget(priority: TaskPriority): boolean {
    return priority !== TaskPriority.LOW && this.stepsLeft > 0 && this.clock.monotonicMs() < this.deadlineMs
  }
}

class ScheduledTask implements Task {
  readonly priority: TaskPriority
  isActive = true
  /** The timer of the task's latest sleep. */
  timer: TimerHandle | null = null
  private readonly steps: TaskSteps
  private readonly sliceHooks: TaskSliceHooks | null
  private readonly clock: Clock
  private isInStep = false

  constructor(steps: TaskSteps, priority: TaskPriority, sliceHooks: TaskSliceHooks | null, clock: Clock) {
    this.steps = steps
    this.priority = priority
    this.sliceHooks = sliceHooks
    this.clock = clock
  }

  finish(): void {
    if (this.isActive && !this.isInStep) this.slice(true, () => true)
  }

  cancel(): void {
    this.isActive = false
    this.timer?.cancel()
  }

  /**
   * Takes steps until the task ends or `mayContinue` returns false. Each `yield` in the task evaluates to `mustNotWait`: see
   * `YIELD_TO_EVENT_LOOP`.
   */
  slice(mustNotWait: boolean, mayContinue: (yielded: unknown) => boolean): void {
    this.sliceHooks?.before(this.clock.monotonicMs())
    while (mayContinue(this.step(mustNotWait)) && this.isActive);
    this.sliceHooks?.after()
  }

  private step(mustNotWait: boolean): unknown {
    let isOver = true
    this.isInStep = true
    try {
      const { done, value } = this.steps.next(mustNotWait)
      isOver = done === true
      return value
    } finally {
      this.isInStep = false
      if (isOver) this.cancel()
    }
  }
}

/** Runs callbacks in the order in which they were added. They form a single task with one callback per step. */
export class ActionQueue {
  private readonly scheduler: Scheduler
  private readonly priority: TaskPriority
  private readonly actions = new Ring<() => void>()
  private task: Task | null = null

  constructor(scheduler: Scheduler, priority: TaskPriority) {
    this.scheduler = scheduler
    this.priority = priority
  }

  /** The action runs after this call has returned. */
  add(action: () => void): void {
    this.actions.push(action)
    if (!this.task?.isActive) this.task = this.scheduler.run(this.runAll(), this.priority)
  }

  private *runAll(): TaskSteps {
    for (let action = this.actions.shift(); action !== null; action = this.actions.shift()) {
      action()
      if (this.actions.size > 0) yield
    }
  }
}
