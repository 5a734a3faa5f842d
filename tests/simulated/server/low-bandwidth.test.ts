// Members with the times of zoo_sample.cfg, and links of 8 Mbit/s between them. Each has a reader with a session of 6 s, which
// fails the test if it loses its connection or waits long.

import { silentLogger } from '@tskeeper/server'
import { MemoryDisk } from '@tskeeper/server/internal/memory-disk'
import { describe, expect, test } from 'vitest'
import { simulate } from '../../../packages/simulator/src/run/simulation.ts'
import { burstScenario } from '../../../packages/simulator/src/scenario/large-data-scenarios.ts'
import { LatencyCheckedSession } from '../../../packages/simulator/src/workload/burst-workload.ts'
import type { ServerNode } from '../../../packages/simulator/src/world/server-node.ts'
import { World } from '../../../packages/simulator/src/world/world.ts'
import { createVirtualServers } from '../virtual-servers.ts'

const TIMEOUT_MS = 6000
const LINK_BYTES_PER_MS = 1000
const MEGABYTE = 1_000_000

async function startEnsemble(count: number) {
  const world = new World(1)
  const log: string[] = []
  const recordEvent = (id: number) => (line: string) => void log.push(`${id}: ${line}`)
  const { network, nodes, clientMachine } = createVirtualServers(world, count, {
    properties: { tickTime: '2000' },
    loggerOf: (id) => ({ ...silentLogger, info: recordEvent(id), warn: recordEvent(id) }),
  })
  const onViolation = (error: unknown): void => world.fail(error)
  const deps = { network, machine: clientMachine, sessionTimeoutMs: TIMEOUT_MS, onViolation }
  const until = async (isDone: () => boolean): Promise<void> =>
    expect(await world.runUntil(world.nowMs + 60_000, isDone)).toBe(true)
  const open = async ({ id }: ServerNode): Promise<LatencyCheckedSession> => {
    let isOpen = false
    const session = new LatencyCheckedSession(deps, id, () => {
      isOpen = true
    })
    await until(() => isOpen)
    return session
  }
  for (const node of nodes) world.after(0, () => node.start())
  await until(() => nodes.every(({ server }) => typeof server?.mode === 'string'))
  return {
    world,
    log,
    until,
    open,
    member: (mode: string) => nodes.find(({ server }) => server?.mode === mode) as ServerNode,
    elections: () => log.filter((line) => line.includes('LOOKING')),
    async write(session: LatencyCheckedSession, path: string, bytes: number): Promise<void> {
      let doneCount = 0
      session.create(path, bytes, () => doneCount++)
      await until(() => doneCount > 0)
    },
    async narrowAndRead(): Promise<void> {
      network.narrowAmong(
        nodes.map(({ machine }) => machine.address),
        LINK_BYTES_PER_MS,
      )
      for (const node of nodes) if (node.machine.isUp) (await open(node)).keepReading(TIMEOUT_MS / 3)
      log.length = 0
    },
  }
}

describe.each([3, 5])('with %i members, clients stay connected and no election begins', (count) => {
  test.each(['leader', 'follower'])('while a write of 1 MB from a client of a %s crosses the links', async (mode) => {
    const ensemble = await startEnsemble(count)
    const { world } = ensemble
    await ensemble.narrowAndRead()
    const writer = await ensemble.open(ensemble.member(mode))
    // The writes begin at different times between two pings of the leader.
    for (const phaseMs of [0, 250, 500, 750]) {
      const beginMs = 10_000 * Math.ceil(world.nowMs / 10_000) + phaseMs
      await world.runUntil(beginMs)
      await ensemble.write(writer, `/${phaseMs}`, MEGABYTE)
      expect(world.nowMs - beginMs).toBeGreaterThan(MEGABYTE / LINK_BYTES_PER_MS)
    }
    await world.runUntil(world.nowMs + TIMEOUT_MS)
    expect(ensemble.log).toEqual([])
  })

  test.each(['the missing transactions', 'a snapshot'])('while a member receives %s for longer than syncLimit', async (sent) => {
    const ensemble = await startEnsemble(count)
    const { world } = ensemble
    const late = ensemble.member('follower')
    const writer = await ensemble.open(ensemble.member('leader'))
    await world.runUntil(world.nowMs + 100)
    late.killProcess()
    if (sent === 'a snapshot') late.replaceDisk(new MemoryDisk())
    for (let index = 0; index < 12; index++) await ensemble.write(writer, `/${index}`, MEGABYTE)
    await ensemble.narrowAndRead()
    const beginMs = world.nowMs
    world.after(0, () => late.start())
    await world.runUntil(beginMs + 3000)
    await ensemble.write(writer, '/meanwhile', 100)
    await ensemble.until(() => late.server?.mode === 'follower')
    expect(world.nowMs - beginMs).toBeGreaterThan(10_000)
    await ensemble.write(await ensemble.open(late), '/afterwards', 100)
    await world.runUntil(world.nowMs + TIMEOUT_MS)
    expect(ensemble.log.filter((line) => line.includes('Sending server'))).toEqual([expect.stringContaining(sent)])
    expect(ensemble.elections()).toEqual([expect.stringContaining(`${late.id}: `)])
  })
})

test('a burst of large writes stalls no reader, and keeps the leader', async () => {
  const { failure, epochCount, committedCount } = await simulate(burstScenario(16))
  expect(failure).toBeNull()
  expect(epochCount).toBe(1)
  expect(committedCount).toBeGreaterThan(40)
})

test.each([18_943, 126_619])('writers at several of five voters stall no reader: seed %i', async (seed) => {
  expect((await simulate(burstScenario(seed))).failure).toBeNull()
})
