import { expect, test } from 'vitest'
import { type EnsembleConditions, type MemberConditions, serviceExpectationOf } from '../../src/oracles/service-expectation.ts'
import { mustSessionSurvive } from '../../src/oracles/sessions.ts'
import { WriteAvailabilityOracle } from '../../src/oracles/write-availability.ts'

type Members = Partial<MemberConditions>[]
const NEVER = Number.POSITIVE_INFINITY
const HEALTHY = { isRunning: true, absenceMs: 0, isAddressable: true, stores: 'data', syncMs: 0, disk: 'own' } as const
const DOWN = { isRunning: false }

function conditionsOf(members: Members, more: Partial<EnsembleConditions> = {}): EnsembleConditions {
  return {
    members: [1, 2, 3].map((id) => ({ id, ...HEALTHY, ...members[id - 1] })),
    lists: [{ voters: [1, 2, 3] }],
    ...{ roundTripMs: () => 0, hierarchy: null, tickMs: 2000, syncCount: 8, transferMs: 0 },
    ...more,
  }
}

const verdict = (members: Members, more?: Partial<EnsembleConditions>) => serviceExpectationOf(conditionsOf(members, more))

test.each<[string, Members, object]>([
  ['one member down', [DOWN], { kind: 'serve', quorums: [[2, 3]], limitMs: 5000 }],
  ['one down and one hung', [DOWN, { syncMs: NEVER }], { kind: 'refuse', syncing: [3] }],
  ['one down and one full', [DOWN, { stores: 'epoch' }], { kind: 'wait' }],
  ['a new disk beside an absent voter', [DOWN, { disk: 'new' }], { kind: 'wait' }],
  ['a new disk beside a full one', [{ stores: 'epoch', absenceMs: 3000 }, { disk: 'new' }], { kind: 'serve', limitMs: 8000 }],
  ['a slow minority', [{ syncMs: 600 }], { kind: 'serve', limitMs: 5000 }],
  ['a slow majority', [{ syncMs: 600 }, { syncMs: 100 }], { kind: 'serve', limitMs: 5800 }],
])('the verdict for %s', (_, members, expected) => {
  expect(verdict(members)).toMatchObject(expected)
})

test.each([
  { syncing: [1, 1, 1], violations: 1 },
  { syncing: [0, 0, 1], violations: 1 },
  { syncing: [2, 1, 1], violations: 1 },
  { syncing: [2, 2, 1], violations: 0 },
])('a write is sent in the second of three periods in which only one member syncs: $syncing', ({ syncing, violations }) => {
  const failures: Error[] = []
  const world = { nowMs: 0, fail: (error: Error) => failures.push(error) }
  let members: Members = []
  const deps = { network: { world }, conditions: () => conditionsOf(members), onWritten() {}, recordEvent() {} }
  // An oracle without writers judges nothing.
  const oracle = Object.assign(new WriteAvailabilityOracle(deps as never), { ['writers' as string]: [null] })
  for (const only of syncing) {
    world.nowMs += 100
    members = [1, 2, 3].map((id) => (id === only ? {} : { syncMs: NEVER }))
    oracle.check()
  }
  oracle['written']({ server: 1, sentMs: 250, path: '/a', data: 'a', zxid: 1 })
  expect(failures).toHaveLength(violations)
})

test('only members that reach each other form a quorum', () => {
  const roundTripMs = (one: number, other: number) => (one + other === 5 ? NEVER : 0)
  expect(verdict([], { roundTripMs }).kind).toBe('serve')
  expect(verdict([DOWN], { roundTripMs }).kind).toBe('wait')
})

test('a shrink needs both lists until a member that stays has acknowledged it', () => {
  const after = (supersededAt: number) => verdict([DOWN, DOWN], { lists: [{ voters: [1, 2, 3], supersededAt }, { voters: [3] }] })
  expect([after(0).kind, after(3).kind]).toEqual(['wait', 'serve'])
})

test.each([
  [{ lookupMs: 9000 }, true],
  [{ lookupMs: 9000, pauseMs: 600 }, false],
  [{ lookupMs: 4000, wasServerSilent: true }, true],
  [{ lookupMs: 4600, wasServerSilent: true }, false],
  [{ handshakeMs: 4500 }, true],
  [{ handshakeMs: 5100 }, false],
])('with %j, a session of 15 s must survive: %s', (delays, expected) => {
  const none = { gapMs: 500, pauseMs: 0, lookupMs: 0, handshakeMs: 0, roundTripMs: 0, wasServerSilent: false }
  expect(mustSessionSurvive({ timeoutMs: 15_000, serverCount: 3, ...none, ...delays })).toBe(expected)
})
