// How a server sizes its budget for writes, and how connections share it.

import { Ring } from '@tskeeper/core'
import { Op } from '@tskeeper/protocol/server'
import { expect, onTestFinished, test, vi } from 'vitest'
import { ConnectionStatistics } from '../../src/connections/listener/connection-statistics.ts'
import { WriteBudget } from '../../src/requests/write-budget.ts'
import { DEFAULT_SCHEDULER_LIMITS } from '../../src/runtime/scheduler.ts'
import { LargestWriteTracker, WritePipelineStats } from '../../src/telemetry/metrics/write-pipeline-stats.ts'
import { fakeMemoryMeter, MIB } from '../fake-memory.ts'
import { createRequest, existsRequest, readRequest, setDataRequest, VirtualServer } from './virtual-server.ts'

/** One such write fills the budget of a standalone server. */
const LARGE = 1_600_000

interface Path {
  readonly cost: number
  readonly bytesPerMs: number
  /** The latency without a queue. */
  readonly baseMs: (nowMs: number) => number
  /** Otherwise the bottleneck is a disk or a processor, and the server sends no echoes. */
  readonly isLink?: boolean
  readonly memberCount?: number
}

const FLOOD_MS = 60_000
const REPORTED_MS = 10_000

/** Keeps the budgets of members full, in front of a common bottleneck. They begin 5 s apart. Reports on the end of the flood. */
function saturate({ cost, bytesPerMs, baseMs, isLink = false, memberCount = 1 }: Path) {
  const flow = new WritePipelineStats()
  const budgets = Array.from({ length: memberCount }, () => new WriteBudget(flow, isLink, () => Number.POSITIVE_INFINITY))
  const flying = new Ring<{ dueMs: number; arrive: (nowMs: number) => void }>()
  let freeMs = 0
  let bytes = 0
  let longestMs = 0
  const echo = (budget: WriteBudget, nowMs: number) =>
    flying.push({ dueMs: Math.max(freeMs, nowMs) + baseMs(nowMs), arrive: budget.echoSent(nowMs) })
  const write = (budget: WriteBudget, sentMs: number) => {
    budget.admitted(cost, sentMs)
    flow.loggedBytes += cost
    freeMs = Math.max(freeMs, sentMs) + cost / bytesPerMs
    const arrive = (nowMs: number) => {
      flow.appliedBytes += cost
      budget.answered(cost)
      if (nowMs < FLOOD_MS - REPORTED_MS || nowMs >= FLOOD_MS) return
      bytes += cost
      longestMs = Math.max(longestMs, nowMs - sentMs)
    }
    flying.push({ dueMs: freeMs + baseMs(sentMs), arrive })
    if (budget.sent(cost, sentMs)) echo(budget, sentMs)
  }
  for (let nowMs = 0; nowMs < FLOOD_MS || flying.size > 0; nowMs++) {
    while ((flying.peek()?.dueMs ?? Number.POSITIVE_INFINITY) <= nowMs) flying.shift()?.arrive(nowMs)
    for (const [index, budget] of budgets.entries()) {
      budget.update(nowMs)
      if (nowMs >= FLOOD_MS) continue
      if (nowMs % 1000 === 0) echo(budget, nowMs)
      if (nowMs >= 1000 + 5000 * index) while (budget.available > 0) write(budget, nowMs)
    }
  }
  return { usage: bytes / (REPORTED_MS * bytesPerMs), longestMs, budget: budgets.at(0) as WriteBudget }
}

const NARROW = { cost: 10_000, bytesPerMs: 1000, baseMs: () => 1, isLink: true }
const WIDE = { ...NARROW, bytesPerMs: 100_000 }
const DISK = { cost: 10_000, bytesPerMs: 40_000, baseMs: () => 1 }
const changes = (beforeMs: number, afterMs: number) => (nowMs: number) => (nowMs < 15_000 ? beforeMs : afterMs)

test.each([
  ['large writes on a slow link', { ...NARROW, cost: 200_000 }, 610],
  ['small writes on a slow link', { ...NARROW, cost: 300 }, 510],
  ['three members on a slow link', { ...NARROW, memberCount: 3 }, 560],
  ['a near quorum', WIDE, 33],
  ['a distant quorum', { ...WIDE, baseMs: () => 50 }, 250],
  ['a quorum that needs more than half a second', { ...NARROW, baseMs: () => 550 }, 1520],
  ['a quorum that moves away', { ...WIDE, baseMs: changes(1, 70) }, 330],
  ['a fast disk', DISK, 80],
  ['three members with fast disks', { ...DISK, memberCount: 3 }, 240],
  ['a throttled disk', { ...DISK, cost: 100_000, bytesPerMs: 1000 }, 2600],
  ['three members with throttled disks', { ...DISK, cost: 100_000, bytesPerMs: 1000, memberCount: 3 }, 2600],
  ['syncs that slow down', { ...DISK, baseMs: changes(1, 150) }, 700],
  ['syncs that slow down much under large writes', { ...DISK, cost: 1e6, bytesPerMs: 10_000, baseMs: changes(1, 600) }, 3000],
  ['syncs that recover', { ...DISK, baseMs: changes(600, 1) }, 80],
])('the budget keeps the bottleneck busy and its queue short: %s', (_, path, longestMs) => {
  const result = saturate(path)
  expect(result.usage).toBeGreaterThan(0.95)
  expect(result.longestMs).toBeLessThanOrEqual(longestMs)
})

test.each([
  [2000, true],
  [20_000, false],
])('after a pause of %i ms, a distant quorum keeps its budget: %s', (pauseMs, isKept) => {
  const { budget } = saturate({ ...WIDE, baseMs: () => 50 })
  budget.admitted(200_000, FLOOD_MS + pauseMs)
  budget.sent(200_000, FLOOD_MS + pauseMs)
  expect(budget.available > 0).toBe(isKept)
})

test('`top` counts the part of each wait that lies within its measurement', () => {
  const statistics = new ConnectionStatistics(0)
  statistics.heldSinceMs = 100
  statistics.beginMeasurement(400)
  statistics.released(450)
  statistics.heldSinceMs = 900
  expect(statistics.measuredHeldMs(1000)).toBe(150)
})

/** A server with a node, and with clients whose writes stay in flight until `commit`. */
async function stalled(settings = {}) {
  const server = await VirtualServer.start({ 'jute.maxbuffer': 2_000_000, ...settings })
  onTestFinished(() => server.stop())
  const clients = { busy: server.connect(30_000), other: server.connect(6000), quiet: server.connect(30_000) }
  clients.quiet.send(createRequest(1, '/a'))
  server.settle()
  clients.quiet.takeReplies()
  server.isDiskHeld = true
  const commit = (): void => {
    server.isDiskHeld = false
    server.settle()
  }
  return { server, ...clients, commit, inFlight: () => server.metric('outstanding_requests') }
}

function writes(count: number, bytes: number): Uint8Array[] {
  return Array.from({ length: count }, (_, index) => setDataRequest(index + 1, '/a', new Uint8Array(bytes)))
}

test('a burst stops in the middle of its chunk, lets a quiet client pass, and ends in order without an error', async () => {
  const { server, busy, quiet, commit, inFlight } = await stalled({ throttledOpWaitTime: 10 })
  busy.send(...writes(4000, 110), existsRequest(4001, '/a'))
  expect([inFlight(), busy.isRead, server.metric('writes_held_back')]).toEqual([2499, false, 1])
  quiet.send(...writes(1, 100))
  expect(inFlight()).toBe(2500)
  server.advance(200)
  commit()
  expect(busy.takeReplies().map(({ xid, err }) => [xid, err])).toEqual(Array.from({ length: 4001 }, (_, at) => [at + 1, 0]))
  expect(busy.isRead).toBe(true)
})

test('large first writes take turns, too', async () => {
  const { busy, other, commit, inFlight } = await stalled()
  busy.send(...writes(10, LARGE))
  other.send(...writes(1, LARGE))
  expect(inFlight()).toBe(1)
  commit()
  const [{ zxid } = { zxid: 0 }] = other.takeReplies()
  expect(busy.takeReplies().filter((reply) => reply.zxid < zxid)).toHaveLength(2)
})

test('one write passes after a sixth of the timeout, and further waiting keeps the session', async () => {
  const { server, busy, other, commit, inFlight } = await stalled()
  busy.send(...writes(10, LARGE))
  other.send(...writes(10, LARGE))
  server.advance(950)
  expect(inFlight()).toBe(1)
  server.advance(50)
  expect(inFlight()).toBe(2)
  server.advance(5000)
  expect(inFlight()).toBe(2)
  server.advance(4000)
  commit()
  expect([other.isClosed, busy.isClosed]).toEqual([false, false])
})

test('a connection whose output is blocked at its turn does not lose that turn', async () => {
  const { server, busy, other, commit, inFlight } = await stalled({ 'jute.maxbuffer': 4_000_000 })
  busy.send(...writes(1, 2 * LARGE))
  other.send(...writes(1, 10), ...writes(1, LARGE))
  other.isReading = false
  commit()
  server.isDiskHeld = true
  busy.send(...writes(5, LARGE))
  expect(inFlight()).toBe(1)
  other.startReading()
  expect(inFlight()).toBe(2)
})

test('the writes of a closed connection keep their part of the budget until they are applied', async () => {
  const { server, busy, other, commit, inFlight } = await stalled()
  busy.send(...writes(2, LARGE))
  other.send(...writes(1, LARGE))
  busy.cut()
  server.advance(50)
  expect(inFlight()).toBe(1)
  commit()
  expect(other.takeReplies()).toHaveLength(1)
})

test('above `globalOutstandingLimit`, a connection is read again as soon as its own writes are answered', async () => {
  const { server, busy, quiet, other, commit, inFlight } = await stalled({ globalOutstandingLimit: 2 })
  other.send(...writes(3, 10))
  quiet.send(...writes(1, 10))
  server.settle()
  busy.send(...writes(3, 10))
  expect(quiet.isRead).toBe(false)
  const loads: number[] = []
  quiet.resume = () => void loads.push(inFlight())
  commit()
  expect(loads).toEqual([3])
})

test('above `globalOutstandingLimit`, a connection is still read if only its reads are unanswered', async () => {
  const limits = { ...DEFAULT_SCHEDULER_LIMITS, turnMs: 0, requestsPerClockRead: 2 }
  const server = await VirtualServer.start({ globalOutstandingLimit: 100 }, 0, undefined, undefined, limits)
  onTestFinished(() => server.stop())
  const [reader, ...writers] = [server.connect(), ...Array.from({ length: 55 }, () => server.connect())] as const
  server.isDiskHeld = true
  reader.send(setDataRequest(1, '/'), ...Array.from({ length: 50 }, () => existsRequest(2, '/')))
  server.settle()
  while (reader.takeReplies().length === 0) server.turn()
  for (const writer of writers) writer.send(...writes(2, 10))
  reader.send(existsRequest(3, '/'))
  server.settle()
  expect([reader.takeReplies().at(-1)?.xid, reader.isRead]).toEqual([3, true])
})

test.each([
  [260, 6],
  [340, 1],
])('with %i of 400 MiB in use, slow syncs settle at %i MiB of writes in flight', async (usedMib, flyingMib) => {
  const server = await VirtualServer.start(
    {},
    0,
    undefined,
    fakeMemoryMeter(() => usedMib * MIB),
  )
  onTestFinished(() => server.stop())
  const busy = server.connect(30_000)
  server.isDiskHeld = true
  let mostCount = 0
  for (let sync = 0; sync < 8; sync++) {
    if (busy.isRead) busy.send(...writes(12, MIB - 1024))
    server.advance(300)
    if (sync > 2) mostCount = Math.max(mostCount, server.metric('outstanding_requests'))
    server.turn()
  }
  // The turn of each round may add one write.
  expect([flyingMib, flyingMib + 1]).toContain(mostCount)
  busy.cut()
})

const pairs = (count: number, op: number) =>
  Array.from({ length: count }, () => [setDataRequest(1, '/'), readRequest(2, op, '/a')]).flat()

test.each([
  ['getData', 10, 500],
  ['getData', 100_000, 84],
  ['getData', 1_000_000, 17],
  ['exists', 1_000_000, 500],
  ['getAllChildrenNumber', 10, 17],
] as const)('with %s of a node of %i bytes between them, %i of 500 writes are admitted', async (name, bytes, count) => {
  const { server, busy, quiet, commit, inFlight } = await stalled()
  quiet.send(...writes(1, bytes))
  commit()
  server.isDiskHeld = true
  busy.send(...pairs(500, Op[name]))
  expect(inFlight()).toBe(2 * count)
  busy.cut()
  commit()
})

test('connections share the memory for replies, but each may have 16 reads in front of a write', async () => {
  const { server, quiet, commit, inFlight } = await stalled()
  quiet.send(...writes(1, 100_000))
  commit()
  const clients = [1, 2, 3, 4].map(() => server.connect())
  server.isDiskHeld = true
  for (const client of clients) client.send(...pairs(500, Op.getData))
  expect(inFlight()).toBe(2 * (84 + 84 + 17 + 17))
  for (const client of clients) client.cut()
  commit()
})

test.each(['busy', 'other'] as const)(
  'reads count with the size that a write of the %s client may give the node',
  async (name) => {
    const { commit, inFlight, ...clients } = await stalled()
    const { busy } = clients
    clients[name].send(...writes(1, 1_000_000))
    busy.send(...pairs(500, Op.getData))
    expect(inFlight()).toBe(1 + 2 * 17)
    busy.cut()
    commit()
  },
)

test('a client is disconnected if a write that its server could not foresee makes its unsent replies huge', async () => {
  // As with a write of another member, whose proposal has not arrived yet.
  const entered = vi.spyOn(LargestWriteTracker.prototype, 'entered').mockReturnValue()
  onTestFinished(() => entered.mockRestore())
  const { busy, other, commit } = await stalled()
  other.send(...writes(1, 1_000_000))
  busy.isReading = false
  busy.send(...pairs(500, Op.getData))
  commit()
  expect([busy.isClosed, other.takeReplies().length]).toEqual([true, 1])
})
