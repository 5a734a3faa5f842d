// Clients compete for a semaphore on three servers, while leaders crash, replies are lost and pipelined reads are delayed. Some
// take free permits by the shortcut. Others always join the wait queue, count and then create, as kazoo does.

import { retries, type Stat, silentLogger, ZooKeeper } from '@tskeeper/client'
import { hooksOf } from '@tskeeper/client/internal/recipe-hooks'
import { type Lease, Lock, Semaphore } from '@tskeeper/recipes'
import { expect, test } from 'vitest'
import { patchMethod } from '../../../packages/simulator/src/probe/patch-method.ts'
import { Machine } from '../../../packages/simulator/src/world/machine.ts'
import { machineClientRuntime } from '../../../packages/simulator/src/world/machine-client-runtime.ts'
import { CLIENT_PORT, serverAddress } from '../../../packages/simulator/src/world/server-node.ts'
import { World } from '../../../packages/simulator/src/world/world.ts'
import { sleep } from '../../support/recipe-table/roles.ts'
import { createVirtualServers } from '../virtual-servers.ts'
import { FaultyLink } from './faulty-link.ts'

const SEEDS = Array.from({ length: Number(process.env['TSKEEPER_RECIPE_SEEDS'] ?? 6) }, (_, index) => index + 1)
const ROUND_MS = 500
const CLIENT_COUNT = 6
const CALLS_PER_CLIENT = 20
const GET_CHILDREN = 8

/** The zxids of a granted call. */
interface Grant {
  readonly path: string
  /** Its node in the wait queue; null after the shortcut. */
  readonly request: bigint | null
  readonly permit: bigint
}

class Contest {
  readonly violations = new Set<string>()
  readonly grants: Grant[] = []
  failoverCount = 0
  lostReplyCount = 0
  private readonly world: World
  private readonly servers: ReturnType<typeof createVirtualServers>
  private readonly permitsMax: number
  private readonly layout: 'curator' | 'kazoo'
  private readonly holders = new Map<Lease, { readonly path: string; readonly permits: number }>()
  private leaderId = 0

  constructor(seed: number) {
    this.world = new World(seed)
    this.permitsMax = 1 + (seed % 3)
    this.layout = seed % 2 === 0 ? 'curator' : 'kazoo'
    this.servers = createVirtualServers(this.world, 3, {
      properties: { maxSessionTimeout: '60000' },
      loggerOf: (id) => ({ ...silentLogger, info: (line) => void (line.startsWith('LEADING in epoch') && (this.leaderId = id)) }),
    })
  }

  async run(): Promise<this> {
    for (const node of this.servers.nodes) this.world.after(0, () => node.start())
    this.crashLeaderLater()
    let isDone = false
    const calling = Promise.all(Array.from({ length: CLIENT_COUNT }, (_, index) => this.runClient(index)))
    void Promise.allSettled([calling]).then(() => (isDone = true))
    if (!(await this.world.runUntil(600_000, () => isDone))) throw new Error('a call hangs')
    await calling
    const isOvertaken = (waiter: Grant): boolean =>
      this.grants.some(
        ({ path, request, permit }) =>
          path === waiter.path && waiter.request !== null && waiter.request < (request ?? permit) && permit < waiter.permit,
      )
    if (this.grants.some(isOvertaken)) this.violations.add('a waiter was overtaken')
    return this
  }

  private crashLeaderLater(): void {
    this.world.after(3_000, () => {
      const leader = this.servers.nodes[this.leaderId - 1]
      if (leader !== undefined) {
        this.failoverCount++
        this.leaderId = 0
        leader.killProcess()
        this.world.after(500, () => leader.start())
      }
      this.crashLeaderLater()
    })
  }

  private async runClient(index: number): Promise<void> {
    const { network, nodes } = this.servers
    const machine = new Machine(this.world, `client ${index}`, `10.0.2.${index + 1}`)
    machine.boot()
    network.addMachine(machine)
    const runtime = machineClientRuntime(machine, network)
    const below = (limit: number): number => machine.random.next32() % limit
    const link = new FaultyLink(this.world, runtime.transport)
    const zk = new ZooKeeper(nodes.map(({ id }) => `${serverAddress(id)}:${CLIENT_PORT}`).join(), {
      runtime: { ...runtime, transport: link },
      logger: silentLogger,
      sessionTimeoutMs: 30_000,
      retryWrites: index % 2 === 0,
    })
    const takesShortcut = index >= 2
    this.disturb(zk, link, below, takesShortcut)
    let request: bigint | null = null
    const hooks = hooksOf(zk)
    const create = hooks.createProtected.bind(hooks)
    hooks.createProtected = async (...args) => {
      const created = await create(...args)
      if (/(locks|__lock__)\//.test(args[0])) request = created.stat.czxid
      return created
    }
    await zk.connect()
    for (let call = 1; call <= CALLS_PER_CLIENT; call++) {
      // Calls start in bursts. The path changes after two of them, so that clients that had to wait try the shortcut again.
      await sleep(zk, ROUND_MS - (this.world.nowMs % ROUND_MS) + below(80))
      if (below(3) === 0) continue
      const path = `/semaphore-${Math.floor(this.world.nowMs / ROUND_MS / 2)}`
      request = null
      const permits = takesShortcut && below(4) === 0 ? this.permitsMax : 1
      const semaphore = new Semaphore(zk, path, { permitsMax: this.permitsMax, layout: this.layout })
      const lease = await (takesShortcut
        ? semaphore[below(4) === 0 ? 'tryAcquire' : 'acquire']({ permits })
        : this.takeInQueue(zk, path))
      if (lease === null) continue
      this.grants.push({ path, request, permit: lease.fencingToken })
      await this.hold(lease, path, permits, () => sleep(zk, below(80)))
    }
    link.onRequest = () => {}
    await sleep(zk, 2_000)
    if ((await zk.getEphemerals('/', { retry: retries.bounded() })).length > 0) this.violations.add('a node was left')
  }

  private disturb(zk: ZooKeeper, link: FaultyLink, below: (limit: number) => number, delaysReads: boolean): void {
    let isHolding = false
    link.onRequest = (opcode) => {
      if (below(60) === 0 && !link.dropsReplies) {
        this.lostReplyCount++
        link.dropsReplies = true
        link.dropsRequests = below(2) === 0
        this.world.after(1 + below(20), () => link.mend())
      } else if (delaysReads && opcode === GET_CHILDREN && !isHolding && below(2) === 0) {
        isHolding = true
        void link.holdDuring(() => sleep(zk, below(100))).then(() => (isHolding = false))
      }
    }
  }

  private async hold(lease: Lease, path: string, permits: number, work: () => Promise<void>): Promise<void> {
    this.holders.set(lease, { path, permits })
    const valid = [...this.holders].filter(([{ signal }, held]) => held.path === path && !signal.aborted)
    const taken = valid.reduce((sum, [, held]) => sum + held.permits, 0)
    if (taken > this.permitsMax) this.violations.add('the limit was exceeded')
    await work()
    this.holders.delete(lease)
    await lease.release()
  }

  /** Never looks at the permits again after it has counted them. A `Lock` with a marker of its own makes the permit's node. */
  private async takeInQueue(zk: ZooKeeper, path: string): Promise<Lease> {
    const [requests, directory] = this.layout === 'kazoo' ? [`${path}-__lock__`, path] : [`${path}/locks`, `${path}/leases`]
    await using _turn = await new Lock(zk, requests, { layout: this.layout }).acquire()
    const count = () => new Lock(zk, directory, { kind: 'lease-' }).contenders().then(({ length }) => length)
    while ((await count()) >= this.permitsMax) await sleep(zk, 5)
    await sleep(zk, 10)
    return await new Lock(zk, directory, { kind: `${zk.sessionId}-lease-` }).acquire()
  }
}

test.each(SEEDS)('the limit holds, no waiter is overtaken and no node is left (seed %i)', async (seed) => {
  const { violations, grants, failoverCount, lostReplyCount } = await new Contest(seed).run()
  expect([...violations]).toEqual([])
  const shortcutCount = grants.filter(({ request }) => request === null).length
  expect(Math.min(shortcutCount, grants.length - shortcutCount, failoverCount, lostReplyCount)).toBeGreaterThan(0)
})

const BUGS: readonly (readonly [string, string, Partial<Stat>])[] = [
  ['ignores the wait queue', 'a waiter was overtaken', { numChildren: 0, pzxid: 0n }],
  ['ignores a request that has left since the create', 'the limit was exceeded', { pzxid: 0n }],
]

test.each(BUGS)('a shortcut that %s is found: %s', async (_, violation, fields) => {
  const restore = patchMethod(
    ZooKeeper,
    'exists',
    (original) =>
      async function (this: ZooKeeper, path: string, options: unknown): Promise<unknown> {
        const stat = await original.call(this, path, options)
        return stat !== null && /(locks|__lock__)$/.test(path) ? { ...Object(stat), ...fields } : stat
      },
  )
  try {
    const found = new Set<string>()
    for (let seed = 1; seed <= 30 && !found.has(violation); seed++) {
      for (const each of (await new Contest(seed).run()).violations) found.add(each)
    }
    expect(found).toContain(violation)
  } finally {
    restore()
  }
})
