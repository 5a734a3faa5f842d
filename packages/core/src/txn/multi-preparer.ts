// A multi: several changes that happen together or not at all. Its parts are prepared one behind the other, each sees what those
// before it did, and when one fails the pending view goes back to where it was.

import { type ByteReader, type ByteWriter, CreateMode, ErrorCode, isCreateMode, isTtlMode, Op } from '@tskeeper/protocol/server'
import { readAclList, skipOpenAcl } from '../acl/acl-bytes.ts'
import type { Steps } from '../lib/steps.ts'
import type { ChangePreparer } from './change-preparer.ts'
import { countMultiParts } from './multi-layout.ts'

/** Prepares multis, whose parts `changes` prepares. */
export class MultiPreparer {
  private readonly changes: ChangePreparer
  /** Which parts of the last multi were create2, null if none was: they are logged as create, and their answers carry a Stat. */
  create2Parts: number[] | null = null

  // The multi in hand.
  private partCount = 0
  private partsStart = 0
  private goodCount = 0
  /** Of the part behind the good ones. */
  private code: number = ErrorCode.OK

  constructor(changes: ChangePreparer) {
    this.changes = changes
  }

  /** Reads a multi's request record and writes that of its transaction, in which a part that fails is an error, and those behind it are, too. */
  write(input: ByteReader, out: ByteWriter): number {
    if (!this.begin(input, out)) return ErrorCode.MARSHALLING_ERROR
    this.advance(this.partCount, input, out)
    if (this.code !== ErrorCode.OK) this.changes.view.undoMulti()
    return this.end(out)
  }

  /** The same with so many parts in each step. No other transaction may be pending, since its records could go meanwhile. */
  *writeInSteps(input: ByteReader, out: ByteWriter, step: number): Steps<number> {
    if (!this.begin(input, out)) return ErrorCode.MARSHALLING_ERROR
    do yield
    while (this.advance(step, input, out))
    // `Database.applyInSteps` takes no hints.
    this.changes.hints.clear()
    if (this.code !== ErrorCode.OK) while (this.changes.view.undoMulti(step)) yield
    return this.end(out)
  }

  /** False if the multi cannot be understood. */
  private begin(input: ByteReader, out: ByteWriter): boolean {
    const begin = input.position
    this.partCount = countMultiParts(input)
    if (this.partCount < 0) return false
    input.position = begin
    this.create2Parts = null
    this.goodCount = 0
    this.code = ErrorCode.OK
    out.writeInt(this.partCount)
    this.partsStart = out.position
    this.changes.view.beginMulti()
    return true
  }

  /** Prepares so many parts at most. False after the last one, or one that fails. */
  private advance(countMax: number, input: ByteReader, out: ByteWriter): boolean {
    const to = Math.min(this.goodCount + countMax, this.partCount)
    for (; this.goodCount < to; this.goodCount++) {
      this.code = this.preparePart(this.goodCount, input, out)
      if (this.code !== ErrorCode.OK) return false
    }
    return to < this.partCount
  }

  private end(out: ByteWriter): number {
    if (this.code !== ErrorCode.OK) return this.writeFailure(out)
    this.changes.view.endMulti()
    return ErrorCode.OK
  }

  /** Behind the parts that were good: the part that failed, and those that were not tried. */
  private writeFailure(out: ByteWriter): number {
    const { partsStart, goodCount: failedPart, code, partCount } = this
    this.changes.hints.clear()
    if (!this.changes.hasRoom(out, ERROR_PART_BYTES * (partCount - failedPart))) {
      // The good parts are there for people who read the log. Without them the client gets the same results.
      out.position = partsStart
      for (let i = 0; i < failedPart; i++) writeErrorPart(out, ErrorCode.OK)
    }
    writeErrorPart(out, code)
    for (let i = failedPart + 1; i < partCount; i++) writeErrorPart(out, ErrorCode.RUNTIME_INCONSISTENCY)
    return this.changes.fits(out) ? ErrorCode.OK : ErrorCode.MARSHALLING_ERROR
  }

  /** Writes one part: int type, then its record as a buffer; nothing if it fails. Returns its error code. */
  private preparePart(index: number, input: ByteReader, out: ByteWriter): number {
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
    else {
      type = typeOfCreatePart(op, input)
      if (op === Op.create2) this.noteCreate2(index)
      code = changes.writeCreate(op, type, input, out)
    }
    if (code !== ErrorCode.OK) {
      out.position = start
      return code
    }
    out.view.setInt32(start, type)
    out.view.setInt32(start + 4, out.position - recordStart)
    return ErrorCode.OK
  }

  private noteCreate2(index: number): void {
    this.create2Parts ??= []
    this.create2Parts.push(index)
  }
}

/**
 * In a multi the flags say which kind of node it is: a container, or none with a TTL, whatever the part's own type says. And a create2 is
 * logged as create: Apache's server 3.8 does so, too, and cannot replay a multi with a part of another type.
 */
function typeOfCreatePart(op: number, input: ByteReader): number {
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

/** What `writeErrorPart` writes. */
const ERROR_PART_BYTES = 12

function writeErrorPart(out: ByteWriter, code: number): void {
  out.writeInt(Op.error)
  out.writeInt(4)
  out.writeInt(code)
}
