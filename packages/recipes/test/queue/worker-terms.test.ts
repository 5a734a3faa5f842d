import type { ZooKeeper } from '@tskeeper/client'
import { expect, test } from 'vitest'
import { WorkerTerms } from '../../src/queue/take/worker-terms.ts'

test('a skipped job keeps its time to wake up, although that passes just after the terms were made', () => {
  let nowMs = 1_000
  const terms = new WorkerTerms({ runtime: { clock: { nowMs: () => nowMs } } } as ZooKeeper, false)
  terms.waitFor('job', 100)
  nowMs = 1_099
  expect(terms.of(1, null).skipped).toEqual(['job'])
  nowMs = 1_100
  expect(terms.nextMs).toBe(1_100)
  expect([terms.of(1, null), terms.nextMs]).toMatchObject([{ skipped: [], demoted: [] }, Number.POSITIVE_INFINITY])
})
