import { expect, test } from 'vitest'
import { runThreadRace } from '../../src/race/thread-race.ts'

test.each([1, 2, 3, 4, 5, 10])(
  'I/O threads that race a writer return a consistent tree, after its events (seed %i)',
  async (seed) => {
    const { failure, threadReadCount } = await runThreadRace(seed)
    expect(failure).toBeNull()
    expect(threadReadCount).toBeGreaterThan(100)
  },
  60_000,
)
