import { makeQuorumVerifier, parseMembershipText } from '@tskeeper/core'
import { expect, test } from 'vitest'
import { LeaderLivenessCheck } from '../../../src/ensemble/learner/leader-liveness-check.ts'
import type { Timers } from '../../../src/runtime/runtime.ts'

const VOTERS = makeQuorumVerifier(parseMembershipText([1, 2, 3].map((id) => `server.${id}=h${id}:2888:3888`).join('\n'), false))

test.each([
  [17, true, 0],
  [18, true, 1],
  [18, false, 0],
])('a follower reports a silent winner only while it reads the link: %i intervals, %s', (intervals, isListening, expected) => {
  const due: (() => void)[] = []
  let reportCount = 0
  const after: Timers['after'] = (_delayMs, action) => {
    due.push(action)
    return { cancel: () => void due.pop() }
  }
  new LeaderLivenessCheck({
    timers: { after } as Timers,
    serverId: 1,
    limitMs: 900,
    verifier: () => VOTERS,
    isListening: () => isListening,
    report: () => reportCount++,
    onGivenUp: () => expect.unreachable(),
  }).awaitLeader(1800)

  for (let interval = 0; interval < intervals; interval++) due.shift()?.()

  expect(reportCount).toBe(expected)
})
