import { expect, test } from 'vitest'
import { HttpRequestQueue } from '../../../src/runtime/node/node-http.ts'

test('a request that has ended leaves the queue at once, and the others keep their order', async () => {
  const queue = new HttpRequestQueue(1)
  const endings = Array.from({ length: 4 }, () => new AbortController())
  const order: number[] = []
  const waits = endings.map(({ signal }, index) => queue.wait(signal).then(() => order.push(index)))
  endings[2]?.abort()
  await Promise.all(waits)
  expect(order).toEqual([2, 0, 1, 3])
})
