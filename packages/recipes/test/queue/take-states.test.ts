import { expect, test } from 'vitest'
import { type Finding, isWaitingState, nextState, stateOnRoute, type TakeState } from '../../src/queue/take/take-states.ts'

const FINDINGS: readonly Finding[] = ['free', 'last', 'none', 'missing', 'deferred', 'rivals', 'refused', 'paused', 'again']

/** The route of each state, and where findings lead on it. All other findings lead to the route's first state. */
const TABLE: Readonly<Record<TakeState, [hasExtension: boolean | null, Partial<Record<Finding, TakeState>>]>> = {
  asking: [true, { free: 'claiming', none: 'waiting', missing: 'creating' }],
  claiming: [true, { free: 'claiming', none: 'waiting', refused: 'naming' }],
  creating: [true, {}],
  waiting: [true, { free: 'claiming' }],
  naming: [true, {}],
  alone: [false, { none: 'idle', rivals: 'taking turns', paused: 'paused' }],
  idle: [false, { rivals: 'taking turns', paused: 'paused' }],
  'taking turns': [false, { rivals: 'taking turns', paused: 'paused' }],
  paused: [false, {}],
  'short of quota': [null, {}],
}
const STATES = Object.keys(TABLE) as TakeState[]

test.each(STATES)('each finding leads from %s to a state that suits the servers', (state) => {
  const [route, exits] = TABLE[state]
  for (const hasExtension of [true, false]) {
    const first = hasExtension ? 'asking' : 'alone'
    expect(FINDINGS.map((finding) => nextState(state, finding, hasExtension))).toEqual(
      FINDINGS.map((finding) => (hasExtension === route && exits[finding]) || first),
    )
  }
})

test.each(STATES)('on a new connection, a call in %s asks the member before it claims', (state) => {
  expect(new Set([stateOnRoute(state, null), ...FINDINGS.map((finding) => nextState(state, finding, null))])).toEqual(
    new Set(['asking']),
  )
})

test.each(STATES)('a call in %s that finds no space backs off on any server', (state) => {
  for (const hasExtension of [true, false, null]) expect(nextState(state, 'no space', hasExtension)).toBe('short of quota')
})

test('a poll ends only in the states that wait for a change', () => {
  expect(STATES.filter(isWaitingState)).toEqual(['waiting', 'idle', 'paused'])
})
