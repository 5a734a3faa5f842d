// The switches that prepare, decode and apply take any number, so the compiler cannot compare them with the table of opcodes. A
// learner logs each type that the table lists, and could not restart if a switch lacked it.

import { isMultiPartTxnType, isTxnType, OP_INFO } from '@tskeeper/protocol/opcode-table'
import {
  ByteReader,
  DecodeError,
  ErrorCode,
  isClientOp,
  isWriteOp,
  Op,
  opName,
  readTxnBody,
  TXN_HEADER_SIZE,
  TXN_TYPE_AT,
} from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { applyEntry, PreparerFixture } from './preparer-fixture.ts'

const OPCODES = [...OP_INFO.keys()]

function namesOf(isWanted: (op: number) => boolean): string[] {
  return OPCODES.filter(isWanted).map(opName)
}

/** Whether `decode` gets past the type. It may still fail, because the records of these tests are empty. */
function acceptsType(type: number, decode: () => unknown): boolean {
  try {
    decode()
    return true
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error
    return !error.message.includes(`type ${type}`)
  }
}

test('the preparer has a case for each write of a client, except closeSession, which has its own method', () => {
  const isPrepared = (op: number): boolean => new PreparerFixture().prepare(op, () => {}).code !== ErrorCode.UNIMPLEMENTED
  expect(namesOf(isPrepared)).toEqual(namesOf((op) => isWriteOp(op) && isClientOp(op) && op !== Op.closeSession))
})

test('the decoder has a case for each type of transaction', () => {
  const isDecoded = (type: number): boolean => acceptsType(type, () => readTxnBody(type, new ByteReader(new Uint8Array(0))))
  expect(namesOf(isDecoded)).toEqual(namesOf(isTxnType))
})

test('the decoder accepts the same parts of a multi as the table', () => {
  const isDecoded = (type: number): boolean => {
    // The number of parts, and then the type and length of the only part.
    const record = new Uint8Array(12)
    for (const [index, value] of [1, type, 0].entries()) new DataView(record.buffer).setInt32(4 * index, value)
    return acceptsType(type, () => readTxnBody(Op.multi, new ByteReader(record)))
  }
  expect(namesOf(isDecoded)).toEqual(namesOf(isMultiPartTxnType))
})

test('the database has a case for each type of transaction', () => {
  const isApplied = (type: number): boolean => {
    const fixture = new PreparerFixture()
    const header = fixture.createSession(1n).entry.slice(0, TXN_HEADER_SIZE)
    new DataView(header.buffer).setInt32(TXN_TYPE_AT, type)
    return acceptsType(type, () => applyEntry(fixture.database, header))
  }
  expect(namesOf(isApplied)).toEqual(namesOf(isTxnType))
})
