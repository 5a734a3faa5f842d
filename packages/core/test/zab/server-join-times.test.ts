import { expect, test } from 'vitest'
import { parseMembershipText } from '../../src/membership/membership.ts'
import { makeQuorumVerifier } from '../../src/membership/quorum-verifier.ts'
import { ServerJoinTimes } from '../../src/zab/server-join-times.ts'

const NEVER = Number.POSITIVE_INFINITY

/** Server 1 leads, and 4 is an observer. Each of `ids` joins at the time that equals its id. */
function joinsOf(ids: readonly number[], version = '100000000') {
  const lines = [1, 2, 3, 4].map((id) => `server.${id}=host${id}:2888:3888:${id === 4 ? 'observer' : 'participant'}`)
  const lastSeen = makeQuorumVerifier(parseMembershipText([...lines, `version=${version}`].join('\n'), false))
  const joins = new ServerJoinTimes<object>(1, { lastSeen, isReporting: () => true }, () => [])
  for (const id of ids) joins.joined(id, {}, id)
  return joins
}

test('a session without an owner awaits every server, and one with an owner awaits no other voter', () => {
  expect([null, 2, 3].map((owner) => joinsOf([2, 4]).lastJoinMs(owner))).toEqual([NEVER, 4, NEVER])
})

test('await-observers: an absent observer may have been behind the owner', () => {
  expect(joinsOf([2, 3]).lastJoinMs(2)).toBe(NEVER)
})

test('await-removed: after a reconfig, the members are not all servers that may have answered', () => {
  expect(joinsOf([2, 3, 4]).lastJoinMs(null)).toBe(4)
  expect(joinsOf([2, 3, 4], '100000007').lastJoinMs(null)).toBe(NEVER)
})

test('a server joins once for each link', () => {
  const joins = joinsOf([2, 3, 4])
  const link = {}
  joins.joined(2, link, 10)
  joins.joined(2, link, 20)
  expect(joins.lastJoinMs(null)).toBe(10)
})
