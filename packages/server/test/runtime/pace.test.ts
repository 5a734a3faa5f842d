import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { Pace } from '../../src/runtime/pace.ts'

test('so many actions run in each turn, in their order, also those that others add', async () => {
  const pace = new Pace(2)
  const done: number[] = []
  for (const number of [1, 2, 3, 4, 5]) {
    pace.run(() => {
      done.push(number)
      if (number === 3) pace.run(() => done.push(6))
    })
  }
  const seen = [done.length]
  for (let turn = 0; turn < 3; turn++) {
    await nextTurn()
    seen.push(done.length)
  }
  expect([seen, done, pace.isBehind]).toEqual([[2, 4, 6, 6], [1, 2, 3, 4, 5, 6], false])
})
