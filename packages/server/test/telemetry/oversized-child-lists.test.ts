import { expect, test } from 'vitest'
import { OversizedChildListTracker } from '../../src/telemetry/oversized-child-lists.ts'

test('each path is logged once a minute, and at most 20 paths are', () => {
  const lists = new OversizedChildListTracker()
  const logged = (paths: readonly string[], nowMs: number): string[] =>
    paths.filter((path) => lists.record({ path, childCount: 1, replyBytes: 2, limitBytes: 1 }, nowMs))
  const paths = Array.from({ length: 50 }, (_, index) => `/${index}`)
  expect(logged(['/0', ...paths], 0)).toEqual(paths.slice(0, 20))
  expect(logged(paths, 59_999)).toEqual([])
  expect(logged(paths.slice(10), 60_000)).toEqual(paths.slice(10, 30))
})
