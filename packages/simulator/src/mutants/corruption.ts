// Bugs in writing and using `diskRecord`, which states the transactions that a disk must hold.

import { DiskIntegrityMonitor, DiskRecordWriter, LearnerRole, LearnerSyncSender, TxnLogScan } from '@tskeeper/server/internals'
import { type Mutant, methodMutant } from './mutant.ts'

export const CORRUPTION_MUTANTS: readonly Mutant[] = [
  methodMutant(
    'floor-is-ignored',
    'a start does not compare the files with the floor of the record',
    ['whole disks lack nothing'],
    DiskIntegrityMonitor,
    'load',
    (original) =>
      function (this: DiskIntegrityMonitor, ...args: unknown[]): unknown {
        const { current } = this.record
        this.record['record'] = current && { ...current, floor: 0 }
        return original.apply(this, args)
      },
  ),
  methodMutant(
    'log-ends-are-ignored',
    'a leader sends logs of which one has lost its end',
    ['total order'],
    LearnerSyncSender,
    'isVouchedFor',
    (original) =>
      function* (this: object, ...args: unknown[]) {
        yield* original.apply(this, args) as Generator
        return true
      },
  ),
  methodMutant(
    'floor-before-sync',
    'the floor rises when an entry is written, before it is synced',
    ['no false alarm'],
    DiskRecordWriter,
    'appended',
    (original) =>
      function (this: DiskRecordWriter, lastZxid: number): void {
        this.synced(lastZxid)
        original.call(this, lastZxid)
      },
  ),
  methodMutant(
    'old-tear-is-damage',
    'a start compares the torn end of an earlier epoch with the floor',
    ['no false alarm'],
    TxnLogScan,
    'judge',
    (original) =>
      function (this: TxnLogScan, end: unknown): unknown {
        return original.call(this, end, this['options'].floor ?? 0)
      },
  ),
  methodMutant(
    'late-repair-keeps-log',
    'a repair that cannot begin a new log at once never does',
    ['all disks heal'],
    DiskIntegrityMonitor,
    'leaveLog',
    (original) =>
      function (this: DiskIntegrityMonitor, log: unknown, repair: { zxid: number }): boolean {
        if (original.call(this, log, repair) === false) repair.zxid = this.record.loggedZxid
        return true
      },
  ),
  methodMutant(
    'promoted-stores-nothing',
    'an observer without a log completes the quorum of a configuration in which it votes',
    ['durable acknowledgements'],
    LearnerRole,
    'isPromotedWithoutLog',
    () => () => false,
  ),
]
