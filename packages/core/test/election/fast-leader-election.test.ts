import { NO_VOTE, PeerState } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { INTACT_DISK } from '../../src/election/disk-status.ts'
import { DiskVotingPolicy } from '../../src/election/disk-voting-policy.ts'
import { formatMembership } from '../../src/membership/membership.ts'
import { type ElectionFixture, majorityOf, makeElection, notify, verifierOf } from './recording-effects.ts'

const { looking: LOOKING, following: FOLLOWING, leading: LEADING, observing: OBSERVING } = PeerState

/** Server 1 of three in its first round, with its recorded output cleared. */
function lookingServer(serverId = 1, voterCount = 3): ElectionFixture {
  const subject = makeElection(serverId, majorityOf(voterCount))
  subject.election.lookForLeader(0, 0, 0)
  subject.effects.take()
  return subject
}

/** Server 2 of three. It has led epoch 1 since time 200, elected by itself and server 1. */
function leadingServer(): ElectionFixture {
  const subject = lookingServer(2)
  subject.election.notification(1, notify(2), 0)
  subject.election.timer(200, true)
  subject.election.synchronised(1)
  subject.effects.take()
  return subject
}

// Beginning.

test('each server proposes itself first, with its last zxid', () => {
  const { election, effects } = makeElection(2, majorityOf(3))
  election.lookForLeader(0x100000004, 1, 0)
  expect(effects.take()).toEqual([
    'to 1: LOOKING 2 zxid 4294967300 epoch 1 round 1',
    'to 3: LOOKING 2 zxid 4294967300 epoch 1 round 1',
  ])
  expect(effects.dueMs).toBe(200)
})

test('a notification carries the version and the text of the configuration in force', () => {
  const committed = majorityOf(3, 1, 0x100000002)
  const { election, effects } = makeElection(1, committed)
  election.lookForLeader(0, 0, 0)
  expect(effects.last?.version).toBe(2)
  expect(effects.last?.config).toBe(formatMembership(committed.membership))
})

test('an observer sends an empty vote, and only to the voters', () => {
  const { election, effects } = makeElection(4, majorityOf(3, 1), { role: 'observer' })
  election.lookForLeader(7, 1, 0)
  expect(effects.take()).toEqual(['to 1: LOOKING nobody round 1', 'to 2: LOOKING nobody round 1', 'to 3: LOOKING nobody round 1'])
  expect(effects.last).toMatchObject({ leader: NO_VOTE, zxid: NO_VOTE, peerEpoch: NO_VOTE })
})

test('a server outside the configuration proposes no leader, but sends its zxid and epoch', () => {
  const { election, effects } = makeElection(9, majorityOf(3))
  election.lookForLeader(7, 1, 0)
  expect(effects.last).toMatchObject({ leader: NO_VOTE, zxid: 7, peerEpoch: 1 })
})

// Silence.

test('without new votes, the vote is resent after 200 ms, 400 ms and so on up to the maximum interval', () => {
  const { election, effects } = makeElection(1, majorityOf(3), { maxIntervalMs: 1000 })
  election.lookForLeader(0, 0, 0)
  const moments = []
  for (let count = 0; count < 5; count++) {
    moments.push(effects.dueMs)
    effects.take()
    election.timer(effects.dueMs, true)
    expect(effects.take()).toEqual(['to 2: LOOKING 1 zxid 0 epoch 0 round 1', 'to 3: LOOKING 1 zxid 0 epoch 0 round 1'])
  }
  expect(moments).toEqual([200, 600, 1400, 2400, 3400])
})

test('a quorum is lost if a supporter changes its vote to a passed-over candidate before the decision', () => {
  const { election } = makeElection(2, majorityOf(3))
  election.excludeCandidate(3)
  election.lookForLeader(0, 0, 0)
  election.notification(1, notify(2), 1)
  election.notification(1, notify(3), 2)
  election.timer(402, true)
  expect(election.state).toBe(LOOKING)
})

test('a candidate is passed over only briefly if every quorum needs one of its supporters', () => {
  const { election, effects } = makeElection(2, majorityOf(3))
  election.excludeCandidate(3)
  election.lookForLeader(0, 0, 0)
  election.notification(1, notify(3), 1)
  election.timer(200, true)
  expect(effects.last?.leader).toBe(2)
  election.timer(600, true)
  expect(effects.last?.leader).toBe(3)
})

test('if no notification was delivered, the server connects instead of resending', () => {
  const { election, effects } = lookingServer()
  election.timer(200, false)
  expect(effects.take()).toEqual(['connect to all'])
  expect(effects.dueMs).toBe(600)
})

test('a call of the timer before its time does nothing', () => {
  const { election, effects } = lookingServer()
  election.timer(199, true)
  expect(effects.take()).toEqual([])
  expect(effects.dueMs).toBe(200)
})

test('the vote is resent on time, however many notifications arrive', () => {
  // The link between servers 2 and 3 is broken, and 1 sends to both. If that delayed the resend, 2 and 3 would never reconnect.
  const { election, effects } = lookingServer(3, 5)
  for (const nowMs of [50, 199]) election.notification(1, notify(3), nowMs)
  expect(effects.dueMs).toBe(200)
  election.timer(200, true)
  expect(effects.take().at(-1)).toBe('to 5: LOOKING 3 zxid 0 epoch 0 round 1')
  for (const nowMs of [350, 599]) election.notification(1, notify(3), nowMs)
  expect(effects.dueMs).toBe(600)
})

test('a changed vote is sent at once, and again after the interval', () => {
  const { election, effects } = lookingServer(2, 5)
  election.timer(200, true)
  effects.take()
  election.notification(3, notify(3), 350)
  expect(effects.take().length).toBe(4)
  expect(effects.dueMs).toBe(750)
})

// Votes of other servers that are looking.

test('a better proposal is adopted, and the changed vote is sent to all', () => {
  const { election, effects } = makeElection(1, majorityOf(5))
  election.lookForLeader(1, 0, 0)
  effects.take()
  election.notification(2, notify(2, { zxid: 1 }), 10)
  expect(effects.take()).toEqual([2, 3, 4, 5].map((id) => `to ${id}: LOOKING 2 zxid 1 epoch 0 round 1`))
  election.notification(3, notify(3, { zxid: 4, peerEpoch: 1 }), 20)
  expect(effects.take()).toEqual([2, 3, 4, 5].map((id) => `to ${id}: LOOKING 3 zxid 4 epoch 1 round 1`))
})

test('a worse proposal in the same round is answered with the better one, to its sender only', () => {
  const { election, effects } = lookingServer(3, 5)
  election.notification(2, notify(2), 10)
  expect(effects.take()).toEqual(['to 2: LOOKING 3 zxid 0 epoch 0 round 1'])
  election.notification(2, notify(3), 20)
  expect(effects.take()).toEqual([])
})

test('a vote of an older round is not counted, and its sender is told of the newer round', () => {
  const { election, effects } = lookingServer(2)
  election.notification(3, notify(1, { electionEpoch: 4 }), 0)
  effects.take()
  election.notification(1, notify(2, { electionEpoch: 3 }), 0)
  expect(effects.take()).toEqual(['to 1: LOOKING 2 zxid 0 epoch 0 round 4'])
  election.timer(effects.dueMs, true)
  expect(election.state).toBe(LOOKING)
})

test('a vote of a newer round begins that round, and the votes of the older one are forgotten', () => {
  const { election, effects } = lookingServer(2, 5)
  election.notification(1, notify(2), 0)
  election.notification(3, notify(2, { electionEpoch: 2 }), 0)
  expect(election.round).toBe(2)
  expect(effects.take()).toEqual([1, 3, 4, 5].map((id) => `to ${id}: LOOKING 2 zxid 0 epoch 0 round 2`))
  // Two of five in this round: with the forgotten vote there would be a quorum.
  election.timer(effects.dueMs, true)
  expect(election.state).toBe(LOOKING)
})

test("a newer round compares against the server's initial vote, not a vote that it adopted earlier", () => {
  const { election, effects } = lookingServer(2, 5)
  election.notification(3, notify(3), 0)
  effects.take()
  election.notification(1, notify(1, { electionEpoch: 2 }), 0)
  expect(effects.take()).toEqual([1, 3, 4, 5].map((id) => `to ${id}: LOOKING 2 zxid 0 epoch 0 round 2`))
})

test.each([
  ['of a server that is not in the configuration', 9, notify(3)],
  ['for a server that is not in the configuration', 3, notify(9)],
  ['for nobody', 3, notify(NO_VOTE)],
  ['of an observer', 3, notify(3, { state: OBSERVING })],
  ['of a server whose data cannot be trusted', 3, notify(3, { zxid: -1 })],
  ['in a state that does not exist', 3, notify(3, { state: 4 })],
])('a vote %s changes nothing', (_name, from, notification) => {
  const { election, effects } = lookingServer(2)
  election.notification(from, notification, 0)
  expect(effects.take().filter((line) => !line.startsWith('to 9'))).toEqual([])
  election.timer(200, true)
  expect(election.state).toBe(LOOKING)
})

test('a server with untrusted data counts no ballots, but follows an established leader', () => {
  const { election, effects } = makeElection(1, majorityOf(3))
  election.lookForLeader(-1, 0, 0)
  election.notification(2, notify(3), 0)
  election.notification(3, notify(3), 0)
  election.timer(effects.dueMs, true)
  expect(election.state).toBe(LOOKING)
  election.notification(2, notify(3, { state: FOLLOWING }), 300)
  election.notification(3, notify(3, { state: LEADING }), 300)
  expect(election.state).toBe(FOLLOWING)
})

// Counting and deciding.

test('more than half of the voters decide, after 200 ms without a better proposal', () => {
  const { election, effects } = lookingServer(2, 5)
  election.notification(1, notify(2), 0)
  expect(effects.dueMs).toBe(200)
  election.notification(3, notify(2), 50)
  expect(effects.dueMs).toBe(250)
  expect(election.state).toBe(LOOKING)
  election.timer(250, true)
  expect(effects.take()).toEqual(['LEADING 2 round 1 by 1,2,3'])
  expect(effects.dueMs).toBe(Number.POSITIVE_INFINITY)
})

test('the supporters of the winner follow it, and the winner leads', () => {
  const { election, effects } = lookingServer(1, 3)
  election.notification(3, notify(3), 0)
  election.timer(200, true)
  expect(effects.take().at(-1)).toBe('FOLLOWING 3 round 1 by 1,3')
  expect(election.state).toBe(FOLLOWING)
  expect(election.currentVote).toEqual({ leader: 3, zxid: 0, peerEpoch: 0, round: 1 })
  expect(leadingServer().election.state).toBe(LEADING)
})

test('an observer that overhears a quorum observes', () => {
  const { election, effects } = makeElection(4, majorityOf(3, 1), { role: 'observer' })
  election.lookForLeader(0, 0, 0)
  election.notification(2, notify(3), 0)
  election.notification(3, notify(3), 0)
  election.timer(effects.dueMs, true)
  expect(effects.take().at(-1)).toBe('OBSERVING 3 round 1 by 2,3')
})

test('the election ends without a wait if all voters propose the same server', () => {
  const { election, effects } = lookingServer(3)
  election.notification(1, notify(3), 5)
  election.notification(2, notify(3), 7)
  expect(effects.take()).toEqual(['LEADING 3 round 1 by 1,2,3'])
})

test('a voter that has already decided for the same server also counts towards unanimity', () => {
  const { election, effects } = lookingServer(3)
  election.notification(1, notify(3), 5)
  election.notification(2, notify(3, { state: FOLLOWING }), 7)
  expect(effects.take()).toEqual(['LEADING 3 round 1 by 1,2,3'])
})

/** A vote from an old round. It is not counted, but shows that the server has been running. */
function wasHeardOf({ election, effects }: ReturnType<typeof lookingServer>, serverId: number): void {
  election.notification(serverId, notify(serverId, { electionEpoch: 0 }), 1)
  effects.take()
}

test('the election does not wait for better proposals if every voter outside the quorum is down', () => {
  const looking = lookingServer(2)
  const { election, effects } = looking
  wasHeardOf(looking, 3)
  election.unreachable(3)
  expect(effects.take()).toEqual([])
  election.notification(1, notify(2), 5)
  expect(effects.take()).toEqual(['LEADING 2 round 1 by 1,2'])
})

test('the election waits for an unreachable voter that it has never heard from, because it may be starting', () => {
  const { election, effects } = lookingServer(2)
  election.unreachable(3)
  election.notification(1, notify(2), 5)
  expect(election.state).toBe(LOOKING)
  election.timer(206, true)
  expect(effects.take().at(-1)).toBe('LEADING 2 round 1 by 1,2')
})

test('the final wait ends early when the missing voter turns out to be down', () => {
  const looking = lookingServer(2)
  const { election, effects } = looking
  wasHeardOf(looking, 3)
  election.notification(1, notify(2), 5)
  expect(election.state).toBe(LOOKING)
  election.unreachable(3)
  expect(effects.take()).toEqual(['LEADING 2 round 1 by 1,2'])
  expect(effects.dueMs).toBe(Number.POSITIVE_INFINITY)
})

test('among five voters, one unreachable voter does not end the wait for a silent one', () => {
  const looking = lookingServer(3, 5)
  const { election, effects } = looking
  wasHeardOf(looking, 5)
  election.notification(1, notify(3), 5)
  election.notification(2, notify(3), 6)
  election.unreachable(5)
  expect(election.state).toBe(LOOKING)
  election.timer(206, true)
  expect(effects.take().at(-1)).toBe('LEADING 3 round 1 by 1,2,3')
})

test('the election waits for a voter that was unreachable and has sent a vote since', () => {
  const looking = lookingServer(3, 5)
  const { election, effects } = looking
  wasHeardOf(looking, 4)
  wasHeardOf(looking, 5)
  election.unreachable(5)
  election.unreachable(4)
  election.notification(5, notify(5, { electionEpoch: 0 }), 1)
  election.notification(1, notify(3), 5)
  election.notification(2, notify(3), 6)
  expect(election.state).toBe(LOOKING)
  election.timer(206, true)
  expect(effects.take().at(-1)).toBe('LEADING 3 round 1 by 1,2,3')
})

test('a voter that was unreachable in the last round is waited for in the next', () => {
  const looking = lookingServer(2)
  const { election } = looking
  wasHeardOf(looking, 3)
  election.unreachable(3)
  election.notification(1, notify(2), 5)
  expect(election.state).toBe(LEADING)
  election.lookForLeader(0, 0, 100)
  election.notification(1, notify(2, { electionEpoch: 2 }), 105)
  expect(election.state).toBe(LOOKING)
})

test('reports of unreachable voters are ignored outside a round', () => {
  const { election, effects } = leadingServer()
  election.unreachable(1)
  election.linkLost(1)
  expect(effects.take()).toEqual([])
  expect(election.state).toBe(LEADING)
})

test('a voter whose link breaks during the round is sent the proposal once more, and not again', () => {
  const { election, effects } = lookingServer(2)
  election.linkLost(3)
  expect(effects.take()).toEqual(['to 3: LOOKING 2 zxid 0 epoch 0 round 1'])
  election.linkLost(3)
  election.linkLost(9)
  expect(effects.take()).toEqual([])
})

test('a server alone elects itself at once', () => {
  const { election, effects } = makeElection(1, majorityOf(1))
  election.lookForLeader(0, 0, 0)
  expect(effects.take()).toEqual(['LEADING 1 round 1 by 1'])
})

test('a better proposal during the final wait restarts the count', () => {
  const { election, effects } = lookingServer(1)
  election.notification(2, notify(2), 0)
  election.notification(3, notify(3), 150)
  expect(effects.take().slice(-2)).toEqual(['to 2: LOOKING 3 zxid 0 epoch 0 round 1', 'to 3: LOOKING 3 zxid 0 epoch 0 round 1'])
  election.timer(200, true)
  expect(election.state).toBe(LOOKING)
  election.timer(350, true)
  expect(effects.take()).toEqual(['FOLLOWING 3 round 1 by 1,3'])
})

test('a better vote from an older round does not cancel an existing quorum', () => {
  const { election, effects } = lookingServer(2)
  election.notification(1, notify(2, { electionEpoch: 2 }), 0)
  election.notification(3, notify(3, { electionEpoch: 1 }), 100)
  election.timer(300, true)
  expect(effects.take().at(-1)).toBe('LEADING 2 round 2 by 1,2')
})

test('each group is decided by a majority of its own weight', () => {
  const committed = verifierOf({
    ...Object.fromEntries([1, 2, 3, 4, 5, 6].map((id) => [`server.${id}`, `h${id}:1:2`])),
    'group.1': '1:2:3',
    'group.2': '4:5:6',
    'weight.4': '3',
  })
  const { election, effects } = makeElection(3, committed)
  election.lookForLeader(9, 0, 0)
  for (const id of [1, 2, 5, 6]) election.notification(id, notify(3, { zxid: 9 }), 0)
  election.timer(effects.dueMs, true)
  expect(election.state).toBe(LOOKING)
  election.notification(4, notify(3, { zxid: 9 }), 300)
  expect(election.state).toBe(LEADING)
})

test('a server with weight 0 is not elected, even with the latest zxid', () => {
  const committed = verifierOf({
    ...Object.fromEntries([1, 2, 3].map((id) => [`server.${id}`, `h${id}:1:2`])),
    'group.1': '1:2:3',
    'weight.3': '0',
  })
  const { election, effects } = makeElection(1, committed)
  election.lookForLeader(0, 0, 0)
  election.notification(3, notify(3, { zxid: 9, peerEpoch: 9 }), 0)
  election.notification(2, notify(2), 0)
  election.timer(effects.dueMs, true)
  expect(effects.take().at(-1)).toBe('FOLLOWING 2 round 1 by 1,2')
})

test('the voters of a proposed configuration get votes, but only the committed one decides', () => {
  // Server 1 does not know the proposed configuration and decides as soon as server 3 votes, so server 3 must decide too.
  const committed = majorityOf(3)
  const { election, effects } = makeElection(3, committed, { lastSeen: majorityOf(5, 0, 0x100000001) })
  election.lookForLeader(9, 0, 0)
  expect(effects.take()).toEqual([1, 2, 4, 5].map((id) => `to ${id}: LOOKING 3 zxid 9 epoch 0 round 1`))
  for (const voter of [4, 5]) election.notification(voter, notify(3, { zxid: 9 }), 0)
  expect(effects.take()).toEqual([])
  election.notification(1, notify(3, { zxid: 9 }), 0)
  election.notification(2, notify(3, { zxid: 9 }), 0)
  expect(effects.take()).toEqual(['LEADING 3 round 1 by 1,2,3'])
})

test('a server that is only in the proposed configuration is never a candidate', () => {
  // Server 3 started with an outdated file in which it votes, and proposed itself until it learned that it is not a member.
  // Server 2 does not know the proposed configuration, and never accepts 3 as a candidate.
  const committed = majorityOf(2, 0, 0x100000001)
  const { election, effects } = makeElection(1, committed, { lastSeen: majorityOf(3, 0, 0x200000004) })
  election.lookForLeader(9, 2, 0)
  effects.take()
  election.notification(3, notify(3, { zxid: 9, peerEpoch: 2 }), 10)
  expect(effects.take()).toEqual([])
  election.notification(3, notify(3, { zxid: 9, peerEpoch: 2, electionEpoch: 2 }), 20)
  expect(effects.take()).toEqual(['to 2: LOOKING 1 zxid 9 epoch 2 round 2', 'to 3: LOOKING 1 zxid 9 epoch 2 round 2'])
  for (const voter of [3, 2]) election.notification(voter, notify(1, { zxid: 9, peerEpoch: 2, electionEpoch: 2 }), 30)
  expect(effects.take()).toEqual(['LEADING 1 round 2 by 1,2'])
})

// Stalemates.

/** Server 2 of two. Server 1 keeps voting for server 3, which is not a candidate here, so the two never agree in this round. */
function stalledServer(): ElectionFixture {
  const subject = makeElection(2, majorityOf(2, 0, 0x100000001))
  subject.election.lookForLeader(8, 2, 0)
  holdTo3(subject, 0)
  subject.effects.take()
  return subject
}

/** Server 1 keeps resending its vote. */
function holdTo3({ election }: ElectionFixture, nowMs: number, round = 1): void {
  election.notification(1, notify(3, { zxid: 9, peerEpoch: 2, electionEpoch: round }), nowMs)
}

test('in a stalemate the vote is resent after one second, and a new round begins after another', () => {
  const subject = stalledServer()
  const { election, effects } = subject
  holdTo3(subject, 999)
  expect(effects.take()).toEqual([])
  holdTo3(subject, 1000)
  expect(effects.take()).toEqual(['to 1: LOOKING 2 zxid 8 epoch 2 round 1'])
  holdTo3(subject, 1999)
  expect(effects.take()).toEqual([])
  holdTo3(subject, 2000)
  expect(effects.take()).toEqual(['to 1: LOOKING 2 zxid 8 epoch 2 round 2'])
  expect(election.round).toBe(2)
})

test('in the new round all servers start from their own votes and agree', () => {
  const subject = stalledServer()
  const { election, effects } = subject
  for (const nowMs of [1000, 2000]) holdTo3(subject, nowMs)
  effects.take()
  election.notification(1, notify(1, { zxid: 9, peerEpoch: 2, electionEpoch: 2 }), 2010)
  expect(effects.take()).toEqual(['to 1: LOOKING 1 zxid 9 epoch 2 round 2', 'FOLLOWING 1 round 2 by 1,2'])
})

test('the new round is later than the round of every voter', () => {
  const subject = stalledServer()
  for (const nowMs of [10, 1010, 2010]) holdTo3(subject, nowMs, 7)
  expect(subject.election.round).toBe(8)
})

test('the wait doubles with each further stalemate', () => {
  const subject = stalledServer()
  for (const nowMs of [1000, 2000]) holdTo3(subject, nowMs)
  for (const nowMs of [2001, 4001, 6000]) holdTo3(subject, nowMs, 2)
  expect(subject.election.round).toBe(2)
  holdTo3(subject, 6001, 2)
  expect(subject.election.round).toBe(3)
})

test('an answer from a server that has already decided ends the stalemate without a new round', () => {
  const { election, effects } = lookingServer(2, 5)
  for (const voter of [1, 3]) election.notification(voter, notify(voter), 0)
  effects.take()
  election.notification(1, notify(1), 1000)
  expect(effects.take().at(-1)).toBe('to 5: LOOKING 3 zxid 0 epoch 0 round 1')
  for (const voter of [1, 4, 5]) election.notification(voter, notify(3, { state: FOLLOWING }), 1900)
  election.notification(1, notify(3, { state: FOLLOWING }), 2500)
  expect(election.round).toBe(1)
  election.notification(3, notify(3, { state: LEADING }), 2600)
  expect(effects.take()).toEqual(['FOLLOWING 3 round 1 by 1,2,3,4,5'])
})

test('no new round begins while fewer than a quorum have voted', () => {
  const { election, effects } = lookingServer(2, 5)
  election.notification(1, notify(2), 0)
  for (let count = 0; count < 8; count++) election.timer(effects.dueMs, true)
  expect(effects.dueMs).toBeGreaterThan(10_000)
  expect(election.round).toBe(1)
})

test('a changed vote restarts the stalemate timer', () => {
  const { election } = lookingServer(3, 5)
  election.notification(1, notify(1), 0)
  for (const nowMs of [900, 1899]) election.notification(2, notify(2), nowMs)
  election.notification(1, notify(2), 1899)
  for (const nowMs of [2899, 3898]) election.notification(2, notify(2), nowMs)
  expect(election.round).toBe(1)
  election.notification(2, notify(2), 3899)
  expect(election.round).toBe(2)
})

test('a newer round resets the resend interval', () => {
  const { election, effects } = lookingServer(2, 5)
  for (let count = 0; count < 3; count++) election.timer(effects.dueMs, true)
  expect(effects.dueMs).toBe(3000)
  election.notification(3, notify(3, { electionEpoch: 2 }), 1500)
  expect(effects.dueMs).toBe(1700)
})

test('a non-voter never begins a new round because of a stalemate', () => {
  const { election } = makeElection(4, majorityOf(3, 1), { role: 'observer' })
  election.lookForLeader(0, 0, 0)
  for (let nowMs = 0; nowMs <= 5000; nowMs += 500) {
    election.notification(1, notify(1), nowMs)
    election.notification(2, notify(2), nowMs)
  }
  expect(election.round).toBe(1)
})

// Votes of servers that have a leader.

test('a late server immediately follows a leader that has a quorum, regardless of their rounds', () => {
  const { election, effects } = lookingServer(3)
  election.notification(1, notify(2, { state: FOLLOWING, electionEpoch: 7, peerEpoch: 1 }), 0)
  expect(election.state).toBe(LOOKING)
  election.notification(2, notify(2, { state: LEADING, electionEpoch: 8, peerEpoch: 1 }), 0)
  expect(effects.take()).toEqual(['FOLLOWING 2 round 8 by 1,2'])
  expect(election.round).toBe(8)
})

test('a quorum of followers is not enough: the leader itself must confirm that it leads', () => {
  const { election, effects } = lookingServer(3, 5)
  for (const id of [1, 4, 5]) election.notification(id, notify(2, { state: FOLLOWING, electionEpoch: 7, peerEpoch: 1 }), 0)
  expect(election.state).toBe(LOOKING)
  election.notification(2, notify(2, { state: LEADING, electionEpoch: 7, peerEpoch: 1 }), 0)
  expect(effects.take()).toEqual(['FOLLOWING 2 round 7 by 1,2,4,5'])
})

test('a leader with a quorum of the committed configuration is followed, even by a server that knows a proposed one', () => {
  // The proposal may have died with an earlier leader, so waiting for its quorum could take forever.
  const { election, effects } = makeElection(3, majorityOf(3), { lastSeen: majorityOf(5, 0, 0x100000001) })
  election.lookForLeader(9, 1, 0)
  effects.take()
  election.notification(1, notify(2, { state: FOLLOWING, peerEpoch: 2, electionEpoch: 4 }), 0)
  election.notification(2, notify(2, { state: LEADING, peerEpoch: 2, electionEpoch: 4 }), 0)
  expect(effects.take()).toEqual(['FOLLOWING 2 round 4 by 1,2'])
})

test('followers of one leader in different epochs are not a quorum', () => {
  const { election } = lookingServer(3)
  election.notification(1, notify(2, { state: FOLLOWING, electionEpoch: 7, peerEpoch: 1 }), 0)
  election.notification(2, notify(2, { state: LEADING, electionEpoch: 7, peerEpoch: 2 }), 0)
  expect(election.state).toBe(LOOKING)
})

test('within a round, the epochs of decided servers are not compared, because one may already serve', () => {
  const { election, effects } = lookingServer(3)
  election.notification(1, notify(2, { state: FOLLOWING, peerEpoch: 0 }), 0)
  election.notification(2, notify(2, { state: LEADING, peerEpoch: 1 }), 0)
  expect(effects.take()).toEqual(['FOLLOWING 2 round 1 by 1,2'])
})

test('a server that knows that it has lost its disk does not lead the servers that follow it', () => {
  const { election } = lookingServer(3, 5)
  election.notification(4, notify(3, { zxid: 4, peerEpoch: 1, state: FOLLOWING, electionEpoch: 7 }), 0)
  for (const id of [1, 2]) election.notification(id, notify(3, { state: FOLLOWING }), 0)
  expect(election.state).toBe(LOOKING)
})

test('a server with a new disk does not lead the servers that still follow it with its lost history', () => {
  const { election } = lookingServer(3)
  for (const id of [1, 2]) election.notification(id, notify(3, { zxid: 4, peerEpoch: 1, state: FOLLOWING }), 0)
  expect(election.state).toBe(LOOKING)
})

test('a server with a new disk does not propose its lost history when it has heard from all voters', () => {
  const { election, effects } = lookingServer(3)
  for (const id of [1, 2]) election.notification(id, notify(3, { zxid: 4, peerEpoch: 1, state: FOLLOWING }), 0)
  election.timer(200, true)
  expect(effects.last).toMatchObject({ zxid: 0, peerEpoch: 0 })
})

test('votes of servers that already follow this server elect it only if they are from its current round', () => {
  const { election, effects } = makeElection(3, majorityOf(5))
  election.lookForLeader(4, 1, 0)
  effects.take()
  const following = { state: FOLLOWING, zxid: 4, peerEpoch: 1 }
  for (const id of [1, 2, 4]) election.notification(id, notify(3, { ...following, electionEpoch: 7, peerEpoch: 2 }), 0)
  expect(election.state).toBe(LOOKING)
  for (const id of [1, 2]) election.notification(id, notify(3, following), 0)
  expect(effects.take()).toEqual(['LEADING 3 round 1 by 1,2,3'])
})

test('a restarted server finds its ensemble, although no other server is in its round', () => {
  const { election, effects } = makeElection(4, majorityOf(3, 1), { role: 'observer' })
  election.lookForLeader(0, 0, 0)
  election.notification(1, notify(2, { state: FOLLOWING, electionEpoch: 5, peerEpoch: 3 }), 0)
  election.notification(2, notify(2, { state: LEADING, electionEpoch: 5, peerEpoch: 3 }), 0)
  expect(effects.take().at(-1)).toBe('OBSERVING 2 round 5 by 1,2')
})

// Answers.

test('a server with a leader answers looking servers with its election round and its current epoch', () => {
  const { election, effects } = leadingServer()
  election.notification(3, notify(3, { electionEpoch: 4 }), 900)
  expect(effects.take()).toEqual(['to 3: LEADING 2 zxid 0 epoch 1 round 1', 'voter 3 looks'])
})

test('a server with a leader does not answer other servers that have a leader', () => {
  const { election, effects } = leadingServer()
  election.notification(3, notify(3, { state: FOLLOWING }), 900)
  expect(effects.take()).toEqual([])
})

test('a voter that has won the same round is a rival until it looks again, but a former leader is none', () => {
  const { election, effects } = makeElection(2, majorityOf(3))
  election.lookForLeader(0, 0, 0)
  election.notification(1, notify(2), 0)
  election.timer(effects.dueMs, true)
  expect(effects.take().at(-1)).toBe('LEADING 2 round 1 by 1,2')
  election.notification(1, notify(1, { state: LEADING, electionEpoch: 0 }), 900)
  election.notification(3, notify(3, { state: LEADING }), 900)
  expect([election.rivals, effects.take()]).toEqual([[3], []])
  election.notification(3, notify(3, { electionEpoch: 2 }), 1900)
  expect(election.rivals).toEqual([])
})

test('the leader that a server has served under is no rival after a leader transfer', () => {
  const { election } = makeElection(1, majorityOf(3))
  election.lookForLeader(0, 0, 0)
  election.notification(2, notify(3, { state: FOLLOWING }), 0)
  election.notification(3, notify(3, { state: LEADING }), 0)
  expect(election.state).toBe(FOLLOWING)
  election.synchronised(1)
  election.notification(3, notify(3, { state: LEADING, peerEpoch: 1 }), 900)
  election.beginLooking(1000)
  election.assumeRole(PeerState.leading)
  expect(election.rivals).toEqual([])
})

test('a leader is notified when one of its supporters starts looking again', () => {
  const { election, effects } = leadingServer()
  election.notification(1, notify(1), 900)
  expect(effects.take()).toEqual(['to 1: LEADING 2 zxid 0 epoch 1 round 1', 'voter 1 looks'])
})

test('observers and newcomers are answered in every state, and their votes are not counted', () => {
  const { election, effects } = lookingServer(2)
  election.notification(9, notify(2), 0)
  expect(effects.take()).toEqual(['to 9: LOOKING 2 zxid 0 epoch 0 round 1'])
  election.timer(200, true)
  expect(election.state).toBe(LOOKING)
  const leader = leadingServer()
  leader.election.notification(9, notify(9, { state: OBSERVING }), 900)
  expect(leader.effects.take()).toEqual(['to 9: LEADING 2 zxid 0 epoch 1 round 1'])
})

test('two looking servers do not answer each other forever if one is outside the configuration of the other', () => {
  const voter = lookingServer(2)
  voter.election.notification(9, notify(9, { electionEpoch: 7 }), 1000)
  voter.election.notification(9, notify(9, { electionEpoch: 7 }), 1099)
  expect(voter.effects.take().length).toBe(1)
  voter.election.notification(9, notify(9, { electionEpoch: 7 }), 1100)
  expect(voter.effects.take().length).toBe(1)
  const observer = makeElection(4, majorityOf(3, 1), { role: 'observer' })
  observer.election.lookForLeader(0, 0, 0)
  observer.election.notification(3, notify(3, { electionEpoch: 7 }), 0)
  observer.effects.take()
  observer.election.notification(2, notify(3), 0)
  expect(observer.effects.take()).toEqual([])
})

// Repeated elections.

test('a server that lost its leader begins the next round with its current zxid and epoch', () => {
  const { election, effects } = leadingServer()
  election.beginLooking(0)
  expect(election.state).toBe(LOOKING)
  election.lookForLeader(0x100000002, 1, 5000)
  expect(effects.take()).toEqual([
    'to 1: LOOKING 2 zxid 4294967298 epoch 1 round 2',
    'to 3: LOOKING 2 zxid 4294967298 epoch 1 round 2',
  ])
  expect(effects.dueMs).toBe(5200)
})

test('votes that arrive before the round begins are counted afterwards', () => {
  const { election, effects } = leadingServer()
  election.beginLooking(0)
  election.notification(1, notify(2, { electionEpoch: 2, zxid: 1, peerEpoch: 1 }), 4000)
  expect(effects.take()).toEqual([])
  election.lookForLeader(1, 1, 5000)
  election.timer(5200, true)
  expect(effects.take().at(-1)).toBe('LEADING 2 round 2 by 1,2')
})

test('of many notifications before the round begins the newest 100 are kept', () => {
  const { election, effects } = leadingServer()
  election.beginLooking(0)
  election.notification(3, notify(3, { electionEpoch: 50 }), 0)
  for (let count = 0; count < 100; count++) election.notification(1, notify(1, { electionEpoch: 2 }), 0)
  effects.take()
  election.lookForLeader(0, 1, 5000)
  expect(election.round).toBe(2)
})

test('a reconfiguration names the leader without an election', () => {
  const { election, effects } = leadingServer()
  election.designate({ leader: 3, zxid: 9, peerEpoch: -1, round: -1 })
  election.beginLooking(0)
  election.assumeRole(FOLLOWING)
  election.notification(1, notify(1), 900)
  expect(effects.take()).toEqual(['to 1: FOLLOWING 3 zxid 9 epoch -1 round -1'])
})

// Configurations.

const newer = formatMembership(majorityOf(5, 0, 0x100000001).membership)

test('a newer configuration from a peer replaces a running election, and its notification is dropped', () => {
  const { election, effects } = lookingServer()
  election.notification(2, notify(2, { config: newer }), 0)
  expect(effects.adopted.map((membership) => membership.version)).toEqual([0x100000001])
  expect(effects.take()).toEqual([])
  expect(effects.dueMs).toBe(Number.POSITIVE_INFINITY)
  election.notification(3, notify(3), 0)
  expect(effects.take()).toEqual([])
})

test('the vote is still counted if a newer configuration is refused or has the same members', () => {
  const { election, effects } = lookingServer()
  effects.isReplacedOnAdoption = false
  election.notification(2, notify(2, { config: newer }), 0)
  expect(effects.take().length).toBe(2)
})

test.each([
  ['the current one', formatMembership(majorityOf(3).membership)],
  ['another one with the same version', formatMembership(majorityOf(5).membership)],
  ['a malformed text', 'server.1=\nversion=ffffff'],
])('the configuration of a peer is ignored, and its vote counted, if it is %s', (_name, configuration) => {
  const { election, effects } = lookingServer()
  election.notification(2, notify(2, { config: configuration }), 0)
  expect(effects.adopted).toEqual([])
  expect(effects.take().length).toBe(2)
})

test('a server with a leader adopts no configuration from notifications', () => {
  const { election, effects } = leadingServer()
  election.notification(3, notify(3, { config: newer }), 0)
  expect(effects.adopted).toEqual([])
  expect(effects.take()).toEqual(['to 3: LEADING 2 zxid 0 epoch 1 round 1', 'voter 3 looks'])
})

test('a configuration received from the leader immediately changes the set of voters', () => {
  const { election, effects } = leadingServer()
  election.configure({ role: 'participant', committed: majorityOf(4, 0, 0x100000001), lastSeen: null })
  election.notification(4, notify(4, { state: FOLLOWING }), 0)
  expect(effects.take()).toEqual([])
  expect(effects.last?.config).toContain('version=0')
  election.notification(4, notify(4), 0)
  expect(effects.last?.config).toContain('version=100000001')
})

test('an election that was stopped does nothing more', () => {
  const { election, effects } = lookingServer()
  election.stop()
  expect(effects.dueMs).toBe(Number.POSITIVE_INFINITY)
  election.notification(2, notify(2), 0)
  election.notification(9, notify(2), 0)
  election.timer(1_000_000, true)
  expect(effects.take()).toEqual([])
})

// A disk that is new in an ensemble that has a history.

test('a server with a new disk does not complete a quorum while an absent voter may have later writes (rule new-disk-waits)', () => {
  const { election, effects } = lookingServer(2)
  election.notification(3, notify(3, { zxid: 4, peerEpoch: 1 }), 0)
  election.timer(effects.dueMs, true)
  expect(election.state).toBe(LOOKING)
  expect(election.awaitedVoters).toEqual([1])
  expect(effects.take().every((line) => line.includes('LOOKING 2 zxid 0'))).toBe(true)

  // The absent voter returns, with a later zxid.
  election.notification(1, notify(1, { zxid: 5, peerEpoch: 1 }), 1000)
  expect(effects.take()).toContain('to 1: LOOKING 1 zxid 5 epoch 1 round 1')
  election.timer(effects.dueMs, true)
  expect(election.state).toBe(FOLLOWING)
  expect(election.admission.supportsWinner).toBe(true)
})

test('a server with a new disk supports no candidate that is behind a voter it has heard from (rule new-disk-supports-best)', () => {
  const { election, effects } = lookingServer(2)
  election.notification(1, notify(1, { zxid: 5, peerEpoch: 1 }), 0)
  effects.take()
  // Server 1 is gone, and server 3 proposes an older history.
  election.notification(3, notify(3, { zxid: 4, peerEpoch: 1, electionEpoch: 2 }), 10)
  election.notification(3, notify(3, { zxid: 4, peerEpoch: 1, electionEpoch: 2 }), 20)
  election.timer(effects.dueMs, true)
  expect(election.state).toBe(LOOKING)
})

test('a server with a new disk gives up an empty start if it hears of a history during the last wait', () => {
  const { election, effects } = makeElection(5, majorityOf(5))
  election.lookForLeader(0, 0, 0)
  for (const id of [1, 2]) election.notification(id, notify(5), 0)
  election.notification(3, notify(3, { zxid: 4, peerEpoch: 1 }), 10)
  election.timer(effects.dueMs, true)
  expect([election.state, election.awaitedVoters]).toEqual([LOOKING, [4]])
})

test('a server with a new disk hears all voters again if the best candidate has lost its history', () => {
  const { election, effects } = lookingServer(2)
  election.notification(1, notify(1, { zxid: 9, peerEpoch: 4 }), 0)
  election.notification(3, notify(3, { zxid: 4, peerEpoch: 1 }), 0)
  effects.take()
  election.notification(1, notify(1), 10)
  expect(effects.take()).toContain('to 3: LOOKING 2 zxid 0 epoch 0 round 2')
  expect(election.awaitedVoters).toEqual([3])
  election.notification(3, notify(3, { zxid: 4, peerEpoch: 1, electionEpoch: 2 }), 20)
  election.timer(effects.dueMs, true)
  expect([election.state, election.currentVote.leader]).toEqual([FOLLOWING, 3])
})

test('a server with a new disk stays in its round if the best candidate yields to one with the same history', () => {
  const { election } = lookingServer(2)
  election.notification(3, notify(3, { zxid: 4, peerEpoch: 1 }), 0)
  election.notification(3, notify(1, { zxid: 4, peerEpoch: 1 }), 10)
  expect(election.round).toBe(1)
})

test('a server with a new disk supports a leader of an empty epoch that has restarted with a lower zxid', () => {
  const { election } = lookingServer(3)
  election.notification(2, notify(1, { zxid: 0x300000000, peerEpoch: 3 }), 0)
  election.notification(1, notify(1, { zxid: 0x20000001b, peerEpoch: 3, electionEpoch: 2 }), 10)
  election.timer(210, true)
  expect([election.state, election.currentVote.zxid]).toEqual([FOLLOWING, 0x20000001b])
})

test('a designated leader knows that it is too late, if another leader has announced a later epoch first', () => {
  const { election } = leadingServer()
  election.synchronised(2)
  election.designate({ leader: 1, zxid: 0, round: 1, peerEpoch: 2 })
  election.notification(1, notify(1, { state: LEADING, peerEpoch: 3 }), 0)
  expect(election.isOutcomeOvertaken).toBe(false)
  election.notification(3, notify(3, { state: LEADING, peerEpoch: 4 }), 0)
  expect(election.isOutcomeOvertaken).toBe(true)
})

test('an operator can decide that a new disk counts', () => {
  const { election, effects } = lookingServer(2)
  election.notification(3, notify(3, { zxid: 4, peerEpoch: 1 }), 0)
  effects.take()
  election.approveNewDisk(10)
  expect(effects.take()).toContain('to 3: LOOKING 3 zxid 4 epoch 1 round 1')
})

test('servers that are all new elect one of them while another one is missing', () => {
  const { election, effects } = lookingServer(2)
  election.notification(1, notify(2), 0)
  election.timer(effects.dueMs, true)
  expect(election.state).toBe(LEADING)
})

test('the new-disk state of a voter is not carried over from an earlier search', () => {
  const { election, effects } = lookingServer(2)
  election.notification(1, notify(1), 0)
  expect(election.newDiskIds).toEqual([1])
  election.notification(1, notify(2), 10)
  election.timer(effects.dueMs, true)
  expect(election.state).toBe(LEADING)
  election.beginLooking(500)
  election.lookForLeader(0x100000005, 1, 1000)
  expect(election.newDiskIds).toEqual([])
  expect(election.silentVoters).toEqual([1, 3])
})

// A disk of another history, with later epochs.

test('a voter is excluded from later elections if its disk has a later epoch than the serving quorum', () => {
  const { election, effects } = makeElection(3, majorityOf(3))
  const stranger = { zxid: 9, peerEpoch: 7 }
  election.lookForLeader(4, 1, 0)
  election.notification(2, notify(2, { state: LEADING, zxid: 4, peerEpoch: 2 }), 0)
  election.notification(1, notify(2, { state: FOLLOWING, zxid: 4, peerEpoch: 2 }), 0)
  expect(election.state).toBe(FOLLOWING)
  election.synchronised(2)

  election.notification(1, notify(1, stranger), 1000)
  expect(election.adoptedEpochOf(1)).toBe(7)
  election.lookForLeader(5, 2, 1000 + 20_000)
  effects.take()
  election.notification(1, notify(1, { ...stranger, electionEpoch: election.round }), 21_000)
  election.timer(effects.dueMs, true)
  expect(effects.take().every((line) => line.includes('LOOKING 3 zxid 5'))).toBe(true)
})

test('a later epoch is not treated as foreign if the leader may already have lost its quorum', () => {
  const { election, effects } = makeElection(3, majorityOf(3))
  election.lookForLeader(4, 1, 0)
  election.notification(2, notify(2, { state: LEADING, zxid: 4, peerEpoch: 2 }), 0)
  election.notification(1, notify(2, { state: FOLLOWING, zxid: 4, peerEpoch: 2 }), 0)
  election.synchronised(2)
  election.notification(1, notify(1, { zxid: 9, peerEpoch: 3 }), 1000)
  election.lookForLeader(5, 2, 5000)
  effects.take()
  election.notification(1, notify(1, { zxid: 9, peerEpoch: 3, electionEpoch: election.round }), 5010)
  expect(effects.take()).toContain(`to 1: LOOKING 1 zxid 9 epoch 3 round ${election.round}`)
})

// A server that cannot lead.

test('a vote-only server supports the best other candidate, and is never elected itself', () => {
  const { election, effects } = makeElection(3, majorityOf(3))
  election.lookForLeader(9, 4, 0, { isElectorOnly: true, isApproved: false, disk: { kind: 'whole', trust: 'trusted' } })
  expect(effects.take()).toEqual([1, 2].map((id) => `to ${id}: LOOKING 3 zxid -1 epoch -1 round 1`))
  election.notification(1, notify(1, { zxid: 4, peerEpoch: 1 }), 10)
  expect(effects.take()).toEqual([1, 2].map((id) => `to ${id}: LOOKING 1 zxid 4 epoch 1 round 1`))
  election.timer(effects.dueMs, true)
  expect(effects.take()).toEqual(['FOLLOWING 1 round 1 by 1,3'])
})

test('a vote-only server that can lead again becomes a candidate in a new round', () => {
  const { election, effects } = makeElection(3, majorityOf(3))
  election.lookForLeader(9, 4, 0, { isElectorOnly: true, isApproved: false, disk: { kind: 'whole', trust: 'trusted' } })
  effects.take()
  election.standForElection(9, 4, 1000)
  expect(effects.take()).toEqual([1, 2].map((id) => `to ${id}: LOOKING 3 zxid 9 epoch 4 round 2`))
})

test('a server that has lost its history starts no new ensemble, and joins once all voters are present', () => {
  const { election, effects } = makeElection(2, majorityOf(2))
  election.lookForLeader(0, 0, 0, { isElectorOnly: false, isApproved: false, disk: { kind: 'whole', trust: 'emptied' } })
  effects.take()
  election.notification(1, notify(1), 10)
  election.timer(effects.dueMs, true)
  expect(election.state).toBe(LOOKING)
  expect(election.awaitedVoters).toEqual([])

  election.notification(1, notify(1, { zxid: 4, peerEpoch: 1 }), 1000)
  election.timer(effects.dueMs, true)
  expect(election.state).toBe(FOLLOWING)
})

test('a server begins a newer round if it is proposed with the history of its lost disk', () => {
  const { election, effects } = lookingServer(2)
  election.notification(3, notify(2, { zxid: 9, peerEpoch: 1 }), 0)
  expect(effects.take()).toEqual([1, 3].map((id) => `to ${id}: LOOKING 2 zxid 0 epoch 0 round 2`))
})

test('a server with a new disk does not wait for a candidate with the zxid of its own lost disk', () => {
  const { election, effects } = lookingServer(3)
  election.notification(2, notify(3, { zxid: 4, peerEpoch: 1 }), 0)
  const round = election.round
  for (const id of [1, 2]) election.notification(id, notify(id, { zxid: 4, peerEpoch: 1, electionEpoch: round }), 10)
  expect(effects.take().at(-1)).toBe(`to 2: LOOKING 2 zxid 4 epoch 1 round ${round}`)
})

test('a new disk that has heard a vote for a former voter supports a lower id with the same history', () => {
  const own = { leader: 2, zxid: 0, peerEpoch: 0 }
  const participation = { isElectorOnly: false, disk: INTACT_DISK, isApproved: false }
  const policy = new DiskVotingPolicy(own, own, participation, { serverId: 2, hasOracle: false })
  const vote = { leader: 1, zxid: 0x100000004, peerEpoch: 1 }
  for (const from of [1, 3]) policy.heard(from, { ...vote, leader: 3, round: 1, version: 2, state: LOOKING }, majorityOf(3))

  expect(policy.maySupport(vote, majorityOf(3))).toBe(false)
  expect(policy.maySupport(vote, majorityOf(2, 1))).toBe(true)
  expect(policy.maySupport({ ...vote, zxid: vote.zxid - 1 }, majorityOf(2, 1))).toBe(false)
})

test('a new disk is remembered for later searches in which its server takes part, until this server serves', () => {
  const { election } = leadingServer()
  election.notification(3, notify(3), 300)
  election.lookForLeader(0x100000004, 1, 400)
  expect(election.likelyNewDiskIds).toEqual([])
  election.notification(3, notify(2), 401)
  expect(election.likelyNewDiskIds).toEqual([3])
  election.synchronised(2)
  expect(election.likelyNewDiskIds).toEqual([])
})
