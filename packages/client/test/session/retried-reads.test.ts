import { Op } from '@tskeeper/protocol'
import { expect, test } from 'vitest'
import { internalChecks, retries, type ZooKeeper } from '../../src/portable.ts'
import { nodeBody, writeStatOf } from '../fake-server.ts'
import { outcomeOf, VirtualWorld } from '../virtual-world.ts'

/** A client that retries for ever, in an outage that has outlasted its session timeout. */
async function outage(seed: number, retryWrites: boolean) {
  const world = new VirtualWorld(seed)
  const server = world.server('a:2181')
  const zk = world.client('a:2181', { retry: retries.forever, retryWrites })
  await Promise.all([zk.connect(), world.run(10)])
  server.mode = 'refuse'
  server.last.breakOff()
  await world.run(12_000)
  /** Lets the server return. Its node holds the largest number that a `set` has written. */
  const recover = async (): Promise<void> => {
    server.mode = 'accept'
    let value = -1
    for (let step = 0; step < 60; step++) {
      await world.run(500)
      for (const request of server.last.received.splice(0)) {
        request.body.readString()
        if (request.op === Op.setData) value = Math.max(value, Number(request.body.readString()))
        server.last.reply(request, 5n, request.op === Op.setData ? (out) => writeStatOf(out, {}) : nodeBody(String(value)))
      }
    }
  }
  return { world, zk, recover }
}

const WRITERS: Readonly<Record<string, (zk: ZooKeeper, data: string) => Promise<unknown>>> = {
  retried: (zk, data) => zk.set('/a', data),
  unretried: (zk, data) => zk.set('/a', data, { retry: retries.none }),
  deferred: (zk, data) => new Promise((resolve) => internalChecks.hooksOf(zk)?.defer(() => resolve(zk.set('/a', data)))),
}

test.each(Object.entries(WRITERS))(
  'after an outage with %s writes, each read is answered, and sees no later one',
  async (_, write) => {
    for (let seed = 1; seed <= 8; seed++) {
      const { world, zk, recover } = await outage(seed, seed % 2 === 0)
      const reads = []
      for (let number = 0; number < 20; number++) {
        reads.push(outcomeOf(zk.get('/a')))
        await world.run(40 * seed)
        if (number % 5 === 4) outcomeOf(write(zk, String(number)))
      }
      await world.run(300 * seed)
      await recover()
      const outcomes = reads.map(({ value, error }, number) => error ?? Number(value?.text()) < number)
      expect(outcomes, `seed ${seed}`).toEqual(reads.map(() => true))
    }
  },
)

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
