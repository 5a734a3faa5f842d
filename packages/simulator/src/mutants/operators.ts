// Bugs that show when operators handle disks, backups and settings. Each switches off one protection.

import { beginSnapshot, type Database, EphemeralMarks, FastLeaderElection, Leader } from '@tskeeper/core'
import { MemberLimits, NewDiskPermission, OwnLineage, Replica, SnapshotService, WriteQueue } from '@tskeeper/server/internals'
import { MemoryDisk } from '@tskeeper/server/memory-disk'
import { insteadOf } from '../probe/instead-of.ts'
import { hasSmallLimits } from '../run/small-limits.ts'
import { DEFAULT_INTENSITY, makeScenario, makeWithoutOperators } from '../scenario/make-scenario.ts'
import type { Fault, Scenario } from '../scenario/scenario.ts'
import { type Mutant, mutant } from './mutant.ts'

interface LimitFields {
  readonly own: ReturnType<MemberLimits['smallest']>
}

const BUGS: readonly Omit<Mutant, 'needsOperators'>[] = [
  mutant(
    'new-disk-counts',
    'a member with an empty disk votes and accepts epochs as if it had a history',
    NewDiskPermission,
    'isGranted',
    () => () => true,
  ),
  {
    scenarioOf: copyOfStaleDisk,
    ...mutant(
      'any-disk-is-own',
      'a member trusts a disk from another member or from a standalone server as its own',
      MemoryDisk,
      'exists',
      (own) =>
        function (this: MemoryDisk, path: string): unknown {
          return !/\/(served-alone|memberId)$/.test(path) && own.call(this, path)
        },
    ),
  },
  {
    scenarioOf: foreignBesideNewDisk,
    ...mutant(
      'new-disk-never-forgets',
      'a member with an empty disk waits for a foreign history that the operator has removed',
      FastLeaderElection,
      'forgetsBestCandidate',
      () => () => false,
    ),
  },
  mutant(
    'later-epoch-wins',
    'a leader resigns for a member whose foreign disk has a later epoch',
    Leader,
    'isOutsider',
    () => () => false,
  ),
  {
    name: 'histories-not-compared',
    description: 'members have no lineage id, and assume that equal zxids mean equal transactions',
    plant: () => {
      const undoNumbers = insteadOf(OwnLineage, 'adoptId', () => () => {})
      const undoComparison = insteadOf(OwnLineage, 'transactionAt', () => () => 'unknown')
      return () => {
        undoComparison()
        undoNumbers()
      }
    },
  },
  mutant(
    'restore-keeps-zxid',
    'the leader restores a backup without advancing its zxid',
    Replica,
    'placeRestored',
    (own) =>
      function (this: object & { readonly database: Database }, ...args: Parameters<Replica['placeRestored']>): void {
        const { lastZxid } = this.database
        own.apply(this, args)
        args[0].lastZxid = lastZxid
      },
  ),
  {
    ...mutant(
      'fuzzy-backup',
      'a backup is a fuzzy snapshot instead of the exact state at one zxid',
      SnapshotService,
      'backupOf',
      () => (database: Database) => beginSnapshot(database),
    ),
    fitsSeed: (seed) =>
      hasSmallLimits(seed) && makeScenario(seed, DEFAULT_INTENSITY, 1).faults.some(({ kind }) => kind === 'restore'),
  },
  mutant(
    'restore-keeps-sessions',
    'a restore keeps a session whose ephemeral nodes have changed since the backup',
    EphemeralMarks,
    'markOf',
    () => () => '',
  ),
  {
    ...mutant(
      'restore-holds-no-writes',
      'ephemeral nodes change while the leader writes the snapshot of a restore',
      WriteQueue,
      'hold',
      () => () => true,
    ),
    fitsSeed: (seed) =>
      hasSmallLimits(seed) && makeScenario(seed, DEFAULT_INTENSITY, 1).faults.some(({ kind }) => kind === 'restore'),
  },
  mutant(
    'own-limit-only',
    'a leader ignores its followers’ limits on the length of transactions',
    MemberLimits,
    'smallest',
    () =>
      function (this: LimitFields): LimitFields['own'] {
        return this.own
      },
  ),
  mutant(
    'replaced-is-removed',
    'data that the leader’s snapshot replaces are deleted instead of set aside',
    MemoryDisk,
    'rename',
    (own) =>
      function (this: MemoryDisk, from: string, to: string): void {
        if (/\/set-aside\/.*\/(log|snapshot)\.[0-9a-f]+$/.test(to)) this.remove(from)
        else own.call(this, from, to)
      },
  ),
]

export const OPERATORS: readonly Mutant[] = BUGS.map((bug) => ({ ...bug, needsOperators: true }))

/**
 * Server 1 misses some writes. Then server 2 gets a copy of server 1's disk while server 3, the only other one with these writes,
 * is down.
 */
function copyOfStaleDisk(seed: number): Scenario {
  const scenario = makeWithoutOperators(seed, DEFAULT_INTENSITY)
  if (scenario.voterCount !== 3) return scenario
  const faults: Fault[] = [
    { kind: 'kill', server: 1, atMs: 1000, durationMs: 1100 },
    { kind: 'kill', server: 3, atMs: 2000, durationMs: 3000 },
    { kind: 'copied-disk', server: 2, source: 1, isSwapped: false, atMs: 2001, durationMs: 100 },
  ]
  return { ...scenario, faults, calmMs: Math.max(scenario.calmMs, 5000) }
}

/** Every quorum needs server 2, whose disk is new. It hears of server 1's foreign history before the operator empties that disk. */
function foreignBesideNewDisk(seed: number): Scenario {
  const scenario = makeWithoutOperators(seed, DEFAULT_INTENSITY)
  if (scenario.voterCount !== 3 || scenario.isReconfigEnabled || scenario.traits.isReadOnlyServed) return scenario
  const faults: Fault[] = [
    { kind: 'empty-disk', server: 2, atMs: 1000, durationMs: 600 },
    { kind: 'foreign-disk', server: 1, epochsAhead: 3, atMs: 1400, durationMs: 150 },
  ]
  return { ...scenario, faults, traits: { ...scenario.traits, hierarchy: { groups: [[2], [1, 3]], weights: [1, 1, 2] } } }
}
