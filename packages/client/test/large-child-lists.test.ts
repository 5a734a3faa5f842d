import { ByteReader, ByteWriter } from '@tskeeper/protocol'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { decodeChildNames } from '../src/operations/read-operations.ts'

test('a list is decoded like its single names, whatever their bytes, and a truncated one is refused', async () => {
  const ascii = fc.uint8Array({ max: 127, maxLength: 100, size: 'max' })
  const unusual = fc.oneof(
    fc.uint8Array(),
    fc.constantFrom(
      null,
      ...['é', '\ufeff', 'a'.repeat(200), 'a'.repeat(256), 'a'.repeat(3_000)].map((text) => Buffer.from(text)),
    ),
  )
  const lists = fc.array(fc.oneof({ arbitrary: ascii, weight: 60 }, { arbitrary: unusual, weight: 1 }), {
    maxLength: 120,
    size: 'max',
  })
  const property = fc.property(lists, (names) => {
    const out = new ByteWriter()
    out.writeInt(names.length)
    for (const name of names) out.writeBuffer(name)
    out.writeInt(0)
    const whole = new ByteReader(out.toBytes())
    const single = new ByteReader(out.toBytes())
    expect(decodeChildNames(whole)).toEqual(Array.from({ length: single.readInt() }, () => single.readString() ?? ''))
    expect(whole.remaining()).toBe(4)
    expect(() => decodeChildNames(new ByteReader(out.toBytes().slice(0, -5)))).toThrow()
  })
  await fc.assert(property)
})
