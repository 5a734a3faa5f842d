// Turns requests into transactions. Each write is checked against the pending view, gets the next zxid, and is encoded as header,
// record and digest. The log, the followers and the database all use these same bytes. A request that fails its checks also gets
// a zxid, for an error transaction.
//
// Followers apply transactions without checking them, so every decision is made here: final paths, final ACLs and absolute
// versions.

import { assert } from '@tskeeper/protocol/basics'
import {
  type ByteReader,
  type ByteWriter,
  DecodeError,
  DIGEST_VERSION,
  ErrorCode,
  isKeeperWrite,
  Op,
  Perm,
  readReconfigRequest,
  TXN_DIGEST_SIZE,
  utf8Bytes,
} from '@tskeeper/protocol/server'
import { CONFIG_NODE_VERSION, type Database } from '../database/database.ts'
import { changesPerStep } from '../database/long-transaction.ts'
import type { OriginalMultiOp } from '../database/multi-applier.ts'
import { byteAreaOf } from '../lib/byte-area.ts'
import { type Steps } from '../lib/stepwise-work.ts'
import { formatMembership } from '../membership/membership.ts'
import type { QuorumVerifier } from '../membership/quorum-verifier.ts'
import { ChangeHints } from '../nodes/change-hints.ts'
import { DATA_LENGTH, MTIME, MZXID, VERSION } from '../nodes/node-fields.ts'
import { CONFIG_PATH } from '../tree/reserved-paths.ts'
import { ChangePreparer, type PreparerOptions, type Requester, SERVER_REQUESTER } from './change-preparer.ts'
import { ClickHouseKeeperPreparer } from './keeper/keeper-preparer.ts'
import { MultiPreparer } from './multi-preparer.ts'
import { PendingTreeView } from './pending-view.ts'
import { SessionEndPreparer } from './session-end-preparer.ts'

export class TransactionPreparer {
  readonly view: PendingTreeView
  /** The hints of the last transaction, for applying it on this server. */
  readonly hints: ChangeHints
  private readonly changes: ChangePreparer
  private readonly multis: MultiPreparer
  private readonly keeper: ClickHouseKeeperPreparer
  private readonly sessionEnds: SessionEndPreparer
  private readonly database: Database
  private readonly options: PreparerOptions
  /** Zxid of the last transaction that was prepared. */
  lastZxid: number

  /** The configuration that the last transaction proposes, if it is a reconfiguration; else null. */
  proposedConfig: QuorumVerifier | null = null

  constructor(database: Database, options: PreparerOptions) {
    this.database = database
    this.options = options
    this.changes = new ChangePreparer(database, options)
    this.keeper = new ClickHouseKeeperPreparer(this.changes, options.hasKeeperExtensions === true)
    this.multis = new MultiPreparer(this.changes, this.keeper)
    this.view = this.changes.view
    this.sessionEnds = new SessionEndPreparer(this.view, options.isCloseSessionListed)
    this.hints = this.changes.hints
    this.lastZxid = database.lastZxid
  }

  /** The operations of the last multi whose logged type differs from the requested one, or null. */
  get requestedOps(): readonly OriginalMultiOp[] | null {
    return this.multis.requestedOps
  }

  /** The number of ACL entries that `auth` and inheritance have added to requests since the last call. */
  takeExpandedAclEntries(): number {
    const count = this.changes.expandedAclEntries
    this.changes.expandedAclEntries = 0
    return count
  }

  /** The size limit of a transaction, from header to digest. A request that exceeds it fails with MARSHALLINGERROR. */
  get transactionBytesMax(): number {
    return this.changes.transactionBytesMax
  }

  set transactionBytesMax(bytesMax: number) {
    this.changes.transactionBytesMax = bytesMax
  }

  /**
   * Prepares the request whose record begins at `input.position`, and appends its transaction to `out`. Returns the code of the
   * error transaction, or OK.
   */
  prepare(op: number, requester: Requester, cxid: number, timeMs: number, input: ByteReader, out: ByteWriter): number {
    this.begin(requester, timeMs, out)
    const start = out.position
    let code: number
    try {
      code = this.writeTransaction(op, cxid, input, out)
    } catch (error) {
      code = codeOfUnreadable(error)
    }
    return this.conclude(op, cxid, code, start, out)
  }

  /** Prepares a multi in steps. No other transaction may be pending, or be prepared before the last step. */
  *prepareMultiInSteps(requester: Requester, cxid: number, timeMs: number, input: ByteReader, out: ByteWriter): Steps<number> {
    this.begin(requester, timeMs, out)
    const start = out.position
    this.writeHeader(Op.multi, cxid, out)
    let code: number
    try {
      code = yield* this.multis.writeInSteps(this.rewritten(input), out, changesPerStep(this.database.tree))
    } catch (error) {
      code = codeOfUnreadable(error)
    }
    return this.conclude(Op.multi, cxid, code, start, out)
  }

  /** Appends the digest to the transaction at `start`, or replaces it with an error transaction. */
  private conclude(op: number, cxid: number, code: number, start: number, out: ByteWriter): number {
    if (code !== ErrorCode.OK) {
      this.hints.clear()
      out.position = start
      this.writeHeader(Op.error, cxid, out)
      out.writeInt(code)
    } else this.writeDigest(out)
    if (this.changes.tooLongBytes > 0) this.reportTooLong(op)
    return code
  }

  private reportTooLong(op: number): void {
    const { requester, tooLongBytes, transactionBytesMax } = this.changes
    this.options.onTooLong?.({ op, sessionId: requester.sessionId, bytes: tooLongBytes, bytesMax: transactionBytesMax })
  }

  prepareCreateSession(sessionId: bigint, timeoutMs: number, timeMs: number, out: ByteWriter, cxid = 0): void {
    this.begin({ sessionId, identities: SERVER_REQUESTER.identities }, timeMs, out)
    this.writeHeader(Op.createSession, cxid, out)
    out.writeInt(timeoutMs)
    this.writeDigest(out)
  }

  /** Prepares an error transaction for a request that is refused because of its session. */
  prepareRefusal(sessionId: bigint, cxid: number, code: number, timeMs: number, out: ByteWriter): void {
    this.begin({ sessionId, identities: SERVER_REQUESTER.identities }, timeMs, out)
    this.writeHeader(Op.error, cxid, out)
    out.writeInt(code)
  }

  /**
   * Prepares a closeSession transaction. `cxid` is 0 if the session expired. If the caller pauses between steps, no other
   * transaction may be pending or be prepared meanwhile.
   */
  *prepareCloseSessionInSteps(sessionId: bigint, cxid: number, timeMs: number, out: ByteWriter): Steps {
    this.begin({ sessionId, identities: SERVER_REQUESTER.identities }, timeMs, out)
    this.writeHeader(Op.closeSession, cxid, out)
    const listBytesMax = this.transactionBytesMax - TXN_HEADER_BYTES - TXN_DIGEST_SIZE
    const isComplete = yield* this.sessionEnds.write(sessionId, this.lastZxid, listBytesMax, out)
    // If the path list is omitted, omit the digest too, because a reader would mistake it for the list. Each server then deletes
    // the nodes that the session owns.
    if (isComplete) this.writeDigest(out)
  }

  /**
   * Prepares the deletion of an expired container or TTL node, without an ACL check. It fails if the node's mzxid is no longer
   * `mzxid`, because the node has then been changed or recreated.
   */
  prepareDeleteContainer(path: Uint8Array, mzxid: number, timeMs: number, out: ByteWriter): number {
    this.begin(SERVER_REQUESTER, timeMs, out)
    const start = out.position
    this.writeHeader(Op.deleteContainer, 0, out)
    const code = this.changes.writeDeleteContainer(path, mzxid, out)
    if (code !== ErrorCode.OK) {
      out.position = start
      this.writeHeader(Op.error, 0, out)
      out.writeInt(code)
    } else this.writeDigest(out)
    return code
  }

  private begin(requester: Requester, timeMs: number, out: ByteWriter): void {
    this.proposedConfig = null
    this.lastZxid += 1
    assert(this.lastZxid > this.database.lastZxid, 'a new transaction must have a higher zxid than all applied ones')
    this.changes.begin(requester, this.lastZxid, timeMs, out)
  }

  private writeTransaction(op: number, cxid: number, input: ByteReader, out: ByteWriter): number {
    switch (op) {
      case Op.create:
      case Op.create2:
      case Op.createContainer:
      case Op.createTTL:
        this.writeHeader(op, cxid, out)
        return this.changes.writeCreate(op, op, input, out)
      case Op.delete:
        this.writeHeader(op, cxid, out)
        return this.changes.writeDelete(input, out)
      case Op.setData:
        this.writeHeader(op, cxid, out)
        return this.changes.writeSetData(input, out)
      case Op.setACL:
        this.writeHeader(op, cxid, out)
        return this.changes.writeSetAcl(input, out)
      case Op.multi:
        this.writeHeader(op, cxid, out)
        return this.multis.write(this.rewritten(input), out)
      case Op.reconfig:
        this.writeHeader(op, cxid, out)
        return this.prepareReconfig(input, out)
      default:
        if (!this.keeper.isEnabled || !isKeeperWrite(op)) return ErrorCode.UNIMPLEMENTED
        this.writeHeader(Op.multi, cxid, out)
        return this.keeper.writeAlone(op, input, out)
    }
  }

  private rewritten(multi: ByteReader): ByteReader {
    return this.options.rewriteMulti?.(multi, this.changes) ?? multi
  }

  // --- reconfig --------------------------------------------------------------------------------

  /** Whether the requester has the permission for a reconfig. Changes nothing. */
  mayReconfigure(requester: Requester): boolean {
    const node = this.changes.findNode(CONFIG_PATH_AREA.view, 0, CONFIG_PATH.length)
    return this.options.isReconfigEnabled && node !== 0 && this.changes.isAllowed(node, Perm.write, requester)
  }

  private prepareReconfig(input: ByteReader, out: ByteWriter): number {
    const request = readReconfigRequest(input)
    const { isReconfigEnabled, reconfigAuthority } = this.options
    if (!isReconfigEnabled) return ErrorCode.RECONFIG_DISABLED
    if (reconfigAuthority === undefined) return ErrorCode.UNIMPLEMENTED
    const plan = reconfigAuthority.plan(request, this.lastZxid)
    if (plan.next === null) return plan.code
    const { nodes } = this.database.tree
    const node = this.changes.findNode(CONFIG_PATH_AREA.view, 0, CONFIG_PATH.length)
    if (node === 0) return ErrorCode.NO_NODE
    if (!this.changes.isAllowed(node, Perm.write)) return ErrorCode.NO_AUTH
    if (reconfigAuthority.isDiskUnwritable()) return ErrorCode.SYSTEM_ERROR

    const text = utf8Bytes(formatMembership(plan.next.membership))
    out.writeBuffer(CONFIG_PATH_AREA.bytes)
    out.writeBuffer(text)
    out.writeInt(CONFIG_NODE_VERSION)
    if (!this.changes.fits(out)) return ErrorCode.MARSHALLING_ERROR
    const pending = this.view.change(node, this.lastZxid)
    nodes.setInt(pending, VERSION, CONFIG_NODE_VERSION)
    nodes.setNumber(pending, MZXID, this.lastZxid)
    nodes.setNumber(pending, MTIME, this.changes.timeMs)
    nodes.setInt(pending, DATA_LENGTH, text.length)
    reconfigAuthority.prepared(plan.next)
    this.proposedConfig = plan.next
    return ErrorCode.OK
  }

  // TxnHeader: long clientId, int cxid, long zxid, long time, int type.
  private writeHeader(type: number, cxid: number, out: ByteWriter): void {
    out.ensure(TXN_HEADER_BYTES)
    out.writeLong(this.changes.requester.sessionId)
    out.writeInt(cxid)
    out.writeNumber(this.lastZxid)
    out.writeNumber(this.changes.timeMs)
    out.writeInt(type)
  }

  // TxnDigest: int version, long digest of the tree after this transaction.
  private writeDigest(out: ByteWriter): void {
    if (!this.database.options.isDigestEnabled) return
    out.writeInt(DIGEST_VERSION)
    out.writeInt(this.view.digest.high)
    out.writeInt(this.view.digest.low | 0)
  }
}

function codeOfUnreadable(error: unknown): number {
  if (!(error instanceof DecodeError)) throw error
  return ErrorCode.MARSHALLING_ERROR
}

const CONFIG_PATH_AREA = byteAreaOf(utf8Bytes(CONFIG_PATH))
const TXN_HEADER_BYTES = 32
