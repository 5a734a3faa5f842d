import { expect, test } from 'vitest'
import { LeaderLiveness } from '../../src/zab/leader-liveness.ts'
import { makeConfig } from './configs.ts'

const VERIFIER = makeConfig([1, 2, 3])

function silentFor(liveness: LeaderLiveness, intervals: number): void {
  for (let count = 0; count < intervals; count++) liveness.intervalPassed()
}

test('a follower reports a leader after the silence limit, unless a packet arrives in time', () => {
  const liveness = new LeaderLiveness(2, 500)
  silentFor(liveness, 4)
  expect(liveness.isMissed).toBe(false)
  liveness.heard()
  silentFor(liveness, 4)
  expect(liveness.isMissed).toBe(false)
  silentFor(liveness, 1)
  expect(liveness.isMissed).toBe(true)
})

test('a leader is abandoned when a quorum reports it as silent', () => {
  const liveness = new LeaderLiveness(2, 500)
  silentFor(liveness, 5)
  expect(liveness.isAbandoned(VERIFIER)).toBe(false)
  liveness.reported(3)
  expect(liveness.isAbandoned(VERIFIER)).toBe(true)
})

test('a follower that hears the leader does not abandon it, whatever the others report', () => {
  const liveness = new LeaderLiveness(2, 500)
  silentFor(liveness, 4)
  liveness.reported(3)
  liveness.reported(1)
  expect(liveness.isAbandoned(VERIFIER)).toBe(false)
})

test('a report that is not repeated is forgotten', () => {
  const liveness = new LeaderLiveness(2, 500)
  silentFor(liveness, 5)
  liveness.reported(3)
  silentFor(liveness, 2)
  expect(liveness.isAbandoned(VERIFIER)).toBe(true)
  silentFor(liveness, 1)
  expect(liveness.isAbandoned(VERIFIER)).toBe(false)
})

test('servers without a vote do not count', () => {
  const liveness = new LeaderLiveness(2, 500)
  silentFor(liveness, 5)
  liveness.reported(9)
  expect(liveness.isAbandoned(VERIFIER)).toBe(false)
})

test.each([
  { fastHeartbeats: [], intervals: 0, isContact: true },
  { fastHeartbeats: ['unheard', 'unheard'], intervals: 0, isContact: true },
  { fastHeartbeats: ['unheard', 'unheard', 'unheard'], intervals: 0, isContact: false },
  { fastHeartbeats: ['unheard', 'unheard', 'unheard'], intervals: 2, isContact: false },
  { fastHeartbeats: ['unheard', 'unheard', 'unheard'], intervals: 3, isContact: true },
  { fastHeartbeats: ['unheard', 'unheard', 'unheard', 'heard'], intervals: 0, isContact: true },
  { fastHeartbeats: ['unheard', 'unheard', 'heard', 'unheard'], intervals: 0, isContact: true },
])(
  'data $intervals intervals after the signs $signs counts as contact: $isContact',
  ({ fastHeartbeats, intervals, isContact }) => {
    const liveness = new LeaderLiveness(2, 500)
    silentFor(liveness, 5)
    for (const sign of fastHeartbeats) liveness.fastHeartbeatReceived(sign === 'unheard')
    silentFor(liveness, intervals)
    liveness.heard()
    expect(liveness.isMissed).toBe(!isContact)
  },
)

test('a restart forgets the silence and the reports, but not the fast heartbeats', () => {
  const liveness = new LeaderLiveness(2, 500)
  silentFor(liveness, 5)
  liveness.reported(3)
  for (let count = 0; count < 3; count++) liveness.fastHeartbeatReceived(true)
  liveness.restart(150)
  silentFor(liveness, 1)
  expect(liveness.isMissed).toBe(false)
  liveness.heard()
  silentFor(liveness, 1)
  expect([liveness.isMissed, liveness.isAbandoned(VERIFIER)]).toEqual([true, false])
})
