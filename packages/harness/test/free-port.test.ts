import { expect, test, vi } from 'vitest'
import { freePort, PortPool } from '../src/ports.ts'

test('ports are reused when the range is exhausted, but not the most recent ones', async () => {
  const pool = await PortPool.claim({ TSKEEPER_TEST_PORTS: '31500-31900', VITEST_POOL_ID: '1' })
  const ports: number[] = []
  for (let i = 0; i < 60; i++) ports.push(await pool.take())
  expect(ports.every((port) => port >= 31_500 && port < 31_900)).toBe(true)
  expect(new Set(ports).size).toBeLessThan(60)
  for (let i = 9; i < ports.length; i++) expect(new Set(ports.slice(i - 9, i + 1)).size).toBe(10)
})

test('concurrent callers get different ports', async () => {
  // All callers try the same port first. They start a tick apart, so that one probes it just after another's probe has closed.
  const random = vi.spyOn(Math, 'random').mockReturnValue(0)
  const pending: Promise<number>[] = []
  await new Promise<void>(function next(done) {
    pending.push(freePort())
    if (pending.length < 12) process.nextTick(next, done)
    else done()
  })
  random.mockRestore()
  expect(new Set(await Promise.all(pending)).size).toBe(12)
})

test('two workers with the same pool id get different ports', async () => {
  const random = vi.spyOn(Math, 'random').mockReturnValue(0)
  const env = { TSKEEPER_TEST_PORTS: '31100-31500', VITEST_POOL_ID: '1' }
  const firstPort = async (): Promise<number> => (await PortPool.claim(env)).take()
  const ports = [await firstPort(), await firstPort()]
  random.mockRestore()
  expect(new Set(ports).size).toBe(2)
})
