import { expect, test } from 'vitest'
import { FastHeartbeats } from '../../src/zab/fast-heartbeats.ts'
import type { Leader } from '../../src/zab/leader.ts'
import { makeConfig } from './configs.ts'

type Software = 'tskeeper' | 'apache'

/** Server 1 leads. Its learners have the ids 2, 3 and so on, followers first. */
function lead(followers: readonly Software[], observers: readonly Software[] = [], leaderSilenceLimitMs = 900, isServing = true) {
  const links = [...followers, ...observers].map((software, i) => ({ sid: i + 2, software }))
  type Link = (typeof links)[number]
  const forwarding = links.slice(0, followers.length)
  const observing = links.slice(followers.length)
  const committed = makeConfig([1, ...forwarding.map(({ sid }) => sid)], { observers: observing.map(({ sid }) => sid) })
  const leader = {
    ...{ forwarding, observing, committed, lastSeen: committed, lastCommitted: 7, lastProposed: 7 },
    sidOf: ({ sid }: Link) => sid,
    awaitingDisk: links,
    isInBroadcast: () => true,
    synchronisingSids: (): number[] => [],
  }
  const reasons: string[] = []
  const sent = new Map<Link, { isFailoverAllowed: boolean; isUnheard: boolean }>()
  let hasTimer = false
  const settings = { serverId: 1, tickTimeMs: 2000, minSessionTimeoutMs: 4000, leaderSilenceLimitMs }
  const fastHeartbeats = new FastHeartbeats(settings, leader as unknown as Leader<Link>, {
    hasLeases: ({ software }) => software === 'tskeeper',
    startTimer: () => {
      hasTimer = true
    },
    cancelTimer: () => {
      hasTimer = false
    },
    sendFastHeartbeat: (link, isFailoverAllowed, isUnheard) => void sent.set(link, { isFailoverAllowed, isUnheard }),
    resign: (reason) => void reasons.push(reason),
  })
  if (isServing) fastHeartbeats.start()
  for (const link of links) fastHeartbeats.heard(link)
  return {
    fastHeartbeats,
    leader,
    links,
    sent,
    reasons,
    /** Returns for each learner whether its last heartbeat allows an early failover; null if it got none. */
    pass: (intervalCount: number, heardIds: readonly number[] = []) => {
      for (let i = 0; i < intervalCount; i++) {
        sent.clear()
        for (const link of links) if (heardIds.includes(link.sid)) fastHeartbeats.heard(link)
        if (!hasTimer) break
        hasTimer = false
        fastHeartbeats.intervalPassed()
      }
      return links.map((link) => sent.get(link)?.isFailoverAllowed ?? null)
    },
  }
}

test.for<[Software[], Software[], (boolean | null)[]]>([
  [['tskeeper', 'tskeeper'], ['tskeeper'], [true, true, true]],
  [['tskeeper', 'apache'], [], [true, null]],
  [['apache', 'apache'], ['tskeeper'], [null, null, true]],
  [['tskeeper', 'tskeeper'], ['apache'], [false, false, null]],
  [['tskeeper', 'tskeeper', 'tskeeper', 'apache'], [], [false, false, false, null]],
])(
  'with followers %j and observers %j, early failover is allowed only if every server that could miss it has leases',
  ([followers, observers, fastHeartbeats]) => {
    expect(lead(followers, observers).pass(1)).toEqual(fastHeartbeats)
  },
)

test('a leader resigns when a quorum has been silent for the silence limit plus half of the minimum session timeout', () => {
  const leader = lead(['tskeeper', 'tskeeper'])

  leader.pass(29)
  expect(leader.reasons).toEqual([])
  leader.pass(1)

  expect(leader.reasons).toEqual([expect.stringContaining('silent for 2900 ms')])
})

test("a leader waits for syncLimit if the others cannot replace it without Apache's followers", () => {
  const leader = lead(['tskeeper', 'apache'])

  leader.pass(100)

  expect(leader.reasons).toEqual([])
})

test('a voter that synchronises does not count as silent', () => {
  const { leader, pass, reasons } = lead(['tskeeper', 'tskeeper'])
  leader.synchronisingSids = () => [2]
  pass(100)
  expect(reasons).toEqual([])
})

const ALL = [2, 3, 4, 5]

test.for([
  { when: 'a voter is silent for one interval', heard: [2, 3, 4], intervals: 1, unheard: [] },
  { when: 'a voter is silent for two intervals', heard: [2, 3, 4], intervals: 2, unheard: [5] },
  { when: 'no quorum is heard for 1.5 s', heard: [2], intervals: 15, unheard: [3, 4, 5] },
  { when: 'no quorum is heard for longer', heard: [2], intervals: 16, unheard: ALL },
  { when: 'a commit stalls for 1.5 s', heard: ALL, acked: [3], intervals: 16, unheard: [] },
  { when: 'a commit stalls for longer', heard: ALL, acked: [3], intervals: 17, unheard: [3] },
  { when: 'a reconfiguration stalls', heard: ALL, acked: [3], isReconfig: true, intervals: 17, unheard: [3] },
  { when: 'only the new members are late', heard: ALL, acked: [3, 4, 5], isReconfig: true, intervals: 17, unheard: [] },
])('when $when, the voters $unheard get the unheard flag, and a silent observer never', (row) => {
  const { fastHeartbeats, leader, links, sent, ...time } = lead(['tskeeper', 'tskeeper', 'tskeeper', 'tskeeper'], ['tskeeper'])
  if (row.acked !== undefined) leader.lastProposed = 8
  if (row.isReconfig === true) leader.lastSeen = makeConfig([1, 2, 3], { version: 8 })
  for (const link of links) if (row.acked?.includes(link.sid)) fastHeartbeats.acknowledged(link, 8)

  time.pass(row.intervals, row.heard)

  expect(links.filter((link) => sent.get(link)?.isUnheard).map(({ sid }) => sid)).toEqual(row.unheard)
})

test.for([
  { stage: 'listening', limitMs: 0, count: 0 },
  { stage: 'signing', limitMs: 900, count: 2 },
  { stage: 'over', limitMs: 900, count: 0 },
])('in the stage $stage, a joining learner and an interval each cause $count heartbeats', ({ stage, limitMs, count }) => {
  const leader = lead(['tskeeper', 'tskeeper'], [], limitMs)
  if (stage === 'over') leader.fastHeartbeats.stop()

  leader.fastHeartbeats.learnerJoins()
  expect(leader.sent.size).toBe(count)
  leader.pass(1)
  expect(leader.sent.size).toBe(count)
})

test('a winner sends heartbeats only while its disk answers, and only to learners with leases', () => {
  const { fastHeartbeats, pass } = lead(['tskeeper', 'apache'], [], 900, false)
  for (let call = 0; call < 3; call++) {
    fastHeartbeats.diskWorkStarted()
    expect(pass(15)).toEqual([true, null])
  }
  expect(pass(1)).toEqual([null, null])
})
