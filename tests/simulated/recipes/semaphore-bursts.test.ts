// Clients with links of different speeds call a semaphore in bursts, so that shortcuts, their tentative permits and the wait queue
// overlap. Nothing fails here: a lost connection may change the order of requests.

import { isZooKeeperError, silentLogger, ZooKeeper } from '@tskeeper/client'
import { type Lease, Semaphore } from '@tskeeper/recipes'
import { expect, test } from 'vitest'
import { machineClientRuntime } from '../../../packages/simulator/src/world/machine-client-runtime.ts'
import { CLIENT_PORT, serverAddress } from '../../../packages/simulator/src/world/server-node.ts'
import { World } from '../../../packages/simulator/src/world/world.ts'
import { sleep } from '../../support/recipe-table/roles.ts'
import { createVirtualServers } from '../virtual-servers.ts'
import { FaultyLink } from './faulty-link.ts'

const SEEDS = Array.from({ length: Number(process.env['TSKEEPER_RECIPE_SEEDS'] ?? 6) }, (_, index) => index + 1)
const CLIENT_COUNT = 4
const CALLS_PER_CLIENT = 4

interface Stage {
  /** Sets the stage, and does not compete. */
  readonly host: ZooKeeper
  readonly clients: readonly ZooKeeper[]
  readonly permitsMax: number
  readonly isKazoo: boolean
  readonly below: (limit: number) => number
  readonly semaphoreOf: (zk: ZooKeeper, path: string) => Semaphore
}

async function simulate(seed: number, play: (stage: Stage) => Promise<void>): Promise<void> {
  const world = new World(seed)
  const { network, nodes, clientMachine } = createVirtualServers(world, 3, { properties: { enforceQuota: 'true' } })
  for (const node of nodes) world.after(0, () => node.start())
  const below = (limit: number): number => clientMachine.random.next32() % limit
  const connect = (index: number): ZooKeeper => {
    const runtime = machineClientRuntime(clientMachine, network)
    const transport = new FaultyLink(world, runtime.transport)
    transport.replyDelayMs = below(20)
    const address = `${serverAddress(1 + (index % 3))}:${CLIENT_PORT}`
    return new ZooKeeper(address, { runtime: { ...runtime, transport }, logger: silentLogger })
  }
  const host = connect(0)
  const clients = Array.from({ length: CLIENT_COUNT }, (_, index) => connect(index))
  const permitsMax = 1 + (seed % 3)
  const isKazoo = seed % 2 === 1
  const semaphoreOf = (zk: ZooKeeper, path: string): Semaphore =>
    new Semaphore(zk, path, { permitsMax, layout: isKazoo ? 'kazoo' : 'curator' })
  let isDone = false
  const playing = Promise.all([host, ...clients].map((zk) => zk.connect())).then(() =>
    play({ host, clients, permitsMax, isKazoo, below, semaphoreOf }),
  )
  void Promise.allSettled([playing]).then(() => (isDone = true))
  if (!(await world.runUntil(600_000, () => isDone))) throw new Error('a call hangs')
  await playing
}

/** Each client starts its calls without waiting for the earlier ones. Returns for each client the order in which they were granted. */
function burst({ clients, permitsMax, below, semaphoreOf }: Stage, path: string): Promise<number[][]> {
  return Promise.all(
    clients.slice(below(CLIENT_COUNT)).map(async (zk) => {
      const order = [] as number[]
      const calls = [] as Promise<unknown>[]
      for (let call = 0; call < CALLS_PER_CLIENT; call++) {
        if (below(4) > 0) await sleep(zk, below(40))
        const task = (): Promise<void> => {
          order.push(call)
          return sleep(zk, below(30))
        }
        calls.push(semaphoreOf(zk, path).withLock(task, { permits: below(4) === 0 ? permitsMax : 1 }))
        calls.at(-1)?.catch(() => undefined)
      }
      await Promise.all(calls)
      return order
    }),
  )
}

/** Creates a hard quota for an empty node. */
async function limit(zk: ZooKeeper, path: string, count: number): Promise<void> {
  const quota = `/zookeeper/quota${path}`
  await zk.create(path, '', { withParents: true })
  await zk.create(`${quota}/zookeeper_limits`, `count=-1,bytes=-1=;countHardLimit=${count}`, { withParents: true })
  await zk.create(`${quota}/zookeeper_stats`, 'count=1,bytes=0')
}

test.each(SEEDS)('one of concurrent tryAcquire calls gets the last free permit (seed %i)', (seed) =>
  simulate(seed, async ({ host, clients, permitsMax, below, semaphoreOf }) => {
    for (let round = 0; round < 40; round++) {
      const path = `/semaphore-${Math.floor(round / 4)}`
      const held = permitsMax === 1 ? null : await semaphoreOf(host, path).acquire({ permits: permitsMax - 1 })
      const calls = clients.slice(below(CLIENT_COUNT - 1)).map(async (zk) => {
        await sleep(zk, below(1 + (round % 3) * 15))
        return semaphoreOf(zk, path).tryAcquire()
      })
      const leases = (await Promise.all(calls)).filter((lease) => lease !== null)
      expect(leases.length, `round ${round}`).toBe(1)
      await Promise.all([...leases, held].map(async (lease) => lease?.release()))
    }
  }),
)

test.each(SEEDS)("a client's requests are granted in the order of its calls (seed %i)", (seed) =>
  simulate(seed, async (stage) => {
    for (let round = 0; round < 12; round++) {
      for (const order of await burst(stage, `/semaphore-${Math.floor(round / 2)}`)) expect(order).toEqual(order.toSorted())
    }
  }),
)

test.each(SEEDS)('neighbours of one client keep the limit and get tokens of their own, while others give up (seed %i)', (seed) =>
  simulate(seed, async ({ clients, permitsMax, below, semaphoreOf }) => {
    const tokens: bigint[] = []
    let takenCount = 0
    const call = async (zk: ZooKeeper): Promise<void> => {
      const permits = below(4) === 0 ? permitsMax : 1
      const task = async ({ fencingToken }: Lease): Promise<void> => {
        tokens.push(fencingToken)
        takenCount += permits
        expect(takenCount).toBeLessThanOrEqual(permitsMax)
        await sleep(zk, below(2) * 60)
        takenCount -= permits
      }
      const limits = below(3) === 0 ? { deadlineMs: 1 + below(2_000) } : {}
      await semaphoreOf(zk, '/semaphore')
        .withLock(task, { permits, ...limits })
        .catch((error: unknown) => expect(error).toMatchObject({ code: 'TIMEOUT' }))
    }
    for (let round = 0; round < 3; round++) await Promise.all(clients.flatMap((zk) => Array.from({ length: 8 }, () => call(zk))))
    expect(new Set(tokens).size).toBe(tokens.length)
    expect(tokens.length).toBeGreaterThan(48)
    for (const zk of clients) {
      await sleep(zk, 500)
      expect(await zk.getEphemerals()).toEqual([])
    }
  }),
)

test.each(SEEDS)("no request overtakes the same client's earlier call of the other method (seed %i)", (seed) =>
  simulate(seed, async ({ host, permitsMax, isKazoo, below, semaphoreOf }) => {
    // A call that finds no directory repeats its create, and no order is promised for that.
    await host.create(isKazoo ? '/semaphore' : '/semaphore/leases', '', { withParents: true })
    const semaphore = semaphoreOf(host, '/semaphore')
    for (let round = 0; round < 60; round++) {
      if (below(3) > 0) {
        // A client that has met contention takes other routes.
        const all = await semaphore.acquire({ permits: permitsMax })
        expect(await semaphore.tryAcquire()).toBe(null)
        await all.release()
      }
      // The calls ask for one permit more than there is, so the last one must go without. A tryAcquire gives way to any request
      // in the wait queue, so among the others, those calls come first.
      const tryCount = below(permitsMax + 1)
      const methods = Array.from({ length: permitsMax }, (_, call) => (call < tryCount ? 'tryAcquire' : 'acquire'))
      const calls: Promise<Lease | null>[] = []
      for (const method of [...methods, tryCount === 0 ? 'tryAcquire' : 'acquire'] as const) {
        if (below(3) > 0) await sleep(host, below(60))
        calls.push(semaphore[method]())
      }
      const leases = await Promise.all(calls.slice(0, -1))
      expect(leases, `round ${round}`).not.toContain(null)
      if (tryCount === 0) expect(await calls.at(-1), `round ${round}`).toBe(null)
      await Promise.all(leases.map(async (lease) => lease?.release()))
      await (await calls.at(-1))?.release()
    }
  }),
)

test.each(SEEDS)('acquire waits if a hard quota has room for the permits and the wait queue (seed %i)', (seed) =>
  simulate(seed, async (stage) => {
    const { host, permitsMax, isKazoo } = stage
    for (let round = 0; round < 8; round++) {
      const path = `/app-${round}/semaphore`
      if (round % 2 === 0) await limit(host, isKazoo ? path : `${path}/leases`, 1 + permitsMax)
      else await limit(host, `/app-${round}`, (isKazoo ? 3 : 4) + permitsMax + CLIENT_COUNT * CALLS_PER_CLIENT)
      await expect(burst(stage, path)).resolves.not.toHaveLength(0)
    }
  }),
)

test.each(['acquire', 'tryAcquire'] as const)('%s rejects if a hard quota has no room for the permit', (method) =>
  simulate(1, async ({ host, semaphoreOf }) => {
    await limit(host, '/semaphore', 1)
    const semaphore = semaphoreOf(host, '/semaphore')
    const error = await semaphore[method]().catch((thrown: unknown) => thrown)
    expect([isZooKeeperError(error) && error.code, await host.getEphemerals()]).toEqual(['QUOTA_EXCEEDED', []])
  }),
)
