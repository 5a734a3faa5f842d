import { EventType, Op } from '@tskeeper/protocol'
import { expect, test } from 'vitest'
import type { ZooKeeper } from '../../src/portable.ts'
import { type FakeConnection, nodeBody, writeStatOf } from '../fake-server.ts'
import { outcomeOf, VirtualWorld } from '../virtual-world.ts'

type Body = Parameters<FakeConnection['reply']>[2]

/** Starts an observation. `answer` replies to its newest request of a kind. */
async function observing<T>(observe: (client: ZooKeeper) => AsyncIterable<T>, show: (observation: T) => string) {
  const world = new VirtualWorld()
  const client = world.client()
  await Promise.all([client.connect(), world.run(10)])
  const connection = world.server('a:2181').last
  const shown: string[] = []
  outcomeOf(
    (async () => {
      for await (const observation of observe(client)) shown.push(show(observation))
    })(),
  )
  const answer = async (op: number, body?: Body): Promise<void> => {
    await world.settle()
    const request = connection.requests(op).at(-1)
    if (request === undefined) throw new Error(`no request of type ${op}`)
    connection.reply(request, 9n, body)
    await world.settle()
  }
  await answer(Op.addWatch)
  return { connection, shown, answer }
}

const CONFIG = '/zookeeper/config'
const configAt = (text: string, mzxid: bigint): Body => nodeBody(text, { version: -1, mzxid })

test('observe yields each new value of a node whose version stays the same', async () => {
  const { connection, shown, answer } = await observing(
    (client) => client.observe(CONFIG),
    ({ value }) => `${value?.text()}`,
  )
  await answer(Op.getData, configAt('three', 3n))
  for (let repeat = 0; repeat < 2; repeat++) {
    connection.event(EventType.nodeDataChanged, CONFIG)
    await answer(Op.getData, configAt('five', 5n))
  }
  expect(shown).toEqual(['three', 'five'])
})

test('observeTree yields each new value of a node whose version stays the same', async () => {
  const { connection, shown, answer } = await observing(
    (client) => client.observeTree(CONFIG),
    ({ nodes }) => `${nodes.get(CONFIG)?.text()}`,
  )
  await answer(Op.getData, configAt('three', 3n))
  await answer(Op.getChildren, (out) => out.writeInt(0))
  for (let repeat = 0; repeat < 2; repeat++) {
    connection.event(EventType.nodeDataChanged, CONFIG)
    await answer(Op.getData, configAt('five', 5n))
  }
  expect(shown).toEqual(['three', 'five'])
})

test('observeChildren yields other children with the same cversion, as after a restore', async () => {
  const { connection, shown, answer } = await observing(
    (client) => client.observeChildren('/a'),
    ({ value }) => String(value?.children),
  )
  const oneChild =
    (name: string, pzxid: bigint): Body =>
    (out) => {
      out.writeInt(1)
      out.writeString(name)
      writeStatOf(out, { cversion: 1, numChildren: 1, pzxid })
    }
  await answer(Op.getChildren2, oneChild('old', 3n))
  for (let repeat = 0; repeat < 2; repeat++) {
    connection.event(EventType.nodeChildrenChanged, '/a')
    await answer(Op.getChildren2, oneChild('new', 5n))
  }
  expect(shown).toEqual(['old', 'new'])
})

test('observe yields a new node that has the zxids of the old one, as on a server whose data were deleted', async () => {
  const { connection, shown, answer } = await observing(
    (client) => client.observe('/a'),
    ({ value, gap }) => `${value?.text()} ${gap}`,
  )
  await answer(Op.getData, nodeBody('old', { ctime: 1n }))
  connection.event(EventType.nodeDataChanged, '/a')
  await answer(Op.getData, nodeBody('new', { ctime: 2n }))
  expect(shown).toEqual(['old false', 'new true'])
})

test('observeTree yields a new node that has the zxids of the old one', async () => {
  const { connection, shown, answer } = await observing(
    (client) => client.observeTree('/a'),
    ({ nodes, gap }) => `${nodes.get('/a')?.text()} ${gap}`,
  )
  await answer(Op.getData, nodeBody('old', { ctime: 1n }))
  await answer(Op.getChildren, (out) => out.writeInt(0))
  connection.event(EventType.nodeDataChanged, '/a')
  await answer(Op.getData, nodeBody('new', { ctime: 2n }))
  expect(shown).toEqual(['old false', 'new true'])
})
