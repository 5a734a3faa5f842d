// Each call of `at` gives a new client object, but all of them share one session and its ephemeral nodes.

import { expect, test } from 'vitest'
import { AtomicCounter, FifoQueue, Group, NameRegistry } from '../../src/index.ts'
import { until, World } from '../support/test-world.ts'

test('two clients from at cannot both bind a name', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const names = new NameRegistry(zk, '/app/names')
  const first = await new NameRegistry(zk.at('/app'), '/names').bind('billing', 'first')
  await expect(new NameRegistry(zk.at('/app'), '/names').bind('billing', 'second')).rejects.toThrow(/already/)
  await expect(names.bind('billing', 'second')).rejects.toThrow(/already/)
  await using _ = await new NameRegistry(zk.at('/other'), '/names').bind('billing', 'other')
  expect(await names.resolve('billing')).toBe('first')
  void first.close()
  await using _next = await names.bind('billing', 'next')
  expect(await names.resolve('billing')).toBe('next')
})

test('two clients from at cannot maintain one node at once', async () => {
  await using world = await World.start()
  const zk = await world.client()
  const join = () => new Group(zk.at('/app'), '/workers').join('host-7', 'idle')
  const first = await join()
  await expect(join()).rejects.toMatchObject({ code: 'BAD_ARGUMENTS', message: expect.stringContaining('use one object') })
  await first.close()
  const second = await join()
  await second.close()
  expect(await zk.exists('/app/workers/host-7')).toBeNull()
})

test('puts through new clients from at share one receipt, and return their own paths', async () => {
  await using world = await World.start()
  const zk = await world.client()
  for (let count = 0; count < 10; count += 1) {
    expect(await new FifoQueue(zk.at('/app'), '/mails').put('mail')).toMatch(/^\/mails\/entries\//)
  }
  expect(await zk.children('/app/mails/receipts')).toHaveLength(1)
  expect(await new FifoQueue(zk, '/app/mails').put('mail')).toMatch(/^\/app\/mails\/entries\//)
})

test('counters of new clients from at leave only a few markers', async () => {
  await using world = await World.start()
  const zk = await world.client()
  for (let count = 0; count < 10; count += 1) await new AtomicCounter(zk.at('/app'), '/visits').increment()
  await until(async () => (await zk.children('/app/visits')).length === 4)
  expect(await new AtomicCounter(zk, '/app/visits').get()).toBe(10n)
})
