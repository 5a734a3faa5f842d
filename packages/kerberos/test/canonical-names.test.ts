import dns from 'node:dns/promises'
import { afterEach, expect, test, vi } from 'vitest'
import { CanonicalNames } from '../src/canonical-names.ts'

const ADDRESS = '192.0.2.1'

afterEach(() => {
  vi.useRealTimers()
  vi.restoreAllMocks()
})

test('the last good name of an address serves while DNS fails or hangs, but not against an answer', async () => {
  vi.useFakeTimers()
  const found = { address: ADDRESS, family: 4 }
  vi.spyOn(dns, 'lookup').mockImplementation((async (_name: string, options?: object) =>
    options ? [found] : found) as typeof dns.lookup)
  const reverse = vi.spyOn(dns, 'lookupService')
  const names = new CanonicalNames()
  const outcomes: (string | null)[] = []
  for (const answer of ['EAI_AGAIN', 'one.test', 'EAI_AGAIN', 'ENOTFOUND', 'EAI_AGAIN', 'two.test', 'hangs', 'hangs']) {
    if (answer === 'hangs') reverse.mockReturnValue(new Promise(() => {}))
    else if (answer.endsWith('.test')) reverse.mockResolvedValue({ hostname: answer, service: '' })
    else reverse.mockRejectedValue(Object.assign(new Error(answer), { code: answer }))
    const name = names.of(ADDRESS, 2181)
    await vi.advanceTimersByTimeAsync(61_000)
    outcomes.push(await name)
  }
  expect(outcomes).toEqual([null, 'one.test', 'one.test', null, null, 'two.test', 'two.test', 'two.test'])
  expect(reverse).toHaveBeenCalledTimes(7)
})

test('only the first login waits for a reverse lookup that never answers', async () => {
  vi.useFakeTimers()
  vi.spyOn(dns, 'lookup').mockResolvedValue({ address: ADDRESS, family: 4 })
  vi.spyOn(dns, 'lookupService').mockImplementation(
    () => new Promise((_, reject) => setTimeout(reject, 20_000, new Error('EAI_AGAIN'))),
  )
  const names = new CanonicalNames()
  const waits: number[] = []
  for (const pauseMs of [21_000, 100_000, 21_000]) {
    const beganMs = Date.now()
    void names.of(ADDRESS, 2181).then(() => waits.push(Date.now() - beganMs))
    await vi.advanceTimersByTimeAsync(pauseMs)
  }
  expect(waits).toEqual([20_000, 200, 200])
})
