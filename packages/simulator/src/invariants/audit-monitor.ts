// Judges each line of the audit logs against the committed history, at the moment at which a server writes it.

import { hexText } from '@tskeeper/protocol/basics'
import { Op } from '@tskeeper/protocol/server'
import type { AuditLine } from '../probe/probe.ts'
import type { ZabHistoryMonitor } from './replicated-history.ts'
import type { DecodedNodeChange, Transaction } from './transaction.ts'
import { Violation } from './violation.ts'

const INVARIANT = 'the audit log is true'
const EPHEMERAL_DELETION = 'ephemeralZNodeDeletionOnSessionCloseOrExpire'
const KINDS: Readonly<Record<string, DecodedNodeChange['kind']>> = {
  create: 'create',
  delete: 'delete',
  setData: 'set',
  setAcl: 'acl',
  reconfig: 'set',
}
/** The requests that change a node whenever they succeed. */
const WRITES: readonly number[] = [Op.create, Op.create2, Op.createContainer, Op.createTTL, Op.delete, Op.setData, Op.setACL]

export class AuditMonitor {
  private readonly history: ZabHistoryMonitor
  private readonly lastApplied = new Map<string, number>()
  /** The changes that are in some server's audit log. */
  private readonly audited = new Set<DecodedNodeChange>()

  constructor(history: ZabHistoryMonitor) {
    this.history = history
  }

  applied(server: string, zxid: number): void {
    this.lastApplied.set(server, zxid)
  }

  /** `mayBeRefused` is true if a member may refuse requests itself, without a transaction. */
  written(server: string, line: AuditLine, mayBeRefused: boolean): void {
    const { session, operation, path, result } = line
    if (session === null || (result === 'failure' && mayBeRefused)) return
    if (operation === EPHEMERAL_DELETION ? this.isDeletionTrue(line) : this.isOutcomeTrue(server, line)) return
    const what = `${server} audits the ${result} of ${operation} ${path} for the session ${session}`
    throw new Violation(INVARIANT, `${what}, without a committed transaction for that line`)
  }

  /** A server has told its client that a request has succeeded. */
  succeeded(server: string, op: number, zxid: number): void {
    if (!WRITES.includes(op) || this.history.transactions.get(zxid)?.changes.some((change) => this.audited.has(change))) return
    throw new Violation(INVARIANT, `${server} acknowledges ${hexText(zxid)} without a line in its audit log`)
  }

  /** Checks the audit line of an ephemeral node's deletion. Every server writes it just before applying the session's end. */
  private isDeletionTrue(line: AuditLine): boolean {
    const own = [...this.history.transactions.values()].filter((transaction) => isCommittedFor(line, transaction))
    const isOwner = own.some(({ changes }) => changes.some(({ path, isEphemeral }) => isEphemeral && path === line.path))
    return isOwner && own.some(({ type }) => type === Op.closeSession)
  }

  /** Checks the audit line of a request's outcome. Only the client's server writes it, just after applying the transaction. */
  private isOutcomeTrue(server: string, line: AuditLine): boolean {
    const transaction = this.history.transactions.get(this.lastApplied.get(server) ?? 0)
    if (transaction === undefined || !isCommittedFor(line, transaction)) return false
    const { changes } = transaction
    if (line.result === 'failure') return changes.length === 0
    const change = changes.find((one) => one.kind === KINDS[line.operation] && one.path === line.path && !this.audited.has(one))
    if (change !== undefined) this.audited.add(change)
    return change !== undefined
  }
}

function isCommittedFor({ session }: AuditLine, { isCommitted, sessionId }: Transaction): boolean {
  return isCommitted && hexText(sessionId) === session
}
