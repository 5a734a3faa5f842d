import { CommittedWindow, type FingerprintLookupResult, type LocalHistoryView, transactionFingerprint } from '@tskeeper/core'
import type { TransactionMark } from '@tskeeper/protocol/server'
import { check, type SafetyChecker } from './safety-checker.ts'
import { EMPTY_HISTORY, type ModelDisk, type Transaction } from './storage-model.ts'

/** Slightly more than a transaction's size, so that a `CommittedWindow` with few entries also sends small chunks. */
const WINDOW_BYTES_PER_ENTRY = 64

/** The data of a running server, which survives role changes. */
export class Replica implements LocalHistoryView {
  readonly window: CommittedWindow
  /** The applied history. */
  tree: Transaction = EMPTY_HISTORY
  /** The first zxid of the last epoch that this process has led. */
  epochZxid = 0
  private readonly disk: ModelDisk
  private readonly ledger: SafetyChecker

  constructor(disk: ModelDisk, windowEntries: number, ledger: SafetyChecker) {
    this.ledger = ledger
    this.disk = disk
    this.window = new CommittedWindow(windowEntries, windowEntries * WINDOW_BYTES_PER_ENTRY)
    this.reload()
  }

  get id(): number {
    return this.disk.clusterId
  }

  get lastZxid(): number {
    return Math.max(this.disk.last.zxid, this.epochZxid)
  }

  get lastTransactionZxid(): number {
    return this.disk.last.zxid
  }

  /** The logged transactions that are not applied to the tree yet. */
  get unapplied(): Transaction[] {
    return this.disk.log.filter(({ zxid }) => zxid > this.tree.zxid)
  }

  install(tree: Transaction): void {
    this.tree = tree
    this.epochZxid = 0
    this.window.clear()
  }

  reload(): void {
    this.install(this.disk.snapshot)
    for (const transaction of this.unapplied) {
      this.remember(transaction)
      this.apply(transaction)
    }
  }

  remember({ zxid, bytes }: Transaction): void {
    this.window.append(zxid, bytes, 0, bytes.length)
  }

  log(transaction: Transaction): void {
    check(this.continues(transaction, this.disk.last), 'I4', 'a transaction must be logged right after its predecessor')
    this.disk.log.push(transaction)
    this.disk.unsyncedCount++
  }

  apply(transaction: Transaction): void {
    check(this.continues(transaction, this.tree), 'I4', 'a transaction must be applied right after its predecessor')
    this.tree = transaction
    this.window.commit(transaction.zxid)
  }

  /** Whether the transaction directly follows `last`. A reused zxid passes if `last` is only in a snapshot, which has no fingerprint. */
  private continues({ previous }: Transaction, last: Transaction): boolean {
    return previous === last || (this.ledger.mayReuseZxids && previous?.zxid === last.zxid && !this.disk.log.includes(last))
  }

  /** Returns false if the snapshot has later transactions. */
  truncate(zxid: number): boolean {
    const { disk } = this
    if (disk.snapshot.zxid > zxid) return false
    disk.log = disk.log.filter((entry) => entry.zxid <= zxid)
    if (Math.max(this.tree.zxid, this.epochZxid) > zxid) this.reload()
    else this.window.truncate(zxid)
    return true
  }

  /** Takes a snapshot, and deletes the log before it, except for `keptCount` entries. */
  purge(keptCount: number): void {
    const { disk, tree } = this
    if (tree.zxid > disk.durable.zxid) return
    disk.snapshot = tree
    disk.log.splice(0, disk.log.indexOf(tree) + 1 - keptCount)
  }

  transactionAt(zxid: number): FingerprintLookupResult {
    const { window, disk } = this
    const index = window.indexAfter(zxid) - 1
    if (index >= 0)
      return window.zxidAt(index) === zxid ? transactionFingerprint(window.chunkAt(index), window.startAt(index)) : 'absent'
    const found = disk.log.find((entry) => entry.zxid === zxid)
    if (found !== undefined) return transactionFingerprint(found.bytes, 0)
    return disk.snapshot === EMPTY_HISTORY || zxid > (disk.log[0]?.zxid ?? zxid) ? 'absent' : 'unknown'
  }

  /** The zxids and fingerprints of a few logged transactions, newest first. */
  latestMarks(): TransactionMark[] {
    const { log, last } = this.disk
    return [last, log.at(-2), log.at(-4), log.at(-8), log[0]].flatMap(({ zxid } = EMPTY_HISTORY) => {
      const fingerprint = this.transactionAt(zxid)
      return typeof fingerprint === 'number' ? [{ zxid, fingerprint }] : []
    })
  }
}
