import { expect, test } from 'vitest'
import { CloseReasonChecker, ObservedConnection } from '../../src/invariants/close-reason-checker.ts'
import { ZabHistoryMonitor } from '../../src/invariants/replicated-history.ts'
import { scenarioWithFeatures } from '../../src/scenario/generator.ts'
import type { OptionalScenarioSettings } from '../../src/scenario/scenario.ts'
import type { ServerNode } from '../../src/world/server-node.ts'
import { World } from '../../src/world/world.ts'

const REASONS = 'opening local expiring leaderless readOnly master off notServing unlogged keeper refused silent'.split(' ')

/** A connection to server 1, which follows server 3. Its session has a timeout of 9 s. */
function setting(settings: OptionalScenarioSettings = {}) {
  const world = new World(1)
  const history = new ZabHistoryMonitor()
  const reasons = new CloseReasonChecker(world, { ...scenarioWithFeatures(1), settings }, history)
  history.established('server 3', 1, 0)
  reasons.serving('server 1', 1)
  const connection = new ObservedConnection({ id: 1, machine: { name: 'server 1' } } as ServerNode, 0)
  connection.timeoutMs = 9000
  const trueAt = (nowMs: number): string[] => {
    world.nowMs = nowMs
    return REASONS.filter((reason) => reasons.isTrue(connection, reason))
  }
  return { reasons, trueAt }
}

test('a member that has its leader may close only a silent connection', () => {
  const { trueAt } = setting({ closingServer: 1 })
  expect([8000, 9000].map(trueAt)).toEqual([[], ['silent']])
})

test('after the loss of the leader, each reason becomes true at its own time', () => {
  const { reasons, trueAt } = setting()
  reasons.roleEnded('server 1')
  expect([2900, 4800, 5000].map(trueAt)).toEqual([[], ['refused'], ['leaderless', 'refused']])
})

test('keepConnections=false excuses only that member and its learners', () => {
  const excuses = [1, 2, 3].map((closingServer) => {
    const { reasons, trueAt } = setting({ closingServer })
    reasons.roleEnded('server 1')
    return trueAt(0)
  })
  expect(excuses).toEqual([['off'], [], ['unlogged']])
})
