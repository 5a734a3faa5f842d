// One lock never has two connected owners, and a sync is linearizable, while a part of the ensemble is cut off or paused.

import { LinkProxies } from '../support/link-proxy.ts'
import { type Fault, SAMPLE_TIMES, takeOverLocks } from '../support/lock-takeover.ts'
import { type MemberPlan, ProcessEnsemble } from '../support/process-ensemble.ts'
import { expect, type FaultCase, type FaultSuite } from './suite.ts'

/** Half of syncLimit: far more than a failover needs on a busy machine, and far less than one that waits for syncLimit. */
const WRITABLE_LIMIT_MS = 5000

const VOTER: MemberPlan = { target: 'ours' }
const OBSERVER: MemberPlan = { target: 'ours', role: 'observer' }
const THREE = [VOTER, VOTER, VOTER]

export const ensemblePartitionsSuite: FaultSuite = {
  name: 'ensemble-partitions',
  cases: [
    partitionCase('the leader is cut off', THREE, 'cut', (leader) => [leader]),
    partitionCase('the leader is cut off with a follower', [...THREE, VOTER, VOTER], 'cut', (leader, follower) => [
      leader,
      follower,
    ]),
    partitionCase('the leader is cut off with an observer', [...THREE, OBSERVER], 'cut', (leader) => [leader, THREE.length + 1]),
    partitionCase('a follower is cut off', THREE, 'cut', (_leader, follower) => [follower]),
    partitionCase('the leader can only send', THREE, 'deaf', (leader) => [leader]),
    partitionCase('the leader can only receive', THREE, 'mute', (leader) => [leader]),
    partitionCase('the leader is paused', THREE, 'pause', (leader) => [leader]),
  ],
}

function partitionCase(
  situation: string,
  members: readonly MemberPlan[],
  kind: Fault['kind'],
  minorityOf: (leader: number, follower: number) => number[],
): FaultCase {
  return {
    name: `${situation}: no lock has two connected owners, no sync is stale, and writes go on`,
    // Apache's server waits for syncLimit, and its sync asks no quorum.
    only: 'ours',
    run: async () => {
      await using links = new LinkProxies()
      await using ensemble = await ProcessEnsemble.plan(members, {
        config: SAMPLE_TIMES,
        addressOf: (from, to) => links.addressOf(from, to),
      })
      await links.open(ensemble.ports)
      for (const id of ensemble.ids) await ensemble.launch(id)
      const leader = await ensemble.whenServing()
      const minority = minorityOf(leader, ensemble.voterIds.find((id) => id !== leader) ?? 0)
      const { violations, writableMs, takenMs } = await takeOverLocks(ensemble, links, { minority, kind })
      const figures = `writes after ${Math.round(writableMs)} ms, all locks taken over after ${Math.round(takenMs)} ms`
      expect(violations.length === 0, [figures, ...violations].join('\n'))
      expect(writableMs < WRITABLE_LIMIT_MS, figures)
      return figures
    },
  }
}
