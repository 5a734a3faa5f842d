import { expect, test } from 'vitest'
import { runReconnectStorm } from '../../src/run/reconnect-storm.ts'

test.each([1, 2, 3, 4])('storm %i of impatient clients ends within a session timeout', { timeout: 60_000 }, async (seed) => {
  expect(await runReconnectStorm(seed)).toBeNull()
})
