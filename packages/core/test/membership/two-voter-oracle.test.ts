import { expect, test } from 'vitest'
import { mayBeginEpochAlone, otherVoterOf } from '../../src/membership/two-voter-oracle.ts'
import { makeConfig } from '../zab/configs.ts'

const pair = makeConfig([1, 2], { observers: [5] })

test('a voter has a partner only in an ensemble of exactly two voters', () => {
  expect(otherVoterOf(1, [pair])).toBe(2)
  expect(otherVoterOf(2, [pair])).toBe(1)
  expect(otherVoterOf(5, [pair])).toBeNull()
  expect(otherVoterOf(1, [makeConfig([1])])).toBeNull()
  expect(otherVoterOf(1, [makeConfig([1, 2, 3])])).toBeNull()
  expect(otherVoterOf(1, [makeConfig([1, 2], { groups: [[1], [2]] })])).toBeNull()
})

test('a proposed configuration may remove the partner, but not count it in a larger quorum', () => {
  expect(otherVoterOf(1, [pair, makeConfig([1, 2], { version: 1, moved: [2] })])).toBe(2)
  expect(otherVoterOf(1, [pair, makeConfig([1], { version: 1 })])).toBe(2)
  expect(otherVoterOf(1, [pair, makeConfig([1, 3], { version: 1 })])).toBe(2)
  expect(otherVoterOf(1, [pair, makeConfig([1, 2, 3], { version: 1 })])).toBeNull()
  expect(otherVoterOf(1, [makeConfig([1, 2, 3]), makeConfig([1, 2], { version: 1 })])).toBeNull()
})

test('the two voters can never begin the same epoch alone', () => {
  for (const epoch of [0, 1, 2, 3]) expect(mayBeginEpochAlone(epoch, 1, 2)).toBe(!mayBeginEpochAlone(epoch, 2, 1))
})
