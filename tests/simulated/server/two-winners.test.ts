// Server 1 votes for server 2, which wins. Server 3 starts so late that only server 1 still changes its vote, so server 3 wins too.
// Server 1 dies before it can follow.

import { LeaderController } from '@tskeeper/core'
import { silentLogger } from '@tskeeper/server'
import { expect, onTestFinished, test } from 'vitest'
import { patchMethod } from '../../../packages/simulator/src/probe/patch-method.ts'
import { World } from '../../../packages/simulator/src/world/world.ts'
import { createVirtualServers } from '../virtual-servers.ts'

/** The time until a leader serves, or null if this delay of server 3 does not give two winners. */
async function pauseMsWith(lateMs: number): Promise<number | null> {
  const world = new World(1)
  const winners = new Set<number>()
  const loggerOf = (id: number) => ({
    ...silentLogger,
    info: (text: string) => void (text.endsWith('this one is leading') && winners.add(id)),
  })
  const { network, nodes } = createVirtualServers(world, 3, { properties: { tickTime: '2000' }, loggerOf })
  Object.assign(network.weather, { latencyMinMs: 10, latencyMaxMs: 10, splitRate: 0 })
  for (const node of nodes) world.after(node.id === 3 ? lateMs : 0, () => node.start())
  if (!(await world.runUntil(1000, () => winners.size > 0))) return null
  await world.runUntil(world.nowMs + 50)
  nodes[0]?.killProcess()
  if (!(await world.runUntil(world.nowMs + 500, () => winners.size === 2))) return null
  const beganMs = world.nowMs
  await world.runUntil(beganMs + 30_000, () => nodes.some(({ server }) => server?.mode === 'leader'))
  return world.nowMs - beganMs
}

async function longestPauseMs(): Promise<number> {
  const pauses: (number | null)[] = []
  for (let lateMs = 220; lateMs < 280; lateMs += 5) pauses.push(await pauseMsWith(lateMs))
  expect(pauses.some((pauseMs) => pauseMs !== null)).toBe(true)
  return Math.max(...pauses.map(Number))
}

test('two winners of one round do not wait for each other', async () => {
  expect(await longestPauseMs()).toBeLessThan(5000)
})

test('planted bug: two winners that ignore each other wait for initLimit', async () => {
  onTestFinished(patchMethod(LeaderController, 'awaitsQuorum', () => () => {}))
  expect(await longestPauseMs()).toBeGreaterThan(15_000)
})
