import { makeQuorumVerifier, parseMembershipText } from '@tskeeper/core'
import { expect, test } from 'vitest'
import { ManualClock } from '../../../../protocol/test/basics/manual-runtime.ts'
import { LookingVoterTracker } from '../../../src/ensemble/leader/looking-voter-tracker.ts'

const MEMBERS = [1, 2, 3].map((id) => `server.${id}=10.0.0.${id}:2888:3888:participant`).join('\n')
const COMMITTED = makeQuorumVerifier(parseMembershipText(`${MEMBERS}\nversion=0`, false))

test('an elected leader gives up when the voters that are still looking leave too few for a quorum', () => {
  const clock = new ManualClock()
  const voters = new LookingVoterTracker(clock, -1)
  clock.advance(499)
  expect([voters.reasonToEnd(2, COMMITTED), voters.reasonToEnd(3, COMMITTED)]).toEqual([null, null])
  clock.advance(1)
  expect(voters.reasonToEnd(3, COMMITTED)).toBe('server 3 looks for another leader, and no quorum has connected within 500 ms')
})

test('after the configured wait, a single looking voter makes the leader give up', () => {
  const clock = new ManualClock()
  const voters = new LookingVoterTracker(clock, 800)
  clock.advance(799)
  expect(voters.reasonToEnd(2, COMMITTED)).toBeNull()
  clock.advance(1)
  expect(voters.reasonToEnd(2, COMMITTED)).not.toBeNull()
})
