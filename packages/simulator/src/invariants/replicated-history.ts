// Checks Zab's guarantees. Each proposal is recorded with its predecessor in its leader's history, so all proposals form a tree.
// The committed transactions must be one path from the root that only grows at its end. Every server must apply transactions
// along a path of the tree, without skipping any.

import { counterOf, epochOf, hexText, isEpochStart } from '@tskeeper/protocol/basics'
import { Op } from '@tskeeper/protocol/server'
import type { RestoredBackupState, TransactionBytes } from '../probe/probe.ts'
import { readTransaction, type Transaction, voterIdsInReconfig } from './transaction.ts'
import { Violation } from './violation.ts'

export class ZabHistoryMonitor {
  readonly transactions: Map<number, Transaction> = new Map()
  /** The committed zxids, in order. */
  readonly committed: number[] = []
  /** The number of backups that the ensemble has restored. */
  restoreCount = 0
  /** The zxid of the last committed restore. */
  restoreZxid = 0
  /** Called for each transaction, in the order of the commits. */
  onCommitted: (transaction: Transaction) => void = () => {}
  /** The leader of an epoch, and the last transaction of its initial history. */
  private readonly epochs = new Map<number, { readonly leader: string; readonly base: number }>()

  get lastCommitted(): number {
    return this.committed.at(-1) ?? 0
  }

  /** The zxid of the last restore, committed or not; 0 for none. It may undo all earlier writes. */
  get lastProposedRestore(): number {
    return Math.max(0, ...[...this.transactions.values()].flatMap(({ restored, zxid }) => (restored === null ? [] : zxid)))
  }

  get lastEpoch(): number {
    return Math.max(0, ...this.epochs.keys())
  }

  /** The server that had the quorum of an epoch; null for none. */
  leaderOf(epoch: number): string | null {
    return this.epochs.get(epoch)?.leader ?? null
  }

  /**
   * The last transaction in a tree that is at `zxid`. This differs from `zxid` at the start of an epoch, which is not a
   * transaction.
   */
  transactionAt(zxid: number): number {
    if (!isEpochStart(zxid)) return zxid
    return this.epochs.get(epochOf(zxid))?.base ?? 0
  }

  /** The voters that the last reconfiguration up to this transaction names; null without one. */
  votersAt(zxid: number): number[] | null {
    let at = this.transactions.get(zxid)
    while (at !== undefined && at.type !== Op.reconfig) at = this.transactions.get(at.previous)
    return at === undefined ? null : voterIdsInReconfig(at)
  }

  isCommitted(zxid: number): boolean {
    const at = this.transactionAt(zxid)
    return at === 0 || this.transactions.get(at)?.isCommitted === true
  }

  established(server: string, epoch: number, lastZxid: number): void {
    const other = this.epochs.get(epoch)
    if (other !== undefined) {
      throw new Violation('one leader an epoch', `${server} is established in epoch ${epoch}, which ${other.leader} leads`)
    }
    const base = this.transactionAt(lastZxid)
    const what = `${server} begins to lead epoch ${epoch} at ${hexText(base)}`
    const next = this.epochs.get(Math.min(...[...this.epochs.keys()].filter((each) => each > epoch)))
    this.epochs.set(epoch, { leader: server, base })
    // A paused winner can read its quorum's acknowledgements of NEWLEADER after a later epoch has begun. That quorum has adopted its
    // history, so the later epoch must have begun with exactly that. The late leader can commit nothing, which `leaderCommits` checks.
    if (next === undefined) this.commitUpTo(base, 'leader completeness', what)
    else if (next.base !== base)
      throw new Violation('leader completeness', `${what}, but the next epoch has begun at ${hexText(next.base)}`)
  }

  /** Records a standalone server's start, which commits all transactions on its disk. Later ones are dropped: no client has seen them. */
  beganAlone(server: string, lastZxid: number): void {
    this.epochs.set(0, { leader: server, base: 0 })
    this.commitUpTo(lastZxid, 'leader completeness', `${server} begins at ${hexText(lastZxid)}`)
    for (const zxid of this.transactions.keys()) if (zxid > lastZxid) this.transactions.delete(zxid)
  }

  /**
   * Checks that a leader has proposed the node state that a client has read. The state need not be committed, because a server
   * without a quorum may have answered.
   */
  shown(path: string, { mzxid, data }: { readonly mzxid: number; readonly data: string }): void {
    const changes = this.transactions.get(mzxid)?.changes ?? []
    if (changes.some((change) => change.path === path && change.data === data)) return
    throw new Violation(
      'reads were proposed',
      `${path} was read as ${data} with mzxid ${hexText(mzxid)}, which no leader proposed`,
    )
  }

  proposed(server: string, epoch: number, from: TransactionBytes): void {
    const { zxid } = from
    const lead = this.epochs.get(epoch)
    if (lead === undefined || lead.leader !== server || epochOf(zxid) !== epoch) {
      throw new Violation('primary integrity', `${server} proposes ${hexText(zxid)} without being established in epoch ${epoch}`)
    }
    const counter = counterOf(zxid)
    const previous = counter === 1 ? lead.base : zxid - 1
    if (this.transactions.has(zxid)) throw new Violation('primary integrity', `${server} proposes ${hexText(zxid)} a second time`)
    if (counter !== 1 && !this.transactions.has(previous)) {
      throw new Violation('local primary order', `${server} proposes ${hexText(zxid)} without proposing the preceding zxid`)
    }
    this.transactions.set(zxid, readTransaction(from, previous, server))
  }

  /**
   * Records that a leader at zxid `before` has restored a backup. The restore is treated as an uncommitted transaction that
   * replaces the whole tree.
   */
  restored(server: string, before: number, backup: RestoredBackupState): void {
    const zxid = backup.database.lastZxid
    if (this.transactions.has(zxid))
      throw new Violation(
        'primary integrity',
        `${server} restores a backup with the zxid ${hexText(zxid)}, which is already in use`,
      )
    const previous = this.transactionAt(before)
    const nothing = { bytes: new Uint8Array(0), type: 0, sessionId: 0n, cxid: 0, timeMs: 0, changes: [], isCommitted: false }
    this.transactions.set(zxid, { ...nothing, zxid, previous, proposer: server, restored: backup })
  }

  /** A leader commits everything up to `zxid`. */
  leaderCommits(server: string, zxid: number): void {
    this.commitUpTo(zxid, 'agreement', `${server} commits ${hexText(zxid)}`)
  }

  /** A server applies a transaction to its tree, which is at `before`. */
  applied(server: string, before: number, from: TransactionBytes): void {
    const { zxid, bytes, start, end } = from
    const transaction = this.transactions.get(zxid)
    if (transaction === undefined) throw new Violation('integrity', `${server} applies ${hexText(zxid)}, which nobody proposed`)
    if (Buffer.compare(transaction.bytes, bytes.subarray(start, end)) !== 0) {
      throw new Violation(
        'integrity',
        `${server} applies ${hexText(zxid)} with other bytes than ${transaction.proposer} proposed`,
      )
    }
    // A fuzzy snapshot contains changes after its zxid, and the server applies those transactions again.
    if (zxid <= before) return
    const at = this.transactionAt(before)
    if (at !== transaction.previous) {
      throw new Violation(
        'total order',
        `${server} applies ${hexText(zxid)} after ${hexText(at)}, but its predecessor is ${hexText(transaction.previous)}`,
      )
    }
  }

  private commitUpTo(zxid: number, invariant: string, what: string): void {
    const { lastCommitted } = this
    const added: Transaction[] = []
    let at = zxid
    while (at > lastCommitted) {
      const transaction = this.transactions.get(at)
      if (transaction === undefined) throw new Violation(invariant, `${what}: nobody proposed ${hexText(at)}`)
      added.push(transaction)
      at = transaction.previous
    }
    const isKnown =
      at === lastCommitted || (zxid === at && this.transactions.get(at)?.isCommitted === true && invariant === 'agreement')
    if (!isKnown) throw new Violation(invariant, `${what}, but that history lacks the committed ${hexText(lastCommitted)}`)
    for (const transaction of added.reverse()) {
      transaction.isCommitted = true
      this.committed.push(transaction.zxid)
      if (transaction.restored !== null) {
        this.restoreCount++
        this.restoreZxid = transaction.zxid
      }
      this.onCommitted(transaction)
    }
  }
}
