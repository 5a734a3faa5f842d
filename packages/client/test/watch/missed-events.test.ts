import { decodeResumePoint, EventType, Op } from '@tskeeper/protocol'
import { expect, test } from 'vitest'
import { ResumePointTracker } from '../../src/watch/resume-point-tracker.ts'
import { outcomeOf, VirtualWorld } from '../virtual-world.ts'

const CHANGED = EventType.nodeDataChanged

/** A client that watches everything from zxid 5 on. */
async function stage() {
  const world = new VirtualWorld()
  const client = world.client('a:2181')
  await Promise.all([client.connect(), world.run(10)])
  const server = world.server('a:2181')
  const events: string[] = []
  void outcomeOf(client.addWatch('/', 'persistent-recursive', ({ type, path }) => events.push(type === 'gap' ? type : path)))
  await world.settle()
  server.last.reply(server.last.request(Op.addWatch), 5n, (out) => out.writeInt(0))
  server.answersSetWatches = false
  /** Returns the zxid after which the client asks for events. */
  const reconnect = async () => {
    await world.settle()
    server.last.breakOff()
    await world.run(2_000)
    return decodeResumePoint(server.last.request(Op.setWatches2).body.readLong())
  }
  const answer = async (until: bigint, missed: readonly [zxid: bigint, path: string][]) => {
    server.last.reply(server.last.request(Op.setWatches2), until, (out) => {
      out.writeLong(until)
      for (const [zxid, path] of missed) {
        out.writeInt(CHANGED)
        out.writeLong(zxid)
        out.writeString(path)
        out.writeBoolean(false)
      }
    })
    await world.settle()
  }
  return { server, events, reconnect, answer }
}

test('a connection that breaks between the events of one transaction loses none and repeats none', async () => {
  const { server, events, reconnect, answer } = await stage()
  server.last.event(CHANGED, '/a', 9n)
  expect(await reconnect()).toBe(8n)
  // The next connection breaks before its answer.
  expect(await reconnect()).toBe(8n)
  await answer(10n, [
    [9n, '/b'],
    [9n, '/a'],
    [9n, '/a'],
    [10n, '/a'],
  ])
  expect(events).toEqual(['/a', '/b', '/a', '/a'])
  expect(await reconnect()).toBe(10n)
})

test('a watch gets a gap if the new server has not applied the transaction of the last event', async () => {
  const { server, events, reconnect, answer } = await stage()
  server.last.event(CHANGED, '/a', 9n)
  await reconnect()
  await answer(8n, [])
  expect(events).toEqual(['/a', 'gap'])
})

test('after an event without a zxid, the client has no resume point for its watches', async () => {
  const { server, events, reconnect, answer } = await stage()
  server.last.event(CHANGED, '/a', -1n)
  expect(await reconnect()).toBeNull()
  await answer(8n, [])
  expect(events).toEqual(['/a', 'gap'])
})

test('ping replies advance the resume point of an idle client', () => {
  const position = new ResumePointTracker()
  position.follow()
  position.recordEvent(CHANGED, '/a', -1n, 5n)
  position.recordPing(70n)
  position.hold(5n)
  expect(position.point).toEqual({ since: 70n, delivered: [] })
})
