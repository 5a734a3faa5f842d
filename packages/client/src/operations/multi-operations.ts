import {
  type ByteReader,
  type ByteWriter,
  CHECK_STAT,
  DecodeError,
  type ExpectedStat,
  Op,
  readMultiHeader,
  writeExpectedStat,
  writeMultiHeader,
} from '@tskeeper/protocol'
import { QUEUE_MARKER } from '@tskeeper/protocol/queues'
import { type ErrorCode, errorCodeOf, errorFromWire, TransactionError, withoutFrames } from '../errors.ts'
import type { ReadResult, TransactionResult } from '../results.ts'
import { readStat } from '../stat.ts'
import type { Operation, RequestContent } from './operation.ts'
import { decodeChildNames, decodeNodeValue } from './read-operations.ts'
import { type CreateBody, encodeCreateBody, isEphemeral } from './write-operations.ts'

/** A validated operation of a transaction. */
export type MultiOp = { readonly path: string; readonly serverPath: string } & (
  | { readonly op: typeof Op.create | typeof Op.createContainer | typeof Op.createTTL; readonly create: CreateBody }
  | { readonly op: typeof Op.setData; readonly data: Uint8Array | null; readonly version: number }
  | { readonly op: typeof Op.delete | typeof Op.check; readonly version: number }
  | { readonly op: typeof CHECK_STAT; readonly version: number; readonly stat: ExpectedStat }
)

/** Whether a request creates an ephemeral node, alone or in a multi. */
export function createsEphemeral(op: number, body: unknown): boolean {
  if (op === Op.multi) return (body as readonly MultiOp[]).some((part) => 'create' in part && isEphemeral(part.create))
  return (op === Op.create || op === Op.create2) && isEphemeral(body as CreateBody)
}

/** One read of a multiRead. */
export interface MultiReadOp {
  readonly path: string
  readonly serverPath: string
  readonly op: typeof Op.getData | typeof Op.getChildren
}

const RESULT_TYPES: Readonly<Record<MultiOp['op'], TransactionResult['type']>> = {
  [Op.create]: 'create',
  [Op.createContainer]: 'create',
  [Op.createTTL]: 'create',
  [Op.setData]: 'set',
  [Op.delete]: 'delete',
  [Op.check]: 'check',
  [CHECK_STAT]: 'check',
}

const RUNTIME_INCONSISTENCY = -2
const END = -1

/** A transaction. The paths in its create results include the chroot. */
export const multi: Operation<readonly MultiOp[], TransactionResult[]> = {
  op: Op.multi,
  name: 'multi',
  isWrite: true,
  watchKind: null,
  resultIfMissing: undefined,
  encode: (out, { body }) => {
    for (const multiOp of body) {
      writeMultiHeader(out, { type: multiOp.op, done: false, err: -1 })
      writeMultiOp(out, multiOp)
    }
    writeMultiHeader(out, { type: END, done: true, err: END })
  },
  decode: readTransaction,
}

/** A multi that contains only checks. It goes through the leader and a quorum, but changes nothing. */
export const checkOnlyMulti: Operation<readonly MultiOp[], TransactionResult[]> = { ...multi, isWrite: false }

export const multiRead: Operation<readonly MultiReadOp[], ReadResult[]> = {
  op: Op.multiRead,
  name: 'multiRead',
  isWrite: false,
  watchKind: null,
  resultIfMissing: undefined,
  encode: (out, { body }) => {
    for (const multiOp of body) {
      writeMultiHeader(out, { type: multiOp.op, done: false, err: -1 })
      out.writeString(multiOp.serverPath)
      out.writeBoolean(false)
    }
    writeMultiHeader(out, { type: END, done: true, err: END })
  },
  decode: (input, { body }) => {
    const results: ReadResult[] = []
    for (let header = readMultiHeader(input); !header.done; header = readMultiHeader(input)) {
      const multiOp = opAt(body, results.length, input)
      if (header.type !== multiOp.op && header.type !== Op.error) throw misplaced(header.type, input)
      results.push(readReadResult(input, header.type, multiOp))
    }
    checkCount(body, results.length, input)
    return results
  },
}

function writeMultiOp(out: ByteWriter, multiOp: MultiOp): void {
  switch (multiOp.op) {
    case Op.setData:
      out.writeString(multiOp.serverPath)
      out.writeBuffer(multiOp.data)
      out.writeInt(multiOp.version)
      return
    case Op.delete:
    case Op.check:
    case CHECK_STAT:
      out.writeString(multiOp.serverPath)
      out.writeInt(multiOp.version)
      if (multiOp.op === CHECK_STAT) writeExpectedStat(out, multiOp.stat)
      return
    default:
      encodeCreateBody(out, multiOp.serverPath, multiOp.create)
  }
}

function readTransaction(input: ByteReader, request: RequestContent<readonly MultiOp[]>): TransactionResult[] {
  const results: TransactionResult[] = []
  const wireCodes: number[] = []
  for (let header = readMultiHeader(input); !header.done; header = readMultiHeader(input)) {
    const multiOp = opAt(request.body, results.length + wireCodes.length, input)
    if (header.type === Op.error) {
      wireCodes.push(input.readInt())
      continue
    }
    const result = readResult(input, header.type)
    // The leader turns the create of a job whose key is taken into a check.
    const isDuplicate = result.type === 'check' && Object(request.body.at(-1)).version === QUEUE_MARKER
    if (result.type !== RESULT_TYPES[multiOp.op] && !isDuplicate) throw misplaced(header.type, input)
    results.push(result)
  }
  checkCount(request.body, results.length + wireCodes.length, input)
  if (wireCodes.length > 0) throw transactionError(wireCodes, request.body)
  return results
}

/** Returns the operation that the result at `index` belongs to. */
function opAt<Part>(ops: readonly Part[], index: number, input: ByteReader): Part {
  const multiOp = ops[index]
  if (multiOp === undefined)
    throw new DecodeError(`the reply has more results than the ${ops.length} parts of a multi`, input.position)
  return multiOp
}

function checkCount(ops: readonly unknown[], count: number, input: ByteReader): void {
  if (count !== ops.length)
    throw new DecodeError(`the reply to a multi has ${count} results, but must have ${ops.length}`, input.position)
}

function misplaced(op: number, input: ByteReader): DecodeError {
  return new DecodeError(`a result of type ${op} does not match its operation in the multi`, input.position)
}

function readResult(input: ByteReader, op: number): TransactionResult {
  switch (op) {
    case Op.create:
      return { type: 'create', path: input.readString() ?? '', stat: null }
    case Op.create2:
    case Op.createContainer:
    case Op.createTTL:
      return { type: 'create', path: input.readString() ?? '', stat: readStat(input) }
    case Op.setData:
      return { type: 'set', stat: readStat(input) }
    case Op.delete:
      return { type: 'delete' }
    case Op.check:
    case CHECK_STAT:
      return { type: 'check' }
    default:
      throw new DecodeError(`unexpected result of type ${op} in a multi`, input.position)
  }
}

/** Operations before the failed one report 0, and those after it RUNTIME_INCONSISTENCY. */
export function transactionError(wireCodes: readonly number[], ops: readonly MultiOp[]): TransactionError {
  const tried = wireCodes.findIndex((code) => code !== 0 && code !== RUNTIME_INCONSISTENCY)
  const failedIndex =
    tried >= 0
      ? tried
      : Math.max(
          0,
          wireCodes.findIndex((code) => code !== 0),
        )
  const wireCode = wireCodes[failedIndex] ?? RUNTIME_INCONSISTENCY
  const path = ops[failedIndex]?.path ?? null
  const type = RESULT_TYPES[ops[failedIndex]?.op ?? Op.check]
  const reason = errorFromWire(wireCode, `part ${failedIndex} of the transaction,`, path, type === 'set' ? 'setData' : type)
  const partCodes = wireCodes.map((code): ErrorCode | 'OK' => errorCodeOf(code))
  const message = `${reason.message}; no operation was applied`
  return withoutFrames(() => new TransactionError(reason.code, message, { path, wireCode }, failedIndex, partCodes))
}

function readReadResult(input: ByteReader, op: number, multiOp: MultiReadOp): ReadResult {
  switch (op) {
    case Op.getData:
      return { type: 'get', value: decodeNodeValue(input, multiOp) }
    case Op.getChildren:
      return { type: 'children', children: decodeChildNames(input) }
    case Op.error:
      return { type: 'error', error: errorFromWire(input.readInt(), 'multiRead', multiOp.path) }
    default:
      throw new DecodeError(`unexpected result of type ${op} in a multiRead`, input.position)
  }
}
