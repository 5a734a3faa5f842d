import { waitQueuePathOf } from '@tskeeper/protocol/queues'
import { ErrorCode, Op, WatcherType } from '@tskeeper/protocol/server'
import { expect, test, vi } from 'vitest'
import { WorkerWaitQueue } from '../../src/queues/worker-wait-queue.ts'
import { bareRequest, VirtualServer } from '../requests/virtual-server.ts'
import {
  CLAIMS,
  create,
  ENTRIES,
  fillQueue,
  LONG_SESSIONS,
  nameOf,
  namesUpTo,
  put,
  QueueClient,
  remove,
  request,
  termsOf,
} from './queue-client.ts'

/** Workers that have joined the line in this order. */
function lineUp(server: VirtualServer, length: number, count = 1): QueueClient[] {
  const workers = Array.from({ length }, () => new QueueClient(server))
  const terms = termsOf({ count, nowMs: server.time.nowMs() })
  for (const worker of workers) expect(worker.look({ terms, waits: true })).toEqual([])
  return workers
}

const eventsOf = (workers: readonly QueueClient[]): number[] => workers.map(({ eventCount }) => eventCount)

test('new jobs wake only as many workers as they need, the longest waiting first', async () => {
  const server = await VirtualServer.start(LONG_SESSIONS)
  const producer = fillQueue(server)
  const workers = lineUp(server, 4, 2)
  workers[0]?.look({ terms: termsOf({ count: 2 }), waits: true })
  producer.write(...namesUpTo(3).map((name) => put(name)))
  expect(eventsOf(workers)).toEqual([1, 1, 0, 0])
  for (const worker of workers.slice(0, 2)) worker.claim({ count: 2 })
  for (let wave = 0; wave < 5; wave++) server.advance(200)
  expect(eventsOf(workers)).toEqual([1, 1, 0, 0])
})

test('a job that frozen workers leave free wakes all within a second', async () => {
  const server = await VirtualServer.start(LONG_SESSIONS)
  const producer = fillQueue(server)
  const workers = lineUp(server, 150)
  producer.write(put(nameOf(0)))
  const counts = [0, 200, 200, 200, 200].map((delayMs) => {
    server.advance(delayMs)
    return eventsOf(workers).filter(Boolean).length
  })
  expect(counts).toEqual([1, 5, 21, 85, 150])
})

test('a woken worker that loses its connection passes its job on at once', async () => {
  const server = await VirtualServer.start(LONG_SESSIONS)
  const producer = fillQueue(server)
  const workers = lineUp(server, 3)
  producer.write(put(nameOf(0)))
  workers[0]?.connection.cut()
  server.settle()
  expect(eventsOf(workers)).toEqual([1, 1, 0])
})

test('a waiting worker writes nothing, and is one watch until it is woken or leaves in any way', async () => {
  const server = await VirtualServer.start(LONG_SESSIONS)
  const producer = fillQueue(server)
  const workers = lineUp(server, 5)
  const lastZxid = (): string | undefined => /Zxid: (\w+)/.exec(server.ask('srvr'))?.[1]
  const before = lastZxid()
  for (const worker of workers) worker.look({ waits: true })
  producer.look()
  expect([server.metric('watch_count'), lastZxid()]).toEqual([5, before ?? 'a zxid'])
  const removal = request(Op.removeWatches, (out) => {
    out.writeString(waitQueuePathOf(ENTRIES, false))
    out.writeInt(WatcherType.any)
  })
  expect(workers[0]?.call(removal).err).toBe(ErrorCode.OK)
  workers[1]?.connection.cut()
  workers[2]?.call(bareRequest(1, Op.closeSession))
  expect(server.metric('watch_count')).toBe(2)
  producer.write(put(nameOf(0)))
  expect([eventsOf(workers), server.metric('watch_count')]).toEqual([[0, 0, 0, 1, 0], 1])
})

test.each(['a pause', 'a maximum', 'a rate', 'a delay'])('a worker sleeps through %s, and is woken at its end', async (cause) => {
  const server = await VirtualServer.start(LONG_SESSIONS)
  const name = cause === 'a delay' ? `retry-0-${server.time.nowMs() + 5_000}-${nameOf(1)}` : nameOf(1)
  const client = fillQueue(server, [nameOf(0), name])
  const limits = cause === 'a rate' ? { rate: { count: 1, windowMs: 5_000 } } : { runningMax: cause === 'a maximum' ? 1 : 9 }
  client.write(create('/q/_tskeeper_limits', JSON.stringify(limits)), create('/q/_tskeeper_admissions'))
  client.claim()
  if (cause === 'a pause') client.write(create('/q/_tskeeper_paused'))
  const workers = lineUp(server, 2)
  server.advance(4_999)
  expect(eventsOf(workers)).toEqual([0, 0])
  if (cause === 'a pause') client.write(remove('/q/_tskeeper_paused'))
  else if (cause === 'a maximum') client.write(remove(`${CLAIMS}/${nameOf(0)}`), remove(`${ENTRIES}/${nameOf(0)}`))
  else server.advance(1)
  expect([eventsOf(workers), client.claim({ nowMs: server.time.nowMs() })]).toEqual([[1, 0], [name]])
})

const TIMED_CAUSES = ['a timed pause', 'a rate', 'a delay']

test.each(TIMED_CAUSES.flatMap((cause) => [0, 1, 2, 3, 50].map((lagMs) => [cause, lagMs] as const)))(
  'a worker that looks 2 ms before the end of %s is woken, if the line is next checked %i ms later',
  async (cause, lagMs) => {
    const server = await VirtualServer.start(LONG_SESSIONS)
    const name = cause === 'a delay' ? `retry-0-${server.time.nowMs() + 5_000}-${nameOf(1)}` : nameOf(1)
    const client = fillQueue(server, [nameOf(0), name])
    const limits = cause === 'a rate' ? { rate: { count: 1, windowMs: 5_000 } } : { runningMax: 9 }
    client.write(create('/q/_tskeeper_limits', JSON.stringify(limits)), create('/q/_tskeeper_admissions'))
    client.claim()
    if (cause === 'a timed pause') client.write(create('/q/_tskeeper_paused_for', '5000'))
    server.advance(4_998)
    // Virtual time stands still within a turn, but real time does not.
    const line = WorkerWaitQueue.prototype as unknown as { check(leastCount: number): void }
    using _ = vi.spyOn(line, 'check').mockImplementationOnce(function (this: typeof line, leastCount) {
      server.time.advance(lagMs)
      this.check(leastCount)
    })
    const workers = lineUp(server, 1)
    server.advance(2)
    expect(eventsOf(workers)).toEqual([1])
  },
)
