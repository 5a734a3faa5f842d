import { Database } from '@tskeeper/core'
import { AssertionError } from '@tskeeper/protocol/basics'
import { expect, test } from 'vitest'
import { type IndexState, IndexUse } from '../../src/queues/index-use.ts'
import { ServedQueue } from '../../src/queues/served-queue.ts'

const CHILD_COUNT = 1_000
const EVENTS = {
  'its build ends': (use: IndexUse) => use.becomeReady(),
  'it is dropped': (use: IndexUse) => use.becomeDropped(0),
}

function useIn(state: IndexState): IndexUse {
  const { tree } = new Database({ hashSeed: 1, isDigestEnabled: false, areExtendedTypesEnabled: false, hasOldTtlNodes: false })
  const use = new IndexUse(new ServedQueue(tree, '/q/entries', () => 0), CHILD_COUNT, 0)
  use.bytes = use.neededBytes
  if (state === 'ready') use.becomeReady()
  if (state === 'dropped') use.becomeDropped(0)
  return use
}

test.each([
  ['building', 'its build ends', 'ready'],
  ['building', 'it is dropped', 'dropped'],
  ['ready', 'it is dropped', 'dropped'],
] as const)('if an index is %s and %s, it is %s', (state, event, next) => {
  const use = useIn(state)
  EVENTS[event](use)
  expect([use.state, use.bytes > 0]).toEqual([next, next !== 'dropped'])
})

test.each([
  ['ready', 'its build ends'],
  ['dropped', 'its build ends'],
  ['dropped', 'it is dropped'],
] as const)('if an index is %s and %s, that is a bug', (state, event) => {
  expect(() => EVENTS[event](useIn(state))).toThrow(AssertionError)
})

test("an index counts its directory's children while it is building, and then only its jobs", () => {
  expect([useIn('building').worth, useIn('ready').worth]).toEqual([10 * CHILD_COUNT, 0])
  expect(() => useIn('dropped').neededBytes).toThrow(AssertionError)
})
