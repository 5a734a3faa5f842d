import { isZooKeeperError, type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import * as fc from 'fast-check'
import { expect, test, vi } from 'vitest'
import { AtomicCounter } from '../../src/index.ts'
import { Opcode, World } from '../support/test-world.ts'

const PATH = '/count'

/** The result of an add, or its error's code, with a question mark if it may have been applied. */
function outcomeOf(add: Promise<bigint>): Promise<bigint | string> {
  return add.catch((error: unknown) => {
    if (!isZooKeeperError(error)) throw error
    return error.code + (error.mayHaveBeenApplied ? '?' : '')
  })
}

/** Calls `action` when the client has sent its next transaction. */
function duringNextWrite(zk: ZooKeeper, action: () => void): void {
  const multi = zk.multi.bind(zk)
  vi.spyOn(zk, 'multi').mockImplementationOnce((operations, options) => {
    queueMicrotask(action)
    return multi(operations, options)
  })
}

test('waiting adds share one write, and each gets the sum up to its own', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const counter = new AtomicCounter(zk, PATH, { initial: 10n })
  const adding = Promise.all([counter.add(5n), counter.decrement(), counter.add(0n), counter.increment()])
  await counter.close()
  expect([(await zk.exists(PATH))?.version, await zk.children(PATH)]).toEqual([1, []])
  expect(await adding).toEqual([15n, 14n, 14n, 15n])
})

test.each(['loseReplyTo', 'loseRequest'] as const)('combined adds count once (%s)', async (loss) => {
  await using world = await World.start()
  const counter = new AtomicCounter(await world.proxied(), PATH)
  await counter.increment()
  const lost = world.proxy[loss](Opcode.multi)
  expect(await Promise.all([counter.add(10n), counter.add(100n), lost])).toEqual([11n, 111n, undefined])
  expect(await counter.get()).toBe(111n)
})

test('of the cancelled adds, only one in the unanswered write may have been applied', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const counter = new AtomicCounter(zk, PATH)
  await counter.add(0n)
  const stop = new AbortController()
  const later: Promise<bigint | string>[] = []
  duringNextWrite(zk, () => {
    later.push(outcomeOf(counter.add(100n, { signal: stop.signal })), outcomeOf(counter.add(1000n)))
    stop.abort()
  })
  const first = await Promise.all([counter.add(1n, { signal: stop.signal }), counter.add(10n)].map(outcomeOf))
  expect([first, await Promise.all(later)]).toEqual([
    ['ABORTED?', 11n],
    ['ABORTED', 1011n],
  ])
})

test('an add that is cancelled between the read and the write is left out', async () => {
  await using world = await World.start()
  const zk = await world.client()
  await zk.create(PATH, '0')
  const counter = new AtomicCounter(zk, PATH)
  const stop = new AbortController()
  const exists = zk.exists.bind(zk)
  // The first write of an object reads the Stat, before it creates its marker.
  vi.spyOn(zk, 'exists').mockImplementationOnce((path, options) => {
    stop.abort()
    return exists(path, options)
  })
  const adds = [counter.add(1n), counter.add(10n, { signal: stop.signal }), counter.add(100n)]
  expect([await Promise.all(adds.map(outcomeOf)), await counter.get()]).toEqual([[1n, 'ABORTED', 101n], 101n])
})

test('an add that is too large fails no other', async () => {
  await using world = await World.start({ 'jute.maxbuffer': 4096 })
  const counter = new AtomicCounter(await world.client(), PATH)
  const adds = [counter.add(1n), counter.add(10n ** 5000n), counter.add(10n)]
  expect(await Promise.all(adds.map(outcomeOf))).toEqual([1n, 'REQUEST_TOO_LARGE', 11n])
})

test('if a reply is lost with the session, the adds behind that write succeed', async () => {
  await using world = await World.start()
  const zk = await world.proxied({ renewSession: true })
  const counter = new AtomicCounter(zk, PATH)
  await counter.add(0n)
  const lost = world.proxy.loseReplyTo(Opcode.multi)
  const adds = [counter.add(1n), counter.add(10n)].map(outcomeOf)
  void lost.then(() => world.proxy.block())
  await lost
  adds.push(outcomeOf(counter.add(100n)))
  await world.expireUnreachable(zk)
  world.proxy.unblock()
  expect(await Promise.all(adds)).toEqual(['SESSION_EXPIRED?', 'SESSION_EXPIRED?', 111n])
})

/** A moment is the number of a read or write of the counter. Moment 0 is before the first. */
const moment = fc.nat(8)
const plans = fc.record({
  adds: fc.array(fc.record({ at: moment, cancelledAt: fc.option(moment, { freq: 2 }) }), { minLength: 1, maxLength: 10 }),
  faults: fc.array(fc.constantFrom('none', 'lost request', 'lost reply', 'rival', 'refusal'), { maxLength: 4 }),
})

// Each add has a bit of its own, so the final value shows which were applied. The model adds those one by one.
test('under cancellations, lost replies, refusals and rivals, the results are those of single adds in call order', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const rival = await world.client()
  const get = zk.get.bind(zk)
  const multi = zk.multi.bind(zk)
  let runCount = 0
  const property = fc.asyncProperty(plans, async (plan) => {
    const path = await rival.create(`/count-${runCount++}`, '0')
    await using counter = new AtomicCounter(zk, path)
    const calls: { bit: bigint; stop: AbortController; cancelledAt: number | null; outcome: Promise<bigint | string> }[] = []
    const faults = [...plan.faults]
    let sentBits = 0n
    let now = 0
    const advance = (): void => {
      for (const { cancelledAt } of plan.adds.filter(({ at }) => at === now)) {
        const bit = 1n << BigInt(calls.length)
        const stop = new AbortController()
        calls.push({ bit, stop, cancelledAt, outcome: outcomeOf(counter.add(bit, { signal: stop.signal })) })
      }
      for (const { stop, cancelledAt } of calls) if (cancelledAt === now) stop.abort()
      now += 1
    }
    using _reads = vi.spyOn(zk, 'get').mockImplementation((...args) => get(...args).finally(advance))
    using _writes = vi.spyOn(zk, 'multi').mockImplementation(async (operations, options) => {
      sentBits |= BigInt(Buffer.from(Object(operations[0]).data).toString())
      await Promise.resolve()
      advance()
      const fault = faults.shift()
      if (fault === 'refusal') throw new ZooKeeperError('QUOTA_EXCEEDED', 'refused')
      if (fault === 'rival') await rival.set(path, (await rival.get(path)).data)
      if (fault === 'lost reply') await multi(operations, options).catch(() => null)
      if (fault?.startsWith('lost')) throw new ZooKeeperError('CONNECTION_LOSS', 'lost', { mayHaveBeenApplied: true })
      return await multi(operations, options)
    })
    advance()
    while (now <= 8) {
      await Promise.all(calls.map(({ outcome }) => outcome))
      advance()
    }
    for (const { outcome } of calls) await outcome
    await counter.close()

    const applied = BigInt((await rival.get(path)).text())
    let model = 0n
    for (const { bit, stop, outcome } of calls) {
      const result = await outcome
      model += applied & bit
      if (typeof result === 'bigint') expect([result, applied & bit]).toEqual([model, bit])
      else if (result.endsWith('?')) expect(sentBits & bit).toBe(bit)
      else expect(applied & bit).toBe(0n)
      if (typeof result === 'string') expect(result).toMatch(stop.signal.aborted ? /^(ABORTED|QUOTA)/ : /^QUOTA/)
    }
    expect([applied, calls.length]).toEqual([model, plan.adds.length])
  })
  await fc.assert(property, { numRuns: 40 })
})
