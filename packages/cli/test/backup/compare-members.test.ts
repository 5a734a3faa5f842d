import { expect, test } from 'vitest'
import { compareMembers } from '../../src/backup/compare-members.ts'

const MEMBER = { address: '', is_voter: true, state: 'up', problem: null, software: null, mode: null }
const FORECAST = { node_count: 11, members: [1, 2].map((id) => ({ ...MEMBER, id, node_count: 10 + id })) }

test('writes after a restore excuse different node counts, but never different digests', () => {
  expect(compareMembers(FORECAST, ['a', 'a'], true)).toEqual({
    isEqual: true,
    text: expect.stringContaining('cannot be compared'),
  })
  expect(compareMembers(FORECAST, ['a', 'a'], false).isEqual).toBe(false)
  expect(compareMembers(FORECAST, ['a', 'b'], true).isEqual).toBe(false)
})
