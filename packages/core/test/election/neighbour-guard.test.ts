import { type ClusterIdentity, type ElectionNotification, PeerState } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { VoteZxidSentinel } from '../../src/election/disk-status.ts'
import { Electorate } from '../../src/election/electorate.ts'
import { FastLeaderElection } from '../../src/election/fast-leader-election.ts'
import { NeighbourGuard } from '../../src/election/neighbour-guard.ts'
import { parseMembershipText } from '../../src/membership/membership.ts'
import { makeQuorumVerifier } from '../../src/membership/quorum-verifier.ts'

const OURS = 11
const THEIRS = 22
/** Server 3 leads epoch 5. */
const ELECTED = { leader: 3, zxid: 0, peerEpoch: 5 }

const SELF_VOTE = { leader: 1, zxid: 0, peerEpoch: 1 }

const listOf = (...hosts: string[]) => hosts.map((host, index) => `server.${index + 1}=${host}:2888:3888:participant`).join('\n')
const OUR_LIST = listOf('0.0.0.0', 'x2', 'x3')
const OTHER_LIST = listOf('0.0.0.0', 'y2', 'y3')
const configurationOf = (list: string) =>
  ({ role: 'participant', committed: makeQuorumVerifier(parseMembershipText(list, false)), lastSeen: null }) as const

function identityOf(serverId: number, fields: Partial<ClusterIdentity> = {}): ClusterIdentity {
  return {
    clusterId: THEIRS,
    serverId,
    recipientId: 1,
    servingEpoch: 5,
    isEmpty: false,
    relatedIds: [],
    marks: [],
    ...fields,
  }
}

function voteOf(serverId: number, config = OUR_LIST): ElectionNotification {
  const state = serverId === 3 ? PeerState.leading : PeerState.following
  return { ...ELECTED, state, electionEpoch: 1, version: 2, config, isLeaderMissed: false }
}

/** The guard of server 1. `hear` with null for the fields stands for Apache's server or an earlier release. */
function setUp(disk = { clusterId: OURS, hasTransactions: true }, list = OUR_LIST, selfVote = SELF_VOTE) {
  const electorate = new Electorate(configurationOf(list), false)
  const guard = new NeighbourGuard({
    serverId: 1,
    clusterId: () => disk.clusterId,
    hasTransactions: () => disk.hasTransactions,
    election: () => ({ electorate, selfVote, partner: () => (electorate.voters.size === 2 ? 2 : null) }),
  })
  const hear = (
    serverId: number,
    fields: Partial<ClusterIdentity> | null = {},
    { isDialled = true, nowMs = 0, config = list } = {},
  ) =>
    guard.heard(
      { serverId, isDialled },
      { ...voteOf(serverId, config), ...(fields && { identity: identityOf(serverId, fields) }) },
      nowMs,
    )
  return { guard, hear, disk }
}

test('other-id-stays-out: a member with transactions stays out of a cluster that serves at all other addresses', () => {
  const { guard, hear } = setUp()
  expect([hear(3), hear(2), hear(3)]).toEqual(['foreign', 'foreign', 'foreign'])
  expect(guard.whyLeaderRefused({ identity: identityOf(3) }, 5, ELECTED)).toContain('another ensemble')
  expect(guard.identity.clusterId).toBe(OURS)
})

test.each([3, 2])('a disk without transactions goes without its ID until it serves, among %i voters', (count) => {
  const { guard, hear } = setUp({ clusterId: OURS, hasTransactions: false }, listOf(...['x1', 'x2', 'x3'].slice(0, count)))
  expect(hear(2, {}, { isDialled: false })).toBe('foreign')
  expect(hear(2, { servingEpoch: 0 })).toBe('unknown')
  expect(guard.identity).toMatchObject({ clusterId: 0, isEmpty: true })
  expect(guard.whyLeaderRefused({ historyId: THEIRS, identity: identityOf(2) }, 5, ELECTED)).toBeNull()
  guard.synchronised(5)
  expect([hear(2), guard.identity.clusterId]).toEqual(['foreign', OURS])
})

test.each([
  ['has a later epoch', { peerEpoch: 6 }],
  ['has lost its transactions', { zxid: VoteZxidSentinel.incomplete }],
])('a disk without transactions keeps its ID if it %s', (_, vote) => {
  const { hear } = setUp({ clusterId: OURS, hasTransactions: false }, OUR_LIST, { ...SELF_VOTE, ...vote })
  expect([hear(2), hear(3)]).toEqual(['foreign', 'foreign'])
})

test('votes-prove-nothing: a voter that has only decided for a stranger confirms no leader', () => {
  const { guard, hear } = setUp()
  hear(2, { clusterId: 0, servingEpoch: 0 })
  hear(3, null, { config: OTHER_LIST })
  expect(guard.whyLeaderRefused(null, 5, ELECTED)).toContain('no quorum of the other voters')
})

test.each([
  ['of our own cluster', { clusterId: OURS }, 0, true],
  ['that sends no identity', null, 0, true],
  ['of another cluster', {}, 0, false],
  ['in another epoch', { clusterId: OURS, servingEpoch: 4 }, 0, false],
  ['with another id', { clusterId: OURS, serverId: 3 }, 0, false],
  ['that was heard long ago', { clusterId: OURS }, -3001, false],
])('whether a voter %s confirms a leader without an identity', (_, fields, nowMs, isConfirmed) => {
  const { guard, hear } = setUp()
  hear(2, fields, { nowMs })
  hear(3, null, { config: OTHER_LIST })
  expect(guard.whyLeaderRefused(null, 5, ELECTED) === null).toBe(isConfirmed)
})

test('a leader refuses a learner with another ID', () => {
  const { guard } = setUp()
  const learners = [identityOf(2), identityOf(2, { clusterId: OURS }), identityOf(2, { clusterId: 0 }), undefined]
  expect(learners.map((learner) => guard.whyLearnerRefused(learner) === null)).toEqual([false, true, true, true])
})

test('a common transaction counts for both sides, until the disk gets another history', () => {
  const { guard, hear, disk } = setUp()
  expect(hear(2, { relatedIds: [OURS] })).toBe('same')
  guard.relate(THEIRS)
  expect(hear(2)).toBe('same')
  disk.clusterId = 33
  expect(hear(2)).toBe('foreign')
})

test('members that have swapped addresses do not count for each other', () => {
  const { hear } = setUp()
  expect(hear(2, { clusterId: OURS, serverId: 3 })).toBe('misdirected')
  expect(hear(2, { clusterId: OURS, recipientId: 3 })).toBe('misdirected')
})

test.each([false, true])(
  'without an ID, a caller with other addresses counts only once dialled (data: %s)',
  (hasTransactions) => {
    const { hear } = setUp({ clusterId: 0, hasTransactions })
    const call = () => hear(3, {}, { isDialled: false, config: OTHER_LIST })
    expect([call(), hear(2, {}, { config: OTHER_LIST }), call()]).toEqual(['foreign', 'unknown', 'unknown'])
  },
)

test('quorum-before-join: a leader without an identity needs a quorum of the others if it serves with other addresses', () => {
  const { guard, hear } = setUp()
  hear(3, null, { config: OTHER_LIST })
  expect(guard.whyLeaderRefused(null, 5, ELECTED)).not.toBeNull()
  expect(guard.whyLeaderRefused(null, 6, ELECTED)).toBeNull()
  hear(2, null)
  expect(guard.whyLeaderRefused(null, 5, ELECTED)).toBeNull()
})

test.each([ELECTED, null])('a member with transactions refuses the first leader of a new ensemble (%#)', (elected) => {
  const { guard, hear } = setUp()
  const identity = identityOf(3, { clusterId: 0, servingEpoch: 0, isEmpty: true })
  hear(2, null)
  hear(3, identity)
  for (const epoch of [5, 6]) {
    expect(guard.whyLeaderRefused({ historyId: THEIRS, identity }, epoch, elected)).toContain(`the cluster ID ${THEIRS}`)
    expect(guard.whyLeaderRefused({ historyId: OURS, identity }, epoch, elected)).toBeNull()
  }
})

test('an empty server takes the list of the cluster that most of its voters have', () => {
  const { guard, hear } = setUp({ clusterId: 0, hasTransactions: false })
  const trusts = (nowMs: number) => guard.trustsListOf(identityOf(3), nowMs)
  hear(3)
  expect([trusts(0), trusts(1000)]).toEqual([false, true])
  hear(2, { clusterId: OURS })
  expect(trusts(1000)).toBe(false)
  hear(2)
  expect(trusts(0)).toBe(true)
})

test('a member takes no list from an empty server', () => {
  const { guard } = setUp()
  expect([true, false].map((isEmpty) => guard.trustsListOf(identityOf(2, { clusterId: 0, isEmpty }), 0))).toEqual([false, true])
})

test('both sides notice that only the empty one has the newer list, until the peer has it too', () => {
  const newer = `${OUR_LIST}\nversion=500000000`
  const member = setUp()
  member.hear(2, { clusterId: 0, isEmpty: true }, { config: newer })
  member.hear(3, { clusterId: 0, isEmpty: true })
  expect(member.guard.listDisputes).toEqual([2])
  const empty = setUp({ clusterId: 0, hasTransactions: false }, newer)
  empty.hear(2, { clusterId: 0, isEmpty: true }, { config: OUR_LIST })
  empty.hear(3, {}, { config: OUR_LIST })
  expect(empty.guard.listDisputes).toEqual([3])
  empty.hear(3)
  expect(empty.guard.listDisputes).toEqual([])
})

test('beside a foreign partner, an oracle lets only a server lead that has served since its start', () => {
  const { guard, hear } = setUp(undefined, listOf('x1', 'x2'))
  expect(guard.mayLeadAlone).toBe(true)
  hear(2)
  expect(guard.mayLeadAlone).toBe(false)
  guard.synchronised(1)
  expect(guard.mayLeadAlone).toBe(true)
})

test("an empty server belongs to the cluster at a quorum of its voters' addresses, however that spells them", () => {
  const { hear } = setUp({ clusterId: 0, hasTransactions: false })
  expect([2, 3].map((id) => hear(id, {}, { config: OTHER_LIST }))).toEqual(['unknown', 'same'])
})

test('an old report does not confirm a later leader with the same id and epoch', () => {
  const { guard, hear } = setUp()
  hear(2, { clusterId: OURS })
  hear(3, null, { nowMs: 90_000, config: OTHER_LIST })
  expect(guard.whyLeaderRefused(null, 5, ELECTED)).not.toBeNull()
})

test('a winner that has named our cluster in the election must name it on its quorum port', () => {
  const { guard, hear } = setUp()
  hear(3, { clusterId: OURS, servingEpoch: 0 })
  expect(guard.whyLeaderRefused(null, 6, ELECTED)).toContain('cluster ID of its votes')
  guard.roleEnded()
  expect(guard.whyLeaderRefused(null, 6, ELECTED)).toBeNull()
})

function electionWith(events: string[], list = OUR_LIST) {
  const options = { serverId: 1, lastZxid: 1, currentEpoch: 1, minIntervalMs: 200, maxIntervalMs: 1000, quorumProofMs: 1000 }
  return new FastLeaderElection(
    { ...options, ...configurationOf(list), isMultiAddressEnabled: false, hasOracle: false },
    {
      adoptConfiguration: () => events.push('adopts') > 0,
      leaderReplaced: () => void events.push('resigns'),
      send() {},
      connectAll() {},
      schedule() {},
      decided: () => void events.push('decides'),
      voterLooking() {},
    },
  )
}

test.each([
  ['same', OTHER_LIST, ['adopts']],
  ['unknown', OTHER_LIST, []],
  ['unknown', listOf('y1', 'X2', 'y3'), ['adopts']],
] as const)('a newer list needs an equal ID or a common address (%s, %#)', (relation, list, expected) => {
  const events: string[] = []
  electionWith(events).notification(3, voteOf(3, `${list}\nversion=500000000`), 0, relation)
  expect(events).toEqual(expected)
})

test.each([
  [OTHER_LIST, []],
  [OUR_LIST, ['resigns']],
])('a leader without an ID deposes this one at most once (%#)', (list, expected) => {
  const events: string[] = []
  const election = electionWith(events)
  for (const epoch of [2, 3]) {
    election.assumeRole(PeerState.leading)
    election.synchronised(epoch)
    election.notification(3, voteOf(3, list), 0, 'unknown')
  }
  expect(events).toEqual(expected)
})

/** What a leader sends in its votes and in LEADERINFO. */
const LEADERS = {
  Apache: () => null,
  founder: (historyId: number) => ({ historyId, identity: identityOf(3, { clusterId: 0 }) }),
  current: (clusterId: number) => ({ historyId: clusterId, identity: identityOf(3, { clusterId }) }),
}

interface Encounter {
  readonly release: keyof typeof LEADERS
  readonly ownId: number
  readonly leadersId: number
  readonly ownList: string
  readonly leadersList: string
  /** The other voters that answer, all of which serve under server 3. */
  readonly heard: readonly number[]
}

/** Server 1 has data, and searches twice. Each search ends with `stays`, `leaves` (after LEADERINFO) or `joins`. */
function outcomesOf({ release, ownId, leadersId, ownList, leadersList, heard }: Encounter): string[] {
  const { guard } = setUp({ clusterId: ownId, hasTransactions: true }, ownList)
  const leaderInfo = LEADERS[release](leadersId)
  return [0, 5000].map((nowMs) => {
    const election = electionWith([], ownList)
    election.lookForLeader(1, 1, nowMs)
    for (const serverId of heard) {
      const identity = release === 'current' && { identity: identityOf(serverId, { clusterId: leadersId }) }
      const vote: ElectionNotification = { ...voteOf(serverId, leadersList), ...identity }
      guard.heard({ serverId, isDialled: true }, vote, nowMs + 2000)
      const relation = guard.relationTo(vote.identity)
      if (relation !== 'foreign') election.notification(serverId, vote, nowMs + 2000, relation)
    }
    if (election.elected === null) return 'stays'
    const refusal = guard.whyLeaderRefused(leaderInfo, ELECTED.peerEpoch, election.elected)
    guard.roleEnded()
    return refusal === null ? 'joins' : 'leaves'
  })
}

test.each([
  ['reaches only the leader', OUR_LIST, [3]],
  ['already lists two more voters', listOf('0.0.0.0', 'x2', 'x3', 'x4', 'x5'), [2, 3]],
])('a member that %s completes its quorum, unless an ID or the list shows a stranger', (_, ownList, heard) => {
  for (const release of ['Apache', 'founder', 'current'] as const)
    for (const ownId of [0, OURS])
      for (const leadersId of release === 'Apache' ? [0] : [OURS, THEIRS])
        for (const leadersList of [OUR_LIST, OTHER_LIST]) {
          const encounter = { release, ownId, leadersId, ownList, leadersList, heard }
          const hasOtherId = ownId !== 0 && leadersId === THEIRS
          const isSuspect = leadersList === OTHER_LIST && !(release === 'current' && ownId === leadersId)
          const outcomes = outcomesOf(encounter)
          const what = JSON.stringify(encounter)
          if (hasOtherId || isSuspect) expect(outcomes, what).not.toContain('joins')
          else expect(outcomes, what).toEqual(['joins', 'joins'])
          // A leader that checks no IDs drops its own follower for each caller, so it is not called if its list shows a stranger.
          if (release === 'current' ? hasOtherId : isSuspect) expect(outcomes, what).toEqual(['stays', 'stays'])
          else if (hasOtherId) expect(outcomes, what).toEqual(['leaves', 'leaves'])
        }
})

test.each([
  [OUR_LIST, ['decides']],
  [OTHER_LIST, []],
])('a member completes the quorum of a winner without an ID only if their lists share an address (%#)', (list, expected) => {
  const events: string[] = []
  const election = electionWith(events)
  election.lookForLeader(1, 1, 0)
  election.notification(3, { ...voteOf(3, list), zxid: 5 * 2 ** 32 + 1 }, 2000, 'unknown')
  expect(events).toEqual(expected)
})
