// Servers listed in DNS SRV records: `dns-srv://name`.

import { expect, test } from 'vitest'
import type { Resolver } from '../../src/portable.ts'
import { outcomeOf, VirtualWorld } from '../virtual-world.ts'

const at = (host: string, port = 2181): { host: string; port: number } => ({ host, port })

test('SRV records provide the hosts and ports of the servers', async () => {
  const world = new VirtualWorld()
  world.services.set('zk.example.com', [at('a.', 2191)])
  const client = world.client('dns-srv://zk.example.com/app')
  await Promise.all([client.connect(), world.run(10)])
  expect(client.server).toBe('a:2191')
  expect(client.chroot).toBe('/app')
})

test('SRV records are looked up again after a lost connection, and after all servers have failed', async () => {
  const world = new VirtualWorld()
  world.services.set('zk', [at('a'), at('b')])
  world.server('a:2181').mode = 'refuse'
  world.server('b:2181').mode = 'refuse'
  const client = world.client('dns-srv://zk')
  const connected = outcomeOf(client.connect())
  await world.run(1)
  expect(connected.value).toBeUndefined()
  world.services.set('zk', [at('c')])
  await world.run(1_000)
  expect(client.server).toBe('c:2181')
  const lookups = world.serviceLookups
  await world.run(3_000)
  expect(world.serviceLookups).toBe(lookups)
  world.services.set('zk', [at('d')])
  world.server('c:2181').mode = 'refuse'
  world.server('c:2181').last.breakOff()
  await world.run(1_000)
  expect(client.server).toBe('d:2181')
})

test('an unknown name or one without usable SRV records is retried with growing delays', async () => {
  const world = new VirtualWorld()
  const client = world.client('dns-srv://zk')
  const connected = outcomeOf(client.connect())
  await world.run(2_000)
  expect(world.serviceLookups).toBeGreaterThan(2)
  expect(world.serviceLookups).toBeLessThan(20)
  world.services.set('zk', [at('.', 0)])
  await world.run(2_000)
  expect(connected.value).toBeUndefined()
  world.services.set('zk', [at('a')])
  await world.run(2_000)
  expect(connected.value).toBe(client)
})

test('while SRV lookups fail, the client tries the servers that it already knows', async () => {
  const world = new VirtualWorld()
  world.services.set('zk', [at('a')])
  const client = world.client('dns-srv://zk')
  await Promise.all([client.connect(), world.run(10)])
  world.services.clear()
  world.server('a:2181').last.breakOff()
  await world.run(1_000)
  expect(client.server).toBe('a:2181')
})

test('the list can be replaced by a service, and a service by a list', async () => {
  const world = new VirtualWorld()
  world.services.set('zk', [at('b')])
  const client = world.client('a:2181')
  await Promise.all([client.connect(), world.run(10)])
  client.updateServers('dns-srv://zk')
  await world.run(1_000)
  expect(client.server).toBe('b:2181')
  client.updateServers('c:2181')
  await world.run(1_000)
  expect(client.server).toBe('c:2181')
})

test('a dns-srv connect string is refused at once if the runtime cannot look up SRV records', () => {
  const world = new VirtualWorld()
  const resolver: Resolver = { resolve: (host, done) => done(null, [host]) }
  expect(() => world.client('dns-srv://zk', { runtime: { ...world.runtime, resolver } })).toThrow(
    /dns-srv:\/\/zk cannot be looked up: the runtime has no resolver.resolveService/,
  )
})
