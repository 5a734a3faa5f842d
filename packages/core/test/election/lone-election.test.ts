// Server 1 of two voters, whose oracle is asked every half second.

import { PeerState } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { type ElectionFixture, majorityOf, makeElection, notify } from './recording-effects.ts'

const WAIT_TIMEOUT_MS = 2000

function lookingServer(voterCount = 2, lastZxid = 7): ElectionFixture {
  const subject = makeElection(1, majorityOf(voterCount), { hasOracle: true })
  subject.election.lookForLeader(lastZxid, 1, 0)
  subject.effects.take()
  return subject
}

/** Consults the oracle repeatedly between two times, inclusive. */
function consult({ election }: ElectionFixture, isAllowed: boolean, fromMs: number, toMs: number): void {
  for (let nowMs = fromMs; nowMs <= toMs; nowMs += 500) election.consultOracle(isAllowed, WAIT_TIMEOUT_MS, nowMs)
}

test('a server elects itself once the oracle has allowed it for long enough', () => {
  const subject = lookingServer()
  consult(subject, true, 500, 2000)
  expect(subject.election.state).toBe(PeerState.looking)
  consult(subject, true, 2500, 2500)
  expect(subject.election.state).toBe(PeerState.leading)
  expect(subject.election.currentVote).toMatchObject({ leader: 1, zxid: 7, peerEpoch: 1 })
})

test('the waiting time restarts if the oracle withdraws its permission', () => {
  const subject = lookingServer()
  consult(subject, true, 500, 2000)
  consult(subject, false, 2500, 2500)
  consult(subject, true, 3000, 4500)
  expect(subject.election.state).toBe(PeerState.looking)
})

test('a server does not elect itself alone while it hears from its partner', () => {
  const subject = lookingServer()
  consult(subject, true, 500, 2000)
  // The partner is in another round and has not adopted the vote.
  subject.election.notification(2, notify(2, { zxid: 3, peerEpoch: 1 }), 2100)
  consult(subject, true, 2500, 4000)
  expect(subject.election.state).toBe(PeerState.looking)
  consult(subject, true, 4500, 4500)
  expect(subject.election.state).toBe(PeerState.leading)
})

test('a server does not lead alone among three voters, or after losing its data', () => {
  for (const subject of [lookingServer(3), lookingServer(2, -1)]) {
    consult(subject, true, 500, 10_000)
    expect(subject.election.state).toBe(PeerState.looking)
  }
})

test('a server that comes back follows the one that leads alone', () => {
  const subject = lookingServer()
  subject.election.notification(2, notify(2, { state: PeerState.leading, zxid: 3, electionEpoch: 4, peerEpoch: 3 }), 100)
  expect(subject.election.state).toBe(PeerState.following)
  expect(subject.election.currentVote.leader).toBe(2)
})

test('without an oracle, a leader is not followed on its own claim alone', () => {
  const subject = makeElection(1, majorityOf(2))
  subject.election.lookForLeader(7, 1, 0)
  subject.election.notification(2, notify(2, { state: PeerState.leading, zxid: 3, electionEpoch: 4, peerEpoch: 3 }), 100)
  expect(subject.election.state).toBe(PeerState.looking)
})

test('a server whose data was quarantined leads alone only if an operator allows its new disk', () => {
  const subject = makeElection(1, majorityOf(2), { hasOracle: true })
  subject.election.lookForLeader(0, 0, 0, {
    isElectorOnly: false,
    isApproved: false,
    disk: { kind: 'whole', trust: 'emptied' },
  })
  consult(subject, true, 500, 5000)
  expect(subject.election.state).toBe(PeerState.looking)
  subject.election.approveNewDisk(5000)
  consult(subject, true, 5500, 7500)
  expect(subject.election.state).toBe(PeerState.leading)
})
