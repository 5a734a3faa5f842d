// Elections on congested links, in virtual time. These round trips outlast the first timeouts of a link and of a winner.

import { describe, expect, test } from 'vitest'
import { QUORUM_PORT } from '../../../packages/simulator/src/run/ensemble.ts'
import { serverAddress } from '../../../packages/simulator/src/world/server-node.ts'
import { World } from '../../../packages/simulator/src/world/world.ts'
import { ThreeVoterEnsemble } from '../three-voter-ensemble.ts'
import { createVirtualServers } from '../virtual-servers.ts'

describe.each([
  { roundTripMs: 1400, silenceLimitMs: 900 },
  { roundTripMs: 2500, silenceLimitMs: 900 },
  { roundTripMs: 3000, silenceLimitMs: 4000 },
  { roundTripMs: 3000, silenceLimitMs: 0 },
])('with round trips of $roundTripMs ms and leader.silenceLimitMs=$silenceLimitMs', ({ roundTripMs, silenceLimitMs }) => {
  const cases = [3, 5].flatMap((count) => [false, true].map((isReset) => ({ count, isReset })))

  test.each(cases)('$count voters replace a hung leader for good (links reset: $isReset)', async ({ count, isReset }) => {
    const world = new World(1)
    const properties = { tickTime: '2000', syncLimit: '5', initLimit: '10', 'leader.silenceLimitMs': `${silenceLimitMs}` }
    const { network, nodes } = createVirtualServers(world, count, { properties })
    const leader = () => nodes.find(({ server, machine }) => server?.mode === 'leader' && !machine.isHeldUp)
    for (const node of nodes) world.after(0, () => node.start())
    await world.runUntil(4000)
    const addresses = nodes.map(({ id }) => serverAddress(id))
    expect(leader()).toBeDefined()
    leader()?.machine.pause()
    for (const from of addresses)
      for (const to of addresses) {
        network.delay(from, to, roundTripMs / 2)
        if (isReset) network.reset(from, to)
      }

    await world.runUntil(world.nowMs + 120_000)
    expect(nodes.filter(({ server }) => server?.mode === 'follower')).toHaveLength(count - 2)
    expect(await world.runUntil(world.nowMs + 30_000, () => leader() === undefined)).toBe(false)
  })
})

test.each([1, 2, 3, 4, 5, 6])('a pause during a connection attempt is not taken for congestion (seed %i)', async (seed) => {
  const world = new World(seed)
  const { network, nodes } = createVirtualServers(world, 3, { properties: { tickTime: '2000' } })
  const [first] = nodes
  for (const node of nodes) world.after(0, () => node.start())
  await world.runUntil(4000)
  for (const other of [2, 3].map(serverAddress)) {
    network.cut(serverAddress(1), other)
    network.cut(other, serverAddress(1))
  }
  await world.runUntil(74_000 + 430 * seed)
  first?.machine.pause()
  network.mendAll()
  await world.runUntil(world.nowMs + 60_000)
  first?.machine.resume()

  expect(await world.runUntil(world.nowMs + 7000, () => first?.server?.mode === 'follower')).toBe(true)
})

test.each([200, 300, 400, 500])(
  'followers that are %i ms apart replace a leader that is ahead, but whose port is mute',
  async (delayMs) => {
    const trio = await ThreeVoterEnsemble.start({ tickTime: '2000' })
    const {
      network,
      world,
      leaderId,
      followerIds: [one, other],
    } = trio
    network.delay(serverAddress(one), serverAddress(other), delayMs)
    network.delay(serverAddress(other), serverAddress(one), delayMs)
    await trio.pass(1000)
    network.block(serverAddress(leaderId), QUORUM_PORT, 'mute')
    // Only the leader logs this session.
    trio.connect(leaderId, 0n)

    expect(await world.runUntil(world.nowMs + 30_000, () => trio.leaderId !== leaderId)).toBe(true)
  },
)
