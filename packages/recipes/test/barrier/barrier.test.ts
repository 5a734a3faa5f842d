import { retries, type ZooKeeper } from '@tskeeper/client'
import { expect, test, vi } from 'vitest'
import { Barrier, type BarrierRound, DoubleBarrier } from '../../src/index.ts'
import { manualRetries } from '../support/manual-retries.ts'
import { Opcode, until, World } from '../support/test-world.ts'

const PATH = '/barriers/one'
const SLOW_RETRIES = { retry: retries.bounded({ delayMs: 600, repeatsAmbiguousWrites: true }) }

async function members(zk: ZooKeeper): Promise<string[]> {
  return (await zk.exists(PATH)) === null ? [] : zk.children(PATH)
}

test('wait returns at once at an open barrier, and blocks at a closed one until it is opened', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const other = await world.client()
  const barrier = new Barrier(zk, PATH)
  await barrier.wait()
  await barrier.shut('for maintenance')
  await barrier.shut()
  const passed: number[] = []
  const waiting = [0, 1, 2].map((index) => new Barrier(other, PATH).wait().then(() => passed.push(index)))
  await expect(barrier.wait({ deadlineMs: 20 })).rejects.toMatchObject({ code: 'TIMEOUT' })
  await expect(barrier.wait({ signal: AbortSignal.abort() })).rejects.toMatchObject({ code: 'ABORTED' })
  expect(passed).toEqual([])
  await barrier.open()
  await barrier.open()
  await Promise.all(waiting)
})

test('waiting at a barrier continues after a lost connection and in the next session', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const cut = await world.proxied()
  const expired = await world.client({ renewSession: true })
  const barrier = new Barrier(zk, PATH)
  await barrier.shut()
  const waiting = [new Barrier(cut, PATH).wait(), new Barrier(expired, PATH).wait()]
  world.proxy.block()
  await world.expire(expired)
  await barrier.open()
  world.proxy.unblock()
  await Promise.all(waiting)
})

test('participants enter and leave together in every round, even if fast ones re-enter at once', async () => {
  await using world = await World.start()
  const clients = await Promise.all([0, 1, 2, 3].map(() => world.client()))
  const inside = [0, 0, 0, 0]
  const left = [0, 0, 0, 0]
  const play = async (zk: ZooKeeper, index: number): Promise<void> => {
    const barrier = new DoubleBarrier(zk, PATH, { participants: 4 })
    for (let round = 1; round <= 5; round += 1) {
      const part = await barrier.enter()
      inside[index] = round
      // No participant is more than one round behind.
      expect(left.every((value) => value >= round - 1)).toBe(true)
      await part.leave()
      expect(inside.every((value) => value >= round)).toBe(true)
      left[index] = round
    }
  }
  await Promise.all(clients.map(play))
  expect(await members(clients[0] as ZooKeeper)).toEqual([])
})

test('no participant enters before all have arrived, and a cancelled one deletes its node', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const barrier = new DoubleBarrier(zk, PATH, { participants: 2 })
  await expect(barrier.enter({ deadlineMs: 20 })).rejects.toMatchObject({ code: 'TIMEOUT' })
  await until(async () => (await members(zk)).length === 0)
  const rounds = await Promise.all([barrier.enter(), barrier.enter()])
  expect(await members(zk)).toHaveLength(3)
  await Promise.all(rounds.map((round) => round.leave()))
  expect(await members(zk)).toEqual([])
})

test('a participant that dies during a round does not block the others from leaving', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const other = await world.client()
  const enter = (client: ZooKeeper): Promise<BarrierRound> => new DoubleBarrier(client, PATH, { participants: 2 }).enter()
  const [round] = await Promise.all([enter(zk), enter(other)])
  const leaving = round.leave()
  await world.expire(other)
  await leaving
  expect(await members(zk)).toEqual([])
})

test.each(['!lowest', '~highest'])('a latecomer named %s neither blocks a round nor ends it early', async (name) => {
  await using world = await World.start()
  const zk = await world.client()
  const barrier = new DoubleBarrier(zk, PATH, { participants: 4 })
  for (const slowIndex of [0, 1, 2, 3]) {
    const rounds = await Promise.all([0, 1, 2, 3].map(() => barrier.enter()))
    await zk.create(`${PATH}/${name}`)
    let leftCount = 0
    const leaving = rounds.filter((_, index) => index !== slowIndex).map((round) => round.leave().then(() => leftCount++))
    await until(async () => (await members(zk)).length <= 4)
    for (let trip = 0; trip < 10; trip++) await zk.sync()
    expect(leftCount).toBe(0)
    await Promise.all([...leaving, rounds[slowIndex]?.leave()])
    expect(await members(zk)).toEqual([name])
    await zk.delete(`${PATH}/${name}`)
  }
})

test('nodes left by a dead round do not start the next round', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const other = await world.client()
  const observer = await world.client()
  const barrierOf = (client: ZooKeeper): DoubleBarrier => new DoubleBarrier(client, PATH, { participants: 2 })
  await Promise.all([barrierOf(zk).enter(), barrierOf(other).enter()])
  await zk.close()
  await other.close()
  expect(await members(observer)).toEqual(['ready'])
  await expect(barrierOf(observer).enter({ deadlineMs: 50 })).rejects.toMatchObject({ code: 'TIMEOUT' })
  const rounds = await Promise.all([barrierOf(observer).enter(), barrierOf(observer).enter()])
  await Promise.all(rounds.map((round) => round.leave()))
  expect(await members(observer)).toEqual([])
})

test('a participant whose session expires while it waits is counted again in the next one', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const other = await world.client({ renewSession: true })
  const early = new DoubleBarrier(other, PATH, { participants: 2 }).enter()
  await until(async () => (await members(zk)).length === 1)
  await world.expire(other)
  const rounds = await Promise.all([early, new DoubleBarrier(zk, PATH, { participants: 2 }).enter()])
  await Promise.all(rounds.map((round) => round.leave()))
})

test.each([
  ['create2', Opcode.create2],
  ['create', Opcode.create],
  ['delete', Opcode.delete],
])('a lost answer to %s does not disturb a double barrier', async (_name, opcode) => {
  await using world = await World.start()
  const zk = await world.proxied()
  const other = await world.client()
  // Create the directory first, so that the proxy does not drop the reply to the directory's create instead.
  await other.create(PATH, '', { withParents: true })
  void world.proxy.loseReplyTo(opcode)
  const play = async (client: ZooKeeper): Promise<void> => {
    await (await new DoubleBarrier(client, PATH, { participants: 2 }).enter()).leave()
  }
  await Promise.all([play(zk), play(other)])
  expect(await members(other)).toEqual([])
})

test('a participant that has cancelled is not counted by the next one to arrive', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const other = await world.client()
  const stop = new AbortController()
  const entering = new DoubleBarrier(zk, PATH, { participants: 2 }).enter({ signal: stop.signal })
  await until(async () => (await members(other)).length === 1)
  const deletion = vi.spyOn(zk, 'delete')
  // Disable timers, so that only the reply to the deletion can end the call.
  const timers = vi.spyOn(zk.runtime.timers, 'after').mockReturnValue({ cancel: () => undefined })
  stop.abort()
  await expect(entering.finally(() => timers.mockRestore())).rejects.toMatchObject({ code: 'ABORTED' })
  expect(deletion.mock.settledResults.map(({ type }) => type)).toEqual(['fulfilled'])
  expect(await members(other)).toEqual([])
})

test('a cancelled enter rejects even if the server does not answer the deletion', async () => {
  await using world = await World.start()
  const zk = await world.client()
  vi.spyOn(zk, 'delete').mockReturnValue(new Promise(() => undefined))
  const entering = new DoubleBarrier(zk, PATH, { participants: 2 }).enter({ deadlineMs: 20 })
  await expect(entering).rejects.toMatchObject({ code: 'TIMEOUT' })
})

test('the last participant to leave a round is not counted for the next one', async () => {
  await using world = await World.start()
  const zk = await world.proxied()
  const dying = await world.client()
  const next = await world.client()
  const barrierOf = (client: ZooKeeper): DoubleBarrier => new DoubleBarrier(client, PATH, { participants: 2 })
  const [round] = await Promise.all([barrierOf(zk).enter(), barrierOf(dying).enter()])
  await dying.close()
  // The connection breaks right after the request that deletes `ready`.
  const lost = Promise.race([world.proxy.loseReplyTo(Opcode.delete), world.proxy.loseReplyTo(Opcode.multi)])
  const leaving = round.leave()
  leaving.catch(() => undefined)
  await lost
  world.proxy.block()
  await expect(barrierOf(next).enter({ deadlineMs: 200 })).rejects.toMatchObject({ code: 'TIMEOUT' })
  world.proxy.unblock()
  await leaving
  expect(await members(next)).toEqual([])
})

test('a participant that enters again does not count the node of its cancelled call', async () => {
  await using world = await World.start()
  const zk = await world.proxied(SLOW_RETRIES)
  const other = await world.client()
  const barrierOf = (client: ZooKeeper): DoubleBarrier => new DoubleBarrier(client, PATH, { participants: 2 })
  const stop = new AbortController()
  const cancelled = barrierOf(zk).enter({ signal: stop.signal })
  await until(async () => (await members(other)).length === 1)
  const [first = ''] = await members(other)
  world.proxy.stall()
  stop.abort()
  await expect(cancelled).rejects.toMatchObject({ code: 'ABORTED' })
  const entering = barrierOf(zk).enter()
  await world.cutAndReconnect(zk)
  await until(async () => (await members(other)).some((name) => name !== first) && !(await members(other)).includes(first))
  expect(await members(other)).not.toContain('ready')
  await Promise.all([entering, barrierOf(other).enter()])
})

test("the client's retry policy does not shut a gate after the call was cancelled and the gate opened", async () => {
  await using world = await World.start()
  const policy = manualRetries()
  const zk = await world.proxied(policy.options)
  const barrier = new Barrier(zk, '/gate')
  const stop = new AbortController()
  const lost = world.proxy.loseRequest(Opcode.create2)
  const shutting = barrier.shut('', { signal: stop.signal })
  await lost
  stop.abort()
  await expect(shutting).rejects.toMatchObject({ code: 'ABORTED' })
  await barrier.open()
  await policy.elapse()
  expect(await zk.exists('/gate')).toBeNull()
})
