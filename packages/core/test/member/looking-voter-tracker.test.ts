import { expect, test } from 'vitest'
import { makeQuorumVerifier, parseMembershipText } from '../../src/index.ts'
import { LookingVoterTracker } from '../../src/member/looking-voter-tracker.ts'

const MEMBERS = [1, 2, 3].map((id) => `server.${id}=10.0.0.${id}:2888:3888:participant`).join('\n')
const COMMITTED = makeQuorumVerifier(parseMembershipText(`${MEMBERS}\nversion=0`, false))

test('an elected leader gives up when the voters that are still looking leave too few for a quorum', () => {
  const voters = new LookingVoterTracker(0, -1)
  expect([voters.reasonToEnd(2, COMMITTED, 499), voters.reasonToEnd(3, COMMITTED, 499)]).toEqual([null, null])
  expect(voters.reasonToEnd(3, COMMITTED, 500)).toBe(
    'server 3 looks for another leader, and no quorum has connected within 500 ms',
  )
})

test('after the configured wait, a single looking voter makes the leader give up', () => {
  const voters = new LookingVoterTracker(0, 800)
  expect(voters.reasonToEnd(2, COMMITTED, 799)).toBeNull()
  expect(voters.reasonToEnd(2, COMMITTED, 800)).not.toBeNull()
})
