// Bugs that show when operators handle disks, backups and settings. Each switches off one protection.

import { beginSnapshot, type Database, DiskVotingPolicy, EphemeralChecksums, Leader } from '@tskeeper/core'
import { MemoryDisk } from '@tskeeper/server/internal/memory-disk'
import {
  LocalHistory,
  MemberPacketLimits,
  NewDiskPermission,
  Replica,
  SnapshotService,
  WriteQueue,
} from '@tskeeper/server/internals'
import { patchMethod } from '../probe/patch-method.ts'
import { type Mutant, methodMutant, OUTAGE } from './mutant.ts'

interface LimitFields {
  readonly localLimit: ReturnType<MemberPacketLimits['smallest']>
}

export const OPERATOR_MUTANTS: readonly Mutant[] = [
  methodMutant(
    'new-disk-counts',
    'a member with an empty disk votes and accepts epochs as if it had a history',
    ['leader completeness', 'one leader an epoch'],
    NewDiskPermission,
    'isGranted',
    () => () => true,
  ),
  methodMutant(
    'any-disk-is-own',
    'a member trusts a disk from another member or from a standalone server as its own',
    ['leader completeness', 'one leader an epoch'],
    MemoryDisk,
    'exists',
    (original) =>
      function (this: MemoryDisk, path: string): unknown {
        return !/\/(served-alone|memberId)$/.test(path) && original.call(this, path)
      },
  ),
  methodMutant(
    'new-disk-never-forgets',
    'a member with an empty disk waits for a foreign history that the operator has removed',
    OUTAGE,
    DiskVotingPolicy,
    'forgetsBest',
    () => () => false,
  ),
  methodMutant(
    'later-epoch-wins',
    'a leader resigns for a member whose foreign disk has a later epoch',
    ['foreign histories stay outside'],
    Leader,
    'hasForeignDisk',
    () => () => false,
  ),
  {
    name: 'histories-not-compared',
    description: 'members have no lineage id, and assume that equal zxids mean equal transactions',
    breaks: ['foreign histories stay outside', 'trees equal the model', 'equal digests'],
    maskedBy: ['assumptions of the roles'],
    plant: () => {
      const undoNumbers = patchMethod(LocalHistory, 'adoptClusterId', () => () => {})
      const undoComparison = patchMethod(LocalHistory, 'transactionAt', () => () => 'unknown')
      return () => {
        undoComparison()
        undoNumbers()
      }
    },
  },
  methodMutant(
    'restore-keeps-zxid',
    'the leader restores a backup without advancing its zxid',
    [/^primary integrity: .* restores a backup/, 'restores are whole'],
    Replica,
    'installBackup',
    (original) =>
      function (this: object & { readonly database: Database }, ...args: Parameters<Replica['installBackup']>): void {
        const { lastZxid } = this.database
        original.apply(this, args)
        args[0].lastZxid = lastZxid
      },
  ),
  methodMutant(
    'fuzzy-backup',
    'a backup is a fuzzy snapshot instead of the exact state at one zxid',
    ['backups are exact'],
    SnapshotService,
    'backupOf',
    () => (database: Database) => beginSnapshot(database),
  ),
  methodMutant(
    'restore-keeps-sessions',
    'a restore keeps a session whose ephemeral nodes have changed since the backup',
    ['a restore leaves no false locks'],
    EphemeralChecksums,
    'markOf',
    () => () => '',
  ),
  methodMutant(
    'restore-holds-no-writes',
    'ephemeral nodes change while the leader writes the snapshot of a restore',
    ['a restore leaves no false locks'],
    WriteQueue,
    'hold',
    () => () => true,
  ),
  methodMutant(
    'own-limit-only',
    'a leader ignores its followers’ limits on the length of transactions',
    ['members can read what is proposed'],
    MemberPacketLimits,
    'smallest',
    () =>
      function (this: LimitFields): LimitFields['localLimit'] {
        return this.localLimit
      },
  ),
  methodMutant(
    'replaced-is-removed',
    'data that the leader’s snapshot replaces are deleted instead of set aside',
    ['histories are kept'],
    MemoryDisk,
    'rename',
    (original) =>
      function (this: MemoryDisk, from: string, to: string): void {
        if (/\/set-aside\/.*\/(log|snapshot)\.[0-9a-f]+$/.test(to)) this.remove(from)
        else original.call(this, from, to)
      },
  ),
]
