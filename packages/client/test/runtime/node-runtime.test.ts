import { AsyncLocalStorage } from 'node:async_hooks'
import { channel } from 'node:diagnostics_channel'
import { expect, onTestFinished, test, vi } from 'vitest'
import { nodeRuntime, ZooKeeper } from '../../src/index.ts'
import { runInMicrotask } from '../../src/runtime/microtask.ts'
import { VirtualWorld } from '../virtual-world.ts'

test('the start and end of each request are published on diagnostics_channel while it has subscribers', async () => {
  const { tracing } = nodeRuntime()
  expect(tracing?.isEnabled).toBe(false)
  const messages: unknown[] = []
  const listen = (message: unknown): void => void messages.push(message)
  const names = ['tskeeper:client:request:start', 'tskeeper:client:request:end']
  for (const name of names) channel(name).subscribe(listen)
  const world = new VirtualWorld()
  const client = new ZooKeeper('a:2181', { runtime: { ...world.runtime, ...(tracing === undefined ? {} : { tracing }) } })
  const read = client.get('/a')
  await client.close()
  await expect(read).rejects.toMatchObject({ code: 'CLOSED' })
  for (const name of names) channel(name).unsubscribe(listen)
  const request = { operation: 'getData', path: '/a', sessionId: 0n, server: null }
  expect(messages).toMatchObject([{ request }, { request, error: { code: 'CLOSED' } }])
  expect(tracing?.isEnabled).toBe(false)
})

test('the resolver returns an IP address unchanged, and resolves a host name', async () => {
  const { resolver } = nodeRuntime()
  const lookUp = (host: string): Promise<readonly string[]> =>
    new Promise((resolve, reject) => {
      resolver.resolve(host, (error, addresses) => (error === null ? resolve(addresses) : reject(error)))
    })
  expect(await lookUp('::1')).toEqual(['::1'])
  const addresses = await lookUp('localhost')
  expect(addresses.some((address) => address === '127.0.0.1' || address === '::1')).toBe(true)
})

test('callers share a pending lookup, which is repeated with backoff until the first success answers all', () => {
  const { clock, resolver } = nodeRuntime()
  type Answer = (error: Error | null, found?: { address: string }[]) => void
  const asked: { atMs: number; answer: Answer }[] = []
  let nowMs = 0
  const lookup = (_host: string, _options: unknown, answer: Answer): void => void asked.push({ atMs: nowMs, answer })
  onTestFinished(() => void vi.restoreAllMocks())
  vi.spyOn(clock, 'monotonicMs').mockImplementation(() => nowMs)
  vi.spyOn(process.getBuiltinModule('node:dns'), 'lookup').mockImplementation(lookup as never)
  const results: string[] = []
  const resolve = (): void => resolver.resolve('zk.test', (error, found) => void results.push(error?.message ?? found.join()))
  for (; nowMs < 10_000; nowMs += 500) resolve()
  expect(asked.map(({ atMs }) => atMs)).toEqual([0, 1_000, 5_000])
  asked[0]?.answer(new Error('EAI_AGAIN'))
  expect(results.splice(0)).toEqual(['EAI_AGAIN', 'EAI_AGAIN'])
  asked[2]?.answer(null, [{ address: '127.0.0.2' }])
  asked[1]?.answer(null, [{ address: '127.0.0.1' }])
  expect(results.splice(0)).toEqual(Array(18).fill('127.0.0.2'))
  // Nothing is cached.
  resolve()
  asked[3]?.answer(null, [{ address: '127.0.0.3' }])
  expect(results).toEqual(['127.0.0.3'])
})

test('callers that share a lookup keep their own AsyncLocalStorage', async () => {
  const storage = new AsyncLocalStorage<string>()
  const lookUp = () => new Promise((resolve) => nodeRuntime().resolver.resolve('localhost', () => resolve(storage.getStore())))
  expect(await Promise.all([storage.run('a', lookUp), storage.run('b', lookUp), lookUp()])).toEqual(['a', 'b', undefined])
})

test("a timer longer than Node's maximum delay does not fire immediately", async () => {
  const { timers } = nodeRuntime()
  let isOver = false
  const far = timers.after(2 ** 40, () => {
    isOver = true
  })
  await new Promise<void>((resolve) => void timers.after(5, resolve))
  far.cancel()
  expect(isOver).toBe(false)
})

test('fake timers of a test do not stop the client', async () => {
  vi.useFakeTimers({ toFake: ['Date', 'performance', 'queueMicrotask', 'setImmediate', 'setTimeout', 'clearTimeout'] })
  try {
    const { clock, timers } = nodeRuntime()
    const wallMs = clock.nowMs()
    const monotonicMs = clock.monotonicMs()
    await new Promise<void>((resolve) => void timers.after(5, resolve))
    await new Promise<void>((resolve) => timers.soon(resolve))
    await new Promise<void>((resolve) => runInMicrotask(resolve))
    expect(clock.nowMs()).toBeGreaterThan(wallMs)
    expect(clock.monotonicMs()).toBeGreaterThan(monotonicMs)
  } finally {
    vi.useRealTimers()
  }
})

test.each([
  ['an error', new RangeError('mistake'), 'a callback failed: mistake'],
  ['something else that was thrown', { reason: 'mistake' }, "a callback failed: { reason: 'mistake' }"],
  ['no cause', null, 'a callback failed'],
])('warn() emits a process warning, with %s', async (_kind, cause, message) => {
  const warned = new Promise<Error>((resolve) => process.once('warning', resolve))
  nodeRuntime().warn?.('a callback failed', cause)
  expect(await warned).toMatchObject({ name: 'TskeeperWarning', message })
})
