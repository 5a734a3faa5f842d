import { expect, test } from 'vitest'
import { RecipeHistory } from '../../src/revert/recipe-history.ts'

test('a job without a claim was deleted only if its session went on to delete the queue without a pause', () => {
  const history = new RecipeHistory({ past: new Map(), now: new Map(), includes: () => true })
  const newestFirst = [
    ['/q', 1n, 9000],
    ['/q/qn-0000000003', 1n, 7500],
    ['/q/qn-0000000002', 2n, 7000],
    ['/q/qn-0000000001', 1n, 6000],
    ['/q/qn-0000000000', 1n, 3000],
  ] as const
  for (const [path, sessionId, timeMs] of newestFirst)
    history.add([{ path, sessionId, timeMs, zxid: timeMs, deed: { type: 'deleted', by: 'request' } }])
  expect([...history.endings.values()]).toEqual(['deleted', 'removed', 'deleted', 'removed'])
})
