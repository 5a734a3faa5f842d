import { expect, test } from 'vitest'
import { combineAnswers, type HistoryResult } from '../src/merge-member-results.ts'

const reach = { zxid: 1, timeMs: 0 }
const change = (zxid: number) => ({ zxid, part: 0, deed: { type: 'deleted' } })
const gap = (afterZxid: number, beforeZxid: number) => ({ afterZxid, beforeZxid })
const answerOf = (item: object): HistoryResult => [item] as HistoryResult

test('a member that lacks the last change can still fill the gap after it', () => {
  const answers = [
    { last: null, gaps: [gap(10, 20)] },
    { last: change(15), gaps: [gap(18, 30)] },
  ].map((story) => answerOf({ item: 'story', story: { ...story, created: null, reach } }))
  expect(combineAnswers({ ask: 'story', path: '/a', until: null }, answers)).toMatchObject([
    { story: { last: { zxid: 15 }, gaps: [gap(18, 20)] } },
  ])
})

test('a change that another member shows no longer counts as hidden', () => {
  const answers = [
    { changes: [], hiddenCount: 2, gaps: [gap(10, 20)] },
    { changes: [change(15), change(5)], hiddenCount: 1, gaps: [gap(30, 40)] },
  ].map((page) => answerOf({ item: 'page', page: { ...page, next: null, reach } }))
  const query = { ask: 'page', path: '/a', isRecursive: false, start: { zxid: 50 }, countMax: 9, dataBytesMax: 9 } as const
  expect(combineAnswers(query, answers)).toMatchObject([{ page: { changes: { length: 2 }, hiddenCount: 1, gaps: [] } }])
})

test('another member supplies the ACL of a version that the first no longer knows', () => {
  const shape = { kind: 'persistent', acl: [] }
  const answers = [null, shape].map((each) => answerOf({ item: 'version', version: { data: null, shape: each } }))
  const query = { ask: 'version', path: '/a', zxid: 5, part: 0, needsShape: true } as const
  expect(combineAnswers(query, answers)).toMatchObject([{ version: { shape } }])
})
