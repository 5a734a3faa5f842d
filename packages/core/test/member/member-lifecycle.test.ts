import { PeerState } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import type { DiskVerdict } from '../../src/election/data-loss-check.ts'
import type { MemberEffects, MemberRuntimeState } from '../../src/member/member-effects.ts'
import { MemberLifecycle } from '../../src/member/member-lifecycle.ts'

const INCOMPLETE: DiskVerdict = { kind: 'incomplete', lastZxid: 5, missingZxid: 9, isExact: true, cause: '', claim: null }

/** Server 1 in epoch 3, whose log ends in an earlier epoch. No effect completes by itself. */
function makeMember(verdict: DiskVerdict = { kind: 'whole' }, observers = new Set<number>()) {
  const calls: string[] = []
  const recorder = (fields: object) =>
    new Proxy(fields, {
      get: (target, name: string) =>
        name in target
          ? Reflect.get(target, name)
          : (...values: unknown[]) => void calls.push([name, ...values.filter((value) => typeof value !== 'object')].join(' ')),
    })
  const info = {
    election: recorder({ machine: { state: PeerState.looking, awaitedVoters: null, assumeRole() {} } }),
    configuration: { committed: { observers } },
    verdict,
    epochs: { accepted: 3, current: 3 },
    replica: { lastZxid: 5, lastTransactionZxid: 5 },
    isApproved: false,
    pauseMs: 0,
  }
  const quorum = { isObserverLogging: false, leaderSilenceLimitMs: 0, leaderConnectDelayMs: 0, observerElectionDelayMs: 0 }
  const found = { hasDatabase: true, awaitsLeader: false, hasReplayed: false }
  const options = { serverId: 1, config: { tickTimeMs: 2000, dbAutocreate: true, quorum }, random: { below: () => 0 }, found }
  const member = new MemberLifecycle(options, info as unknown as MemberRuntimeState, recorder({}) as MemberEffects)
  return { member, info, take: () => calls.splice(0) }
}

test('a loss is accepted only after the lower epoch is stored, and no election runs meanwhile', () => {
  const { member, info, take } = makeMember(INCOMPLETE)
  member.startElection()
  expect([member.pollApproval(), take()]).toEqual([false, ['lookForLeader -2 0', 'looking false']])

  info.isApproved = true
  member.pollApproval()
  member.pollApproval()
  member.configurationAdopted()
  expect(take()).toEqual(['restart', 'storeCurrentEpoch 1', 'restart'])
  member.epochStored()
  expect(take()).toEqual(['acceptLoss', 'scheduleElection 0'])
})

test('an observer without a log that became a voter reloads and lowers its epoch before it votes', () => {
  const observers = new Set([1])
  const { member, info, take } = makeMember(undefined, observers)
  member.beginRole(PeerState.observing, 2)
  info.replica.lastTransactionZxid = 9
  observers.clear()
  member.roleEnded()
  expect(take().at(-1)).toBe('reload')
  member.reloaded()
  expect(take()).toEqual(['storeCurrentEpoch 1'])
  info.epochs.current = 1
  member.epochStored()
  expect(take()).toEqual(['setUnlogged false', 'lookForLeader 5 1', 'looking true'])
})

test('a member quarantines a diverged log after its role, and then knows that it has lost data', () => {
  const { member, take } = makeMember()
  member.beginRole(PeerState.following, 2)
  member.dataConflictFound({ kind: 'replaced', reason: 'diverged' })
  member.roleEnded()
  expect(take().at(-1)).toBe('quarantine diverged')
  member.reloaded()
  expect([member.phase, member.disk.trust]).toEqual(['looking', 'emptied'])
})

test('an incomplete disk does not lead, even if it is elected', () => {
  const { member, take } = makeMember(INCOMPLETE)
  member.beginRole(PeerState.leading, 1)
  expect(take()).toEqual(['reportViolation no incomplete disk leads', 'scheduleElection 2000'])
})

test('after a stop, no late event has an effect', () => {
  const { member, info, take } = makeMember(INCOMPLETE)
  info.isApproved = true
  member.start()
  expect([take(), member.isStarting]).toEqual([['storeCurrentEpoch 1'], true])
  member.stop()
  for (const event of ['epochStored', 'reloaded', 'startElection', 'roleEnded', 'pollApproval'] as const) member[event]()
  member.beginRole(PeerState.following, 2)
  expect([take(), member.phase]).toEqual([[], 'stopping'])
})
