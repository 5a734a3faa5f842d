import { type LogFields, silentLogger, type ZooKeeper } from '@tskeeper/client'
import { expect, test } from 'vitest'
import { LeaderLatch, LeaderObserver, LeaderSelector, type Lease } from '../../src/index.ts'
import { latch as makeLatch, until, World } from '../support/test-world.ts'

const PATH = '/election'

async function count(zk: ZooKeeper): Promise<number> {
  return (await zk.exists(PATH)) === null ? 0 : (await zk.children(PATH)).length
}

async function candidates(world: World, size: number): Promise<{ zk: ZooKeeper; latch: LeaderLatch }[]> {
  const made: { zk: ZooKeeper; latch: LeaderLatch }[] = []
  for (let index = 0; index < size; index += 1) {
    const zk = await world.client({ renewSession: true })
    made.push({ zk, latch: new LeaderLatch(zk, PATH, { id: `host-${index}` }) })
    await until(async () => (await count(zk)) === index + 1)
  }
  return made
}

test('the candidate that came first leads; when it is closed, the next one does', async () => {
  await using world = await World.start()
  const [first, second] = await candidates(world, 2)
  const term = await first?.latch.whenLeading()
  expect(second?.latch.state.type).toBe('waiting')
  await first?.latch.close()
  expect(term?.signal.aborted).toBe(true)
  expect(first?.latch.state.type).toBe('ended')
  const next = await second?.latch.whenLeading()
  expect(next?.fencingToken).toBeGreaterThan(term?.fencingToken ?? 0n)
  await second?.latch.close()
  await expect(second?.latch.whenLeading()).rejects.toMatchObject({ code: 'CLOSED' })
})

test('exactly one of ten candidates leads, however often the leader loses its session', async () => {
  await using world = await World.start()
  const all = await candidates(world, 10)
  const tokens: bigint[] = []
  const leaders = (): { zk: ZooKeeper; latch: LeaderLatch }[] => all.filter(({ latch }) => latch.leadership !== null)
  for (let death = 0; death < 100; death += 1) {
    await until(() => leaders().length > 0)
    expect(leaders()).toHaveLength(1)
    const [leader] = leaders()
    tokens.push(leader?.latch.leadership?.fencingToken ?? 0n)
    if (leader !== undefined) await world.expire(leader.zk)
    await until(() => leader?.latch.leadership?.fencingToken !== tokens.at(-1))
  }
  expect(tokens.every((token, index) => index === 0 || token > (tokens[index - 1] ?? 0n))).toBe(true)
  await Promise.all(all.map(({ latch }) => latch.close()))
  const observer = await world.client()
  await until(async () => (await count(observer)) === 0)
})

test('a latch ends with the session of a client that does not renew it', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const latch = new LeaderLatch(zk, PATH)
  await latch.whenLeading()
  await world.expire(zk)
  await until(() => latch.state.type === 'ended')
  expect(latch.state).toMatchObject({ cause: { code: 'SESSION_EXPIRED' } })
  await expect(latch.whenLeading()).rejects.toMatchObject({ code: 'SESSION_EXPIRED' })
})

test('a latch reports its states in order', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const latch = new LeaderLatch(zk, PATH)
  const seen: string[] = []
  for await (const { type } of latch.states()) {
    seen.push(type)
    if (type === 'leading') void latch.close()
  }
  expect(seen[0]).toBe('waiting')
  expect(seen.at(-1)).toBe('ended')
  expect(seen).toContain('leading')
})

test('selectors take turns, and each term ends before the next begins', async () => {
  await using world = await World.start()
  const clients = await Promise.all([world.client(), world.client(), world.client()])
  const terms: number[] = []
  let leading = 0
  const run = (zk: ZooKeeper, index: number): Promise<void> =>
    new LeaderSelector(zk, PATH).run(
      async () => {
        leading += 1
        expect(leading).toBe(1)
        terms.push(index)
        await zk.sync()
        leading -= 1
      },
      { termsMax: 4 },
    )
  await Promise.all(clients.map(run))
  expect(terms.toSorted()).toEqual([0, 0, 0, 0, 1, 1, 1, 1, 2, 2, 2, 2])
  expect(await count(clients[0])).toBe(0)
})

test('a selector leads again after a lost term, and stops if lead throws for another reason', async () => {
  await using world = await World.start()
  const zk = await world.client({ renewSession: true })
  const terms: Lease[] = []
  const running = new LeaderSelector(zk, PATH).run(async (term) => {
    terms.push(term)
    if (terms.length === 2) throw new RangeError('no more')
    await world.expire(zk)
    await until(() => term.signal.aborted)
    term.signal.throwIfAborted()
  })
  await expect(running).rejects.toBeInstanceOf(RangeError)
  expect(terms).toHaveLength(2)
  await until(async () => (await count(zk)) === 0)
})

test('aborting a selector cancels its wait, but lets a running term finish', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const other = await world.client()
  const controller = new AbortController()
  const begun = makeLatch()
  const mayEnd = makeLatch()
  const leading = new LeaderSelector(zk, PATH).run(
    async () => {
      begun.open()
      await mayEnd.opened
    },
    { signal: controller.signal },
  )
  await begun.opened
  const waiting = new LeaderSelector(other, PATH).run(() => expect.unreachable(), { signal: controller.signal })
  await until(async () => (await count(zk)) === 2)
  controller.abort()
  await waiting
  mayEnd.open()
  await leading
  await until(async () => (await count(zk)) === 0)
})

test('an observer reports each leader, and null when there is none', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const observer = new LeaderObserver(zk, PATH)
  expect(await observer.leader()).toBeNull()
  const changes = observer.changes()
  expect((await changes.next()).value).toBeNull()
  const [first, second] = await candidates(world, 2)
  expect((await changes.next()).value).toMatchObject({ id: 'host-0' })
  const term = await first?.latch.whenLeading()
  expect(await observer.leader()).toMatchObject({ id: 'host-0', fencingToken: term?.fencingToken })
  await first?.latch.close()
  expect((await changes.next()).value).toMatchObject({ id: 'host-1' })
  await second?.latch.close()
  expect((await changes.next()).value).toBeNull()
  await changes.return()
})

test('an observer continues in its next session, and ends when its signal is aborted', async () => {
  await using world = await World.start()
  const zk = await world.client({ renewSession: true })
  const controller = new AbortController()
  const [first] = await candidates(world, 1)
  const seen: (string | null)[] = []
  const observing = (async () => {
    for await (const leader of new LeaderObserver(zk, PATH).changes({ signal: controller.signal })) seen.push(leader?.id ?? null)
  })()
  await until(() => seen.length === 1)
  await world.expire(zk)
  await zk.connect()
  await first?.latch.close()
  await until(() => seen.length === 2)
  controller.abort()
  await observing
  expect(seen).toEqual(['host-0', null])
})

test('leadUntilStopped passes one signal for both a stop and a lost term', async () => {
  await using world = await World.start()
  const zk = await world.client({ renewSession: true })
  const shutdown = new AbortController()
  const terms: bigint[] = []
  const run = new LeaderSelector(zk, PATH).leadUntilStopped(
    async (signal, term) => {
      terms.push(term.fencingToken)
      await new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)))
    },
    { signal: shutdown.signal },
  )
  await until(() => terms.length === 1)
  await world.expire(zk)
  await until(() => terms.length === 2)
  shutdown.abort()
  await run
  expect(terms[1]).toBeGreaterThan(terms[0] ?? 0n)
})

test('leadUntilStopped ends when lead returns or throws', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const { signal } = new AbortController()
  const selector = new LeaderSelector(zk, PATH)
  let terms = 0
  await selector.leadUntilStopped(() => void (terms += 1), { signal })
  expect(terms).toBe(1)
  const mistake = (): void => {
    throw new RangeError('mistake')
  }
  await expect(selector.leadUntilStopped(mistake, { signal })).rejects.toThrow('mistake')
})

test.each(['returns', 'throws'])('leadUntilStopped stops the tasks that lead leaves behind when it %s', async (how) => {
  await using world = await World.start()
  const zk = await world.client()
  let isStopped = false
  const lead = (signal: AbortSignal): void => {
    // Reading `aborted` would fire the event by itself.
    signal.addEventListener('abort', () => (isStopped = true))
    if (how === 'throws') throw new RangeError('mistake')
  }
  const [{ status }] = await Promise.allSettled([
    new LeaderSelector(zk, PATH).leadUntilStopped(lead, { signal: new AbortController().signal }),
  ])
  expect([status, isStopped]).toEqual([how === 'throws' ? 'rejected' : 'fulfilled', true])
})

test('an error thrown by lead after its term was lost is logged', async () => {
  await using world = await World.start()
  const told: unknown[] = []
  const logger = { ...silentLogger, error: (_message: string, fields?: LogFields) => void told.push(fields?.['error']) }
  const zk = await world.client({ renewSession: true, logger })
  let terms = 0
  await new LeaderSelector(zk, PATH).run(
    async ({ path, signal }) => {
      terms += 1
      if (terms === 3) return
      await Promise.all([zk.delete(path), new Promise((resolve) => signal.addEventListener('abort', resolve))])
      throw terms === 1 ? signal.reason : new RangeError('mistake')
    },
    { termsMax: 3 },
  )
  expect(told).toEqual([new RangeError('mistake')])
})
