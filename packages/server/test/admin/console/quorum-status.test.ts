import { makeQuorumVerifier, parseMembershipText } from '@tskeeper/core'
import { expect, test } from 'vitest'
import { quorumStatus } from '../../../src/admin/console/ensemble-status.ts'

function statusOf(lines: string, up: readonly number[], unknown: readonly number[] = []): ReturnType<typeof quorumStatus> {
  return quorumStatus(makeQuorumVerifier(parseMembershipText(lines, false)), new Set(up), new Set(unknown))
}

const FIVE = [1, 2, 3, 4, 5].map((id) => `server.${id}=h${id}:1:2`).join('\n')

test.each([
  [[1, 2, 3, 4, 5], true, 2],
  [[2, 3, 4, 5], true, 1],
  [[1, 3, 5], true, 0],
  [[1, 3], false, 0],
])('if voters %j out of five are up, hasQuorum is %s and %s more may fail', (up, hasQuorum, spareCount) => {
  expect(statusOf(FIVE, up)).toEqual({ voterCount: 5, upCount: up.length, unknownCount: 0, hasQuorum, spareCount })
})

test('observers do not count towards the quorum', () => {
  const lines = 'server.1=a:1:2\nserver.2=b:1:2\nserver.3=c:1:2\nserver.4=d:1:2:observer'
  expect(statusOf(lines, [1, 4], [2])).toEqual({ voterCount: 3, upCount: 1, unknownCount: 1, hasQuorum: false, spareCount: 0 })
})

test('with groups, the spare count assumes the worst combination of failures', () => {
  const nine = Array.from({ length: 9 }, (_, index) => `server.${index + 1}=h${index}:1:2`).join('\n')
  const lines = `${nine}\ngroup.1=1:2:3\ngroup.2=4:5:6\ngroup.3=7:8:9`
  const all = [1, 2, 3, 4, 5, 6, 7, 8, 9]
  // Any three failures take down at most one group. Four failures can take down two groups, and with them the quorum.
  expect(statusOf(lines, all)).toMatchObject({ hasQuorum: true, spareCount: 3 })
  // One group is already down, so losing two servers of another group costs the quorum.
  expect(statusOf(lines, all.slice(3))).toMatchObject({ hasQuorum: true, spareCount: 1 })
})
