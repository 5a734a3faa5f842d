import { silentLogger, type ZooKeeper } from '@tskeeper/client'
import { describe, expect, test } from 'vitest'
import { type Lease, Lock, MultiLock, ReadWriteLock, ReentrantLock, Semaphore } from '../../src/index.ts'
import { until, World } from '../support/test-world.ts'

const KINDS: Record<string, (zk: ZooKeeper, options?: { data: Uint8Array }) => Promise<Lease>> = {
  Lock: (zk, options) => new Lock(zk, '/a/leases', options).acquire(),
  ReadWriteLock: (zk, options) => new ReadWriteLock(zk, '/a/leases', options).read.acquire(),
  ReentrantLock: (zk, options) => new ReentrantLock(zk, '/a/leases', options).acquire('owner'),
  MultiLock: (zk, options) => MultiLock.of(zk, ['/a/leases', '/b'], options).acquire(),
  Semaphore: (zk, options) => new Semaphore(zk, '/a', { permitsMax: 2, ...options }).acquire({ permits: 2 }),
}

describe.each(Object.entries(KINDS))('a lease of a %s', (_, acquire) => {
  test.each([
    ['TIMEOUT', { deadlineMs: 1 }],
    ['ABORTED', { signal: AbortSignal.abort() }],
  ])('is released although the wait ends with %s', async (code, options) => {
    await using world = await World.start()
    const zk = await world.proxied()
    const other = await world.client()
    const lease = await acquire(zk)
    world.proxy.swallowsReplies = true
    await expect(lease.release(options)).rejects.toMatchObject({ code })
    await until(async () => (await other.children('/a/leases')).length === 0)
    await zk.close({ deadlineMs: 0 })
  })

  test('is released with any argument, and only wrong options cause a warning', async () => {
    await using world = await World.start()
    const warnings: string[] = []
    const zk = await world.client({ logger: { ...silentLogger, warn: (message) => warnings.push(message) } })
    const spent = await acquire(zk)
    await Promise.resolve().then(spent.release.bind(spent))
    for (const value of ['SIGTERM', null, new Error('failed'), spent, { deadlineMs: 'soon' }]) {
      const lease = await acquire(zk)
      const listener: (value: unknown, code: number) => Promise<void> = lease.release.bind(lease)
      await listener(value, 15)
      expect(await zk.children('/a/leases')).toEqual([])
    }
    expect(warnings).toEqual([expect.stringContaining('deadlineMs is ignored')])
  })

  test('stores the bytes as they were at the call', async () => {
    await using world = await World.start()
    const zk = await world.client()
    const data = Buffer.from([1])
    const acquiring = acquire(zk, { data })
    data.fill(2)
    await acquiring
    const [name] = await zk.children('/a/leases')
    expect([...(await zk.get(`/a/leases/${name}`)).data]).toEqual([1])
  })
})

test.each([
  ['a deadline', () => ({ deadlineMs: 1 })],
  ['a signal', () => ({ signal: AbortSignal.timeout(1) })],
  ['an aborted signal', () => ({ signal: AbortSignal.abort() })],
])('%s ends the wait of a closing client for a silent server', async (_, options) => {
  // The client would notice the silence only after the test's timeout.
  await using world = await World.start({ maxSessionTimeout: 600_000 })
  const zk = await world.proxied({ sessionTimeoutMs: 600_000 })
  world.proxy.isSilent = true
  await zk.close(options())
  expect(zk.state).toBe('closed')
})
