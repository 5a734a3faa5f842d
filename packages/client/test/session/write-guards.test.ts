import { ErrorCode, Op } from '@tskeeper/protocol'
import { expect, test } from 'vitest'
import { hooksOf } from '../../src/recipe-hooks.ts'
import { outcomeOf, VirtualWorld } from '../virtual-world.ts'

const CHECK = [Op.sync, Op.exists]

async function stage() {
  const world = new VirtualWorld()
  const server = world.server('a:2181')
  const zk = world.client('a:2181')
  await Promise.all([zk.connect(), world.run(10)])
  const set = (path: string, isTrusted = false) =>
    outcomeOf(zk.set(path, '', hooksOf(zk)?.guard({ path, isTrusted, refusal: () => null })))
  /** Answers the requests that have arrived, and returns their opcodes. */
  const roundTrip = async (syncCode = 0) => {
    await world.settle()
    const requests = server.last.received.splice(0)
    for (const request of requests)
      server.last.reply(request, 1n, undefined, request.op === Op.sync ? syncCode : ErrorCode.NO_NODE)
    return requests.map(({ op }) => op)
  }
  return { zk, set, roundTrip }
}

test('checks share a round trip, but do not overtake a write that may change their node', async () => {
  const { zk, set, roundTrip } = await stage()
  for (const path of ['/a', '/b', '/a']) set(path)
  outcomeOf(zk.delete('/c'))
  set('/c')
  expect(await roundTrip()).toEqual([...CHECK, ...CHECK])
  expect(await roundTrip()).toEqual([Op.setData, Op.setData, ...CHECK])
  expect(await roundTrip()).toEqual([Op.setData, Op.delete, ...CHECK])
  expect(await roundTrip()).toEqual([Op.setData])
})

test('a trusted write costs no check', async () => {
  const { set, roundTrip } = await stage()
  set('/a', true)
  expect(await roundTrip()).toEqual([Op.setData])
})

test('a refused check fails its write, and lets later requests go', async () => {
  const { zk, set, roundTrip } = await stage()
  const write = set('/a')
  outcomeOf(zk.get('/b'))
  expect(await roundTrip(ErrorCode.NOT_READ_ONLY)).toEqual(CHECK)
  expect(await roundTrip()).toEqual([Op.getData])
  expect(write.error).toMatchObject({ code: 'NOT_READ_ONLY', path: '/a', mayHaveBeenApplied: false })
})
