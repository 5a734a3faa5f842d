import { expect, test } from 'vitest'
import { retries } from '../../src/portable.ts'
import { outcomeOf, VirtualWorld } from '../virtual-world.ts'

test('a read that a later write may have overtaken says so, and names the remedy', async () => {
  const world = new VirtualWorld()
  const zk = world.client('a:2181', { retry: retries.forever, retryWrites: false })
  await Promise.all([zk.connect(), world.run(10)])
  const read = outcomeOf(zk.get('/a'))
  outcomeOf(zk.set('/a', 'later'))
  await world.settle()
  world.server('a:2181').last.breakOff()
  await world.run(1_000)
  expect(read.error).toMatchObject({
    code: 'CONNECTION_LOSS',
    path: '/a',
    message: expect.stringMatching(/a later write.*call again/),
  })
})
