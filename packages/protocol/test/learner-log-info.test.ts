import { expect, test } from 'vitest'
import { ByteReader } from '../src/byte-reader.ts'
import { ByteWriter } from '../src/byte-writer.ts'
import { type HistoryFacts, readHistoryFacts, TRANSACTION_MARKS_MAX, writeHistoryFacts } from '../src/learner-log-info.ts'

const info: HistoryFacts = {
  agreement: 'other',
  historyId: 77,
  isNewDiskApproved: true,
  isFromElsewhere: true,
  marks: [
    { zxid: 0x200000005, fingerprint: -1 },
    { zxid: 0x100000001, fingerprint: 12 },
  ],
}

function bytesOf(value: HistoryFacts): Uint8Array {
  const out = new ByteWriter()
  writeHistoryFacts(out, value)
  return out.toBytes()
}

test("a learner's history extension is read back unchanged", () => {
  expect(readHistoryFacts(new ByteReader(bytesOf(info)))).toEqual(info)
  const plain: HistoryFacts = { agreement: 'unknown', historyId: 0, isNewDiskApproved: false, isFromElsewhere: false, marks: [] }
  expect(readHistoryFacts(new ByteReader(bytesOf(plain)))).toEqual(plain)
})

test('a missing, foreign or truncated extension is read as null', () => {
  const bytes = bytesOf(info)
  for (let length = 0; length < bytes.length; length++) {
    expect(readHistoryFacts(new ByteReader(bytes.subarray(0, length)))).toBeNull()
  }
  expect(readHistoryFacts(new ByteReader(new Uint8Array(64)))).toBeNull()
})

test('too many fingerprints are refused before they are read', () => {
  const marks = Array.from({ length: TRANSACTION_MARKS_MAX + 1 }, (_, index) => ({ zxid: index, fingerprint: index }))
  expect(readHistoryFacts(new ByteReader(bytesOf({ ...info, marks })))).toBeNull()
})
