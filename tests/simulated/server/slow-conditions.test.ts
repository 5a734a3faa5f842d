// Loads under slow disks and long links, in virtual time. A server that admitted everything at once would answer after one commit.
// The limits of a real one may cost half as much again, plus two round trips and two syncs.

import { type ByteWriter, ErrorCode, Op } from '@tskeeper/protocol/server'
import { WriteBudget } from '@tskeeper/server/internals'
import { describe, expect, onTestFinished, test } from 'vitest'
import { patchMethod } from '../../../packages/simulator/src/probe/patch-method.ts'
import { NO_SESSION, RawConnection } from '../../../packages/simulator/src/workload/raw-connection.ts'
import { serverAddress } from '../../../packages/simulator/src/world/server-node.ts'
import { World } from '../../../packages/simulator/src/world/world.ts'
import { createVirtualServers } from '../virtual-servers.ts'

interface Condition {
  readonly roundTripMs?: number
  readonly syncMs?: number
  /** The speed of the links from the leader, and of those to it. */
  readonly downBytesPerMs?: number
  readonly upBytesPerMs?: number
}

const NARROW = { downBytesPerMs: 1000, upBytesPerMs: 1000 }
const times = <T>(count: number, make: (index: number) => T): T[] => Array.from({ length: count }, (_, index) => make(index))
const median = (values: number[]): number => values.toSorted((left, right) => left - right).at(values.length >> 1) ?? Number.NaN

/** The clients use the server in this mode. */
async function startSite(mode: string, { voterCount = 3, ioThreads = 0 } = {}) {
  const world = new World(1)
  const observerCount = mode === 'observer' ? 1 : 0
  const count = mode === 'standalone' ? 1 : voterCount + observerCount
  const properties = { tickTime: '2000', ioThreads: `${ioThreads}`, maxClientCnxns: '0', preAllocSize: '4096' }
  const { network, nodes, clientMachine } = createVirtualServers(world, count, { properties, observerCount })
  Object.assign(network.weather, { latencyMaxMs: 0.1, splitRate: 0, bytesPerMs: 1e6, sendBufferBytes: 2 ** 26 })
  const until = async (isDone: () => boolean) => expect(await world.runUntil(world.nowMs + 200_000, isDone)).toBe(true)
  for (const node of nodes) world.after(0, () => node.start())
  await until(() => nodes.every(({ server }) => typeof server?.mode === 'string'))
  const idOf = (wanted: string) => nodes.find(({ server }) => server?.mode === wanted)?.id ?? 0
  let waitingCount = 0
  let latenciesMs: number[] = []
  const begin = () => {
    const sentMs = world.nowMs
    waitingCount++
    return () => {
      waitingCount--
      latenciesMs.push(world.nowMs - sentMs)
    }
  }
  const fail = (error: unknown) => world.fail(error)
  const site = {
    world,
    ids: nodes.map(({ id }) => id),
    pass: (durationMs: number) => world.runUntil(world.nowMs + durationMs),
    impose({ roundTripMs = 0, syncMs = 1, downBytesPerMs, upBytesPerMs }: Condition) {
      for (const { disk, id } of nodes) {
        Object.assign(disk.pace, { syncMinMs: syncMs, syncMaxMs: syncMs })
        const bytesPerMs = id === idOf('leader') ? downBytesPerMs : upBytesPerMs
        for (const other of nodes) {
          network.delay(serverAddress(id), serverAddress(other.id), roundTripMs / 2)
          if (bytesPerMs !== undefined) network.narrow(serverAddress(id), serverAddress(other.id), bytesPerMs)
        }
      }
    },
    widenOwnLink: () => network.narrowAmong([idOf(mode), idOf('leader')].map(serverAddress), 1e6),
    connect: (id = idOf(mode), sessionTimeoutMs = 30_000) =>
      new RawConnection(
        { network, machine: clientMachine, sessionTimeoutMs, onViolation: fail },
        {
          address: serverAddress(id),
          session: NO_SESSION,
          lastZxidSeen: 0,
          onResponse: begin(),
          onLost: () => fail(new Error(`a client of server ${id} has lost its connection`)),
        },
      ),
    /** Only a write of the root succeeds. */
    write: (client: RawConnection, bytes: number, path = '/', then = () => {}) => {
      const end = begin()
      const record = (out: ByteWriter) => {
        out.writeString(path)
        out.writeBuffer(new Uint8Array(bytes))
        out.writeInt(-1)
      }
      void client.sendRequest(Op.setData, record, ({ code }) => {
        if (code !== (path === '/' ? ErrorCode.OK : ErrorCode.NO_NODE)) fail(new Error(`a write has ended with ${code}`))
        end()
        then()
      })
    },
    read: (client: RawConnection, op: number, end = begin()) => {
      const record = (out: ByteWriter) => {
        out.writeString('/')
        out.writeBoolean(false)
      }
      void client.sendRequest(op, record, end)
    },
    /** Waits for all replies, and returns the latencies since the last call. */
    async finish() {
      await until(() => waitingCount === 0)
      const taken = latenciesMs
      latenciesMs = []
      return taken
    },
  }
  const clients = times(20, () => site.connect())
  const client = site.connect()
  await site.finish()
  site.write(client, 10)
  await site.finish()
  return { ...site, client, clients }
}

type Site = Awaited<ReturnType<typeof startSite>>

async function writeSteadily({ client, write, pass }: Site, durationMs: number) {
  for (let elapsedMs = 0; elapsedMs < durationMs; elapsedMs += 100) {
    times(4, () => write(client, 10_000))
    await pass(100)
  }
}

const LOADS: Record<string, (site: Site) => unknown> = {
  '400 KB a second': (site) => writeSteadily(site, 6000),
  '200 writes of 10 KB': ({ client, write }) => times(200, () => write(client, 10_000)),
  '500 refused writes of 10 KB': ({ client, write }) => times(500, () => write(client, 10_000, '/missing')),
  '400 pairs of a write and a read': ({ client, write, read }) =>
    times(400, (index) => {
      write(client, 10)
      read(client, [Op.getData, Op.exists, Op.getChildren2].at(index % 3) ?? 0)
    }),
  '20 clients with a write of 200 KB': ({ clients, write }) => clients.map((client) => write(client, 200_000)),
  '100 new sessions': ({ connect }) => times(100, () => connect()),
}

function allowedMs(mode: string, { roundTripMs = 1, syncMs = 1 }: Condition): number {
  // A write may have to wait for the previous sync. Copying the data and a budget's first steps take a few milliseconds.
  const commitMs = (mode === 'leader' ? 1 : 2) * roundTripMs + 2 * syncMs + 10
  return 1.5 * commitMs + 2 * (roundTripMs + syncMs)
}

/** The loads whose median latency is too long. Each meets the condition as a surprise. */
async function slowLoads(mode: string, condition: Condition, options = {}) {
  const site = await startSite(mode, options)
  const slow: string[] = []
  for (const [name, load] of Object.entries(LOADS)) {
    site.impose(condition)
    await load(site)
    const medianMs = Math.round(median(await site.finish()))
    if (medianMs > allowedMs(mode, condition)) slow.push(`${name}: ${medianMs} ms instead of ${allowedMs(mode, condition)}`)
    site.impose({})
    await site.pass(12_000)
    site.write(site.client, 10)
    await site.finish()
  }
  return slow
}

test.each([
  ['standalone', { syncMs: 600 }, {}],
  ['leader', { roundTripMs: 150 }, {}],
  ['follower', { roundTripMs: 30 }, {}],
  ['follower', { roundTripMs: 150 }, { ioThreads: 2 }],
  ['follower', { syncMs: 600 }, { voterCount: 5 }],
  ['observer', { roundTripMs: 70, syncMs: 100 }, {}],
])('no load waits for many commits at a %s with %j %j', async (mode, condition, options) => {
  expect(await slowLoads(mode, condition, options)).toEqual([])
})

test('planted bug: the links count as busy until the disks have synced', async () => {
  onTestFinished(patchMethod(WriteBudget, 'echoSent', () => () => () => {}))
  const site = await startSite('follower')
  site.impose({ syncMs: 600 })
  await writeSteadily(site, 6000)
  expect(median(await site.finish())).toBeGreaterThan(allowedMs('follower', { syncMs: 600 }))
})

test('at a follower among five voters, where an echo takes as long as a commit, a burst needs at most four commits', async () => {
  const site = await startSite('follower', { voterCount: 5 })
  site.impose({ roundTripMs: 150 })
  for (const client of site.clients) site.write(client, 200_000)
  expect(Math.round(median(await site.finish()) / 300)).toBeLessThanOrEqual(4)
})

test.each([{ syncMs: 2000 }, { roundTripMs: 600 }])('a steady writer builds up no backlog when %j begins', async (condition) => {
  const site = await startSite('follower')
  await writeSteadily(site, 1500)
  site.impose(condition)
  await writeSteadily(site, 15_000)
  expect((await site.finish()).at(-1)).toBeLessThan(allowedMs('follower', condition) / 2)
})

test.each([0, 2])('a burst of 24 MB needs few slow syncs with %i I/O threads', async (ioThreads) => {
  const site = await startSite('standalone', { ioThreads })
  site.impose({ syncMs: 600 })
  times(240, () => site.write(site.client, 100_000))
  expect(Math.round(median(await site.finish()) / 600)).toBeLessThanOrEqual(1.5 * 2 + 2)
})

describe('on links of 8 Mbit/s, no reader with a session of 6 s waits for a second', () => {
  async function longestReadMs(site: Site, condition: Condition, load: () => unknown) {
    const readers = site.ids.map((id) => site.connect(id, 6000))
    await site.finish()
    let longestMs = 0
    const keepReading = (reader: RawConnection) => {
      const sentMs = site.world.nowMs
      site.read(reader, Op.exists, () => {
        longestMs = Math.max(longestMs, site.world.nowMs - sentMs)
        site.world.after(100, () => keepReading(reader))
      })
    }
    for (const reader of readers) keepReading(reader)
    site.impose(condition)
    await load()
    await site.finish()
    await site.pass(1000)
    return longestMs
  }

  test.each([
    ['leader', { ...NARROW, syncMs: 600 }],
    ['follower', { ...NARROW, roundTripMs: 150 }],
    ['follower', { downBytesPerMs: 1000 }],
    ['observer', { ...NARROW, syncMs: 100 }],
  ])('during a burst at a %s with %j', async (mode, condition) => {
    const site = await startSite(mode)
    expect(await longestReadMs(site, condition, () => times(30, () => site.write(site.client, 200_000)))).toBeLessThan(1000)
  })

  test.each([
    ['leader', NARROW],
    ['follower', { downBytesPerMs: 1000 }],
  ])('when writes succeed after many refused ones at a %s with %j', async (mode, condition) => {
    const site = await startSite(mode)
    const load = () => times(200, (index) => site.write(site.client, 50_000, index < 100 ? '/missing' : '/'))
    expect(await longestReadMs(site, condition, load)).toBeLessThan(1000)
  })

  test('when writes succeed after many refused ones at the only follower with a fast link', async () => {
    const site = await startSite('follower', { voterCount: 5 })
    const load = () => {
      site.widenOwnLink()
      times(300, (index) => site.write(site.client, 50_000, index < 100 ? '/missing' : '/'))
    }
    expect(await longestReadMs(site, NARROW, load)).toBeLessThan(1000)
  })

  test('while many clients each wait for a large write', async () => {
    const site = await startSite('leader')
    const load = () => site.clients.map((client) => site.write(client, 600_000))
    expect(await longestReadMs(site, NARROW, load)).toBeLessThan(1000)
  })

  test('when a member begins to write behind the backlog of another', async () => {
    const site = await startSite('leader')
    const writers = site.ids.map((id) => site.connect(id))
    const load = async () => {
      for (const writer of writers) {
        times(250, () => site.write(writer, 20_000))
        await site.pass(3000)
      }
    }
    expect(await longestReadMs(site, NARROW, load)).toBeLessThan(1000)
  })
})
