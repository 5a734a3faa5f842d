import { expect, test } from 'vitest'
import { ManualClock, ManualTimers } from '../../../protocol/test/basics/manual-runtime.ts'
import { FairShare } from '../../src/connections/fair-share.ts'
import { ReadPause } from '../../src/connections/listener/read-pause.ts'
import { Priority, Scheduler, type TaskSteps, TurnLength } from '../../src/runtime/scheduler.ts'

/** Each request comes from another connection, and takes 1 ms. */
function setUp() {
  const [clock, timers] = [new ManualClock(), new ManualTimers()]
  const scheduler = Scheduler.of({ clock, timers })
  const share = new FairShare(scheduler)
  const served: number[] = []
  let nextId = 0
  const receive = (count: number): void => {
    for (let left = count; left > 0; left--) {
      const id = nextId++
      const continueInput = (): void => {
        served.push(id)
        clock.advance(1)
      }
      share.begin({}, clock.monotonicMs(), 20)
      if (share.isTurnFull) share.enqueue({ continueInput }, new ReadPause())
      else continueInput()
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

test('a task of high priority does not take the budget of queued requests', () => {
  const { clock, scheduler, receive, servedInTurn } = setUp()
  function* endless(): TaskSteps {
    for (;;) {
      clock.advance(50)
      yield
    }
  }
  scheduler.run(endless(), Priority.HIGH)
  receive(100)
  expect([servedInTurn(), servedInTurn()]).toEqual([12, 12])
})

test.each([
  ['ACCEPT', 1],
  ['TLS_HANDSHAKE', 3],
] as const)('%s shortens one turn', (reason, count) => {
  const { scheduler, receive, servedInTurn } = setUp()
  receive(100)
  scheduler.shortenTurn(TurnLength[reason])
  expect([servedInTurn(), servedInTurn()]).toEqual([count, 12])
})
