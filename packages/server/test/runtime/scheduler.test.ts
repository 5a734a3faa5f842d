import { YIELD_TO_EVENT_LOOP } from '@tskeeper/core'
import { expect, test, vi } from 'vitest'
import { ManualClock, ManualTimers } from '../../../../tests/support/manual-runtime.ts'
import { ActionQueue, DEFAULT_SCHEDULER_LIMITS, Scheduler, TaskPriority, type TaskSteps } from '../../src/runtime/scheduler.ts'

const { HIGH, NORMAL, LOW } = TaskPriority

/** A scheduler with a budget of 3 ms and 5 steps per turn. */
function setUp() {
  const clock = new ManualClock()
  const timers = new ManualTimers()
  const scheduler = Scheduler.of({ clock, timers }, { ...DEFAULT_SCHEDULER_LIMITS, turnMs: 3, stepsPerTurn: 5 })
  const log: string[] = []
  function* work(name: string, count: number, stepMs = 1, yielded?: typeof YIELD_TO_EVENT_LOOP | number): TaskSteps {
    for (let step = 1; step <= count; step++) {
      log.push(name)
      clock.advance(stepMs)
      if (step < count) yield yielded
    }
  }
  /** Runs until nothing is left, and returns the log of each turn. */
  const turns = (): string[] => {
    const all: string[] = []
    while (timers.turn() > 0) all.push(log.splice(0).join(''))
    return all
  }
  return { clock, timers, scheduler, log, work, turns }
}

test('an event loop has one scheduler', () => {
  const { clock, timers, scheduler } = setUp()
  expect(Scheduler.of({ clock, timers })).toBe(scheduler)
  expect(Scheduler.of({ clock, timers: new ManualTimers() })).not.toBe(scheduler)
})

test('tasks of one priority share the time budget of a turn in round-robin order', () => {
  const { scheduler, log, work, turns } = setUp()
  scheduler.run(work('a', 4), NORMAL)
  scheduler.run(work('b', 5), NORMAL)
  expect(log).toEqual([])
  expect(turns()).toEqual(['aaa', 'bbb', 'abb'])
})

test('the step budget ends a turn if the clock stands still', () => {
  const { scheduler, work, turns } = setUp()
  scheduler.run(work('a', 7, 0), HIGH)
  expect(turns()).toEqual(['aaaaa', 'aa'])
})

test('a high priority gets the budget first, and each lower priority still gets one step per turn', () => {
  const { scheduler, work, turns } = setUp()
  scheduler.run(work('l', 3), LOW)
  scheduler.run(work('m', 2), LOW)
  scheduler.run(work('n', 5), NORMAL)
  scheduler.run(work('H', 6), HIGH)
  expect(turns()).toEqual(['HHHnl', 'HHHnm', 'nnnl', 'm', 'l'])
})

test('a task that yields YIELD_TO_EVENT_LOOP leaves the rest of the turn to other tasks', () => {
  const { scheduler, work, turns } = setUp()
  scheduler.run(work('a', 2, 1, YIELD_TO_EVENT_LOOP), HIGH)
  scheduler.run(work('b', 3), HIGH)
  expect(turns()).toEqual(['abb', 'ab'])
})

test('a task that yields a number sleeps for that many milliseconds, and cancelling it clears the timer', () => {
  const { scheduler, timers, work, turns } = setUp()
  const after = vi.spyOn(timers, 'after')
  scheduler.run(work('a', 2, 1, 7), HIGH)
  expect(turns()).toEqual(['a', '', 'a'])
  expect(after.mock.calls.map(([delayMs]) => delayMs)).toEqual([7])
  const task = scheduler.run(work('b', 2, 1, 7), HIGH)
  timers.turn()
  task.cancel()
  expect([task.isActive, timers.turn()]).toEqual([false, 0])
})

test('the slice hooks run before and after each slice, and finish runs the remaining steps in one slice', () => {
  const { scheduler, timers, log, work, turns } = setUp()
  const sliceHooks = { before: () => log.push('('), after: () => log.push(task.isActive ? ')' : ').') }
  const task = scheduler.run(work('a', 8), HIGH, sliceHooks)
  timers.turn()
  task.finish()
  task.finish()
  expect(turns()).toEqual(['(aaa)(aaaaa).'])
})

test('finish tells a waiting step not to wait', () => {
  const { scheduler, timers } = setUp()
  function* waiting(): TaskSteps {
    while (!(yield YIELD_TO_EVENT_LOOP));
  }
  const task = scheduler.run(waiting(), HIGH)
  for (let turn = 0; turn < 3; turn++) timers.turn()
  expect(task.isActive).toBe(true)
  task.finish()
  expect(task.isActive).toBe(false)
})

test('an exception ends only the task that threw it', () => {
  const { scheduler, timers, work, turns } = setUp()
  function* failing(): TaskSteps {
    yield
    throw new Error('broken')
  }
  const task = scheduler.run(failing(), HIGH)
  scheduler.run(work('a', 2), HIGH)
  expect(() => timers.turn()).toThrow('broken')
  expect([task.isActive, turns()]).toEqual([false, ['aa']])
})

test('a queue runs its actions in order within the budget, including those that an action adds', () => {
  const { scheduler, log, turns } = setUp()
  const queue = new ActionQueue(scheduler, HIGH)
  for (const name of 'abcdef') queue.add(() => log.push(name))
  queue.add(() => queue.add(() => log.push('g')))
  expect(turns()).toEqual(['abcde', 'fg'])
})

test('one paused async function continues per turn', async () => {
  const { scheduler, timers } = setUp()
  let count = 0
  void scheduler.pause().then(() => count++)
  void scheduler.pause().then(() => count++)
  timers.turn()
  await Promise.resolve()
  expect(count).toBe(1)
  timers.turn()
  await Promise.resolve()
  expect([count, timers.turn()]).toEqual([2, 0])
})
