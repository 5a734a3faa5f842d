import { ByteReader, ByteWriter, DecodeError } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { OPEN_ACL_BYTES, readAclList, readAndInternAcl, skipOpenAcl, writeAclList } from '../../src/acl/acl-bytes.ts'
import { AclTable, OPEN_ACL_ID } from '../../src/acl/acl-table.ts'
import { openAcl } from '../txn/preparer-fixture.ts'

const twoEntries = [
  { perms: 31, scheme: 'digest', id: 'u:h' },
  { perms: 1, scheme: 'world', id: 'anyone' },
]

function encoded(list: typeof twoEntries | typeof openAcl): Uint8Array {
  const out = new ByteWriter()
  writeAclList(out, list)
  return out.toBytes()
}

test('OPEN_ACL_BYTES equals the encoding of the open ACL', () => {
  expect(encoded(openAcl)).toEqual(OPEN_ACL_BYTES)
})

test('skipOpenAcl skips the open ACL and nothing else', () => {
  const input = new ByteReader(Uint8Array.of(...OPEN_ACL_BYTES, 7))
  expect(skipOpenAcl(input)).toBe(true)
  expect(input.readByte()).toBe(7)
  for (let i = 0; i < OPEN_ACL_BYTES.length; i++) {
    const other = OPEN_ACL_BYTES.slice()
    other[i] = (other[i] ?? 0) ^ 1
    const input = new ByteReader(other)
    expect(skipOpenAcl(input)).toBe(false)
    expect(input.position).toBe(0)
  }
  expect(skipOpenAcl(new ByteReader(OPEN_ACL_BYTES.subarray(0, -1)))).toBe(false)
})

test('an ACL survives a round trip, and null, empty and negative counts are distinguished', () => {
  expect(readAclList(new ByteReader(encoded(twoEntries)))).toEqual(twoEntries)
  expect(readAclList(new ByteReader(Uint8Array.of(0, 0, 0, 0)))).toEqual([])
  expect(readAclList(new ByteReader(Uint8Array.of(255, 255, 255, 255)))).toBeNull()
  expect(readAclList(new ByteReader(Uint8Array.of(255, 255, 255, 253)))).toEqual([])
})

test('an impossible entry count is rejected before any allocation', () => {
  expect(() => readAclList(new ByteReader(Uint8Array.of(127, 255, 255, 255, 0, 0)))).toThrow(DecodeError)
})

test('reading an ACL from a transaction adds a reference, except for the open ACL', () => {
  const acls = new AclTable()
  expect(readAndInternAcl(new ByteReader(OPEN_ACL_BYTES), acls)).toBe(OPEN_ACL_ID)
  expect(readAndInternAcl(new ByteReader(Uint8Array.of(255, 255, 255, 255)), acls)).toBe(OPEN_ACL_ID)
  expect(acls.size).toBe(0)
  const id = readAndInternAcl(new ByteReader(encoded(twoEntries)), acls)
  expect(acls.list(id)).toEqual(twoEntries)
  acls.release(id)
  expect(acls.size).toBe(0)
})
