// Prepares a multi, which is atomic. Each op sees the effects of the earlier ops. If an op fails, the pending view is rolled
// back.

import {
  type ByteReader,
  type ByteWriter,
  CreateMode,
  ErrorCode,
  isCreateMode,
  isKeeperWrite,
  isTtlMode,
  Op,
} from '@tskeeper/protocol/server'
import { readAclList, skipOpenAcl } from '../acl/acl-bytes.ts'
import { hasScheme } from '../acl/auth-id.ts'
import type { OriginalMultiOp } from '../database/multi-applier.ts'
import type { Steps } from '../lib/stepwise-work.ts'
import type { ChangePreparer } from './change-preparer.ts'
import { type ClickHouseKeeperPreparer, KEEPER_EXTENSIONS_IDENTITY } from './keeper/keeper-preparer.ts'
import { countMultiOps, isLoggedAsOtherType } from './multi-layout.ts'

export class MultiPreparer {
  private readonly changes: ChangePreparer
  private readonly keeper: ClickHouseKeeperPreparer
  /** The ops of the last multi whose logged type differs from the requested type, or null. */
  requestedOps: OriginalMultiOp[] | null = null

  // The following fields describe the multi that is being prepared.
  private opCount = 0
  private opsStart = 0
  private goodCount = 0
  /** The error code of the op that was prepared last. */
  private code: number = ErrorCode.OK

  private readonly mayUseKeeper = (): boolean =>
    this.keeper.isEnabled && hasScheme(this.changes.requester.identities, KEEPER_EXTENSIONS_IDENTITY.scheme)

  constructor(changes: ChangePreparer, keeper: ClickHouseKeeperPreparer) {
    this.changes = changes
    this.keeper = keeper
  }

  /** Reads a multi request and writes its transaction record. A failed op and all ops after it are written as errors. */
  write(input: ByteReader, out: ByteWriter): number {
    if (!this.begin(input, out)) return ErrorCode.MARSHALLING_ERROR
    this.advance(this.opCount, input, out)
    if (this.code !== ErrorCode.OK) this.changes.view.undoMulti()
    return this.end(out)
  }

  /**
   * Like `write`, but yields after every `step` ops. No other transaction may be pending, because applying that transaction
   * between two steps would drop pending records.
   */
  *writeInSteps(input: ByteReader, out: ByteWriter, step: number): Steps<number> {
    if (!this.begin(input, out)) return ErrorCode.MARSHALLING_ERROR
    do yield
    while (this.advance(step, input, out))
    // Discard the change hints, because `Database.applyInSteps` does not use them.
    this.changes.hints.clear()
    if (this.code !== ErrorCode.OK) while (this.changes.view.undoMulti(step)) yield
    return this.end(out)
  }

  /** Returns false if the multi is malformed. */
  private begin(input: ByteReader, out: ByteWriter): boolean {
    const begin = input.position
    this.opCount = countMultiOps(input, this.mayUseKeeper)
    if (this.opCount < 0) return false
    input.position = begin
    this.requestedOps = null
    this.goodCount = 0
    this.code = ErrorCode.OK
    out.writeInt(this.opCount)
    this.opsStart = out.position
    this.changes.view.beginMulti()
    return true
  }

  /** Prepares at most `countMax` ops. Returns false after the last op or a failed one. */
  private advance(countMax: number, input: ByteReader, out: ByteWriter): boolean {
    const to = Math.min(this.goodCount + countMax, this.opCount)
    for (; this.goodCount < to; this.goodCount++) {
      this.code = this.prepareOp(this.goodCount, input, out)
      if (this.code !== ErrorCode.OK) return false
    }
    return to < this.opCount
  }

  private end(out: ByteWriter): number {
    if (this.code !== ErrorCode.OK) return this.writeFailure(out)
    this.changes.view.endMulti()
    return ErrorCode.OK
  }

  /** Appends errors for the failed op and for the ops after it. */
  private writeFailure(out: ByteWriter): number {
    const { opsStart, goodCount: failedOp, code, opCount } = this
    this.changes.hints.clear()
    if (!this.changes.hasCapacity(out, ERROR_OP_BYTES * (opCount - failedOp))) {
      // The transaction would be too large. Replace the successful ops with error ops, which are shorter and give the client the same
      // results. Only readers of the log see a difference.
      out.position = opsStart
      for (let i = 0; i < failedOp; i++) writeErrorOp(out, ErrorCode.OK)
    }
    writeErrorOp(out, code)
    for (let i = failedOp + 1; i < opCount; i++) writeErrorOp(out, ErrorCode.RUNTIME_INCONSISTENCY)
    return this.changes.fits(out) ? ErrorCode.OK : ErrorCode.MARSHALLING_ERROR
  }

  /** Writes one op: its type, then its record as a buffer. Writes nothing if the op fails. Returns the error code. */
  private prepareOp(index: number, input: ByteReader, out: ByteWriter): number {
    const { changes } = this
    const op = input.readInt()
    input.readBoolean()
    input.readInt()
    const start = out.position
    const recordStart = start + 8
    out.ensure(8)
    out.position = recordStart
    let type = op
    let code: number
    if (op === Op.delete) code = changes.writeDelete(input, out)
    else if (op === Op.setData) code = changes.writeSetData(input, out)
    else if (op === Op.check) code = changes.writeCheck(input, out)
    else if (isKeeperWrite(op)) {
      code = this.keeper.write(op, input, out)
      type = this.keeper.type
    } else {
      type = typeOfCreateOp(op, input)
      code = changes.writeCreate(op, type, input, out)
    }
    if (code !== ErrorCode.OK) {
      out.position = start
      return code
    }
    if (isLoggedAsOtherType(op)) this.recordRequestedOp({ index, op })
    out.view.setInt32(start, type)
    out.view.setInt32(start + 4, out.position - recordStart)
    return ErrorCode.OK
  }

  private recordRequestedOp(part: OriginalMultiOp): void {
    this.requestedOps ??= []
    this.requestedOps.push(part)
  }
}

/**
 * The transaction type for a create in a multi. The flags override the opcode: container flags make a container, and a createTTL
 * without TTL flags is a plain create. A create2 is logged as create, because Apache's 3.8 cannot replay a multi with a create2
 * op.
 */
function typeOfCreateOp(op: number, input: ByteReader): number {
  const begin = input.position
  input.readSlice()
  input.readSlice()
  if (!skipOpenAcl(input)) readAclList(input)
  const flags = input.readInt()
  input.position = begin
  if (flags === CreateMode.container) return Op.createContainer
  if (op === Op.create2) return Op.create
  return op === Op.createTTL && isCreateMode(flags) && !isTtlMode(flags) ? Op.create : op
}

/** The size of the op that `writeErrorOp` writes. */
const ERROR_OP_BYTES = 12

function writeErrorOp(out: ByteWriter, code: number): void {
  out.writeInt(Op.error)
  out.writeInt(4)
  out.writeInt(code)
}
