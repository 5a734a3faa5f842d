import { ZooKeeperError } from '@tskeeper/client'
import { expect, test } from 'vitest'
import { nextPlace, type Place, type PlaceEvent } from '../../src/queue/leader/member-wait-queue.ts'
import {
  type Finding,
  findingOf,
  isJoiningState,
  isWaitingState,
  nextState,
  stateOnRoute,
  type TakeState,
} from '../../src/queue/take/take-states.ts'

const FINDINGS: readonly Finding[] = ['free', 'last', 'none', 'deferred', 'rivals', 'refused', 'paused', 'again']

/** The route of each state, and where findings lead on it. All other findings lead to the route's first state. */
const TABLE: Readonly<Record<TakeState, [hasExtension: boolean | null, Partial<Record<Finding, TakeState>>]>> = {
  asking: [true, { free: 'claiming', none: 'waiting' }],
  claiming: [true, { free: 'claiming', none: 'waiting', refused: 'naming' }],
  waiting: [true, { free: 'claiming' }],
  naming: [true, {}],
  alone: [false, { none: 'idle', rivals: 'taking turns', paused: 'paused' }],
  idle: [false, { rivals: 'taking turns', paused: 'paused' }],
  'taking turns': [false, { rivals: 'taking turns', paused: 'paused' }],
  paused: [false, {}],
  'no queue': [null, {}],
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
  expect(stateOnRoute(state, null)).toBe(TABLE[state][0] === null ? state : 'asking')
  expect(new Set(FINDINGS.map((finding) => nextState(state, finding, null)))).toEqual(new Set(['asking']))
})

test.each(STATES)('on any server, a call in %s backs off without space, and waits for a missing queue', (state) => {
  for (const hasExtension of [true, false, null]) {
    expect(nextState(state, 'no space', hasExtension)).toBe('short of quota')
    expect(nextState(state, 'missing', hasExtension)).toBe('no queue')
  }
})

test('a poll ends only in the states that wait for a change, and only the fallback creates nodes to wait', () => {
  expect(STATES.filter(isWaitingState)).toEqual(['waiting', 'idle', 'paused', 'no queue'])
  expect(STATES.filter(isJoiningState)).toEqual(['idle', 'taking turns'])
})

test.each(STATES)('an error in %s ends the call unless time or a new session can mend it', (state) => {
  const findingsOf = (code: ZooKeeperError['code']) =>
    [true, false].map((mayRenew) => findingOf(new ZooKeeperError(code, code), state, mayRenew))
  expect(findingsOf('QUOTA_EXCEEDED')).toEqual(['no space', 'no space'])
  expect(findingsOf('SESSION_EXPIRED')).toEqual(['again', null])
  expect(findingsOf('NO_AUTH')).toEqual(state === 'taking turns' ? ['no space', 'no space'] : [null, null])
  for (const code of ['CLOSED', 'ABORTED', 'TIMEOUT', 'NO_NODE'] as const) expect(findingsOf(code)).toEqual([null, null])
  expect(findingOf(new TypeError('a bug'), state, true)).toBeNull()
})

test.each<[PlaceEvent, Place[]]>([
  ['a look may have joined', ['uncertain', 'uncertain', 'held']],
  ['a call waits', ['held', 'held', 'held']],
  ['the member has sent its event', ['absent', 'absent', 'absent']],
])("after '%s', an absent, an uncertain and a held place are %j", (event, expected) => {
  expect((['absent', 'uncertain', 'held'] as const).map((place) => nextPlace(place, event))).toEqual(expected)
})
