// Ensembles with default timeouts on slow disks, where a blocking file call pauses its server. Each seed draws the members, the disks'
// speed and an ordinary failure. `TSKEEPER_DISK_SEEDS` sets the number of seeds, and `TSKEEPER_SEED` the first.

import { readFileSync } from 'node:fs'
import { FastHeartbeats, SeededRandom } from '@tskeeper/core'
import { silentLogger } from '@tskeeper/server'
import { MemoryDisk } from '@tskeeper/server/internal/memory-disk'
import { expect, onTestFinished, test } from 'vitest'
import { patchMethod } from '../../../packages/simulator/src/probe/patch-method.ts'
import type { ServerNode } from '../../../packages/simulator/src/world/server-node.ts'
import { World } from '../../../packages/simulator/src/world/world.ts'
import { create, exists, RawClient, removeMember } from '../raw-client.ts'
import { createVirtualServers } from '../virtual-servers.ts'

const FIRST_SEED = Number(process.env['TSKEEPER_SEED'] ?? 1)
const SEEDS = Array.from({ length: Number(process.env['TSKEEPER_DISK_SEEDS'] ?? 16) }, (_, index) => FIRST_SEED + index)
const STEP_MS = 200
const SETTINGS = {
  tickTime: '2000',
  snapCount: '300',
  'autopurge.purgeInterval': '1',
  'audit.enable': 'true',
  reconfigEnabled: 'true',
  skipACL: 'yes',
  'log.dir': '/audit',
}
/** The rare operations that may block, by a function on their stack. So may a server that starts or stops. */
const MAY_BLOCK = /\.(truncateLog|truncate|reload|storeLeaderSnapshot)\b/
/** The elections that each failure justifies. */
const FAILURES = {
  none: 0,
  'follower restarts': 0,
  'leader is killed': 1,
  'leader is paused': 1,
  'leader stops': 1,
  'links break': 1,
  'leader moves': 1,
  'follower is removed': 0,
}

function planOf(seed: number) {
  const random = new SeededRandom(seed)
  return {
    seed,
    voterCount: random.pick([3, 3, 5]),
    observerCount: random.below(2),
    syncMs: random.pick([2, 300, 1000, 2000]),
    /** The shortest sync, and the longest other call, as fractions of `syncMs`. */
    steadiness: random.pick([0.1, 1]),
    callShare: random.pick([0.001, 0.1]),
    failure: random.pick(Object.keys(FAILURES)) as keyof typeof FAILURES,
    failureAtMs: random.below(15_000),
    isLeaderFast: random.isLikely(0.25),
  }
}

async function run(plan: ReturnType<typeof planOf>) {
  const world = new World(plan.seed)
  const seen = { electionCount: 0, blockingCalls: new Set<string>(), longestReadMs: 0, writeCount: 0 }
  const log: string[] = []
  const loggerOf = (id: number) => {
    const info = (line: string) => {
      if (line.endsWith('this one is leading')) seen.electionCount++
      log.push(`${Math.round(world.nowMs)} server ${id}: ${line}`)
    }
    return { ...silentLogger, info, warn: info, error: info }
  }
  const options = { properties: SETTINGS, hasConfigFile: true, observerCount: plan.observerCount, loggerOf }
  const { nodes, network, clientMachine } = createVirtualServers(world, plan.voterCount + plan.observerCount, options)
  const pass = (durationMs: number) => world.runUntil(world.nowMs + durationMs)
  const inMode = (mode: string) => nodes.find(({ server }) => server?.mode === mode) as ServerNode

  /** Calls `step` regularly with a connected client of the server. */
  const keepClient = (node: ServerNode, step: (client: RawClient) => void, client?: RawClient): void => {
    if (client?.isClosed === false && client.sessionId) step(client)
    const isDue = client?.isClosed !== false && node.server?.mode != null && !node.isStopping
    const next = isDue ? new RawClient(network, clientMachine, node.id, 0n, [], 40_000) : client
    world.after(STEP_MS, () => keepClient(node, step, next))
  }
  let xid = 0
  for (const node of nodes) {
    world.after(0, () => node.start())
    keepClient(node, (client) => {
      seen.writeCount += client.replies.splice(0).length
      client.send(create(++xid, `/n${xid}`))
    })
    const asked = new Map<RawClient, number>()
    keepClient(node, (client) => {
      if (asked.has(client) && client.replies.pop() === undefined)
        seen.longestReadMs = Math.max(seen.longestReadMs, world.nowMs - (asked.get(client) ?? 0))
      else {
        asked.set(client, world.nowMs)
        client.send(exists(++xid, '/'))
      }
    })
  }
  await pass(2500)
  const operator = new RawClient(network, clientMachine, inMode('leader').id, 0n, [], 40_000)
  await pass(500)

  seen.electionCount = 0
  const { syncMs, steadiness, callShare, failure } = plan
  for (const node of nodes) {
    if (syncMs === 2 || !plan.isLeaderFast || node !== inMode('leader'))
      Object.assign(node.disk.pace, { syncMinMs: syncMs * steadiness, syncMaxMs: syncMs, callMaxMs: syncMs * callShare })
    node.disk.onBlocking = (method, path) => {
      node.disk.pace.blocks = node.server !== null
      if (node.server === null || node.isStopping || seen.blockingCalls.size >= 20) return
      const stack = deepStack()
      if (!MAY_BLOCK.test(stack)) seen.blockingCalls.add(`${method} ${path.replace(/\.[\da-f]+$/, '')} ${stack}`)
    }
  }
  await pass(plan.failureAtMs)
  const victim = inMode(failure.startsWith('follower') ? 'follower' : 'leader')
  if (failure === 'leader is paused') {
    victim.machine.pause()
    world.after(2500, () => victim.machine.resume())
  } else if (failure === 'links break') {
    for (const { machine } of nodes) network.reset(machine.address, victim.machine.address)
  } else if (failure === 'leader moves') {
    world.after(0, () => victim.moveLeader(null, () => {}))
  } else if (failure === 'follower is removed') {
    operator.send(removeMember(1, victim.id))
  } else if (failure !== 'none') {
    world.after(0, () => (failure === 'leader stops' ? victim.stop() : victim.killProcess()))
    world.after(15_000, () => victim.machine.isUp || victim.start())
  }
  await pass(50_000)
  seen.writeCount = 0
  await pass(15_000)
  return { ...seen, operator, log: log.join('\n') }
}

/** The names of the functions on the stack. */
function deepStack(): string {
  const { stackTraceLimit } = Error
  Error.stackTraceLimit = 60
  const { stack = '' } = new Error('a blocking call')
  Error.stackTraceLimit = stackTraceLimit
  return [...stack.matchAll(/at (?:async |new |get )?(\S+) \(.*packages.(?:server|history)/g)].map(([, name]) => name).join(' < ')
}

test.each(SEEDS.map(planOf))('slow disks only make writes slow: %j', async (plan) => {
  const { electionCount, blockingCalls, longestReadMs, writeCount, log } = await run(plan)

  expect.soft([...blockingCalls]).toEqual([])
  expect.soft(electionCount, log).toBeLessThanOrEqual(FAILURES[plan.failure])
  expect(writeCount, log).toBeGreaterThan(0)
  if (plan.failure === 'none') expect(longestReadMs, log).toBe(0)
})

const SLOWEST = { ...planOf(1), voterCount: 3, syncMs: 2000, steadiness: 1, isLeaderFast: false }

test.each([{ steadiness: 0.1 }, { steadiness: 1 }, { isLeaderFast: true }, planOf(27_104)])(
  'a reconfig on slow disks causes no election: %j',
  async (disks) => {
    const seen = await run({ ...SLOWEST, ...disks, failure: 'follower is removed' })

    expect(seen.operator.replies).toMatchObject([{ err: 0 }])
    expect([seen.electionCount, ...seen.blockingCalls], seen.log).toEqual([0])
  },
)

// An accepted failure. The paused leader returns with a longer log while the winner waits for a slow follower's ACKEPOCH. The winner cannot
// tell that follower from a hung one, so it resigns for the server that is ahead.
test('a former leader that returns while a follower syncs for 2 s costs a second election, as the manual says', async () => {
  const { electionCount, writeCount, log } = await run({
    seed: 920_053,
    voterCount: 3,
    observerCount: 1,
    syncMs: 2000,
    steadiness: 0.1,
    callShare: 0.1,
    failure: 'leader is paused',
    failureAtMs: 358,
    isLeaderFast: true,
  })

  expect(electionCount).toBe(2)
  expect(log).toContain('server 3, which is ahead of this one, has to lead')
  expect(writeCount).toBeGreaterThan(0)
  expect(readFileSync(new URL('../../../docs/internals/guarantee-limits.md', import.meta.url), 'utf8')).toContain(
    'a former leader that returns during a failover can cost a second election',
  )
})

const LEADER_ENDS = {
  'is killed': (leader: ServerNode) => leader.killProcess(),
  'is paused': (leader: ServerNode) => leader.machine.pause(),
  stops: (leader: ServerNode) => leader.stop(),
  moves: (leader: ServerNode) => leader.moveLeader(null, () => {}),
}

test.each(SEEDS.slice(0, 2).flatMap((seed) => Object.entries(LEADER_ENDS).map(([name, end]) => ({ seed, name, end }))))(
  'one slow follower of five does not delay an idle ensemble whose leader $name (seed $seed)',
  async ({ seed, name, end }) => {
    const world = new World(seed)
    const { nodes, network, clientMachine } = createVirtualServers(world, 5, { properties: { tickTime: '2000' } })
    const pass = (durationMs: number) => world.runUntil(world.nowMs + durationMs)
    const inMode = (mode: string) => nodes.filter(({ server }) => server?.mode === mode).at(-1) as ServerNode
    for (const node of nodes) world.after(0, () => node.start())
    await pass(3000)
    const leader = inMode('leader')
    const slow = inMode('follower')
    Object.assign(slow.disk.pace, { syncMinMs: 2000, syncMaxMs: 2000 })
    const client = new RawClient(network, clientMachine, 1, 0n, [], 40_000)
    await pass(12_000)

    world.after(0, () => end(leader))
    world.after(10, () => client.send(create(1, '/a')))
    await pass(name === 'is paused' ? 1500 : 500)
    expect(client.replies).toMatchObject([{ err: 0 }])
    await pass(10_000)
    expect(slow.server?.mode).toBe('follower')
  },
)

test('planted bug: a winner is silent while it stores its epochs', async () => {
  onTestFinished(patchMethod(FastHeartbeats, 'diskWorkStarted', () => () => {}))
  expect((await run({ ...SLOWEST, failure: 'links break' })).electionCount).toBeGreaterThan(1)
})

test('planted bug: background calls block', async () => {
  const later = Object.getOwnPropertyDescriptor(MemoryDisk.prototype, 'later') as PropertyDescriptor
  onTestFinished(() => void Object.defineProperty(MemoryDisk.prototype, 'later', later))
  Reflect.deleteProperty(MemoryDisk.prototype, 'later')
  const { blockingCalls, longestReadMs } = await run({ ...SLOWEST, callShare: 0.1, failure: 'none', failureAtMs: 0 })

  expect(blockingCalls.size).toBeGreaterThan(0)
  expect(longestReadMs).toBeGreaterThan(0)
})
