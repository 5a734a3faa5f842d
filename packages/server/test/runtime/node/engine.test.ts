import { expect, test } from 'vitest'
import { usualThreadCount } from '../../../src/runtime/node/engine.ts'

const PROCESSOR_COUNTS = [1, 2, 3, 4, 7, 8, 64]

test('a server without TLS clients has no I/O threads by default', () => {
  expect(PROCESSOR_COUNTS.map((count) => usualThreadCount(false, count))).toEqual([0, 0, 0, 0, 0, 0, 0])
})

test('a server with TLS clients and more than two processors uses half of them for I/O threads, at most four', () => {
  expect(PROCESSOR_COUNTS.map((count) => usualThreadCount(true, count))).toEqual([0, 0, 1, 2, 3, 4, 4])
})
