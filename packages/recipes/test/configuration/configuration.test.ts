import { READ_ACL, retries } from '@tskeeper/client'
import { expect, test } from 'vitest'
import { Configuration, jsonCodec, textCodec } from '../../src/index.ts'
import { Opcode, until, World } from '../support/test-world.ts'

const PATH = '/config/limits'

interface Limits {
  readonly perSecond: number
}

const codec = jsonCodec<Limits>((value) => {
  if (typeof value !== 'object' || value === null || !('perSecond' in value) || typeof value.perSecond !== 'number') {
    throw new TypeError('not limits')
  }
  return { perSecond: value.perSecond }
})

test('a published value reaches readers and subscribers, and a versioned publish does not overwrite a newer value', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const other = await world.client()
  const configuration = new Configuration(zk, PATH, codec)
  expect(await configuration.read()).toBeNull()
  await using subscription = new Configuration(other, PATH, codec).subscribe()
  expect(subscription.value).toBeNull()
  expect(await configuration.publish({ perSecond: 1 })).toBe(0)
  expect(await subscription.ready()).toEqual({ perSecond: 1 })
  expect(await configuration.publish({ perSecond: 2 }, { version: 0 })).toBe(1)
  await expect(configuration.publish({ perSecond: 3 }, { version: 0 })).rejects.toMatchObject({ code: 'BAD_VERSION' })
  await until(() => subscription.value?.perSecond === 2)
  expect(await configuration.read()).toEqual({ value: { perSecond: 2 }, version: 1 })
})

test('a value that cannot be decoded, and the deletion of the node, leave the last good value in place', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const configuration = new Configuration(zk, PATH, codec)
  await configuration.publish({ perSecond: 1 })
  await using subscription = configuration.subscribe()
  await subscription.ready()
  await zk.set(PATH, 'perSecond=7')
  await until(() => subscription.state.problem !== null)
  expect(subscription.value).toEqual({ perSecond: 1 })
  await zk.set(PATH, '{"perSecond":"7"}')
  await until(() => subscription.state.problem instanceof TypeError)
  await zk.delete(PATH)
  await until(() => subscription.state.problem === null)
  expect(subscription.state.good).toEqual({ value: { perSecond: 1 }, version: 0 })
  await configuration.publish({ perSecond: 9 })
  await until(() => subscription.value?.perSecond === 9)
})

test('a hundred subscribers get the last published value, even after a lost connection', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const clients = await Promise.all(Array.from({ length: 10 }, () => world.proxied()))
  const configuration = new Configuration(zk, PATH, codec)
  await configuration.publish({ perSecond: 0 })
  const subscriptions = clients.flatMap((client) =>
    Array.from({ length: 10 }, () => new Configuration(client, PATH, codec).subscribe()),
  )
  await Promise.all(subscriptions.map((subscription) => subscription.ready()))
  for (let perSecond = 1; perSecond <= 20; perSecond += 1) {
    await configuration.publish({ perSecond })
    if (perSecond === 10) world.proxy.block()
  }
  world.proxy.unblock()
  await until(() => subscriptions.every(({ value }) => value?.perSecond === 20))
  await Promise.all(subscriptions.map((subscription) => subscription.close()))
})

test('states arrive in order', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const configuration = new Configuration(zk, PATH, codec)
  await using subscription = configuration.subscribe()
  const seen: number[] = []
  const following = (async () => {
    for await (const { good } of subscription.states()) {
      if (good !== null) seen.push(good.value.perSecond)
      if (good?.value.perSecond === 30) break
    }
  })()
  for (let perSecond = 1; perSecond <= 30; perSecond += 1) await configuration.publish({ perSecond })
  await following
  expect(seen).toEqual(seen.toSorted((left, right) => left - right))
  expect(seen.at(-1)).toBe(30)
})

test('waiting for a good value ends with its deadline, and with the subscription', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const subscription = new Configuration(zk, PATH, codec).subscribe()
  await expect(subscription.ready({ deadlineMs: 20 })).rejects.toMatchObject({ code: 'TIMEOUT' })
  const waiting = expect(subscription.ready()).rejects.toMatchObject({ code: 'CLOSED' })
  await subscription.close()
  await waiting
})

test("publishing with a version does not repeat its write on a successor's node", async () => {
  await using world = await World.start()
  const zk = await world.proxied()
  const other = await world.client()
  await zk.create('/replaced', 'old')
  const lost = world.proxy.loseReplyTo(Opcode.setData)
  const publishing = new Configuration(zk, '/replaced', textCodec).publish('mine', { version: 0 })
  await lost
  world.proxy.block()
  await other.transaction().delete('/replaced').create('/replaced', 'theirs').commit()
  world.proxy.unblock()
  await expect(publishing).rejects.toMatchObject({ code: 'BAD_VERSION', mayHaveBeenApplied: true })
  expect((await other.get('/replaced')).text()).toBe('theirs')
})

test('a new client repeats a lost request to publish with a version', async () => {
  await using world = await World.start()
  const zk = await world.proxied()
  await (await world.client()).create('/untouched', 'old')
  void world.proxy.loseRequest(Opcode.setData)
  expect(await new Configuration(zk, '/untouched', textCodec).publish('new', { version: 0 })).toBe(1)
})

test.each([false, true])('the read before a publish identifies its node (retryWrites: %s)', async (retryWrites) => {
  await using world = await World.start()
  const zk = await world.proxied({ retryWrites })
  const other = await world.client()
  const configuration = new Configuration(zk, '/read', textCodec)
  await configuration.publish('old')
  await configuration.read()
  await other.transaction().delete('/read').create('/read', 'theirs').commit()
  void world.proxy.loseRequest(Opcode.setData)
  await expect(configuration.publish('mine', { version: 0 })).rejects.toMatchObject({ code: 'BAD_VERSION' })
  expect(await configuration.read()).toEqual({ value: 'theirs', version: 0 })
  // The client's own write outdates its read.
  await zk.transaction().delete('/read').create('/read').commit()
  void world.proxy.loseRequest(Opcode.setData)
  expect(await configuration.publish('mine', { version: 0 })).toBe(1)
})

test.each([retries.none, retries.bounded({ repeatsAmbiguousWrites: true })])(
  'a repeated publish does not overwrite a later one of the same object (policy %#)',
  async (retry) => {
    await using world = await World.start()
    const zk = await world.proxied({ retry })
    const configuration = new Configuration(zk, PATH, textCodec)
    await configuration.publish('first')
    const later = new Promise((resolve) => {
      const stop = zk.on('state', () => {
        stop()
        resolve(configuration.publish('third'))
      })
    })
    void world.proxy.loseRequest(Opcode.setData)
    await Promise.all([configuration.publish('second'), later])
    expect((await configuration.read())?.value).toBe('third')
  },
)

test('a publish is repeated if the later one was refused', async () => {
  await using world = await World.start()
  const zk = await world.proxied()
  const configuration = new Configuration(zk, PATH, textCodec)
  await configuration.publish('first')
  const lost = world.proxy.loseRequest(Opcode.setData)
  const publishing = configuration.publish('second')
  await lost
  await expect(configuration.publish('x'.repeat(2 ** 21))).rejects.toMatchObject({ code: 'REQUEST_TOO_LARGE' })
  await publishing
  expect((await configuration.read())?.value).toBe('second')
})

test('of several first values one is written, and none replaces a value, not even an invalid or read-only one', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const publish = (perSecond: number) => new Configuration(zk, PATH, codec).publishIfAbsent({ perSecond })
  const written = await Promise.all([0, 1, 2].map(publish))
  expect(written.filter(Boolean)).toEqual([true])
  expect((await zk.get(PATH)).json()).toEqual({ perSecond: written.indexOf(true) })
  await zk.set(PATH, 'invalid')
  await zk.setAcl('/config', READ_ACL)
  expect([await publish(3), (await zk.get(PATH)).text()]).toEqual([false, 'invalid'])
})

test('a first value fills a directory or an unusable empty node, but leaves an empty text alone', async () => {
  await using world = await World.start()
  const zk = await world.client()
  await new Configuration(zk, PATH, textCodec).publish('')
  expect(await new Configuration(zk, PATH, textCodec).publishIfAbsent('first')).toBe(false)
  expect(await new Configuration(zk, PATH, codec).publishIfAbsent({ perSecond: 1 })).toBe(true)
  const directory = new Configuration(zk, '/config', textCodec)
  expect(await Promise.all(['a', 'b'].map((text) => directory.publishIfAbsent(text)))).toEqual([true, false])
  expect(await directory.read()).toEqual({ value: 'a', version: 1 })
  expect(await zk.children('/config', { withPin: true })).toContain('_tskeeper_pin')
})
