// Records the history of all nodes and sessions from the committed transactions, to check whether a client's answer was possible.

import { hexText } from '@tskeeper/protocol/basics'
import { Op } from '@tskeeper/protocol/server'
import type { RestoredBackupState } from '../probe/probe.ts'
import { checkEqual } from './model-comparison.ts'
import { ReapedNodeChecker } from './reaped-nodes.ts'
import { type DecodedNodeChange, deleteChangeFor, type Transaction } from './transaction.ts'
import { isModelledPath, type ModelNode, TreeModel } from './tree-model.ts'
import { Violation } from './violation.ts'

export interface CommittedChange {
  readonly zxid: number
  readonly kind: 'create' | 'set' | 'delete' | 'restore'
  readonly path: string
}

/** A node as an answer described it. */
export interface NodeSeenByClient {
  readonly mzxid: number
  readonly version: number
  readonly data: string
}

/** The range of zxids, inclusive, at which a read may have happened. */
export interface ReadZxidRange {
  readonly from: number
  readonly to: number
}

export class NodeHistory {
  readonly model: TreeModel = new TreeModel()
  /** Maps each data value to the zxid that wrote it. Each value is written only once. */
  private readonly writers = new Map<string, number>()
  /** The sessions of the ensemble with the transactions that closed them; 0 for open ones. */
  private readonly sessions = new Map<bigint, number>()
  /** The sessions that the ensemble has expired, with the transactions that did so. */
  private readonly expiries = new Map<bigint, number>()
  private readonly keptPaths = new Set<string>()
  private readonly forbiddenValues = new Set<string>()
  /** All changes that can trigger a watch, in the order of their commits. */
  readonly changes: CommittedChange[] = []
  readonly reaped: ReapedNodeChecker = new ReapedNodeChecker()
  /** The zxid of the last restore; 0 for none. */
  restoredAt = 0
  /** Called for each deleted node. */
  onDeleted: (path: string) => void = () => {}

  /** Adds the next committed transaction. Throws if it contradicts the earlier ones. */
  committed(transaction: Transaction): void {
    if (transaction.restored !== null) {
      this.restored(transaction.zxid, transaction.restored)
      return
    }
    if (transaction.type === Op.createSession) this.sessions.set(transaction.sessionId, 0)
    for (const change of transaction.changes) this.changed(transaction, change)
    if (transaction.type === Op.closeSession) this.sessionClosed(transaction)
  }

  /** All nodes and sessions return to their state at the time of the backup. */
  private restored(zxid: number, backup: RestoredBackupState): void {
    const { sessions } = backup.database
    this.restoredAt = zxid
    this.changes.push({ zxid, kind: 'restore', path: '/' })
    const survivors = [...sessions.keys()].filter((sessionId) => this.isAlive(sessionId))
    for (const sessionId of this.sessions.keys()) this.sessions.set(sessionId, sessions.has(sessionId) ? 0 : zxid)
    for (const sessionId of sessions.keys()) this.expiries.delete(sessionId)
    this.model.restore(zxid, backup.zxid, sessions)
    for (const sessionId of survivors) {
      const [before, after] = [zxid - 1, zxid].map((at) =>
        this.model.ephemerals(sessionId, at).map((path) => `${path}@${this.model.at(path, at)?.stat.czxid}`),
      )
      checkEqual('a restore leaves no false locks', () => `the session ${hexText(sessionId)} lives on with`, after, before)
    }
  }

  private sessionClosed(transaction: Transaction): void {
    const { sessionId, zxid } = transaction
    if (transaction.cxid === 0 && this.isAlive(sessionId)) this.expiries.set(sessionId, zxid)
    this.sessions.set(sessionId, zxid)
    for (const path of this.model.ephemerals(sessionId, zxid)) this.changed(transaction, deleteChangeFor(path))
  }

  /** Whether the ensemble has this session open. A local session, which only its server knows, is never here. */
  isAlive(sessionId: bigint): boolean {
    return this.sessions.get(sessionId) === 0
  }

  /** The zxid of the committed transaction that expired the session; 0 for none. */
  expiryOf(sessionId: bigint): number {
    return this.expiries.get(sessionId) ?? 0
  }

  /** The committed transaction that wrote this value; null for none. */
  writerOf(data: string): number | null {
    return this.writers.get(data) ?? null
  }

  exists(path: string): boolean {
    return this.model.at(path) !== null
  }

  /** Marks a node that must never be deleted, because a recipe has stored a persistent value in it. */
  keep(path: string): void {
    this.keptPaths.add(path)
    if (!this.exists(path)) throw new Violation('persistent values stay', `${path} is gone when its value is acknowledged`)
  }

  /** Marks a value that must never be written, because it is sent on a connection whose session was already resumed on another. */
  forbid(data: string): void {
    this.forbiddenValues.add(data)
  }

  /** Whether the node was deleted in (from, to]. */
  wasDeleted(path: string, from: number, to: number): boolean {
    return this.model.between(path, from, to).slice(1).includes(null)
  }

  /**
   * Throws unless the node had this state at some zxid between `from` and `to`. A stale state is reported as a violation of
   * `invariant`.
   */
  checkRead(who: string, path: string, seen: NodeSeenByClient | null, { from, to }: ReadZxidRange, invariant: string): void {
    const isSeen = (node: ModelNode | null): boolean =>
      node === null || seen === null
        ? node === seen
        : node.stat.mzxid === seen.mzxid && node.stat.version === seen.version && node.data === seen.data
    if (this.model.between(path, from, to).some(isSeen)) return
    const what = seen === null ? `${who} did not find ${path}` : `${who} read ${path} with mzxid ${hexText(seen.mzxid)}`
    if (this.model.between(path, 0, from).some(isSeen))
      throw new Violation(invariant, `${what}, which was out of date at ${hexText(from)}`)
    throw new Violation('reads are committed', `${what}, which no transaction up to ${hexText(to)} has committed`)
  }

  private changed(transaction: Transaction, change: DecodedNodeChange): void {
    const { zxid } = transaction
    const { path, kind, version, data } = change
    if (!isModelledPath(path)) return
    const before = this.model.at(path)?.stat.version
    if ((before !== undefined) === (kind === 'create'))
      throw new Violation(
        'transactions make sense',
        `${hexText(zxid)} tries to ${kind} ${path}, which ${before === undefined ? 'does not exist' : 'already exists'}`,
      )
    if (kind === 'set' && version - 1 !== before)
      throw new Violation(
        'transactions make sense',
        `${hexText(zxid)} sets ${path} to version ${version}, which does not follow version ${before}`,
      )
    if (kind === 'delete' && this.keptPaths.has(path))
      throw new Violation('persistent values stay', `${hexText(zxid)} deletes ${path}, which holds a persistent value`)
    if (data.startsWith('#')) this.recordEvent(path, data, zxid)
    if (change.isEphemeral) this.checkOwner(transaction, path)
    this.model.apply(transaction, change)
    if (kind !== 'acl') this.changes.push({ zxid, kind, path })
    this.reaped.changed(transaction, change)
    if (kind === 'delete') this.onDeleted(path)
  }

  private recordEvent(path: string, data: string, zxid: number): void {
    if (this.forbiddenValues.has(data))
      throw new Violation('abandoned connections write nothing', `${hexText(zxid)} writes ${data}, whose session had moved on`)
    const other = this.writers.get(data)
    if (other !== undefined && other !== zxid) {
      throw new Violation(
        'writes happen once',
        `the value ${data} of ${path} was written by ${hexText(other)} and again by ${hexText(zxid)}`,
      )
    }
    this.writers.set(data, zxid)
  }

  private checkOwner({ zxid, sessionId }: Transaction, path: string): void {
    if (!this.isAlive(sessionId)) {
      const owner = `the session ${BigInt.asUintN(64, sessionId).toString(16)}`
      throw new Violation('ephemerals have a session', `${hexText(zxid)} creates ${path} for ${owner}, which is not open`)
    }
  }
}
