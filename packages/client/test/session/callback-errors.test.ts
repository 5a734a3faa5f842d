// Errors thrown by an application's callbacks.

import { EventType, Op } from '@tskeeper/protocol'
import { expect, test } from 'vitest'
import { nodeBody } from '../fake-server.ts'
import { VirtualWorld } from '../virtual-world.ts'

const MISTAKES: Readonly<Record<string, () => unknown>> = {
  synchronous: () => {
    throw new Error('mistake')
  },
  asynchronous: async () => {
    await Promise.resolve()
    throw new Error('mistake')
  },
}

test.each(Object.entries(MISTAKES))('a %s error in a callback is logged, and the client continues', async (_kind, mistake) => {
  const world = new VirtualWorld()
  const told: unknown[] = []
  const warn = (message: string, cause: unknown): void => void told.push([message, cause])
  const client = world.client('a:2181', { runtime: { ...world.runtime, warn } })
  const stop = client.on('state', mistake)
  await Promise.all([client.connect(), world.run(10)])
  stop()
  expect(told).toEqual([['client: a listener of the client failed', new Error('mistake')]])
  const { last } = world.server('a:2181')
  const read = client.get('/a', { watch: mistake })
  await world.settle()
  last.reply(last.request(Op.getData), 2n, nodeBody('x'))
  await read
  last.event(EventType.nodeDataChanged, '/a')
  await world.settle()
  expect(told[1]).toEqual(['client: a watch callback failed at an event of /a', new Error('mistake')])
  expect(client.state).toBe('connected')
})
