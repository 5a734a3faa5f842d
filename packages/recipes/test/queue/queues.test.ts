import { CREATOR_ALL_ACL, decodeText, OPEN_ACL, Perm, type ZooKeeper } from '@tskeeper/client'
import { hooksOf } from '@tskeeper/client/internal/recipe-hooks'
import { compareJobs, entryPrefix, parseJobName } from '@tskeeper/protocol/layouts'
import * as fc from 'fast-check'
import { expect, vi } from 'vitest'
import { DelayQueue, FifoQueue, PriorityQueue, type TakenEntry, type TakeSide } from '../../src/index.ts'
import { byRoute, idleTake, test } from '../support/queue-routes.ts'
import { Opcode, until, World } from '../support/test-world.ts'

const PATH = '/queues/one'

function textOf(entry: TakenEntry | null | undefined): string | null {
  return entry === null || entry === undefined ? null : decodeText(entry.data)
}

async function drain(queue: TakeSide): Promise<string[]> {
  const texts: string[] = []
  for (let entry = await queue.poll(); entry !== null; entry = await queue.poll()) {
    texts.push(decodeText(entry.data))
    await entry.acknowledge()
  }
  return texts
}

async function names(zk: ZooKeeper, folder: string): Promise<string[]> {
  return (await zk.exists(`${PATH}/${folder}`)) === null ? [] : zk.children(`${PATH}/${folder}`)
}

test('entries come out in the order in which they went in, and stay until they are acknowledged', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const queue = new FifoQueue(zk, PATH)
  for (const text of ['a', 'b', 'c']) await queue.put(text)
  const first = await queue.take()
  expect([textOf(first), await queue.size()]).toEqual(['a', 3])
  const second = await queue.take()
  expect(textOf(second)).toBe('b')
  await first.release()
  await second.acknowledge()
  expect(await drain(queue)).toEqual(['a', 'c'])
  expect([await queue.size(), await names(zk, 'taken')]).toEqual([0, []])
})

test('waiting consumers get new entries in the order in which they called take', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const other = await world.client()
  const queue = new FifoQueue(zk, PATH)
  const far = new FifoQueue(other, PATH)
  const order: string[] = []
  const waiting: Promise<TakenEntry>[] = []
  for (const [index, client] of [zk, other, zk].entries()) {
    const { taking } = await idleTake(client, client === zk ? queue : far)
    waiting.push(taking)
    void taking.then((entry) => order.push(`${index}${decodeText(entry.data)}`))
  }
  for (const [index, text] of ['x', 'y', 'z'].entries()) {
    await queue.put(text)
    await until(() => order.length === index + 1)
  }
  expect(order).toEqual(['0x', '1y', '2z'])
  for (const entry of waiting) await (await entry).acknowledge()
  await until(async () => (await names(zk, 'waiting')).length === 0)
})

test('if a consumer loses its session, another gets its entry and the first cannot acknowledge it', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const other = await world.client({ renewSession: true })
  const queue = new FifoQueue(zk, PATH)
  await queue.put('work')
  const late = await new FifoQueue(other, PATH).take()
  expect(await queue.poll()).toBeNull()
  const waiting = queue.take()
  await world.expire(other)
  const taken = await waiting
  expect(late.signal.aborted).toBe(true)
  expect(taken.fencingToken).toBeGreaterThan(late.fencingToken)
  await expect(late.acknowledge()).rejects.toMatchObject({ code: 'SESSION_EXPIRED' })
  await late.release()
  expect(await names(zk, 'taken')).toHaveLength(1)
  await taken.acknowledge()
  expect(await queue.size()).toBe(0)
})

test('a put whose reply is lost adds the entry once and returns its path', async () => {
  await using world = await World.start()
  const zk = await world.proxied()
  const queue = new FifoQueue(zk, PATH)
  await queue.put('first')
  const lost = world.proxy.loseReplyTo(Opcode.multi)
  const path = await queue.put('second')
  await lost
  expect((await names(zk, 'entries')).map((name) => `${PATH}/entries/${name}`)).toContain(path)
  expect(await drain(queue)).toEqual(['first', 'second'])
})

test('an entry that is consumed before its producer can look for it is not added again', async () => {
  await using world = await World.start()
  const zk = await world.proxied()
  const other = await world.client()
  const queue = new FifoQueue(zk, PATH)
  await queue.put('first')
  const lost = world.proxy.loseReplyTo(Opcode.multi)
  const putting = queue.put('second')
  await lost
  world.proxy.block()
  expect(await drain(new FifoQueue(other, PATH))).toEqual(['first', 'second'])
  world.proxy.unblock()
  expect(await putting).toBeNull()
  expect(await queue.size()).toBe(0)
  await queue.put('third')
  expect(await drain(queue)).toEqual(['third'])
})

test('with retryWrites, put returns the path of an entry that was consumed while its reply was lost', async () => {
  // The settings select our server, because Apache's cannot repeat a reply.
  await using world = await World.start({})
  const zk = await world.proxied({ retryWrites: true })
  const other = await world.client()
  const queue = new FifoQueue(zk, PATH)
  await queue.put('first')
  const lost = world.proxy.loseReplyTo(Opcode.multi)
  const putting = queue.put('second')
  await lost
  world.proxy.block()
  expect(await drain(new FifoQueue(other, PATH))).toEqual(['first', 'second'])
  world.proxy.unblock()
  expect(await putting).toMatch(/^\/queues\/one\/entries\/_c_/)
  await Promise.all([world.proxy.loseRequest(Opcode.multi), queue.put('third')])
  const [, entry] = await Promise.all([world.proxy.loseReplyTo(Opcode.multi), queue.take()])
  await Promise.all([world.proxy.loseReplyTo(Opcode.multi), entry.acknowledge()])
  expect([decodeText(entry.data), entry.attempt, await queue.size()]).toEqual(['third', 1, 0])
})

test('an entry whose request was lost is put on the next connection, and in the next session', async () => {
  await using world = await World.start()
  const zk = await world.proxied({ renewSession: true })
  const queue = new FifoQueue(zk, PATH)
  await queue.put('first')
  const lost = world.proxy.loseRequest(Opcode.multi)
  await queue.put('second')
  await lost
  await world.expire(zk)
  await queue.put('third')
  expect(await drain(queue)).toEqual(['first', 'second', 'third'])
})

test('an entry is found in the next session when the answer was lost with the session', async () => {
  await using world = await World.start()
  const zk = await world.proxied({ renewSession: true })
  const other = await world.client()
  const queue = new FifoQueue(zk, PATH)
  await queue.put('first')
  const lost = world.proxy.loseReplyTo(Opcode.multi)
  const putting = queue.put('second')
  await lost
  world.proxy.block()
  await world.expireUnreachable(zk)
  world.proxy.unblock()
  expect(await putting).toMatch(/^\/queues\/one\/entries\/_c_/)
  expect(await drain(new FifoQueue(other, PATH))).toEqual(['first', 'second'])
})

test.each([true, false])(
  'put reports an unknown outcome if the reply is lost with the session and the entry is missing (renewSession %s)',
  async (renewSession) => {
    await using world = await World.start()
    const zk = await world.proxied({ renewSession })
    const other = await world.client()
    const queue = new FifoQueue(zk, PATH)
    await queue.put('first')
    const lost = world.proxy.loseReplyTo(Opcode.multi)
    const putting = queue.put('second')
    const outcome = expect(putting).rejects.toMatchObject({ code: 'SESSION_EXPIRED', mayHaveBeenApplied: true })
    await lost
    world.proxy.block()
    expect(await drain(new FifoQueue(other, PATH))).toEqual(['first', 'second'])
    await world.expireUnreachable(zk)
    world.proxy.unblock()
    await outcome
    expect(await names(other, 'entries')).toEqual([])
    if (renewSession) await queue.put('third')
    expect(await drain(new FifoQueue(other, PATH))).toEqual(renewSession ? ['third'] : [])
  },
)

test('concurrent puts of one client are batched and added once, in call order, while connections are cut', async () => {
  await using world = await World.start()
  const zk = await world.proxied()
  const texts = Array.from({ length: 200 }, (_, index) => String(index))
  const lost = [
    world.proxy.loseReplyTo(Opcode.multi),
    world.proxy.loseReplyTo(Opcode.multi),
    world.proxy.loseRequest(Opcode.multi),
  ]
  const paths = await Promise.all(texts.map((text) => new FifoQueue(zk, PATH).put(text)))
  await Promise.all(lost)
  expect(new Set(paths).size).toBe(texts.length)
  const stats = await Promise.all(paths.map((path) => zk.exists(path ?? '')))
  expect(new Set(stats.map((stat) => stat?.czxid)).size).toBeLessThan(10)
  expect(await drain(new FifoQueue(zk, PATH))).toEqual(texts)
  expect(await names(zk, 'receipts')).toHaveLength(1)
})

test('large entries are not batched', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const queue = new FifoQueue(zk, PATH)
  const data = new Uint8Array(300_000)
  const paths = await Promise.all(Array.from({ length: 8 }, () => queue.put(data)))
  const stats = await Promise.all(paths.map((path) => zk.exists(path ?? '')))
  expect(new Set(stats.map((stat) => stat?.czxid)).size).toBe(8)
})

test('a put with a refused ACL does not fail puts with another ACL', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const queue = new FifoQueue(zk, PATH)
  // The client is not authenticated, so CREATOR_ALL_ACL is invalid.
  const nobody = new FifoQueue(zk, PATH, { acl: CREATOR_ALL_ACL })
  const outcomes = await Promise.allSettled([queue.put('a'), nobody.put('b'), queue.put('c')])
  expect(outcomes.map(({ status }) => status)).toEqual(['fulfilled', 'rejected', 'fulfilled'])
  expect(await drain(queue)).toEqual(['a', 'c'])
})

test('a deleted receipt is recreated, and receipts disappear with their client', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const other = await world.client()
  const queue = new FifoQueue(zk, PATH)
  await queue.put('first')
  for (const name of await names(other, 'receipts')) await other.delete(`${PATH}/receipts/${name}`)
  await queue.put('second')
  for (const name of await names(other, 'receipts')) await other.set(`${PATH}/receipts/${name}`, 'scribbled')
  await queue.put('third')
  expect(await drain(queue)).toEqual(['first', 'second', 'third'])
  await zk.close()
  await until(async () => (await names(other, 'receipts')).length === 0)
})

test('a client that puts into many queues keeps few receipts', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const paths = Array.from({ length: 80 }, (_, index) => `/queues/${index}`)
  for (const path of paths) await new FifoQueue(zk, path).put('work')
  const receipts = async (): Promise<number> =>
    (await Promise.all(paths.map(async (path) => zk.children(`${path}/receipts`)))).flat().length
  await until(async () => (await receipts()) === 64)
  // The first queue has lost its receipt and gets another.
  await new FifoQueue(zk, '/queues/0').put('more')
  expect(await drain(new FifoQueue(zk, '/queues/0'))).toEqual(['work', 'more'])
})

test('claims and acknowledgements recover from lost replies', async () => {
  await using world = await World.start()
  const zk = await world.proxied()
  const queue = new FifoQueue(zk, PATH)
  await queue.put('first')
  await (await queue.take()).acknowledge()
  await queue.put('second')
  const lostClaim = world.proxy.loseReplyTo(Opcode.multi)
  const entry = await queue.take()
  await lostClaim
  const lostAcknowledgement = world.proxy.loseReplyTo(Opcode.multi)
  await entry.acknowledge()
  await lostAcknowledgement
  expect([await queue.size(), await names(zk, 'taken')]).toEqual([0, []])
})

test('with many consumers and cut connections, every entry is processed, and by one consumer at a time', async () => {
  await using world = await World.start()
  const producer = await world.proxied()
  const texts = Array.from({ length: 60 }, (_, index) => String(index))
  const queue = new FifoQueue(producer, PATH)
  const acknowledged: string[] = []
  const underWay = new Set<string>()
  const stop = new AbortController()
  const consume = async (zk: ZooKeeper): Promise<void> => {
    const side = new FifoQueue(zk, PATH)
    while (acknowledged.length < texts.length) {
      const entry = await side.take({ signal: stop.signal })
      const text = decodeText(entry.data)
      expect(underWay.has(text)).toBe(false)
      underWay.add(text)
      if (acknowledged.length % 15 === 7) world.proxy.cut()
      underWay.delete(text)
      await entry.acknowledge()
      acknowledged.push(text)
    }
    stop.abort()
  }
  const consumers = await Promise.all(Array.from({ length: 5 }, () => world.proxied()))
  const consuming = consumers.map((zk) => consume(zk).catch((error: unknown) => expect(error).toMatchObject({ code: 'ABORTED' })))
  for (const text of texts) await queue.put(text)
  await Promise.all(consuming)
  expect(acknowledged.toSorted()).toEqual(texts.toSorted())
  const observer = await world.client()
  expect(await names(observer, 'entries')).toEqual([])
  await until(async () => (await names(observer, 'waiting')).length === 0)
})

test('every entry is acknowledged in the end, although takers lose their sessions while they work', async () => {
  await using world = await World.start()
  const texts = Array.from({ length: 30 }, (_, index) => String(index))
  const queue = new FifoQueue(await world.client(), PATH)
  for (const text of texts) await queue.put(text)
  const acknowledged: string[] = []
  const tokens = new Map<string, bigint>()
  const consume = async (zk: ZooKeeper): Promise<void> => {
    const side = new FifoQueue(zk, PATH)
    for (let turn = 1; acknowledged.length < texts.length; turn += 1) {
      const entry = await side.poll()
      if (entry === null) continue
      const text = decodeText(entry.data)
      // A consumer that takes an entry again gets a larger token.
      expect(entry.fencingToken).toBeGreaterThan(tokens.get(text) ?? 0n)
      tokens.set(text, entry.fencingToken)
      const isLost = turn % 5 === 0
      if (isLost) await world.expire(zk)
      const outcome = await entry.acknowledge().then(
        () => 'done',
        (error: unknown) => error,
      )
      if (isLost) expect(outcome).toMatchObject({ code: 'SESSION_EXPIRED', mayHaveBeenApplied: false })
      else acknowledged.push(text)
      await entry.release()
    }
  }
  const consumers = await Promise.all(Array.from({ length: 3 }, () => world.client({ renewSession: true })))
  await Promise.all(consumers.map(consume))
  expect(acknowledged.toSorted()).toEqual(texts.toSorted())
  expect([await queue.size(), tokens.size]).toEqual([0, texts.length])
})

/** Aborts when the client's first read of the queue is in flight. Returns a function that counts its requests. */
function abortDuringFirstRead(zk: ZooKeeper, stop: AbortController): () => number {
  const hooks = hooksOf(zk)
  const children = zk.children.bind(zk)
  const readQueue = hooks.readQueue.bind(hooks)
  let count = 0
  // The fallback lists the entries and the claims.
  const note = (): void => void (++count === byRoute({ leader: 1, fallback: 2 }) && queueMicrotask(() => stop.abort()))
  vi.spyOn(zk, 'children').mockImplementation((path) => {
    note()
    return children(path)
  })
  vi.spyOn(hooks, 'readQueue').mockImplementation((...given) => {
    if (byRoute({ leader: true, fallback: false })) note()
    return readQueue(...given)
  })
  return () => count
}

test('cancelling while the queue is being read rejects once, without an unhandled rejection', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const queue = new FifoQueue(zk, PATH)
  const stop = new AbortController()
  const unhandled: unknown[] = []
  const note = (error: unknown): void => void unhandled.push(error)
  process.on('unhandledRejection', note)
  try {
    const readCount = abortDuringFirstRead(zk, stop)
    await expect(queue.take({ signal: stop.signal })).rejects.toMatchObject({ code: 'ABORTED' })
    // Rejections are reported before the event loop goes on.
    await new Promise((resolve) => setImmediate(resolve))
    expect(readCount()).toBe(byRoute({ leader: 1, fallback: 2 }))
    expect(unhandled).toEqual([])
  } finally {
    process.off('unhandledRejection', note)
  }
})

test('a cancelled take leaves no node in the wait queue', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const queue = new FifoQueue(zk, PATH)
  await expect(queue.take({ deadlineMs: 20 })).rejects.toMatchObject({ code: 'TIMEOUT' })
  await until(async () => (await names(zk, 'waiting')).length === 0)
  await queue.put('later')
  expect(await drain(queue)).toEqual(['later'])
})

test('a priority queue delivers by priority, and in insertion order within a priority', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const queue = new PriorityQueue(zk, PATH)
  for (const [text, priority] of [
    ['low', 9],
    ['high', 1],
    ['middle', 5],
    ['high too', 1],
  ] as const) {
    await queue.put(text, { priority })
  }
  expect(await drain(queue)).toEqual(['high', 'high too', 'middle', 'low'])
  expect(() => queue.put('x', { priority: -1 })).toThrow(/whole number from 0/)
})

test('a delayed entry is not taken early, and wakes a waiting consumer when it is due', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const queue = new DelayQueue(zk, PATH)
  const dueMs = zk.runtime.clock.nowMs() + 80
  await queue.putAt('later', { dueMs })
  await queue.put('never mind', { delayMs: 60_000_000 })
  const waiting = queue.take()
  const polled = await queue.poll()
  // On a slow machine the entry may already be due. Only then may `poll` return it.
  if (polled !== null) expect(zk.runtime.clock.nowMs()).toBeGreaterThanOrEqual(dueMs)
  await polled?.release()
  const entry = await waiting
  expect(textOf(entry)).toBe('later')
  expect(zk.runtime.clock.nowMs()).toBeGreaterThanOrEqual(dueMs)
  await entry.acknowledge()
  await queue.put('now', { delayMs: 0 })
  expect(textOf(await queue.take())).toBe('now')
})

test('names of entries sort by rank and then by number, across the wrap of the number', () => {
  const name = (rank: number, suffix: string): string => `_c_x-${entryPrefix(rank)}${suffix}`
  const sorted = [name(1, '2147483647'), name(1, '-2147483648'), name(2, '0000000000'), name(1_700_000_000_000, '0000000007')]
  const parsed = sorted.toReversed().flatMap((text) => parseJobName(text) ?? [])
  expect(parsed.sort(compareJobs).map((entry) => entry.name)).toEqual(sorted)
  expect(parseJobName('entry-1-0000000001')).toBeNull()
})

test('every rank is read back from a name', async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 0, max: 10 ** 15 - 1 }), fc.nat({ max: 2_147_483_647 }), (rank, sequence) => {
      const parsed = parseJobName(`_c_u-${entryPrefix(rank)}${String(sequence).padStart(10, '0')}`)
      expect(parsed).toMatchObject({ rank, sequence })
    }),
  )
})

test('after a put with an unknown outcome, a put whose request is lost still adds its entry', async () => {
  await using world = await World.start()
  const zk = await world.proxied()
  const other = await world.client()
  const queue = new FifoQueue(zk, PATH)
  await queue.put('first')
  const receipt = `${PATH}/receipts/${(await names(other, 'receipts'))[0]}`
  const lost = world.proxy.loseReplyTo(Opcode.multi)
  const unknown = expect(queue.put('second')).rejects.toMatchObject({ code: 'NO_AUTH', mayHaveBeenApplied: true })
  await lost
  world.proxy.block()
  await other.setAcl(receipt, [{ scheme: 'world', id: 'anyone', perms: Perm.read | Perm.admin }])
  world.proxy.unblock()
  await unknown
  await other.setAcl(receipt, OPEN_ACL).catch((error) => expect(error.code).toBe('NO_NODE'))
  void world.proxy.loseRequest(Opcode.multi)
  await queue.put('third')
  expect(await drain(queue)).toEqual(['first', 'second', 'third'])
})

test('put stores the bytes of the call, also if the program or its codec reuses the buffer', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const buffer = Buffer.alloc(1)
  const encode = (text: string) => buffer.fill(text)
  const plain = new FifoQueue(zk, PATH)
  const coded = new FifoQueue(zk, PATH, { codec: { encode, decode: decodeText } })
  await Promise.all([plain.put(encode('a')), coded.put('b'), coded.put('c'), plain.put(encode('d'))])
  expect(await drain(plain)).toEqual(['a', 'b', 'c', 'd'])
})

test('an aborted signal ends only the wait for the release of an entry', async () => {
  await using world = await World.start()
  const queue = new FifoQueue(await world.client(), PATH)
  await queue.put('job')
  await expect((await queue.take()).release({ signal: AbortSignal.abort() })).rejects.toMatchObject({ code: 'ABORTED' })
  expect((await queue.take()).attempt).toBe(2)
})

test('consumers that may not join the wait queue still share a backlog', async () => {
  await using world = await World.start()
  const zk = await world.client()
  for (const job of 'abc') await new FifoQueue(zk, PATH).put(job)
  await zk.create(`${PATH}/waiting`, '', { acl: [{ scheme: 'world', id: 'anyone', perms: Perm.read }] })
  const entries = await Promise.all([1, 2, 3].map(() => new FifoQueue(zk, PATH).take()))
  expect(new Set(entries.map(textOf))).toEqual(new Set('abc'))
})

test('cancel finds a renamed job, leaves a claimed one, and frees the key', async () => {
  await using world = await World.start()
  const queue = new FifoQueue(await world.client(), PATH)
  const key = { deduplicationKey: 'k' }
  const path = await queue.put('first', key)
  const entry = await queue.take()
  expect([await queue.cancel(path), await queue.cancel(key), entry.signal.aborted]).toEqual([false, false, false])
  await entry.retry({ delayMs: 60_000 })
  expect([await queue.cancel(path), await queue.cancel(path), await queue.cancel(null)]).toEqual([true, false, false])
  await queue.put('second', key)
  await (await queue.take()).fail()
  await queue.put('third', key)
  await (await queue.failed.take()).requeue()
  expect([await queue.size(), await queue.cancel(key), await queue.size()]).toEqual([2, true, 0])
  await expect(queue.cancel('k')).rejects.toThrow("cancel needs a job's id, or the path that put has returned")
})

test('a delayed put and its cancel survive lost replies', async () => {
  await using world = await World.start()
  const queue = new FifoQueue(await world.proxied(), PATH)
  await queue.put('first')
  await queue.take()
  const [, path] = await Promise.all([world.proxy.loseReplyTo(Opcode.multi), queue.put('later', { delayMs: 3_600_000 })])
  expect(await queue.jobCounts()).toMatchObject({ waiting: 0, delayed: 1 })
  const [, isCancelled] = await Promise.all([world.proxy.loseReplyTo(Opcode.multi), queue.cancel(path)])
  expect([isCancelled, await queue.size()]).toEqual([true, 1])
})

test('concurrent cancels share their lists, and none overtakes an earlier put with its key', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const queue = new FifoQueue(zk, PATH)
  const keys = Array.from({ length: 30 }, (_, index) => ({ deduplicationKey: `${index}` }))
  const lists = vi.spyOn(zk, 'children')
  const puts = keys.map((key) => queue.put('job', key))
  expect(await Promise.all(keys.map((key) => queue.cancel(key)))).toEqual(keys.map(() => true))
  await Promise.all(puts)
  lists.mockClear()
  expect(await Promise.all(keys.map(() => queue.size()))).toEqual(keys.map(() => 0))
  expect(lists).toHaveBeenCalledTimes(byRoute({ leader: 0, fallback: 2 }))
})

test('a take that is cancelled during a shared read leaves the head of the queue to the next one', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const queue = new FifoQueue(zk, PATH)
  for (const job of ['first', 'second']) await queue.put(job)
  const stop = new AbortController()
  abortDuringFirstRead(zk, stop)
  const cancelled = queue.take({ signal: stop.signal })
  const taken = queue.take()
  await expect(cancelled).rejects.toMatchObject({ code: 'ABORTED' })
  expect(textOf(await taken)).toBe('first')
})

test('simultaneous polls of one queue object keep their order while the first creates the directory of claims', async () => {
  await using world = await World.start()
  const zk = await world.client()
  for (let round = 0; round < 20; round++) {
    const queue = new FifoQueue(zk, `${PATH}-${round}`)
    for (const job of 'abc') await queue.put(job)
    const entries = await Promise.all([1, 2, 3, 4].map(() => queue.poll()))
    expect(entries.map((entry) => entry && decodeText(entry.data))).toEqual(['a', 'b', 'c', null])
  }
})
