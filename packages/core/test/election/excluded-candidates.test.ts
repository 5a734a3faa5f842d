import { PeerState } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { type ElectionFixture, majorityOf, makeElection, notify } from './recording-effects.ts'

/** Server 1 of three begins a search in which it passes over server 3. */
function withoutThree(): ElectionFixture {
  const subject = makeElection(1, majorityOf(3), { maxIntervalMs: 1000 })
  subject.election.excludeCandidate(3)
  subject.election.lookForLeader(0, 0, 0)
  subject.election.notification(3, notify(3), 0)
  return subject
}

function runUntil({ election, effects }: ElectionFixture, endMs: number): void {
  while (effects.dueMs <= endMs) election.timer(effects.dueMs, true)
}

test('a server that passes over a voter elects the best remaining candidate', () => {
  const subject = withoutThree()
  subject.election.notification(2, notify(2), 0)
  runUntil(subject, 200)
  expect(subject.effects.take().at(-1)).toBe('FOLLOWING 2 round 1 by 1,2')
})

test('a later round of a passed-over voter does not take a server away from its quorum', () => {
  const subject = makeElection(1, majorityOf(5))
  const { election, effects } = subject
  election.excludeCandidate(5)
  election.lookForLeader(0, 0, 0)
  for (const id of [2, 3]) election.notification(id, notify(3), 0)
  election.notification(5, notify(5, { electionEpoch: 2 }), 10)
  runUntil(subject, 400)
  expect(effects.take().at(-1)).toBe('FOLLOWING 3 round 1 by 1,2,3')
})

test('a server repeats its vote once for a passed-over winner that has resigned', () => {
  const { election, effects } = makeElection(1, majorityOf(3))
  election.excludeCandidate(3)
  election.lookForLeader(0, 0, 0)
  effects.take()
  election.notification(3, notify(3, { state: PeerState.leading, electionEpoch: 0 }), 1)
  expect(effects.take()).toEqual([])
  election.notification(3, notify(3), 10)
  expect(effects.take()).toEqual(['to 3: LOOKING 1 zxid 0 epoch 0 round 1'])
  election.notification(3, notify(3), 20)
  expect(effects.take()).toEqual([])
})

test('a server soon votes for a passed-over voter if the others are not a quorum', () => {
  const subject = withoutThree()
  runUntil(subject, 400)
  expect(subject.effects.last?.leader).toBe(1)
  runUntil(subject, 600)
  expect(subject.effects.last?.leader).toBe(3)
})

test.each([
  { failures: [3, 4], leader: 3 },
  { failures: [3, 4, 3], leader: 4 },
  { failures: [4, 3, 4], leader: 3 },
])('if a quorum needs a passed-over voter, the one that failed last stays excluded: $failures', ({ failures, leader }) => {
  const subject = makeElection(1, majorityOf(4), { maxIntervalMs: 1000 })
  const { election, effects } = subject
  for (const id of failures) election.excludeCandidate(id)
  election.lookForLeader(0, 0, 0)
  for (const id of [2, 3, 4]) election.notification(id, notify(id), 0)
  runUntil(subject, 400)
  expect(effects.last?.leader).toBe(2)
  runUntil(subject, 600)
  expect(effects.last?.leader).toBe(leader)
})

test('a server follows a passed-over voter if the other servers keep it as their leader', () => {
  const subject = withoutThree()
  const confirm = (nowMs: number): void => {
    runUntil(subject, nowMs)
    subject.election.notification(2, notify(3, { state: PeerState.following }), nowMs)
    subject.election.notification(3, notify(3, { state: PeerState.leading }), nowMs)
  }
  confirm(0)
  confirm(2000)
  expect(subject.election.state).toBe(PeerState.looking)
  confirm(4000)
  expect([subject.election.state, subject.election.currentVote.leader]).toEqual([PeerState.following, 3])
})

test.each([0, 130, 900, 2500])('a pass-over ends after three seconds, also if a new vote at %i ms shifts the timer', (atMs) => {
  const subject = makeElection(1, majorityOf(5))
  const { election, effects } = subject
  election.excludeCandidate(5)
  election.lookForLeader(0, 0, 0)
  for (const id of [5, 3]) election.notification(id, notify(id), 0)
  election.notification(2, notify(2), 0)
  runUntil(subject, atMs)
  election.notification(4, notify(4), atMs)
  runUntil(subject, 2999)
  expect(effects.last?.leader).toBe(4)
  runUntil(subject, 3000)
  expect(effects.last?.leader).toBe(5)
})

test('a server withdraws its vote for a leader that a quorum reports as silent', () => {
  const { election, effects } = makeElection(1, majorityOf(5))
  election.lookForLeader(0, 0, 0)
  election.notification(5, notify(5), 0)
  election.leaderMissed(2, 5, 10)
  expect(effects.last?.leader).toBe(5)
  election.leaderMissed(3, 5, 20)
  expect(effects.last).toMatchObject({ leader: 1, electionEpoch: 2 })
})

test('a server passes over a leader again when a voter that reported it earlier begins its search', () => {
  const subject = makeElection(1, majorityOf(3), { maxIntervalMs: 1000 })
  const { election, effects } = subject
  election.lookForLeader(0, 0, 0)
  election.leaderMissed(2, 3, 10)
  runUntil(subject, 8000)
  election.notification(2, notify(2), 8000)
  election.notification(3, notify(3), 8010)
  expect(effects.last?.leader).toBe(2)
})

test('a voter that never stops sending cannot delay the decision for ever', () => {
  const subject = makeElection(2, majorityOf(3))
  subject.election.lookForLeader(0, 0, 0)
  subject.election.notification(1, notify(2), 0)
  for (let nowMs = 100; nowMs <= 700; nowMs += 100) {
    runUntil(subject, nowMs)
    subject.election.notification(3, notify(1, { state: PeerState.following, electionEpoch: 0 }), nowMs)
  }
  expect(subject.election.state).toBe(PeerState.leading)
})

test('after a second, a server joins a winner that needs it for a quorum, and lets the winner compare their logs', () => {
  const stateAfter = (lastZxid: number, nowMs: number): PeerState => {
    const { election } = makeElection(1, majorityOf(3))
    election.lookForLeader(lastZxid, 1, 0)
    election.notification(3, notify(3, { state: PeerState.leading, zxid: 5, peerEpoch: 1, electionEpoch: 7 }), nowMs)
    return election.state
  }
  expect([stateAfter(5, 900), stateAfter(5, 1000), stateAfter(6, 1000)]).toEqual([
    PeerState.looking,
    PeerState.following,
    PeerState.following,
  ])
})

test.each([
  { what: 'still leads the epoch of its writes', electionEpoch: 1, ownEpoch: 2, state: PeerState.following },
  { what: 'leads that epoch, but won in a later round', electionEpoch: 2, ownEpoch: 2, state: PeerState.following },
  {
    what: 'was elected again without its last writes',
    electionEpoch: 2,
    ownEpoch: 2,
    zxid: 2 * 2 ** 32 + 1,
    state: PeerState.following,
  },
  { what: 'leads an epoch before that of its writes', electionEpoch: 1, ownEpoch: 3, state: PeerState.looking },
])(
  'a server rejoins its former leader unless it has a later epoch: the leader $what',
  ({ electionEpoch, ownEpoch, zxid = 5, state }) => {
    const subject = makeElection(1, majorityOf(3))
    const { election } = subject
    election.lookForLeader(5, 1, 0)
    election.notification(3, notify(3, { zxid: 5, peerEpoch: 1 }), 0)
    runUntil(subject, 200)
    election.synchronised(2)
    election.lookForLeader(ownEpoch * 2 ** 32 + 4, ownEpoch, 1000)
    election.notification(3, notify(3, { state: PeerState.leading, zxid, peerEpoch: 2, electionEpoch }), 2000)
    expect(election.state).toBe(state)
  },
)

test('a server that has restarted rejoins a leader that needs it, although it has writes of that leader', () => {
  const { election } = makeElection(1, majorityOf(3))
  election.lookForLeader(2 * 2 ** 32 + 4, 2, 0)
  election.notification(3, notify(3, { state: PeerState.leading, zxid: 5, peerEpoch: 2 }), 1000)
  expect(election.state).toBe(PeerState.following)
})

test('a server that has failed to lead no longer passes over a better candidate', () => {
  const subject = withoutThree()
  subject.election.notification(2, notify(1), 0)
  runUntil(subject, 200)
  expect(subject.election.state).toBe(PeerState.leading)

  subject.election.lookForLeader(0, 0, 5000)
  subject.election.notification(3, notify(3, { electionEpoch: 2 }), 5000)

  expect(subject.effects.last?.leader).toBe(3)
})

test.each([1, 7])(
  'a new disk gives no quorum to a leader of round %i, whose successor may have its lost promise (rule new-disk-follows-quorum)',
  (electionEpoch) => {
    const subject = makeElection(1, majorityOf(3))
    subject.election.lookForLeader(0, 0, 0)
    for (const nowMs of [0, 1000, 2000]) {
      runUntil(subject, nowMs)
      subject.election.notification(3, notify(3, { state: PeerState.leading, zxid: 5, peerEpoch: 3, electionEpoch }), nowMs)
      subject.election.notification(2, notify(2, { state: PeerState.leading, zxid: 5, peerEpoch: 3, electionEpoch: 8 }), nowMs)
    }
    expect(subject.election.state).toBe(PeerState.looking)
  },
)

test.each([
  [[2], PeerState.following],
  [[1, 2], PeerState.looking],
])('a new member joins a lone leader only if the static list of that leader, %j, gives it no vote', (ids, state) => {
  const subject = makeElection(1, majorityOf(2))
  const config = `${ids.map((id) => `server.${id}=host${id}:2888:3888:participant\n`).join('')}version=0`
  subject.election.lookForLeader(0, 0, 0)
  for (const nowMs of [0, 1000, 2000]) {
    runUntil(subject, nowMs)
    subject.election.notification(
      2,
      notify(2, { state: PeerState.leading, zxid: 5, peerEpoch: 3, electionEpoch: 7, config }),
      nowMs,
    )
  }
  expect(subject.election.state).toBe(state)
})
