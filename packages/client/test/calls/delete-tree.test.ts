import { ErrorCode, Op } from '@tskeeper/protocol'
import { expect, test } from 'vitest'
import type { FakeConnection, ReceivedRequest } from '../fake-server.ts'
import { outcomeOf, VirtualWorld } from '../virtual-world.ts'

/** Answers the new requests from a tree that maps nodes to their children, and records the paths in deletion order. */
function serveTree(
  connection: FakeConnection,
  children: ReadonlyMap<string, readonly string[]>,
  deleted: string[],
): () => number {
  let answered = 0
  return () => {
    const before = answered
    for (; answered < connection.received.length; answered++) {
      const request = connection.received[answered]
      if (request === undefined) continue
      const path = request.body.readString() ?? ''
      if (request.op === Op.delete) deleted.push(path)
      const names = request.op === Op.getChildren ? (children.get(path) ?? []) : null
      connection.reply(request, 1n, (out) => {
        if (names === null) return
        out.writeInt(names.length)
        for (const name of names) out.writeString(name)
      })
    }
    return answered - before
  }
}

async function deleteAll(children: ReadonlyMap<string, readonly string[]>): Promise<string[]> {
  const world = new VirtualWorld()
  const client = world.client('a:2181')
  await Promise.all([client.connect(), world.run(10)])
  const deleted: string[] = []
  const answer = serveTree(world.server('a:2181').last, children, deleted)
  const outcome = outcomeOf(client.delete('/top', { recursive: true }))
  do await world.settle()
  while (answer() > 0)
  expect(outcome).toEqual({ value: undefined, error: undefined, isSettled: true })
  return deleted
}

test('a recursive delete deletes children before their parents', async () => {
  const children = new Map([
    ['/top', ['a', 'b']],
    ['/top/a', ['c']],
    ['/top/a/c', ['d']],
  ])
  expect(await deleteAll(children)).toEqual(['/top/a/c/d', '/top/a/c', '/top/b', '/top/a', '/top'])
})

test('a recursive delete handles more children than a function call can have arguments', async () => {
  const names = Array.from({ length: 150_000 }, (_, index) => `n${index}`)
  const deleted = await deleteAll(new Map([['/top', names]]))
  expect(new Set(deleted).size).toBe(names.length + 1)
})

test.each([
  ['succeeds if the servers delete the container that it has emptied', ['child'], undefined],
  ['rejects if the node vanishes before it has deleted anything', [], 'NO_NODE'],
])('a recursive delete %s', async (_, children, code) => {
  const world = new VirtualWorld()
  const client = world.client('a:2181')
  await Promise.all([client.connect(), world.run(10)])
  const connection = world.server('a:2181').last
  const answer = serveTree(connection, new Map([['/top', children]]), [])
  const outcome = outcomeOf(client.delete('/top', { recursive: true }))
  // Each child takes one list and one delete, and then comes the delete of the top node.
  for (let round = 0; round <= 2 * children.length; round++) await world.settle().then(answer)
  await world.settle()
  connection.reply(connection.received.at(-1) as ReceivedRequest, 1n, undefined, ErrorCode.NO_NODE)
  await world.settle()
  expect([outcome.isSettled, Object(outcome.error).code]).toEqual([true, code])
})
