import { CREATOR_ALL_ACL, decodeText, Perm, type ZooKeeper } from '@tskeeper/client'
import { hooksOf } from '@tskeeper/client/internal/recipe-hooks'
import { expect, vi } from 'vitest'
import { DelayQueue, FifoQueue, PriorityQueue } from '../../src/index.ts'
import { fallbackTest, leaderTest, test } from '../support/queue-routes.ts'
import { Opcode, World } from '../support/test-world.ts'

const PATH = '/jobs'
const KEY = { deduplicationKey: 'order/7' }

test('a key is taken while its entry waits, runs or is retried, and free when the entry is gone', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const queue = new FifoQueue(zk, PATH)
  const path = await queue.put('first', KEY)
  expect(await queue.put('while waiting', KEY)).toBe(path)
  const entry = await queue.take()
  expect([await queue.put('while running', KEY), decodeText(entry.data)]).toEqual([path, 'first'])
  await entry.retry({ delayMs: 0 })
  await new PriorityQueue(zk, PATH).put('with a priority', { ...KEY, priority: 1 })
  await new DelayQueue(zk, PATH).put('with a delay', { ...KEY, delayMs: 1 })
  expect(await queue.size()).toBe(1)
  await (await queue.take()).fail()
  await queue.put('after a failure', KEY)
  // Other libraries acknowledge an entry by deleting it.
  await zk.delete((await queue.put('again', KEY)) ?? '')
  await queue.put('after the end', KEY)
  expect([await queue.size(), decodeText((await queue.take()).data)]).toEqual([1, 'after the end'])
})

test('concurrent producers add one entry for each key, and all get its path', async () => {
  await using world = await World.start()
  const queues = await Promise.all([1, 2, 3, 4].map(async () => new FifoQueue(await world.client(), PATH)))
  const keys = 'abcabcdefd'.split('')
  const putAll = (queue: FifoQueue) => Promise.all(keys.map((deduplicationKey) => queue.put('job', { deduplicationKey })))
  const [first, ...others] = await Promise.all(queues.map(putAll))
  expect([await queues[0]?.size(), new Set(first).size, others]).toEqual([6, 6, [first, first, first]])
})

test.each(['reply', 'request'])('a lost %s adds one entry, also if a rival puts the same key meanwhile', async (lost) => {
  await using world = await World.start()
  const queue = new FifoQueue(await world.proxied(), PATH)
  const rival = new FifoQueue(await world.client(), PATH)
  await queue.put('without a key')
  const loss = lost === 'reply' ? world.proxy.loseReplyTo(Opcode.multi) : world.proxy.loseRequest(Opcode.multi)
  const [mine, theirs] = await Promise.all([queue.put('job', KEY), loss.then(() => rival.put('job', KEY))])
  expect([mine, await queue.size()]).toEqual([theirs, 2])
})

fallbackTest.each(['sync', 'exists', 'getChildren'] as const)(
  'a key that a rival puts after the listing is noticed, also if the connection is cut at %s',
  async (request) => {
    await using world = await World.start()
    // The client repeats the requests that failed together in reverse order.
    const delaysMs = [200, 100]
    const zk = await world.proxied({ retry: { repeatsAmbiguousWrites: false, nextDelayMs: () => delaysMs.shift() ?? 0 } })
    const queue = new FifoQueue(zk, PATH)
    const rival = new FifoQueue(await world.client(), PATH)
    await queue.put('without a key')
    const children = zk.children.bind(zk)
    let theirs: string | null = null
    vi.spyOn(zk, 'children').mockImplementation(async (path, options) => {
      const names = await children(path, options)
      theirs ??= await rival.put('theirs', KEY)
      return names
    })
    const [mine] = await Promise.all([queue.put('mine', KEY), world.proxy.loseRequest(Opcode[request])])
    expect([mine, await rival.size()]).toEqual([theirs, 2])
  },
)

leaderTest('a duplicate whose job ends before its path is looked up is put again', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const rival = new FifoQueue(await world.client(), PATH)
  const queue = new FifoQueue(zk, PATH)
  const hooks = hooksOf(zk)
  const readQueue = hooks.readQueue.bind(hooks)
  await queue.put('old', KEY)
  const reads = vi.spyOn(hooks, 'readQueue').mockImplementationOnce(async (...given) => {
    await (await rival.take()).acknowledge()
    return await readQueue(...given)
  })
  const path = await queue.put('new', KEY)
  const entry = await rival.take()
  expect([reads.mock.calls[0]?.[1].kind, entry.path, decodeText(entry.data)]).toEqual(['find', path, 'new'])
})

leaderTest('a duplicate gets its path although the connection is cut at the lookup', async () => {
  await using world = await World.start()
  const queue = new FifoQueue(await world.proxied(), PATH)
  const path = await queue.put('old', KEY)
  const [again] = await Promise.all([queue.put('new', KEY), world.proxy.loseRequest(Opcode.exists)])
  expect([again, await queue.size()]).toEqual([path, 1])
})

test("a put that a handler leaves behind is not dropped for its own job's key", async () => {
  await using world = await World.start()
  const queue = new FifoQueue(await world.client(), PATH)
  await queue.put('first', KEY)
  const stop = new AbortController()
  const paths = await new Promise<(string | null)[]>((resolve) => {
    const handler = (_job: unknown, { path }: { path: string }): void => {
      void queue.put('next', KEY).then((next) => resolve([path, next]))
      stop.abort()
    }
    void queue.process(handler, { signal: stop.signal })
  })
  expect([new Set(paths).size, await queue.size()]).toEqual([2, 1])
})

test.each([false, true])('a batch with and without keys keeps its order and its paths; lost reply: %s', async (isLost) => {
  await using world = await World.start()
  const zk = await world.proxied()
  const queue = new FifoQueue(zk, PATH)
  await queue.put('old', { deduplicationKey: 'a' })
  const put = (key: string, index: number) => queue.put(String(index), key === '-' ? {} : { deduplicationKey: key })
  // The first call leaves alone, and needs no transaction.
  const [paths] = await Promise.all([Promise.all('a-b-ab-c'.split('').map(put)), isLost && world.proxy.loseReplyTo(Opcode.multi)])
  const texts = await Promise.all(paths.map(async (path) => decodeText((await zk.get(path ?? '')).data)))
  expect(texts.join(' ')).toBe('old 1 2 3 old 2 6 7')
  const entries = await Promise.all(paths.map(() => queue.poll()))
  expect(entries.map((entry) => entry && decodeText(entry.data))).toEqual(['old', '1', '2', '3', '6', '7', null, null])
})

test('a refused key or ACL does not fail the other entries of its batch', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const queue = new FifoQueue(zk, PATH)
  const invalid = new FifoQueue(zk, PATH, { acl: CREATOR_ALL_ACL })
  await queue.put('job')
  await zk.setAcl(`${PATH}/receipts`, [{ scheme: 'world', id: 'anyone', perms: Perm.all & ~Perm.write }])
  const puts = [queue.put('a'), queue.put('b'), queue.put('c', KEY), queue.put('d'), invalid.put('e'), queue.put('f')]
  const outcomes = (await Promise.allSettled(puts)).map((put) => (put.status === 'rejected' ? put.reason.code : 'OK'))
  expect([outcomes.join(' '), await queue.size()]).toEqual(['OK OK NO_AUTH OK INVALID_ACL OK', 5])
})

test('odd keys are distinct, and do not disturb the order, retries or failures', async () => {
  await using world = await World.start()
  const queue = new FifoQueue(await world.client(), PATH)
  const keys = ['/', '%002f', '..', '\0', '\ud800', '\ud801', 'a', 'a=', 'key=a=', 'entry-001-0000000001', '😀'.repeat(100)]
  for (const key of [...keys, ...keys]) await queue.put(JSON.stringify(key), { deduplicationKey: key })
  for (const key of keys) {
    await (await queue.take()).retry({ delayMs: 0 })
    await (await queue.take()).fail({ reason: JSON.stringify(key) })
  }
  const failures = (await queue.failures()).map(({ data, reason }) => [decodeText(data), reason])
  expect([failures, await queue.size()]).toEqual([keys.map((key) => [JSON.stringify(key), JSON.stringify(key)]), 0])
})

test('racing producers that may not delete leave only their receipts', async () => {
  await using world = await World.start()
  const acl = [{ perms: Perm.create | Perm.read | Perm.write, scheme: 'world', id: 'anyone' }]
  const producers = await Promise.all([1, 2, 3].map(() => world.client()))
  const produce = async (zk: ZooKeeper, producer: number): Promise<void> => {
    for (let job = 0; job < 20; job++)
      await new FifoQueue(zk, PATH, { acl }).put('job', { deduplicationKey: `${producer}-${job}` })
  }
  await Promise.all(producers.map(produce))
  const zk = await world.client()
  expect([(await zk.children(`${PATH}/entries`)).length, (await zk.children(`${PATH}/receipts`)).length]).toEqual([60, 3])
})
