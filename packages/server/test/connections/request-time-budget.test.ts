import { expect, test } from 'vitest'
import { ManualClock, ManualTimers } from '../../../../tests/support/manual-runtime.ts'
import { SocketPauseState } from '../../src/connections/listener/socket-pause-state.ts'
import { RequestTimeBudget } from '../../src/connections/request-time-budget.ts'
import { Scheduler, TaskPriority, type TaskSteps } from '../../src/runtime/scheduler.ts'

/** Each request comes from another connection, and takes 1 ms. */
function setUp(wait: 'enqueue' | 'resumeLater' = 'enqueue') {
  const clock = new ManualClock()
  const timers = new ManualTimers()
  const scheduler = Scheduler.of({ clock, timers })
  const share = new RequestTimeBudget(scheduler)
  const served: number[] = []
  let nextId = 0
  const receive = (count: number, chunkBytes = 20): void => {
    for (let left = count; left > 0; left--) {
      const id = nextId++
      const continueInput = (): void => {
        served.push(id)
        clock.advance(1)
      }
      share.begin({}, clock.monotonicMs(), chunkBytes)
      if (!share.isTurnFull) continueInput()
      else if (wait === 'enqueue') share.enqueue({ continueInput }, new SocketPauseState())
      else share.resumeLater(continueInput)
    }
  }
  const servedInTurn = (): number => {
    const before = served.length
    timers.turn()
    return served.length - before
  }
  return { clock, scheduler, served, receive, servedInTurn }
}

test('requests beyond the budget wait in the order of arrival, and an empty queue is bypassed', () => {
  const { served, receive, servedInTurn } = setUp()
  receive(100)
  expect(served.length).toBeLessThan(30)
  while (servedInTurn() === 12) receive(1)
  expect(served.length).toBeGreaterThan(100)
  expect(served).toEqual([...served.keys()])
  served.length = 0
  receive(20)
  expect(served).toHaveLength(20)
})

test.each(['enqueue', 'resumeLater'] as const)('a task of high priority does not take the budget of requests: %s', (wait) => {
  const { clock, scheduler, receive, servedInTurn } = setUp(wait)
  function* endless(): TaskSteps {
    for (;;) {
      clock.advance(50)
      yield
    }
  }
  scheduler.run(endless(), TaskPriority.HIGH)
  receive(100)
  expect([servedInTurn(), servedInTurn()]).toEqual([12, 12])
})

test('connections that continue after a wait obey the budget', () => {
  const { served, receive, servedInTurn } = setUp()
  receive(100, 0)
  expect(served.length).toBeLessThan(30)
  while (servedInTurn() > 0);
  expect(served).toHaveLength(100)
})

test('a flood of new clients gets half of the time, and queued requests go on as soon as it ends', () => {
  const { clock, scheduler, receive, servedInTurn } = setUp()
  receive(200)
  const counts = Array.from({ length: 7 }, () => {
    scheduler.recordNewClient()
    clock.advance(4)
    return servedInTurn()
  })
  expect([...counts, servedInTurn()]).toEqual([12, 0, 0, 0, 12, 0, 0, 12])
})
