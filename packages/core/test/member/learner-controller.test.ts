import { epochStart } from '@tskeeper/protocol/basics'
import { PeerState } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { ManualClock, ManualTimers } from '../../../../tests/support/manual-runtime.ts'
import { makeQuorumVerifier, parseMembershipText } from '../../src/index.ts'
import { LearnerController } from '../../src/member/learner-controller.ts'
import { MemberLifecycle } from '../../src/member/member-lifecycle.ts'
import { createNoOpEffects } from '../../src/zab/no-op-effects.ts'

const VOTERS = makeQuorumVerifier(parseMembershipText([1, 2, 3].map((id) => `server.${id}=h${id}:2888:3888`).join('\n'), false))

/** An object with these fields, whose other methods do nothing. */
function stub(fields: object = {}): never {
  return createNoOpEffects<object>(fields) as never
}

/** Server 1, which has elected server 3 and connects to it. */
function makeFollower(isListening = true) {
  const calls: string[] = []
  const timers = new ManualTimers()
  const quorum = { leaderSilenceLimitMs: 900, isObserverLogging: true, leaderConnectDelayMs: 0, observerElectionDelayMs: 0 }
  const config = { tickTimeMs: 2000, initLimit: 10, syncLimit: 5, dbAutocreate: true, quorum }
  const info = stub({
    election: stub({ machine: stub(), reportLeaderMissed: () => calls.push('report') }),
    configuration: { committed: VOTERS },
    verdict: { kind: 'whole' },
    epochs: { accepted: 1, current: 1 },
    replica: { lastZxid: 5, lastTransactionZxid: 5 },
  })
  const found = { hasDatabase: true, awaitsLeader: false, hasReplayed: false }
  const member = new MemberLifecycle({ serverId: 1, config, random: { below: () => 0 }, found }, info, stub())
  member.beginRole(PeerState.following, 3)
  const neighbours = { whyLeaderRefused: () => null }
  const controller = new LearnerController(
    stub({ serverId: 1, leaderId: 3, isObserver: false, config, member, neighbours }),
    stub({
      runtime: { timers, clock: new ManualClock() },
      isListening,
      end: (reason: string) => calls.push(reason),
    }),
  )
  controller.start()
  const wait = (intervals: number): void => {
    for (let interval = 0; interval < intervals; interval++) timers.turn()
  }
  return { controller, member, calls, wait }
}

test.each([
  [17, true, []],
  [18, true, ['report']],
  [18, false, []],
])('a follower reports a silent winner only while it reads the link: %i intervals, %s', (intervals, isListening, expected) => {
  const { calls, wait } = makeFollower(isListening)
  wait(intervals)
  expect(calls).toEqual(expected)
})

test('a follower abandons a silent winner with a quorum, in a later turn than the report', () => {
  const { controller, member, calls, wait } = makeFollower()
  wait(18)
  controller.leaderMissed(2, null)
  expect(calls).toEqual(['report'])
  wait(1)
  expect(calls).toContain('server 3 was elected, but a quorum has not heard from it for 1800 ms')
  expect(member.backoff.hasFailed(3)).toBe(true)
})

test.each([
  [true, [], false],
  [false, ['report'], true],
])(
  'a follower holds nothing against a winner that has answered and has run standalone: %s',
  (hasRunStandalone, reports, hasFailed) => {
    const { controller, member, calls, wait } = makeFollower()
    controller.leaderGreeted(epochStart(2), { hasRunStandalone })
    wait(18)
    expect(calls).toEqual(reports)
    controller.linkClosed()
    controller.linkClosed()
    expect(member.backoff.hasFailed(3)).toBe(hasFailed)
  },
)
