import { expect, test } from 'vitest'
import { compare } from '../../src/backup/comparison.ts'

const MEMBER = { address: '', is_voter: true, state: 'up', problem: null, software: null, mode: null }
const FORECAST = { node_count: 11, members: [1, 2].map((id) => ({ ...MEMBER, id, node_count: 10 + id })) }

test('writes after a restore excuse different node counts, but never different digests', () => {
  expect(compare(FORECAST, ['a', 'a'], true)).toEqual({ isEqual: true, text: expect.stringContaining('cannot be compared') })
  expect(compare(FORECAST, ['a', 'a'], false).isEqual).toBe(false)
  expect(compare(FORECAST, ['a', 'b'], true).isEqual).toBe(false)
})
