// How a server sizes its budget for writes, and how connections share it.

import { expect, onTestFinished, test } from 'vitest'
import { ConnectionStatistics } from '../../src/connections/listener/connection-statistics.ts'
import { WriteBudget } from '../../src/requests/write-budget.ts'
import { createRequest, existsRequest, setDataRequest, VirtualServer } from './virtual-server.ts'

const LARGE = 200_000

/** Keeps the budget full for ten seconds, in front of a link. Reports the last two seconds. */
function saturate(budget: WriteBudget, cost: number, bytesPerMs: number, distanceMs: number) {
  const flying: { sentMs: number; dueMs: number }[] = []
  const latenciesMs: number[] = []
  let freeMs = 0
  for (let nowMs = 0; nowMs < 10_000 || flying.length > 0; nowMs++) {
    const isSending = nowMs < 10_000
    for (let first = flying[0]; first !== undefined && first.dueMs <= nowMs; first = flying[0]) {
      flying.shift()
      budget.answered(cost, false)
      if (isSending && nowMs >= 8000) latenciesMs.push(nowMs - first.sentMs)
    }
    budget.endRound(nowMs)
    while (isSending && budget.room > 0) {
      budget.admitted(cost, nowMs)
      freeMs = Math.max(freeMs, nowMs) + cost / bytesPerMs
      flying.push({ sentMs: nowMs, dueMs: freeMs + distanceMs })
    }
  }
  return { usage: (latenciesMs.length * cost) / (2000 * bytesPerMs), longestMs: Math.max(...latenciesMs) }
}

test.each([
  ['large writes on a slow link', LARGE, 1000, 1, 500],
  ['small writes on a slow link', 300, 1000, 1, 510],
  ['a near quorum', 10_000, 100_000, 1, 33],
  ['a distant quorum', 10_000, 100_000, 50, 160],
  ['a quorum that needs more than half a second', 10_000, 1000, 550, 1020],
])('the budget fills the link and keeps its queue short: %s', (_, cost, bytesPerMs, distanceMs, longestMs) => {
  const result = saturate(new WriteBudget(), cost, bytesPerMs, distanceMs)
  expect(result.usage).toBeGreaterThan(0.98)
  expect(result.longestMs).toBeLessThanOrEqual(longestMs)
})

test.each([
  [2000, true],
  [20_000, false],
])('after a pause of %i ms, a distant quorum keeps its budget: %s', (pauseMs, isKept) => {
  const budget = new WriteBudget()
  saturate(budget, 10_000, 100_000, 50)
  budget.admitted(LARGE, 10_000 + pauseMs)
  expect(budget.room > 0).toBe(isKept)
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
  const server = await VirtualServer.start(settings)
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
  busy.send(...writes(2000, 110), existsRequest(2001, '/a'))
  expect([inFlight(), busy.isRead, server.metric('writes_held_back')]).toEqual([504, false, 1])
  quiet.send(...writes(1, 100))
  expect(inFlight()).toBe(505)
  server.advance(200)
  commit()
  expect(busy.takeReplies().map(({ xid, err }) => [xid, err])).toEqual(Array.from({ length: 2001 }, (_, at) => [at + 1, 0]))
  expect(busy.isRead).toBe(true)
})

test('large first writes take turns, too', async () => {
  const { server, busy, other, commit, inFlight } = await stalled()
  busy.send(...writes(10, LARGE))
  other.send(...writes(1, LARGE))
  expect(inFlight()).toBe(1)
  server.advance(500)
  commit()
  const [{ zxid } = { zxid: 0 }] = other.takeReplies()
  expect(busy.takeReplies().filter((reply) => reply.zxid < zxid)).toHaveLength(2)
})

test('one write passes after a sixth of the timeout, and further waiting does not renew the session', async () => {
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
  expect([other.isClosed, busy.isClosed]).toEqual([true, false])
})

test('failed writes do not raise the budget, because their data cross no link', async () => {
  const { server, busy, commit, inFlight } = await stalled()
  server.advance(1000)
  busy.send(setDataRequest(1, '/missing', new Uint8Array(LARGE)))
  commit()
  server.isDiskHeld = true
  busy.send(...writes(5, LARGE))
  expect(inFlight()).toBe(1)
})

test('a connection whose output is blocked at its turn does not lose that turn', async () => {
  const { server, busy, other, commit, inFlight } = await stalled()
  busy.send(...writes(1, LARGE))
  other.send(...writes(1, 10), ...writes(1, LARGE))
  other.isReading = false
  server.advance(900)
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
