import { expect, test } from 'vitest'
import { makeUuid, SeededRandom, TimeUuids } from '../../src/basics/index.ts'

test('a UUID always has the version 4 format, and the same random numbers give the same UUID', () => {
  const uuids = Array.from({ length: 1_000 }, (_, seed) => makeUuid(new SeededRandom(seed)))
  for (const uuid of uuids) expect(uuid).toMatch(/^[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/)
  expect(new Set(uuids).size).toBe(uuids.length)
  expect(makeUuid(new SeededRandom(7))).toBe(uuids[7])
})

test('UUIDs with a time have the version 7 format, and those of one time sort in the order of their creation', () => {
  const source = new TimeUuids(new SeededRandom(1))
  const uuids = Array.from({ length: 5_000 }, () => source.next(0x0123_4567_89ab))
  expect(uuids.filter((uuid) => !/^01234567-89ab-7[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/.test(uuid))).toEqual([])
  expect(uuids.toSorted()).toEqual(uuids)
})

test('sources of UUIDs start their counters at different values', () => {
  const starts = Array.from({ length: 100 }, (_, seed) => new TimeUuids(new SeededRandom(seed)).next(0).slice(0, -10))
  expect(new Set(starts).size).toBe(starts.length)
})
